/* Reads the list of kept data from all running nodes, and chooses its items (kept_items.h). */
#include "kept_items.h"
#include "tools/admin/nodes.h"

#include <inttypes.h>

/* ---- reading ----------------------------------------------------------------------------------*/

static struct text kept_id_text(struct ctl *ctl, const struct uuid *id)
{
    char text[UUID_TEXT_LEN + 1];
    return arena_text(&ctl->admin.arena, text_of(uuid_format(id, text)));
}

static bool kept_read_topics(struct ctl *ctl, int32_t node, struct kept_list *list,
                             struct buf *items)
{
    struct describe_strays_request request = { .after = text_of(""), .lists_topics = true };
    const struct describe_strays_response *page;
    while (request.directory >= 0 && (page = stray_rows_page(ctl, node, &request)) != NULL) {
        for (int32_t i = 0; i < page->n_topics; i++) {
            const struct kept_item item = { .deleted = &page->topics[i],
                                            .topic = page->topics[i].name,
                                            .id = kept_id_text(ctl, &page->topics[i].id) };
            buf_put(items, &item, sizeof item);
            list->n_deleted++;
        }
        list->has_objects = page->keeps_objects;
        list->has_changes = page->keeps_changes;
        request.directory = page->n_strays == 0 ? page->directory : -1; /* version 0 lists logs */
    }
    return request.directory < 0;
}

static void kept_add_records(struct ctl *ctl, struct kept_list *list, const struct stray_rows *rows)
{
    struct kept_item *series = NULL;
    for (size_t i = 0; i < rows->n_records; i++) {
        const struct stray_row *row = &rows->records[i];
        if (series == NULL || !uuid_equal(&row->log.topic_id, &series->rows->log.topic_id)) {
            struct text id = kept_id_text(ctl, &row->log.topic_id);
            series = &list->items[list->n++];
            *series = (struct kept_item){
                .is_series = true,
                .rows = row,
                .topic = row->log.topic,
                .id = arena_printf(&ctl->admin.arena, "records:%.*s", TEXT_ARG(id)),
            };
        }
        series->n_rows++;
        list->items[list->n++] = (struct kept_item){ .is_part = true,
                                                     .rows = row,
                                                     .n_rows = 1,
                                                     .topic = row->log.topic,
                                                     .id = stray_row_id(row) };
    }
}

/* Releases `resets`. */
static void kept_add_offsets(struct ctl *ctl, struct kept_list *list, struct buf *resets)
{
    for (size_t at = 0; at < resets->len; at += sizeof(struct reset_row)) {
        const struct reset_row *row = arena_dup(&ctl->admin.arena, resets->data + at, sizeof *row);
        list->items[list->n++] = (struct kept_item){
            .offsets = row,
            .topic = row->reset.group,
            .id = arena_printf(&ctl->admin.arena, "offsets:%" PRId64 ":%.*s", row->reset.kept_ms,
                               TEXT_ARG(row->reset.group)),
        };
    }
    buf_release(resets);
}

bool kept_read(struct ctl *ctl, int32_t node, struct kept_list *list)
{
    struct buf topics = { 0 }, resets = { 0 };
    struct stray_rows rows = { 0 };
    *list = (struct kept_list){ 0 };
    bool is_complete = kept_read_topics(ctl, node, list, &topics) &&
                       stray_rows_read_all(ctl, &UUID_ZERO, list->has_changes, &rows) &&
                       (!list->has_changes || reset_rows_read(ctl, &rows, &resets));
    list->n = list->n_deleted;
    list->items = ctl_items(
        ctl, list->n + rows.n + 2 * rows.n_records + resets.len / sizeof(struct reset_row),
        kept_item);
    if (topics.len > 0) {
        memcpy(list->items, topics.data, topics.len);
    }
    buf_release(&topics);
    struct kept_item *owner = NULL;
    for (size_t i = 0; i < rows.n; i++) {
        const struct stray_row *row = &rows.items[i];
        if (i == 0 || !uuid_equal(&row->log.topic_id, &row[-1].log.topic_id)) {
            owner = NULL;
            for (size_t k = 0; k < list->n_deleted && owner == NULL; k++) {
                if (uuid_equal(&list->items[k].deleted->id, &row->log.topic_id)) {
                    owner = &list->items[k];
                    owner->rows = row;
                    owner->n_rows = 0;
                }
            }
        }
        if (owner != NULL) {
            owner->n_rows++;
        } else if (stray_row_is_unused(row)) {
            continue;
        }
        list->items[list->n++] =
            (struct kept_item){ .is_part =
                                    owner != NULL && row->log.left_ms != STRAY_LEFT_PERMANENT,
                                .rows = row,
                                .n_rows = 1,
                                .topic = row->log.topic,
                                .id = stray_row_id(row) };
    }
    list->rows = rows;
    kept_add_records(ctl, list, &rows);
    kept_add_offsets(ctl, list, &resets);
    return is_complete;
}

bool kept_read_current(struct ctl *ctl, struct kept_list *list)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    return cluster != NULL &&
           kept_read(ctl, cluster->controller_id >= 0 ? cluster->controller_id : CLIENT_ANY, list);
}

/* ---- choosing ---------------------------------------------------------------------------------*/

bool kept_item_exists(const struct kept_item *item)
{
    const struct describe_strays_response_topic *deleted = item->deleted;
    if (deleted == NULL) {
        return true;
    }
    bool has_records = deleted->remote_size >= 0;
    for (size_t i = 0; i < item->n_rows; i++) {
        has_records |= item->rows[i].log.left_ms != STRAY_LEFT_PERMANENT;
    }
    return deleted->fate != KEPT_DROPPED &&
           (has_records || deleted->fate == KEPT_RESTORING ||
            (deleted->fate == KEPT_WAITING && deleted->left_ms > 0));
}

struct kept_name kept_name_of(const struct ctl *ctl, const struct kept_list *list, const char *text)
{
    bool exists = false;
    for (size_t i = 0; i < list->n && !exists; i++) {
        exists = text_is(list->items[i].topic, text);
    }
    return (struct kept_name){ text, exists && !args_has(&ctl->args, FLAG_REGEX) };
}

bool kept_item_has_name(const struct ctl *ctl, const struct kept_item *item, struct kept_name name)
{
    bool matches =
        !item->is_part && (name.is_literal ? text_is(item->topic, name.text)
                                           : ctl_name_matches(ctl, name.text, item->topic));
    return (matches || text_is(item->id, name.text)) && kept_item_exists(item);
}

bool kept_item_has_records(const struct kept_item *item)
{
    return item->deleted == NULL && item->n_rows > 0 && item->rows->log.kind == STRAY_KIND_RECORDS;
}

enum kept_rank kept_item_rank(const struct kept_item *item)
{
    if (item->offsets != NULL || kept_item_has_records(item)) {
        return item->offsets != NULL ? RANK_OFFSETS : RANK_RECORDS;
    }
    bool is_copy = item->deleted != NULL ? item->deleted->fate == KEPT_RESTORED
                                         : item->rows->log.kind == STRAY_KIND_REPLICA;
    return is_copy ? RANK_COPY : RANK_UNIQUE;
}

bool kept_choose(const struct ctl *ctl, struct kept_list *list, const char *name,
                 enum kept_rank rank)
{
    const struct kept_name wanted = kept_name_of(ctl, list, name);
    bool has_match = list->has_objects && strcmp(name, KEPT_OBJECTS_ID) == 0;
    list->objects_are_chosen |= has_match;
    for (size_t i = 0; i < list->n; i++) {
        struct kept_item *item = &list->items[i];
        if (kept_item_has_name(ctl, item, wanted) &&
            (rank == RANK_ANY || kept_item_rank(item) == rank)) {
            item->is_chosen = has_match = true;
        }
    }
    return has_match;
}

bool kept_choose_named(struct ctl *ctl, struct kept_list *list, enum kept_rank first)
{
    list->has_objects = true; /* the metadata does not record every stray backup */
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        const char *name = ctl->args.names[k];
        unsigned rank = first;
        while (rank <= RANK_ANY && !kept_choose(ctl, list, name, (enum kept_rank)rank)) {
            rank++;
        }
        if (rank > RANK_ANY) {
            ctl_fail(ctl, CTL_FAILED,
                     "nothing is kept under the topic or id %s: see chronikctl kept list", name);
        }
    }
    return ctl->shell.code == CTL_OK;
}

struct restore_queue kept_new_queue(struct ctl *ctl, const struct kept_list *list)
{
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++) {
        n += list->items[i].n_rows;
    }
    struct stray_row *rows = ctl_items(ctl, n, stray_row);
    return (struct restore_queue){ .first = rows, .end = rows, .next = rows };
}

void kept_enqueue(struct restore_queue *queue, const struct kept_item *item)
{
    for (size_t i = 0; i < item->n_rows; i++) {
        *queue->end++ = item->rows[i];
    }
}
