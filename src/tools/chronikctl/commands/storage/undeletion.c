/* Restores a deleted topic (chronik/meta/kept.h) with the procedure of log_restore.h.
 *
 * For each partition the most recent kept log is chosen as the source, and gaps are reported. The
 * controller creates the topic, which serves no client, and the nodes copy what the bucket does not
 * have. The coordinators commit the offsets that the groups had before the topic is opened. The
 * logs that the topic has made redundant are then dropped.
 *
 * With --replace, the controller also deletes the topic that has taken the name, and begins its
 * restore under another name. The other steps follow for that topic at the end. */
#include "kept.h"
#include "log_restore.h"
#include "tools/admin/polling.h"
#include "tools/admin/requests.h"
#include "tools/admin/topics.h"
#include "tools/shell/units.h"

#include <chronik/meta/features.h>
#include <inttypes.h>

struct undeletion {
    struct ctl *ctl;
    struct log_restore to; /* the id is zero until the topic exists */
    const struct describe_strays_response_topic *deleted;
    struct stray_rows rows;
    const struct stray_row **sources; /* by partition; NULL: no running node has a log */
    int32_t replication;
    bool may_displace; /* the format level allows that */
};

/* ---- the sources ------------------------------------------------------------------------------*/

/* Returns true if the log had all committed records when its topic was deleted. */
static bool undeletion_is_complete(const struct undeletion *u, const struct stray_row *row)
{
    if (row == NULL || row->log.kind != STRAY_KIND_DELETED) {
        return false;
    }
    const struct describe_strays_response_partition *p =
        &u->deleted->partitions[row->log.partition];
    return ids_have(p->complete, p->n_complete, row->node);
}

/* The rows of a partition begin with the most recent log. */
static void undeletion_choose_sources(struct undeletion *u)
{
    size_t n = 0;
    u->sources = arena_zalloc_array(&u->ctl->admin.arena, (size_t)u->deleted->n_partitions,
                                    sizeof(struct stray_row *));
    for (size_t i = 0; i < u->rows.n; i++) {
        int32_t index = u->rows.items[i].log.partition;
        if (index < 0 || index >= u->deleted->n_partitions) {
            continue;
        }
        u->rows.items[n] = u->rows.items[i];
        const struct stray_row *row = &u->rows.items[n++], *best = u->sources[index];
        if (best == NULL || (undeletion_is_complete(u, row) && !undeletion_is_complete(u, best))) {
            u->sources[index] = row;
        }
    }
    u->rows.n = n;
}

/* Says what the partition may lack. Returns false if that needs the operator's consent. */
static bool undeletion_check_partition(const struct undeletion *u, int32_t index)
{
    const struct describe_strays_response_partition *p = &u->deleted->partitions[index];
    const struct stray_row *source = u->sources[index];
    const char *name =
        arena_printf(&u->ctl->admin.arena, "%.*s-%d", TEXT_ARG(u->deleted->name), index).data;
    bool is_complete = undeletion_is_complete(u, source), is_safe = true;
    int64_t end = max_i64(source != NULL ? source->log.end : 0, p->remote_end);
    for (int32_t i = 0; i < p->n_replicas; i++) {
        const struct stray_node *node = stray_rows_node(&u->rows, p->replicas[i]);
        if (node == NULL || node->has_offline) {
            ctl_note(u->ctl,
                     "%s: node %d or one of its disks is offline, and may have %srecords from "
                     "offset %" PRId64 " on",
                     name, p->replicas[i], is_complete ? "uncommitted " : "", end);
            is_safe &= is_complete;
        }
    }
    if (source == NULL) {
        ctl_note(u->ctl,
                 "%s: no running node has its log, so any records from offset %" PRId64
                 " on are missing",
                 name, end);
        is_safe &= u->deleted->remote_size >= 0; /* objects may outlast the logs by design */
    } else if (!is_complete) {
        ctl_note(u->ctl,
                 "%s: the best log, on node %d, was damaged or not in the ISR, so records from "
                 "offset %" PRId64 " on may be missing",
                 name, source->node, end);
        is_safe = false;
    }
    if (source != NULL && p->remote_end >= 0 && source->log.start > p->remote_end) {
        ctl_note(u->ctl, "%s: the offsets %" PRId64 " to %" PRId64 " are missing", name,
                 p->remote_end, source->log.start - 1);
    }
    if (source != NULL && p->remote_end < 0 && u->deleted->was_tiered && source->log.start > 0) {
        ctl_note(u->ctl,
                 "%s: the deleted topic no longer has objects in the bucket, so the records before "
                 "offset %" PRId64 " are missing",
                 name, source->log.start);
    }
    return is_safe;
}

static bool undeletion_check(const struct undeletion *u)
{
    bool is_safe = true;
    for (int32_t i = 0; i < u->deleted->n_partitions; i++) {
        is_safe &= undeletion_check_partition(u, i);
    }
    if (!is_safe && !args_has(&u->ctl->args, FLAG_FORCE)) {
        ctl_fail(u->ctl, CTL_FAILED,
                 "%.*s may lack committed records: start any offline nodes, or add --force to "
                 "restore what is there",
                 TEXT_ARG(u->to.name));
        return false;
    }
    return true;
}

/* ---- the topic --------------------------------------------------------------------------------*/

/* The partitions return to their former nodes. The kept logs stay during the copy. */
static struct log_layout undeletion_layout(const struct undeletion *u)
{
    struct stray_row *hosts = ctl_items(u->ctl, u->deleted->n_partitions, stray_row);
    struct log_layout layout = { .n_partitions = u->deleted->n_partitions,
                                 .replication = u->replication,
                                 .former = u->deleted->partitions,
                                 .hosts = hosts,
                                 .held = u->rows };
    for (int32_t i = 0; i < layout.n_partitions; i++) {
        if (u->sources[i] != NULL) {
            hosts[layout.n_hosts++] = *u->sources[i];
        }
    }
    return layout;
}

/* Returns false after reporting a failure. */
static bool undeletion_create(struct undeletion *u)
{
    struct ctl *ctl = u->ctl;
    const struct log_layout layout = undeletion_layout(u);
    enum log_creation result = log_restore_create(&u->to, &layout);
    char id[UUID_TEXT_LEN + 1];
    uuid_format(&u->deleted->id, id);
    if (result == LOG_CREATION_DONE && !uuid_is_zero(&u->to.displaced)) {
        ctl_note(ctl, "the present topic %.*s gives up its name, and its records move to %.*s",
                 TEXT_ARG(u->to.name), TEXT_ARG(u->to.displaced_name));
    }
    if (result == LOG_CREATION_NAME_TAKEN) {
        ctl_note(ctl, "give the deleted topic another name: chronikctl kept restore %s --as NAME",
                 id);
    }
    if (result == LOG_CREATION_NAME_TAKEN && u->deleted->fate == KEPT_RESTORED) {
        ctl_note(ctl, "an earlier command has already restored this topic; its remaining logs may "
                      "still hold records that the restored topic lacks");
    } else if (result == LOG_CREATION_NAME_TAKEN && !u->to.displaces && u->may_displace) {
        ctl_note(
            ctl, "or give the present topic another name: %s",
            ctl_offer(ctl, "`chronikctl kept restore {value} --replace`", .value = text_of(id)));
    }
    return result == LOG_CREATION_DONE;
}

/* Among equal logs, the source is on the former preferred leader, which keeps the leaders
 * balanced; or on the leader of the topic that an interrupted run has created. */
static bool undeletion_prefer_leaders(struct undeletion *u)
{
    const struct metadata_response_topic *target = NULL;
    if (u->to.exists) {
        const char *name = arena_printf(&u->ctl->admin.arena, "%.*s", TEXT_ARG(u->to.name)).data;
        const struct metadata_response *response = admin_metadata(&u->ctl->admin, &name, 1);
        if (response == NULL) {
            return false;
        }
        target = response->n_topics == 1 ? response->topics : NULL;
    }
    for (size_t i = 0; i < u->rows.n; i++) {
        const struct stray_row *row = &u->rows.items[i];
        int32_t index = row->log.partition;
        const struct describe_strays_response_partition *p = &u->deleted->partitions[index];
        int32_t leader = p->n_replicas > 0 ? p->replicas[0] : -1;
        if (target != NULL && index < target->n_partitions) {
            leader = target->partitions[index].leader_id;
        }
        if (row->node == leader && undeletion_is_complete(u, row) &&
            row->log.end == u->sources[index]->log.end &&
            row->log.last_epoch == u->sources[index]->log.last_epoch &&
            (row->log.start <= max_i64(u->sources[index]->log.start, p->remote_end))) {
            u->sources[index] = row;
        }
    }
    return true;
}

/* ---- the records ------------------------------------------------------------------------------*/

/* Estimates the bytes of a partition's source that the bucket does not have. */
static int64_t undeletion_copy_bytes(const struct undeletion *u, int32_t index)
{
    const struct stray_row *row = u->sources[index];
    int64_t from =
        row != NULL ? max_i64(row->log.start, u->deleted->partitions[index].remote_end) : 0;
    if (row == NULL || from >= row->log.end) {
        return 0;
    }
    return units_round((double)row->log.size * (double)(row->log.end - from) /
                       (double)(row->log.end - row->log.start));
}

/* Leaves out the complete logs that have nothing beyond the bucket. */
static void undeletion_list_sources(struct undeletion *u)
{
    u->to.sources = ctl_items(u->ctl, u->deleted->n_partitions, log_source);
    u->to.n_sources = 0;
    for (int32_t i = 0; i < u->deleted->n_partitions; i++) {
        const struct stray_row *row = u->sources[i];
        bool is_complete = undeletion_is_complete(u, row);
        bool has_records = row != NULL && !stray_row_is_unused(row) &&
                           row->log.end > u->deleted->partitions[i].remote_end;
        if (has_records || !is_complete) {
            u->to.sources[u->to.n_sources++] = (struct log_source){
                .partition = i,
                .row = has_records ? row : NULL,
                .bytes = undeletion_copy_bytes(u, i),
                .may_lack_markers = !is_complete,
            };
        }
    }
}

/* Tries the nodes in turn, which needs no ACL on __consumer_offsets. Returns NULL if no node has
 * succeeded within the timeout. */
static const struct alter_stray_response *
undeletion_commit_shard(const struct undeletion *u, const struct alter_stray_request *request,
                        bool waits)
{
    struct admin *admin = &u->ctl->admin;
    struct polling polling =
        polling_begin(admin, (struct polling_rule){ .pause_ms = 100, .limit_ms = 20000 });
    do {
        for (size_t i = 0; i < u->rows.n_nodes; i++) {
            const struct alter_stray_response *response = admin_try(
                admin, admin_begin(admin, &wire_alter_stray, 1, u->rows.nodes[i].id, request));
            if (response != NULL && response->error == KAFKA_NONE) {
                return response;
            }
        }
    } while (waits && polling_pause(&polling));
    return NULL;
}

static bool undeletion_commit_offsets(struct log_restore *restore)
{
    const struct undeletion *u = container_of(restore, struct undeletion, to);
    struct ctl *ctl = u->ctl;
    struct alter_stray_request request = { .path = text_of(""),
                                           .action = STRAY_COMMIT,
                                           .topic = text_of(""),
                                           .topic_id = u->to.id,
                                           .n_ends = u->deleted->n_partitions };
    request.ends = arena_zalloc_array(&ctl->admin.arena, (size_t)request.n_ends, sizeof(int64_t));
    for (int32_t i = 0; i < request.n_ends; i++) {
        request.ends[i] = max_i64(u->sources[i] != NULL ? u->sources[i]->log.end : 0,
                                  u->deleted->partitions[i].remote_end);
    }
    int64_t n_offsets = 0, n_withheld = 0;
    int32_t n_failed = 0;
    request.shard = -1;
    for (int32_t n_shards = 0; request.shard < n_shards; request.shard++) {
        const struct alter_stray_response *response =
            undeletion_commit_shard(u, &request, n_failed == 0);
        if (response != NULL) {
            n_offsets += response->offsets;
            n_withheld += response->withheld;
            n_shards = response->shard_count;
        } else {
            n_failed++;
        }
    }
    if (n_failed > 0 && !args_has(&ctl->args, FLAG_FORCE)) {
        ctl_fail(ctl, CTL_FAILED,
                 "a group coordinator is unavailable, so %.*s serves no client yet: see chronikctl "
                 "status and repeat the command, or use chronikctl kept restore --force to go on "
                 "without the offsets of its groups",
                 TEXT_ARG(u->to.name));
        return false;
    }
    ctl_note(ctl, "committed offsets of groups that have returned to %.*s: %" PRId64 "%s",
             TEXT_ARG(u->to.name), n_offsets,
             n_failed > 0 ? "; a coordinator is unavailable, so set the offsets of its groups with "
                            "chronikctl group seek"
                          : "");
    if (n_withheld > 0) {
        ctl_note(ctl,
                 "offsets that have not returned, for lack of Read on their groups: %" PRId64
                 "; the owners of those groups can set them with chronikctl group seek",
                 n_withheld);
    }
    return true;
}

/* Logs of the ISR are prefixes of each other, unless the source has lost a part. */
static void undeletion_retire(const struct undeletion *u)
{
    if (admin_lacks(&u->ctl->admin, ACL_ALTER)) {
        ctl_note(u->ctl, "the logs of the deleted topic stay in chronikctl kept list until their "
                         "grace period ends");
        return;
    }
    for (size_t i = 0; i < u->rows.n; i++) {
        const struct stray_row *row = &u->rows.items[i], *source = u->sources[row->log.partition];
        bool is_covered = !u->to.is_damaged && !u->to.is_unchecked &&
                          (row == source || !u->to.has_hole) && undeletion_is_complete(u, row) &&
                          row->log.end <= source->log.end;
        if (stray_row_is_unused(row) || is_covered) {
            stray_row_retire(u->ctl, u->to.queue, row);
        } else {
            ctl_note(u->ctl,
                     "node %d still keeps the log %.*s, which may have other records of partition "
                     "%d (offsets %" PRId64 " to %" PRId64 ")",
                     row->node, TEXT_ARG(stray_row_id(row)), row->log.partition, row->log.start,
                     row->log.end - 1);
        }
    }
}

static void undeletion_put_partition(const struct undeletion *u, int32_t index)
{
    const struct describe_strays_response_partition *p = &u->deleted->partitions[index];
    struct stray_row row = { .node = -1, .log.partition = index };
    row = u->sources[index] != NULL ? *u->sources[index] : row;
    row.log.start = p->remote_start >= 0 ? p->remote_start : row.log.start;
    row.log.end = max_i64(p->remote_end, row.log.end);
    log_restore_put(&u->to, &row, false);
}

/* `as` is the name of the new topic; NULL: the deleted topic's own name. */
static bool undeletion_read(struct undeletion *u, const struct uuid *id, const char *as)
{
    struct ctl *ctl = u->ctl;
    struct describe_strays_request request = { .after = text_of(""),
                                               .lists_topics = true,
                                               .topic_id = *id };
    const struct describe_strays_response *page = stray_rows_page(ctl, CLIENT_ANY, &request);
    if (page == NULL || !stray_rows_read_all(ctl, id, false, &u->rows)) {
        return false;
    }
    if (page->n_topics != 1 || page->topics->replication < 0) {
        ctl_fail(ctl, CTL_FAILED, "the deleted topic is no longer kept: see chronikctl kept list");
        return false;
    }
    u->may_displace = page->keeps_changes;
    u->deleted = page->topics;
    u->to = (struct log_restore){ .ctl = ctl,
                                  .name = as != NULL ? text_of(as) : u->deleted->name,
                                  .id = u->deleted->target_id,
                                  .exists = !uuid_is_zero(&u->deleted->target_id),
                                  .queue = u->to.queue,
                                  .is_undeletion = true,
                                  .deleted = u->deleted->id,
                                  .finish = undeletion_commit_offsets };
    u->replication = args_number(&ctl->args, FLAG_REPLICAS, u->deleted->replication);
    undeletion_choose_sources(u);
    if (!u->to.exists) {
        return true;
    }
    u->to.name = u->deleted->target;
    /* Below level 15, a node may skip the uploaded records without saying so. */
    u->to.is_unchecked = !page->keeps_changes && u->deleted->remote_size >= 0;
    if (as != NULL && !text_is(u->to.name, as)) {
        ctl_fail(ctl, CTL_FAILED,
                 "the topic is being restored as %.*s: leave out --as, or delete that topic",
                 TEXT_ARG(u->to.name));
        return false;
    }
    return true;
}

/* Without Alter on the cluster, a user restores only a topic that it may read and delete. */
static bool undeletion_require(struct undeletion *u)
{
    struct admin *admin = &u->ctl->admin;
    struct rights needed = { .n = 0 };
    bool is_new = !u->to.exists, is_own = admin_is_confined(admin, ACL_ALTER);
    if (!is_own || !u->may_displace || (is_new && u->replication != u->deleted->replication)) {
        rights_add(admin, &needed, ACL_CLUSTER, TEXT_NULL, ACL_ALTER);
        is_own = false;
    }
    if (is_own) {
        stray_add_owner_rights(admin, &needed, u->deleted->name);
        rights_add(admin, &needed, ACL_TOPIC, u->to.name, ACL_WRITE);
    }
    if (is_new) {
        rights_add(admin, &needed, ACL_TOPIC, u->to.name, ACL_CREATE);
    }
    if (is_own && u->to.displaces) {
        if (!log_restore_find_displaced(&u->to)) {
            return false;
        }
        if (!text_equal(u->to.name, u->deleted->name)) {
            stray_add_owner_rights(admin, &needed, u->to.name);
        }
        rights_add(admin, &needed, ACL_TOPIC, u->to.displaced_name, ACL_CREATE);
        rights_add(admin, &needed, ACL_TOPIC, u->to.displaced_name, ACL_WRITE);
    }
    return rights_require(admin, &needed, &wire_alter_stray);
}

/* Returns false after reporting a failure. */
static bool undeletion_run(struct undeletion *u, bool is_undelete)
{
    struct ctl *ctl = u->ctl;
    if (!undeletion_require(u) || !undeletion_prefer_leaders(u) || !undeletion_check(u)) {
        return false;
    }
    undeletion_list_sources(u);
    if ((!u->to.exists && !undeletion_create(u)) || !log_restore_run(&u->to)) {
        return false;
    }
    if (!args_has(&ctl->args, FLAG_PLAN)) {
        undeletion_retire(u);
    }
    for (int32_t i = 0; !is_undelete && i < u->deleted->n_partitions; i++) {
        undeletion_put_partition(u, i);
    }
    if (is_undelete) {
        output_text(&ctl->output, u->to.name);
        output_number(&ctl->output, u->deleted->n_partitions);
        output_number(&ctl->output, u->replication);
    }
    return true;
}

/* The controller has begun this restore, unless the topic was deleted in time. */
static bool undeletion_restore_displaced(const struct undeletion *u)
{
    struct undeletion other = { .ctl = u->ctl, .to.queue = u->to.queue };
    if (!undeletion_read(&other, &u->to.displaced, NULL)) {
        return false;
    }
    if (!other.to.exists) {
        return true;
    }
    const struct log_layout layout = undeletion_layout(&other);
    undeletion_list_sources(&other);
    return log_restore_fits(&other.to, &layout) && undeletion_run(&other, false);
}

void kept_restore_topic(struct ctl *ctl, const struct uuid *id, struct restore_queue *queue,
                        bool is_undelete)
{
    struct undeletion u = { .ctl = ctl, .to.queue = queue };
    if (!undeletion_read(&u, id, args_value(&ctl->args, FLAG_AS))) {
        return;
    }
    u.to.displaces = args_has(&ctl->args, FLAG_REPLACE) && !u.to.exists;
    if (u.to.displaces && !u.may_displace) {
        ctl_fail(ctl, CTL_FAILED, "--replace needs format level %d: run %s first", LEVEL_OF_UNDOING,
                 ctl_offer(ctl, "`chronikctl upgrade`", .node = -1));
        return;
    }
    bool is_restored = undeletion_run(&u, is_undelete);
    if (!uuid_is_zero(&u.to.displaced) && !uuid_is_zero(&u.to.id) &&
        !args_has(&ctl->args, FLAG_PLAN) && !(is_restored && undeletion_restore_displaced(&u))) {
        char text[UUID_TEXT_LEN + 1];
        ctl_note(ctl,
                 "the records of the displaced topic are kept until you finish its restore: %s",
                 ctl_offer(ctl, "`chronikctl kept restore {value}`",
                           .value = text_of(uuid_format(&u.to.displaced, text))));
    }
}
