/* chronikctl stray restore: brings stray logs back as a topic, with the procedure of log_restore.h.
 *
 * The topic has only the limits of retention that a topic policy demands. The source of each
 * partition is its most recent stray log. Before the topic opens, each stray log is compared with
 * the replica on its node. The log is then dropped if that replica has every batch. `kept restore`
 * takes another topic for the stray logs that differ.
 *
 * Kept records have several sources for a partition. They are not compared, and stay until their
 * grace period ends. */
#include "log_restore.h"
#include "tools/admin/topics.h"
#include "tools/admin/requests.h"

#include <chronik/meta/image.h>
#include <inttypes.h>

enum { RESTORE_STEM_MAX = 220 }; /* bytes of a name, so that a suffix fits */

/* Restored records stay at least this long, even under a topic policy. */
enum { RESTORE_RETENTION_MIN_MS = 3600 * 1000 };

/* The stray logs of one topic id. */
struct restoration {
    struct ctl *ctl;
    struct stray_row *rows;
    size_t n_rows;
    bool takes_all;       /* stray logs that differ get further topics */
    unsigned n_names;     /* tried so far */
    bool has_gap;         /* the source of the partition whose logs are being dropped is damaged */
    int16_t *comparisons; /* the result of log_restore_compare() for each row */
    struct restore_queue *queue;
    struct topics topics;
    struct log_restore to;
};

static bool restoration_is_source(const struct restoration *r, size_t i)
{
    return i == 0 || r->rows[i].log.partition != r->rows[i - 1].log.partition;
}

static bool restoration_is_series(const struct restoration *r)
{
    return r->rows->log.kind == STRAY_KIND_RECORDS;
}

/* ---- the topic --------------------------------------------------------------------------------*/

static bool restoration_try_name(struct restoration *r, struct text name)
{
    return log_restore_try_name(&r->to, &r->topics, name);
}

/* Coordinators create their topics themselves, so names like theirs count as taken. */
static bool restoration_choose_name(struct restoration *r)
{
    struct ctl *ctl = r->ctl;
    struct text own = r->rows[0].log.topic;
    const char *as = args_value(&ctl->args, FLAG_AS);
    if (as != NULL) {
        if (text_starts_with(text_of(as), "__") || !restoration_try_name(r, text_of(as))) {
            ctl_fail(ctl, CTL_FAILED, "the name %s is taken: choose another one with --as", as);
            return false;
        }
        return true;
    }
    const struct text stem = text_part(own.data, min_u64(own.len, RESTORE_STEM_MAX));
    for (bool found = false; !found; r->n_names++) {
        if (r->n_names == 0) {
            found = !text_starts_with(own, "__") && restoration_try_name(r, own);
        } else if (r->n_names == 1) {
            found = restoration_try_name(
                r, arena_printf(&ctl->admin.arena, "%.*s-restored", TEXT_ARG(stem)));
        } else {
            found = restoration_try_name(
                r, arena_printf(&ctl->admin.arena, "%.*s-restored-%u", TEXT_ARG(stem), r->n_names));
        }
    }
    return true;
}

/* Offers the restore that needs neither room nor a new topic, if the records allow that restore. */
static void restoration_offer_in_place(const struct restoration *r)
{
    bool is_possible = false;
    for (size_t i = 0; i < r->n_rows; i++) {
        is_possible |= stray_row_is_hidden(&r->rows[i]);
    }
    if (is_possible) {
        ctl_note(r->ctl, "the records can return to their own topic without a copy: %s",
                 ctl_offer(r->ctl, "`chronikctl kept restore {topics} --in-place`",
                           .topic = r->rows->log.topic));
    }
}

/* Finds the least retention.ms and retention.bytes with which no record expires at once. Retention
 * begins with the first segment, so the first batch of each partition decides. The sizes of kept
 * records are estimates. Returns false after reporting a failure. */
static bool restoration_find_needs(struct restoration *r, int64_t *ret_ms, int64_t *ret_bytes)
{
    struct admin *admin = &r->ctl->admin;
    int64_t now_ms = loop_wall_ms(admin->loop), oldest_ms = now_ms, size = 0, largest = 0;
    for (size_t i = 0; i < r->to.n_sources; i++) {
        const struct log_source *source = &r->to.sources[i];
        bool is_first = i == 0 || source[-1].partition != source->partition;
        int64_t first_ms = 0;
        /* No policy limits the time for an administrator. */
        if (is_first && admin_lacks(admin, ACL_ALTER) &&
            !log_restore_peek(&r->to, source->row, &first_ms)) {
            return false;
        }
        oldest_ms = first_ms > 0 ? min_i64(oldest_ms, first_ms) : oldest_ms;
        size = (is_first ? 0 : size) + source->row->log.size;
        largest = max_i64(largest, size);
    }
    *ret_ms = now_ms - oldest_ms + RESTORE_RETENTION_MIN_MS;
    *ret_bytes = largest + largest / 4 + 1;
    return true;
}

static void restoration_note_limits(const struct restoration *r)
{
    struct admin *admin = &r->ctl->admin;
    struct text keys[] = { text_of("retention.ms"), text_of("retention.bytes") };
    const struct admin_resources topic = admin_resource(admin, RESOURCE_TOPIC, r->to.name);
    const struct describe_configs_response *response =
        admin_try(admin, admin_begin_describe_configs(admin, topic, keys, countof(keys), false));
    for (int32_t i = 0;
         response != NULL && response->n_results == 1 && i < response->results->n_configs; i++) {
        const struct describe_configs_response_config *config = &response->results->configs[i];
        if (!text_is(config->value, "-1")) {
            ctl_note(r->ctl, "%.*s has %.*s=%.*s, to fit the topic policy", TEXT_ARG(r->to.name),
                     TEXT_ARG(config->name), TEXT_ARG(config->value));
        }
    }
}

/* Returns the number of partitions of the new topic. */
static int32_t restoration_count_partitions(const struct restoration *r)
{
    int64_t n = max_i64(r->rows[r->n_rows - 1].log.partition + INT64_C(1),
                        args_number(&r->ctl->args, FLAG_PARTITIONS, 0));
    const struct topic *live = topics_find(&r->topics, r->rows->log.topic);
    if (restoration_is_series(r) && live != NULL &&
        uuid_equal(&live->metadata->topic_id, &r->rows->log.topic_id)) {
        n = max_i64(n, live->metadata->n_partitions);
    }
    return (int32_t)min_i64(n, INT32_MAX);
}

/* Every node with a stray log gets a replica. The nodes are asked for their room again, because the
 * command may have restored other topics meanwhile. Returns false after reporting a failure. */
static bool restoration_create(struct restoration *r)
{
    struct ctl *ctl = r->ctl;
    int64_t ms = -1, bytes = -1;
    if (!r->to.has_gate && !restoration_find_needs(r, &ms, &bytes)) {
        return false;
    }
    const struct create_topics_request_config configs[] = {
        { .name = text_of("cleanup.policy"), .value = text_of("delete") },
        { .name = text_of("retention.bytes"),
          .value = arena_printf(&ctl->admin.arena, "%" PRId64, bytes) },
        { .name = text_of("retention.ms"),
          .value = arena_printf(&ctl->admin.arena, "%" PRId64, ms) },
    };
    struct log_layout layout = { .n_partitions = restoration_count_partitions(r),
                                 .replication = -1,
                                 .hosts = r->rows,
                                 .n_hosts = r->n_rows,
                                 .configs = configs,
                                 .n_configs = countof(configs) };
    if (!stray_rows_read_all(ctl, &UUID_ZERO, false, &layout.held)) {
        return false;
    }
    layout.held.items = ctl_items(ctl, r->to.n_sources, stray_row);
    for (layout.held.n = 0; layout.held.n < r->to.n_sources; layout.held.n++) {
        layout.held.items[layout.held.n] = *r->to.sources[layout.held.n].row;
    }
    return log_restore_create(&r->to, &layout) == LOG_CREATION_DONE;
}

/* Opening the topic ends the holds, so the logs are compared first. A source that differs stays,
 * and gets a whole grace period. If a missing answer fails the command, the topic stays closed, so
 * that a repeated command continues with the same topic. */
static bool restoration_compare(struct log_restore *restore)
{
    struct restoration *r = container_of(restore, struct restoration, to);
    const struct stray_row *source = r->rows;
    bool differs = false;
    r->comparisons = arena_zalloc_array(&r->ctl->admin.arena, r->n_rows, sizeof *r->comparisons);
    if (restoration_is_series(r) || admin_lacks(&r->ctl->admin, ACL_ALTER)) {
        return true;
    }
    for (size_t i = 0; i < r->n_rows; i++) {
        const struct stray_row *row = &r->rows[i];
        source = restoration_is_source(r, i) ? row : source;
        r->comparisons[i] = KAFKA_INVALID_RECORD;
        if (row->log.end <= source->log.end) {
            r->comparisons[i] = log_restore_compare(&r->to, row);
        }
        bool has_stalled = row == source && r->comparisons[i] == KAFKA_REQUEST_TIMED_OUT;
        if (has_stalled) {
            log_restore_report(&r->to, row, r->comparisons[i]);
        }
        if (has_stalled || r->comparisons[i] == KAFKA_NETWORK_EXCEPTION) { /* reported */
            ctl_note(r->ctl, "%.*s takes no writes yet: repeat the command", TEXT_ARG(r->to.name));
            return false;
        }
        differs |= row == source && r->comparisons[i] != KAFKA_NONE;
    }
    if (differs) {
        log_restore_renew_holds(&r->to);
    }
    return true;
}

/* ---- the records ------------------------------------------------------------------------------*/

/* An interrupted run may have had sources for partitions that have none now. */
static void restoration_list_sources(struct restoration *r)
{
    int32_t n_partitions =
        r->to.exists ? topics_find(&r->topics, r->to.name)->metadata->n_partitions : 0;
    size_t next = 0;
    r->to.sources = ctl_items(r->ctl, r->n_rows + (size_t)n_partitions, log_source);
    for (size_t i = 0; i < r->n_rows; i++) {
        if (restoration_is_series(r) || restoration_is_source(r, i)) {
            r->to.sources[r->to.n_sources++] =
                (struct log_source){ .partition = r->rows[i].log.partition,
                                     .row = &r->rows[i],
                                     .bytes = r->rows[i].log.size };
        }
    }
    for (int32_t p = 0; p < n_partitions; p++) {
        while (next < r->n_rows && r->rows[next].log.partition < p) {
            next++;
        }
        if (next == r->n_rows || r->rows[next].log.partition > p) {
            r->to.sources[r->to.n_sources++] = (struct log_source){ .partition = p };
        }
    }
}

enum restoration_fate { RESTORE_DONE, RESTORE_KEPT, RESTORE_POSTPONED };

/* Drops a stray log if the topic, which was copied from `source`, has all of it. After a gap,
 * equal batches do not prove that the transactions have the same outcomes. */
static enum restoration_fate restoration_retire(struct restoration *r, const struct stray_row *row,
                                                const struct stray_row *source)
{
    int16_t error = r->comparisons[row - r->rows];
    if (admin_lacks(&r->ctl->admin, ACL_ALTER)) {
        ctl_note(r->ctl, "%.*s stays on node %d: chronikctl kept drop removes it",
                 TEXT_ARG(row->log.path), row->node);
        return RESTORE_KEPT;
    }
    r->has_gap = row == source ? error == KAFKA_CORRUPT_MESSAGE : r->has_gap;
    if (error == KAFKA_NONE && r->has_gap) {
        ctl_note(r->ctl, "%.*s stays on node %d, because the restored partition has a gap",
                 TEXT_ARG(row->log.path), row->node);
        return RESTORE_KEPT;
    }
    if (error == KAFKA_NONE) {
        return stray_row_retire(r->ctl, r->queue, row) ? RESTORE_DONE : RESTORE_KEPT;
    }
    bool differs = error == KAFKA_INVALID_RECORD && row != source;
    if (differs && r->takes_all && row->log.left_ms == STRAY_LEFT_PERMANENT) {
        return RESTORE_POSTPONED;
    }
    if (row == source) {
        log_restore_report(&r->to, row, error);
    } else {
        struct text why = log_restore_error_text(row, error);
        ctl_note(r->ctl, "%.*s stays on node %d: %.*s%s", TEXT_ARG(row->log.path), row->node,
                 TEXT_ARG(why),
                 differs ? "; repeat the command to restore it as another topic" : "");
    }
    return RESTORE_KEPT;
}

/* Returns true if the node has all offsets of the `n` rows, which are those of one partition. */
static bool restoration_node_covers(const struct stray_row *rows, size_t n, int32_t node)
{
    int64_t end = rows->log.start; /* of the node's rows so far */
    for (size_t i = 0; i < n; i++) {
        end =
            rows[i].node == node && rows[i].log.start <= end ? max_i64(end, rows[i].log.end) : end;
    }
    for (size_t i = 0; i < n; i++) {
        if (rows[i].log.end > end) {
            return false;
        }
    }
    return true;
}

/* Only a leader copies, and choosing a leader needs Alter on the cluster. So this function keeps
 * the rows of one node for each partition. Returns false if a partition needs several nodes. */
static bool restoration_narrow(struct restoration *r)
{
    struct stray_row *kept = ctl_items(r->ctl, r->n_rows, stray_row);
    size_t n = 0;
    for (size_t first = 0, end = 0; first < r->n_rows; first = end) {
        const struct stray_row *rows = &r->rows[first], *chosen = rows;
        while (end < r->n_rows && r->rows[end].log.partition == rows->log.partition) {
            end++;
        }
        while (chosen < r->rows + end &&
               !restoration_node_covers(rows, end - first, chosen->node)) {
            chosen++;
        }
        for (const struct stray_row *row = rows; row < r->rows + end; row++) {
            bool is_single = chosen == r->rows + end && row->node == rows->node;
            if (chosen == r->rows + end && !is_single) {
                return false;
            }
            if (is_single || row->node == chosen->node) {
                kept[n++] = *row;
            }
        }
    }
    r->rows = kept;
    r->n_rows = n;
    return true;
}

/* Returns false after reporting a missing right. */
static bool restoration_require(struct restoration *r)
{
    struct admin *admin = &r->ctl->admin;
    struct rights needed = { .n = 0 };
    if (admin_is_confined(admin, ACL_ALTER) &&
        (!restoration_is_series(r) || restoration_narrow(r))) {
        stray_add_owner_rights(admin, &needed, r->rows->log.topic);
        rights_add(admin, &needed, ACL_TOPIC, r->to.name, ACL_WRITE);
    } else {
        rights_add(admin, &needed, ACL_CLUSTER, TEXT_NULL, ACL_ALTER);
    }
    if (!r->to.exists) {
        rights_add(admin, &needed, ACL_TOPIC, r->to.name, ACL_CREATE);
    }
    rights_add(admin, &needed, ACL_TOPIC, r->to.name, ACL_ALTER_CONFIGS);
    return ctl_require(r->ctl, &needed, &wire_alter_stray);
}

/* Returns true if `rows` now has the stray logs that need another topic. */
static bool restoration_run(struct restoration *r)
{
    struct ctl *ctl = r->ctl;
    r->to = (struct log_restore){ .ctl = ctl, .queue = r->queue, .finish = restoration_compare };
    for (const struct stray_row *row = r->rows; row < r->rows + r->n_rows; row++) {
        if (row->log.partition < 0 || row->log.partition >= IMAGE_PARTITIONS_MAX) {
            ctl_fail(ctl, CTL_FAILED,
                     "%.*s on node %d cannot be restored, because no topic can have partition %d",
                     TEXT_ARG(row->log.path), row->node, row->log.partition);
            return false;
        }
    }
    if (!topics_read_all(&ctl->admin, &r->topics) || !restoration_choose_name(r) ||
        !restoration_require(r)) {
        return false;
    }
    restoration_offer_in_place(r);
    restoration_list_sources(r);
    if ((!r->to.exists && !restoration_create(r)) || !log_restore_run(&r->to)) {
        return false;
    }
    if (r->to.has_gap && !args_has(&ctl->args, FLAG_FORCE) &&
        (restoration_is_series(r) || admin_lacks(&ctl->admin, ACL_ALTER))) { /* not compared */
        ctl_fail(ctl, CTL_FAILED, "%.*s lacks the offsets that could not be read",
                 TEXT_ARG(r->to.name));
    }
    if (!r->to.has_gate && !args_has(&ctl->args, FLAG_PLAN)) {
        restoration_note_limits(r);
    }
    bool retires = !args_has(&ctl->args, FLAG_PLAN) && !restoration_is_series(r);
    const struct stray_row *source = r->rows;
    struct stray_row *postponed = ctl_items(ctl, r->n_rows, stray_row);
    size_t n_postponed = 0;
    for (size_t i = 0; i < r->n_rows; i++) {
        const struct stray_row *row = &r->rows[i];
        source = restoration_is_source(r, i) ? row : source;
        enum restoration_fate fate = retires ? restoration_retire(r, row, source) : RESTORE_DONE;
        if (fate == RESTORE_POSTPONED) {
            postponed[n_postponed++] = *row;
        } else {
            log_restore_put(&r->to, row, fate == RESTORE_KEPT);
        }
    }
    r->rows = postponed;
    r->n_rows = n_postponed;
    return n_postponed > 0;
}

void stray_rows_restore(struct ctl *ctl, struct restore_queue *queue, size_t n, bool takes_all)
{
    const struct stray_rows rows = { .items = queue->next, .n = n };
    for (size_t first = 0, end = 0; first < rows.n; first = end) {
        const struct describe_strays_response_stray *log = &rows.items[first].log;
        while (end < rows.n && text_equal(rows.items[end].log.topic, log->topic) &&
               uuid_equal(&rows.items[end].log.topic_id, &log->topic_id)) {
            end++;
        }
        if (end < rows.n && args_has(&ctl->args, FLAG_AS)) {
            ctl_fail(ctl, CTL_USAGE,
                     "--as is for the stray logs of one topic: name them by the ids of chronikctl "
                     "kept list");
            return;
        }
        restore_queue_take(queue, end - first);
        /* After a failure a namesake would continue with the topic that was left closed. */
        if (ctl->shell.code == CTL_OK || !text_equal(rows.items[first - 1].log.topic, log->topic)) {
            struct restoration r = { .ctl = ctl,
                                     .rows = &rows.items[first],
                                     .n_rows = end - first,
                                     .queue = queue,
                                     .takes_all = takes_all };
            while (restoration_run(&r)) {
                ctl_note(ctl,
                         "some stray logs have other records than %.*s, and get a further topic",
                         TEXT_ARG(r.to.name));
            }
        }
    }
}

void run_stray_restore(struct ctl *ctl)
{
    struct stray_rows rows;
    if ((!args_has(&ctl->args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !stray_rows_read(ctl, &rows) || !stray_rows_cover_names(ctl, &rows)) {
        return;
    }
    for (const struct stray_row *row = rows.items; row < rows.items + rows.n; row++) {
        if (stray_row_is_named_by_topic(ctl, row) && !stray_rows_are_current(ctl, &rows)) {
            return;
        }
    }
    struct restore_queue queue = { .first = rows.items,
                                   .end = rows.items + rows.n,
                                   .next = rows.items };
    stray_rows_restore(ctl, &queue, rows.n, false);
}
