/* chronikctl kept list: the rows that describe kept data. */
#include "kept_items.h"
#include "tools/admin/topics.h"

#include <inttypes.h>

struct kept_line {
    const char *kind;
    struct text topic, id, why, path;
    int32_t *nodes;
    int32_t n_nodes, partition;
    int64_t size, age_ms, left_ms, start, end;
};

static const struct kept_line KEPT_BLANK_LINE = {
    .partition = -1, .size = -1, .age_ms = -1, .left_ms = -1, .start = -1, .end = -1
};

static void kept_put_line(struct output *output, const struct kept_line *line)
{
    output_text(output, text_of(line->kind));
    output_text(output, line->topic);
    output_number(output, line->partition);
    output_ids(output, line->nodes, line->n_nodes);
    output_number(output, line->size);
    output_number(output, line->age_ms);
    output_number(output, line->left_ms);
    output_text(output, line->id);
    output_text(output, line->why);
    output_number(output, line->start);
    output_number(output, line->end);
    output_text(output, line->path);
}

static void kept_describe_offsets(struct ctl *ctl, const struct reset_row *row,
                                  struct kept_line *line)
{
    static const char *const CAUSES[RESET_CAUSES] = {
        [RESET_MOVED] = "the group was reset",
        [RESET_OFFSETS_DELETED] = "offsets of the group were deleted",
        [RESET_GROUP_DELETED] = "the group was deleted",
    };
    const struct describe_strays_response_reset *reset = &row->reset;
    line->kind = "offsets";
    line->nodes = arena_dup(&ctl->admin.arena, &row->node, sizeof row->node);
    line->n_nodes = 1;
    line->size = -1;
    line->age_ms = reset->age_ms;
    line->left_ms = reset->left_ms;
    line->why = arena_printf(&ctl->admin.arena, "%s; partitions: %d",
                             CAUSES[(uint8_t)reset->cause < RESET_CAUSES ? reset->cause : 0],
                             reset->offset_count);
}

/* The age is that of the latest removal, and the time left that of the first expiry. */
static void kept_describe_series(struct ctl *ctl, const struct kept_item *item,
                                 struct kept_line *line)
{
    const struct describe_strays_response_stray *latest = &item->rows->log;
    int64_t n_records = 0, end = 0;
    line->left_ms = INT64_MAX;
    for (size_t i = 0; i < item->n_rows; i++) {
        const struct describe_strays_response_stray *log = &item->rows[i].log;
        end = i > 0 && item->rows[i - 1].log.partition == log->partition ? end : 0;
        n_records += max_i64(log->end - max_i64(log->start, end), 0);
        end = max_i64(end, log->end);
        line->left_ms = min_i64(line->left_ms, log->left_ms);
        latest = log->age_ms < latest->age_ms ? log : latest;
    }
    line->kind = "records";
    line->age_ms = latest->age_ms;
    line->why = arena_printf(&ctl->admin.arena, "%.*s; records: %" PRId64, TEXT_ARG(latest->why),
                             n_records);
}

/* The metadata names the restore of a deleted topic, and the logs name all other restores. */
static void kept_describe_hold(struct ctl *ctl, const struct kept_item *item,
                               struct kept_line *line)
{
    const struct describe_strays_response_stray *held = NULL;
    for (size_t i = 0; i < item->n_rows && (held == NULL || held->holder.len == 0); i++) {
        held = item->rows[i].log.left_ms == STRAY_LEFT_HELD ? &item->rows[i].log : held;
    }
    if (held != NULL && (item->deleted == NULL || item->deleted->fate != KEPT_RESTORING)) {
        line->why = arena_printf(&ctl->admin.arena, "%.*s; held by %s%.*s", TEXT_ARG(line->why),
                                 held->holder.len > 0 ? "the restore into " : "a restore",
                                 TEXT_ARG(held->holder));
    }
}

/* A node that has reached its limit does not keep the data for the whole grace period. */
static void kept_limit_time(const struct stray_rows *all, const struct kept_item *item,
                            struct kept_line *line)
{
    for (const struct stray_node *node = all->nodes; node < all->nodes + all->n_nodes; node++) {
        for (size_t i = 0; node->lasts_ms >= 0 && i < item->n_rows; i++) {
            const struct stray_row *row = &item->rows[i];
            if (row->node == node->id ||
                ids_have(row->log.replicas, row->log.n_replicas, node->id)) {
                line->left_ms =
                    min_i64(line->left_ms, max_i64(node->lasts_ms - max_i64(line->age_ms, 0), 0));
            }
        }
    }
}

static void kept_put_item(struct ctl *ctl, const struct kept_list *list,
                          const struct kept_item *item)
{
    const struct describe_strays_response_topic *deleted = item->deleted;
    struct kept_line line = KEPT_BLANK_LINE;
    line.topic = item->topic;
    line.id = item->id;
    line.nodes = arena_zalloc_array(&ctl->admin.arena, item->n_rows, sizeof(int32_t));
    line.size = deleted != NULL ? max_i64(deleted->remote_size, 0) : 0;
    for (size_t i = 0; i < item->n_rows; i++) {
        line.size += item->rows[i].log.size;
        if (!ids_have(line.nodes, line.n_nodes, item->rows[i].node)) {
            line.nodes[line.n_nodes++] = item->rows[i].node;
        }
    }
    if (item->offsets != NULL) {
        kept_describe_offsets(ctl, item->offsets, &line);
    } else if (item->is_series) {
        kept_describe_series(ctl, item, &line);
    } else if (deleted == NULL) {
        const struct describe_strays_response_stray *log = &item->rows->log;
        bool is_stray = log->left_ms == STRAY_LEFT_PERMANENT || log->kind == STRAY_KIND_SET_ASIDE;
        line.kind = kept_item_has_records(item) ? "records" : is_stray ? "stray" : "replica";
        line.age_ms = log->age_ms;
        line.partition = log->partition;
        line.left_ms = max_i64(log->left_ms, -1);
        line.why = log->why;
        line.start = log->start;
        line.end = log->end;
        line.path = log->path;
    } else {
        line.kind = "topic";
        line.age_ms = deleted->age_ms;
        line.left_ms = deleted->fate == KEPT_RESTORING ? -1 : deleted->left_ms;
        for (size_t i = 0; line.left_ms == 0 && i < item->n_rows; i++) {
            line.left_ms = max_i64(item->rows[i].log.left_ms, 0); /* a node may have begun later */
        }
        line.why = text_of(deleted->remote_size >= 0 ? "deleted; it has records in the bucket"
                                                     : "deleted");
        if (deleted->fate == KEPT_RESTORING) {
            line.why = arena_printf(&ctl->admin.arena, "being restored as %.*s",
                                    TEXT_ARG(deleted->target));
        } else if (deleted->fate == KEPT_RESTORED) {
            line.why = text_of("restored without these logs");
        } else if (item->n_rows == 0 && deleted->remote_size < 0) {
            line.why = text_of("deleted; no running node has its logs");
            line.left_ms = 0;
        }
    }
    kept_describe_hold(ctl, item, &line);
    kept_limit_time(&list->rows, item, &line);
    kept_put_line(&ctl->output, &line);
}

size_t kept_put_chosen(struct ctl *ctl, const struct kept_list *list)
{
    size_t n = list->objects_are_chosen;
    for (size_t i = 0; i < list->n; i++) {
        if (list->items[i].is_chosen) {
            kept_put_item(ctl, list, &list->items[i]);
            n++;
        }
    }
    if (list->objects_are_chosen) {
        struct kept_line line = KEPT_BLANK_LINE;
        line.kind = "objects";
        line.id = text_of(KEPT_OBJECTS_ID);
        line.why = text_of("the bucket had another history; chronikctl status names the objects");
        kept_put_line(&ctl->output, &line);
    }
    return n;
}

void run_kept_list(struct ctl *ctl)
{
    struct kept_list list;
    bool is_complete = kept_read(ctl, CLIENT_ANY, &list), wants_all = ctl->args.n_names == 0;
    stray_rows_note_omissions(ctl, &list.rows, is_complete);
    list.objects_are_chosen = wants_all && list.has_objects;
    for (size_t i = 0; wants_all && i < list.n; i++) {
        list.items[i].is_chosen = !list.items[i].is_part && kept_item_exists(&list.items[i]);
    }
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        struct uuid id;
        struct text name = text_of(ctl->args.names[k]);
        bool is_series = text_starts_with(name, "records:");
        if (is_series) {
            text_cut(&name, ':');
        }
        bool is_id = uuid_parse(name, &id);
        kept_choose(ctl, &list, ctl->args.names[k], RANK_ANY);
        for (size_t i = list.n_deleted; is_id && i < list.n; i++) {
            struct kept_item *item = &list.items[i];
            item->is_chosen |= item->n_rows > 0 && kept_item_has_records(item) == is_series &&
                               uuid_equal(&item->rows->log.topic_id, &id);
        }
    }
    if (kept_put_chosen(ctl, &list) == 0 && is_complete && !ctl->output.json) {
        ctl_note(ctl, "the running nodes keep nothing%s", wants_all ? "" : " of that name");
    }
}
