/* Loads and commits the progress of a copy. The committed offset is `offset`, and its metadata is
 *
 *     TARGET_TOPIC_ID NEXT PRODUCER_ID SEQUENCE PENDING_END N_PENDING N_EARLIER SUSPENDED
 *
 * SUSPENDED is current only in partition 0, which is part of every commit.
 *
 * What can go wrong: the target's log does not fit the progress. The copy then refuses to go on. */
#include "progress.h"

#include "tools/admin/fetch.h"
#include "tools/admin/offsets.h"

#include <chronik/base/map.h>
#include <chronik/client/member_requests.h>

enum {
    PROGRESS_COMMIT_MAX = 500, /* partitions in a request, which has to fit into one batch */
    PROGRESS_VERSION = 7,      /* of OffsetFetch and OffsetCommit: one group, and topics by name */
    PROGRESS_SESSION_MS = 30 * 60 * 1000, /* long, because only commits serve as heartbeats */
};

#define PROGRESS_MEMBER "chronikctl-copy" /* the instance id, the protocol and its type */

void progress_advance(struct partition_progress *p, int64_t base_offset, int64_t n)
{
    check(p->pending_end > p->next);
    *p = (struct partition_progress){
        .next = p->pending_end,
        .offset = base_offset + n,
        .producer_id = p->producer_id,
        .sequence = (p->sequence + n) & INT32_MAX,
        .is_dirty = true,
    };
}

/* ---- the group --------------------------------------------------------------------------------*/

/* Returns the coordinator's response, or NULL after setting `*error`. */
static void *progress_call(struct copy_progress *progress, const struct wire_api *api,
                           const void *request, int16_t *error)
{
    struct admin *admin = &progress->target->ctl->admin;
    struct client_call call = {
        .api = api,
        .request = request,
        .max_version = (int16_t)min_i64(PROGRESS_VERSION, api->max_version),
        .node = progress->coordinator,
        .subject = client_group(text_of(progress->group)),
        .arena = &admin->responses,
    };
    client_begin(admin->client, &call);
    void *response = admin_try(admin, &call);
    progress->coordinator = call.node;
    *error = (int16_t)(call.refusal != KAFKA_NONE ? call.refusal : KAFKA_NETWORK_EXCEPTION);
    return response;
}

static struct member_identity progress_self(const struct copy_progress *progress, struct text id)
{
    const struct text name = text_of(PROGRESS_MEMBER);
    return (struct member_identity){ text_of(progress->group), id, name, name, name,
                                     progress->generation };
}

static bool progress_retry(struct copy_progress *progress, struct polling *polling, int16_t error)
{
    bool is_topic =
        error == KAFKA_TOPIC_AUTHORIZATION_FAILED || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (error == KAFKA_FENCED_INSTANCE_ID || error == KAFKA_UNKNOWN_MEMBER_ID) {
        progress->member_id = TEXT_NULL;
        ctl_fail(progress->target->ctl, CTL_FAILED,
                 "a later run of this command has taken over the group %s%s", progress->group,
                 error == KAFKA_UNKNOWN_MEMBER_ID ? ", or this run's session has expired" : "");
        return false;
    }
    progress->coordinator = -1;
    return target_retry(progress->target, polling,
                        is_topic ? progress->target->name : progress->group, error);
}

static int16_t progress_join(struct copy_progress *progress)
{
    struct arena *arena = &progress->target->ctl->admin.arena;
    struct member_identity self = progress_self(progress, text_of(""));
    struct join_group_request *join = member_join_request(&self, bytes_of("", 0), arena);
    join->session_timeout_ms = join->rebalance_timeout_ms = PROGRESS_SESSION_MS;
    const struct join_group_response *joined;
    int16_t error;
    do { /* a cluster may allow only shorter sessions */
        joined = progress_call(progress, &wire_join_group, join, &error);
        error = joined != NULL ? joined->error : error;
        join->session_timeout_ms /= 2;
    } while (error == KAFKA_INVALID_SESSION_TIMEOUT && join->session_timeout_ms > 0);
    if (joined == NULL || error != KAFKA_NONE) {
        return error;
    }
    progress->member_id = arena_text(&progress->target->ctl->shell.line, joined->member_id);
    progress->generation = joined->generation;
    self = progress_self(progress, progress->member_id);
    const struct sync_group_response *synced =
        progress_call(progress, &wire_sync_group, member_sync_request(&self, arena), &error);
    return synced != NULL ? synced->error : error;
}

void progress_close(struct copy_progress *progress)
{
    const struct member_identity self = progress_self(progress, progress->member_id);
    int16_t error; /* the session expires anyway */
    if (self.id.data != NULL) {
        progress_call(progress, &wire_leave_group,
                      member_leave_request(&self, &progress->target->ctl->admin.arena), &error);
    }
}

static int16_t progress_commit_range(struct copy_progress *progress, int32_t from, int32_t end)
{
    struct admin *admin = &progress->target->ctl->admin;
    const struct member_identity self = progress_self(progress, progress->member_id);
    struct offset_commit_request_partition items[PROGRESS_COMMIT_MAX];
    struct offset_commit_request_topic topic = { .name = text_of(progress->target->name),
                                                 .partitions = items };
    char id[UUID_TEXT_LEN + 1];
    uuid_format(&progress->target->id, id);
    for (int32_t i = from; i < end; i++) {
        const struct partition_progress *p = &progress->partitions[i];
        if (p->is_dirty || i == 0) {
            items[topic.n_partitions++] = (struct offset_commit_request_partition){
                .partition_index = i,
                .committed_offset = p->offset,
                .committed_leader_epoch = -1,
                .committed_metadata = arena_printf(
                    &admin->arena, "%s %lld %lld %lld %lld %lld %lld %u", id, (long long)p->next,
                    (long long)p->producer_id, (long long)p->sequence, (long long)p->pending_end,
                    (long long)p->n_pending, (long long)p->n_earlier, progress->target->suspended),
            };
        }
    }
    if (topic.n_partitions == 0) {
        return KAFKA_NONE;
    }
    struct offset_commit_request *request = member_commit_request(&self, &admin->arena);
    request->topics = &topic;
    request->n_topics = 1;
    int16_t error;
    const struct offset_commit_response *response =
        progress_call(progress, &wire_offset_commit, request, &error);
    if (response == NULL || response->n_topics != 1 ||
        response->topics->n_partitions != topic.n_partitions) {
        return error;
    }
    for (int32_t i = 0; i < topic.n_partitions; i++) {
        if (response->topics->partitions[i].error != KAFKA_NONE) {
            return response->topics->partitions[i].error;
        }
    }
    for (int32_t i = from; i < end; i++) {
        progress->partitions[i].is_dirty = false;
    }
    return KAFKA_NONE;
}

bool progress_commit(struct copy_progress *progress)
{
    int32_t n = progress->target->layout.n_partitions;
    struct polling polling = target_polling(progress->target);
    check(progress->member_id.data != NULL);
    for (int32_t from = 0; from < n;) {
        int32_t end = (int32_t)min_i64(from + PROGRESS_COMMIT_MAX, n);
        int16_t error = progress_commit_range(progress, from, end);
        if (error == KAFKA_NONE) {
            from = end;
        } else if (!progress_retry(progress, &polling, error)) {
            return false;
        }
    }
    return true;
}

/* Ignores the offsets of other tools, and those of a deleted topic with the same name. */
static void progress_parse(struct copy_progress *progress,
                           const struct offset_fetch_response_partition *from)
{
    struct partition_progress p = { .offset = from->committed_offset };
    int64_t suspended = 0;
    int64_t *fields[] = { &p.next,      &p.producer_id, &p.sequence, &p.pending_end,
                          &p.n_pending, &p.n_earlier,   &suspended };
    struct text rest = from->metadata;
    char id[UUID_TEXT_LEN + 1];
    bool ok = rest.len > 0 && text_is(text_cut(&rest, ' '), uuid_format(&progress->target->id, id));
    for (size_t i = 0; ok && i < countof(fields); i++) {
        ok = rest.len > 0 && text_to_i64(text_cut(&rest, ' '), fields[i]) && *fields[i] >= 0;
    }
    if (ok && p.offset >= 0 && p.sequence <= INT32_MAX &&
        (p.pending_end == 0 || p.pending_end > p.next) && from->partition_index >= 0 &&
        from->partition_index < progress->target->layout.n_partitions) {
        p.is_dirty = true; /* each run renews the retention of all offsets */
        progress->partitions[from->partition_index] = p;
        progress->hidden_group = NULL;
        if (from->partition_index == 0) {
            progress->target->suspended = (unsigned)suspended;
        }
    }
}

static int16_t progress_fetch(struct copy_progress *progress)
{
    struct admin *admin = &progress->target->ctl->admin;
    struct init_producer_id_request init = { .producer_id = -1, .producer_epoch = -1 };
    const struct init_producer_id_response *producer =
        admin_try(admin, admin_begin(admin, &wire_init_producer_id, 0, CLIENT_ANY, &init));
    if (producer == NULL || producer->error != KAFKA_NONE) {
        return producer != NULL ? producer->error : KAFKA_NETWORK_EXCEPTION;
    }
    progress->producer_id = producer->producer_id;
    for (int32_t i = 0; i < progress->target->layout.n_partitions; i++) {
        progress->partitions[i] =
            (struct partition_progress){ .offset = -1, .producer_id = progress->producer_id };
    }
    const struct offset_fetch_request request = { .group_id = text_of(progress->group),
                                                  .n_topics = -1 };
    int16_t error;
    const struct offset_fetch_response *response =
        progress_call(progress, &wire_offset_fetch, &request, &error);
    if (response == NULL) {
        return error;
    }
    for (int32_t t = 0; t < response->n_topics; t++) {
        const struct offset_fetch_response_topic *topic = &response->topics[t];
        bool is_target = text_is(topic->name, progress->target->name);
        for (int32_t i = 0; is_target && i < topic->n_partitions; i++) {
            if (topic->partitions[i].error != KAFKA_NONE) {
                return topic->partitions[i].error;
            }
            progress_parse(progress, &topic->partitions[i]);
        }
    }
    return response->error;
}

/* ---- the target's log -------------------------------------------------------------------------*/

/* What the log has beyond the committed offset. */
struct progress_scan {
    struct fetch_cursor cursor;
    const struct partition_progress *p;
    int64_t n_foreign;   /* records of other producers */
    int64_t n_written;   /* offsets of the pending batch; 0: the batch was not found */
    int64_t base_offset; /* of that batch */
    bool has_unexpected; /* a batch of the copy that the progress does not know */
};

static bool progress_is_pending_count(const struct partition_progress *p, int64_t n)
{
    return p->pending_end > 0 && n > 0 && (n == p->n_pending || n == p->n_earlier);
}

static bool progress_visit(struct fetch_cursor *cursor, const struct record *record)
{
    struct progress_scan *scan = container_of(cursor, struct progress_scan, cursor);
    const struct batch *batch = cursor->batch;
    int64_t n = (int64_t)batch->last_offset_delta + 1;
    (void)record;
    if (batch->producer_id != scan->p->producer_id) {
        scan->n_foreign++;
    } else if (batch->base_sequence == scan->p->sequence && progress_is_pending_count(scan->p, n)) {
        scan->n_written = n;
        scan->base_offset = batch->base_offset;
    } else {
        scan->has_unexpected = true;
    }
    return !scan->has_unexpected;
}

enum kafka_error progress_find_pending(struct copy_progress *progress, int32_t partition,
                                       int64_t *ret_offset)
{
    struct copy_target *target = progress->target;
    const struct partition_progress *p = &progress->partitions[partition];
    struct progress_scan scan = {
        .cursor = { .next = p->offset, .end = INT64_MAX, .visit = progress_visit },
        .p = p,
    };
    check(target_leader(target, partition) >= 0);
    const struct fetch_source source = { text_of(target->name), target->id, partition,
                                         &target->leaders.topics->leaders[partition] };
    enum kafka_error error = fetch_range(&target->ctl->admin, source, &scan.cursor);
    *ret_offset = scan.n_written == p->n_pending ? scan.base_offset : -1;
    return error;
}

static void progress_note_hidden(const struct copy_progress *progress)
{
    struct ctl *ctl = progress->target->ctl;
    struct admin *admin = &ctl->admin;
    struct rights needed = { .n = 0 };
    rights_add(admin, &needed, ACL_GROUP, text_of(progress->hidden_group), ACL_READ);
    rights_ask(admin, &needed);
    struct text remedy =
        admin_offer(admin, right_remedy(&admin->arena, admin_user(admin), needed.items));
    ctl_note(ctl,
             "If another user has begun this copy, --force would write its records twice. To "
             "continue that copy, %.*s",
             TEXT_ARG(remedy));
}

/* `start` and `end` are the offsets of the partition's log. */
static bool progress_settle(struct copy_progress *progress, const struct topic *topic,
                            int32_t partition, int64_t start, int64_t end)
{
    struct ctl *ctl = progress->target->ctl;
    struct partition_progress *p = &progress->partitions[partition];
    bool is_new = p->offset < 0;
    int64_t n_beyond = end - (is_new ? start : p->offset);
    struct progress_scan scan = {
        .cursor = { .next = is_new ? end : max_i64(start, p->offset),
                    .end = end,
                    .with_markers = true,
                    .visit = progress_visit },
        .p = p,
    };
    enum kafka_error error =
        fetch_range(&ctl->admin, fetch_source_of(topic, partition), &scan.cursor);
    if (error != KAFKA_NONE) {
        ctl_refused(ctl, "topic", text_of(topic->name), error, TEXT_NULL);
        return false;
    }
    if (!progress->is_shared && scan.n_written == 0 && scan.n_foreign == 0 &&
        progress_is_pending_count(p, n_beyond)) {
        scan.n_written = n_beyond; /* retention or compaction has removed the whole batch */
    }
    bool is_in_doubt = p->pending_end > 0 && scan.n_written == 0 && scan.n_foreign < n_beyond;
    if (n_beyond < 0 || scan.has_unexpected || is_in_doubt) {
        ctl_fail(ctl, CTL_FAILED,
                 "%s-%d does not fit the progress in the group %s: start again with a new topic",
                 topic->name, partition, progress->group);
        return false;
    }
    progress->has_foreign |= n_beyond > scan.n_written;
    if (n_beyond > scan.n_written && !progress->is_shared) {
        if (progress->hidden_group != NULL) {
            progress_note_hidden(progress);
        }
        ctl_fail(ctl, CTL_FAILED,
                 "%s-%d has records that are not known to come from this source: name a new topic, "
                 "or add --force to append after those records",
                 topic->name, partition);
        return false;
    }
    if (scan.n_written > 0) {
        progress_advance(p, end - scan.n_written, scan.n_written);
    }
    p->offset = end;
    return true;
}

void progress_init(struct copy_progress *progress, struct copy_target *target, uint64_t source_id)
{
    struct ctl *ctl = target->ctl;
    size_t n = (size_t)target->layout.n_partitions;
    uint64_t id = hash_bytes(source_id, target->name, strlen(target->name));
    struct text common =
        arena_printf(&ctl->shell.line, "chronikctl-copy-%016llx", (unsigned long long)id);
    struct text team = arena_printf(&ctl->shell.line, "%s.%s", target->name, common.data);
    const struct describe_access_response *access = admin_access(&ctl->admin);
    *progress = (struct copy_progress){
        .target = target,
        .group = common.data,
        .is_shared = args_has(&ctl->args, FLAG_FORCE) || args_has(&ctl->args, FLAG_MERGE),
        .coordinator = -1,
        .partitions = arena_zalloc_array(&ctl->shell.line, n, sizeof *progress->partitions),
    };
    if (!admin_may(&ctl->admin, ACL_GROUP, common, ACL_READ)) {
        progress->group = team.data;
        progress->hidden_group = common.data;
    } else if (!admin_may(&ctl->admin, ACL_GROUP, team, ACL_READ)) {
        progress->hidden_group = team.data;
    } else if (access != NULL && access->has_authorizer) {
        progress->team_group = team.data;
    }
}

/* Continues a copy that a user with fewer rights has begun. */
static int16_t progress_adopt(struct copy_progress *progress)
{
    if (progress->team_group == NULL) {
        return KAFKA_NONE;
    }
    struct copy_progress team = *progress;
    team.group = progress->team_group;
    const struct offset_fetch_request request = { .group_id = text_of(team.group), .n_topics = -1 };
    int16_t error;
    const struct offset_fetch_response *response =
        progress_call(&team, &wire_offset_fetch, &request, &error);
    if (response == NULL || response->error != KAFKA_NONE) {
        return response != NULL ? response->error : error;
    }
    progress->group = response->n_topics > 0 ? team.group : progress->group;
    progress->team_group = NULL;
    return KAFKA_NONE;
}

bool progress_load(struct copy_progress *progress)
{
    struct copy_target *target = progress->target;
    struct ctl *ctl = target->ctl;
    struct admin *admin = &ctl->admin;
    int32_t n = target->layout.n_partitions;
    struct polling polling = target_polling(target);
    for (int16_t error; (error = progress_adopt(progress)) != KAFKA_NONE ||
                        (error = progress_join(progress)) != KAFKA_NONE ||
                        (error = progress_fetch(progress)) != KAFKA_NONE;) {
        if (!progress_retry(progress, &polling, error)) {
            return false;
        }
    }
    struct topics topics;
    if (!topics_read(admin, (struct names){ .items = &target->name, .n = 1 }, &topics)) {
        return false;
    }
    if (topics.n != 1 || topics.items->metadata->n_partitions < n) {
        ctl_fail(ctl, CTL_FAILED, "%s has just changed: repeat the command", target->name);
        return false;
    }
    const int64_t *starts = offsets_at(admin, &topics, OFFSETS_EARLIEST, false)[0];
    const int64_t *ends = offsets_at(admin, &topics, OFFSETS_LATEST, false)[0];
    bool ok = ctl->shell.code == CTL_OK;
    for (int32_t i = 0; ok && i < n; i++) {
        ok = progress_settle(progress, topics.items, i, starts[i], ends[i]);
    }
    return ok;
}
