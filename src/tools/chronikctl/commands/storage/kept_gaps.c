/* Finds the offsets that the kept records of a topic lack, before their restore begins.
 *
 * The metadata has the exact range of hidden records. Below LEVEL_OF_HIDING, only the leader of the
 * moment has kept records, and no list of them exists. Such sources have to join each other and the
 * live log, and an offline replica may have earlier records. The copy finds holes within a
 * source. */
#include "kept.h"
#include "tools/admin/topics.h"

#include <inttypes.h>

/* The rows of one partition. */
struct kept_run {
    struct ctl *ctl;
    struct text topic;
    int32_t partition;
    const struct stray_row *rows;
    size_t n;
};

/* Returns true if the sources join each other, and reach `live_start`. */
static bool kept_run_joins(const struct kept_run *run, int64_t live_start)
{
    const struct stray_row *last = run->rows;
    bool joins = true;
    for (const struct stray_row *row = run->rows; row < run->rows + run->n; row++) {
        if (row->log.start > last->log.end) {
            ctl_note(run->ctl,
                     "%.*s-%d: the offsets %" PRId64 " to %" PRId64
                     " are missing between the sources %.*s and %.*s",
                     TEXT_ARG(run->topic), run->partition, last->log.end, row->log.start - 1,
                     TEXT_ARG(stray_row_id(last)), TEXT_ARG(stray_row_id(row)));
            joins = false;
        }
        last = row->log.end > last->log.end ? row : last;
    }
    if (run->n > 0 && !stray_row_is_hidden(last) && last->log.end < live_start) {
        ctl_note(run->ctl,
                 "%.*s-%d: the offsets %" PRId64 " to %" PRId64
                 " are missing between the source %.*s and the live log",
                 TEXT_ARG(run->topic), run->partition, last->log.end, live_start - 1,
                 TEXT_ARG(stray_row_id(last)));
        joins = false;
    }
    return joins;
}

/* Returns true unless an offline replica may have records before the first known offset. */
static bool kept_run_has_head(const struct kept_run *run, const struct stray_rows *all,
                              const struct metadata_response_partition *p, int64_t live_start)
{
    int64_t first = run->n > 0 ? run->rows->log.start : live_start;
    bool has_head = true;
    for (int32_t i = 0; first != 0 && i < p->n_replica_nodes; i++) {
        const struct stray_node *node = stray_rows_node(all, p->replica_nodes[i]);
        if (node == NULL || node->has_offline) {
            const char *which =
                first > 0
                    ? arena_printf(&run->ctl->admin.arena, " before offset %" PRId64, first).data
                    : "";
            ctl_note(run->ctl,
                     "%.*s-%d: node %d or one of its disks is offline, and may have kept records%s",
                     TEXT_ARG(run->topic), run->partition, p->replica_nodes[i], which);
            has_head = false;
        }
    }
    return has_head;
}

bool kept_gaps_check(struct ctl *ctl, const struct stray_rows *all, const struct stray_row *rows,
                     size_t n)
{
    bool is_exact = true, is_complete = true;
    for (size_t i = 0; i < n; i++) {
        is_exact &= stray_row_is_hidden(&rows[i]);
    }
    struct topics topics;
    if (is_exact || !topics_read_all(&ctl->admin, &topics)) {
        return is_exact;
    }
    struct topic *live = topics_find(&topics, rows->log.topic);
    int32_t n_live = 0;
    if (live != NULL && uuid_equal(&live->metadata->topic_id, &rows->log.topic_id)) {
        const struct topics one = { .metadata = topics.metadata, .items = live, .n = 1 };
        topics_measure(&ctl->admin, &one);
        n_live = live->metadata->n_partitions;
    }
    struct kept_run run = { .ctl = ctl, .topic = rows->log.topic, .rows = rows };
    for (int32_t i = 0; i < n_live || run.rows < rows + n; i++, run.rows += run.n) {
        run.partition = i < n_live ? i : run.rows->log.partition;
        run.n = 0;
        while (run.rows + run.n < rows + n && run.rows[run.n].log.partition <= run.partition) {
            run.n++;
        }
        bool is_live = run.partition >= 0 && run.partition < n_live;
        int64_t start = is_live ? live->stats[run.partition].start : -1;
        is_complete &= kept_run_joins(&run, start);
        is_complete &=
            !is_live ||
            kept_run_has_head(&run, all, &live->metadata->partitions[run.partition], start);
    }
    if (!is_complete && !args_has(&ctl->args, FLAG_FORCE)) {
        char id[UUID_TEXT_LEN + 1];
        ctl_fail(ctl, CTL_FAILED,
                 "the kept records of %.*s may be incomplete: start any offline nodes, add --force "
                 "to restore what is there, or choose ids from chronikctl kept list records:%s",
                 TEXT_ARG(rows->log.topic), uuid_format(&rows->log.topic_id, id));
        return false;
    }
    return true;
}
