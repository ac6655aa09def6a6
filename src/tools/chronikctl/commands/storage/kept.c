/* chronikctl kept list, restore and drop: one list of deleted topics, removed records, offsets,
 * logs and stray objects. */
#include "kept.h"

#include "in_place.h"
#include "tools/admin/nodes.h"

#include <chronik/base/problem.h>
#include <chronik/meta/bucket_record.h>
#include <inttypes.h>

static const char KEPT_OBJECTS_ID[] = "bucket:strays"; /* is no topic's name */

/* A deleted topic with all its logs, all kept records of a topic, a group's offsets, or a single
 * log. */
struct kept_item {
    const struct describe_strays_response_topic *deleted; /* or NULL */
    const struct reset_row *offsets;                      /* or NULL */
    bool is_series; /* the rows are all kept records of a topic */
    bool is_part;   /* the log belongs to a deleted topic or to a series */
    const struct stray_row *rows;
    size_t n_rows;
    struct text topic, id;
    bool is_chosen;
};

struct kept_list {
    struct kept_item *items; /* first the deleted topics */
    size_t n, n_deleted;
    bool has_objects, objects_are_chosen;
    bool has_changes; /* the cluster keeps records and offsets */
    struct stray_rows rows;
};

/* A restore by name takes only the items of the first rank that has any. */
enum kept_rank { RANK_UNIQUE, RANK_RECORDS, RANK_COPY, RANK_OFFSETS, RANK_ANY };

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

/* Returns false after reporting a failure; the list then has what the other nodes have sent. `node`
 * lists the deleted topics. */
static bool kept_read(struct ctl *ctl, int32_t node, struct kept_list *list)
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

/* Asks the controller. With a node that has yet to see a deletion, a restore would take the topic's
 * logs for single logs. */
static bool kept_read_current(struct ctl *ctl, struct kept_list *list)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    return cluster != NULL &&
           kept_read(ctl, cluster->controller_id >= 0 ? cluster->controller_id : CLIENT_ANY, list);
}

/* The metadata remembers a deleted topic for longer than anything of it is kept. */
static bool kept_item_exists(const struct kept_item *item)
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

static bool kept_item_has_name(const struct ctl *ctl, const struct kept_item *item,
                               const char *name)
{
    return (text_is(item->id, name) ||
            (!item->is_part && ctl_name_matches(ctl, name, item->topic))) &&
           kept_item_exists(item);
}

static bool kept_item_has_records(const struct kept_item *item)
{
    return item->deleted == NULL && item->n_rows > 0 && item->rows->log.kind == STRAY_KIND_RECORDS;
}

/* RANK_UNIQUE has the topics and logs without another copy, as far as the cluster knows. */
static enum kept_rank kept_item_rank(const struct kept_item *item)
{
    if (item->offsets != NULL || kept_item_has_records(item)) {
        return item->offsets != NULL ? RANK_OFFSETS : RANK_RECORDS;
    }
    bool is_copy = item->deleted != NULL ? item->deleted->fate == KEPT_RESTORED
                                         : item->rows->log.kind == STRAY_KIND_REPLICA;
    return is_copy ? RANK_COPY : RANK_UNIQUE;
}

/* Chooses the items of that name, and returns false if there is none. */
static bool kept_choose(const struct ctl *ctl, struct kept_list *list, const char *name,
                        enum kept_rank rank)
{
    bool has_match = list->has_objects && strcmp(name, KEPT_OBJECTS_ID) == 0;
    list->objects_are_chosen |= has_match;
    for (size_t i = 0; i < list->n; i++) {
        struct kept_item *item = &list->items[i];
        if (kept_item_has_name(ctl, item, name) &&
            (rank == RANK_ANY || kept_item_rank(item) == rank)) {
            item->is_chosen = has_match = true;
        }
    }
    return has_match;
}

static bool kept_choose_named(struct ctl *ctl, struct kept_list *list, enum kept_rank first)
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

/* Returns true for all kept records of a topic that is not a deleted topic of the list. */
static bool kept_item_is_live_series(const struct kept_list *list, const struct kept_item *item)
{
    for (size_t i = 0; item->is_series && i < list->n_deleted; i++) {
        if (uuid_equal(&list->items[i].deleted->id, &item->rows->log.topic_id)) {
            return false;
        }
    }
    return item->is_series;
}

/* Returns false after reporting that a name stands for the records of a live topic and also for a
 * stray log or a deleted topic. A restore would take only the latter, and a drop takes both. */
static bool kept_names_are_clear(struct ctl *ctl, const struct kept_list *list)
{
    enum { IDS_SHOWN = 8 };
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        const char *name = ctl->args.names[k], *ids = "";
        size_t n_series = 0, n_others = 0;
        bool resumes = false;
        for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
            bool is_series = kept_item_is_live_series(list, item);
            if (!kept_item_has_name(ctl, item, name) ||
                (!is_series && kept_item_rank(item) != RANK_UNIQUE)) {
                continue;
            }
            resumes |= item->deleted != NULL && item->deleted->fate == KEPT_RESTORING;
            if ((is_series ? n_series++ : n_others++) < IDS_SHOWN) {
                const char *kind = item->deleted != NULL ? "deleted topic" : "stray log";
                ids = arena_printf(&ctl->admin.arena, "%s%s%.*s (%s)", ids, *ids != 0 ? ", " : "",
                                   TEXT_ARG(item->id), is_series ? "removed records" : kind)
                          .data;
            }
        }
        if (n_series > 0 && n_others > 0 && !resumes) {
            ctl_fail(ctl, CTL_USAGE,
                     "%s stands for several kinds of kept data: choose ids from chronikctl kept "
                     "list, such as %s",
                     name, ids);
            return false;
        }
    }
    return true;
}

/* ---- list -------------------------------------------------------------------------------------*/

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

static void kept_put_item(struct ctl *ctl, const struct kept_item *item)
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
        }
    }
    kept_describe_hold(ctl, item, &line);
    kept_put_line(&ctl->output, &line);
}

/* Returns the number of rows. */
static size_t kept_put_chosen(struct ctl *ctl, const struct kept_list *list)
{
    size_t n = list->objects_are_chosen;
    for (size_t i = 0; i < list->n; i++) {
        if (list->items[i].is_chosen) {
            kept_put_item(ctl, &list->items[i]);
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

/* ---- drop -------------------------------------------------------------------------------------*/

bool kept_order(struct ctl *ctl, enum stray_action action, const struct uuid *id, struct text name)
{
    const struct alter_stray_request request = {
        .path = text_of(""), .action = (int8_t)action, .topic = text_of(""), .topic_id = *id
    };
    const struct alter_stray_response *response =
        admin_request(&ctl->admin, &wire_alter_stray, 1, CLIENT_ANY, &request);
    if (response != NULL && response->error != KAFKA_NONE) {
        const char *why = NULL;
        if (response->error == KAFKA_POLICY_VIOLATION) {
            why = "it is being restored: finish the restore, or delete the unfinished topic";
        } else if (response->error == KAFKA_UNSUPPORTED_VERSION) {
            why = "finish the upgrade first: chronikctl upgrade";
        }
        ctl_refused(ctl, "topic", name, response->error, text_of(why));
    }
    return response != NULL && response->error == KAFKA_NONE;
}

/* The order also reaches nodes that are down, and the bucket. */
static bool kept_drop_item(struct ctl *ctl, const struct kept_item *item)
{
    if (item->offsets != NULL) {
        return reset_row_drop(ctl, item->offsets);
    }
    bool is_dropped =
        item->deleted == NULL || kept_order(ctl, STRAY_DROP_TOPIC, &item->deleted->id, item->topic);
    for (size_t i = 0; is_dropped && i < item->n_rows; i++) {
        if (item->deleted == NULL || item->rows[i].log.left_ms != STRAY_LEFT_PERMANENT) {
            is_dropped = stray_row_drop(ctl, &item->rows[i]);
        }
    }
    return is_dropped;
}

/* Returns false after reporting the missing rights. */
static bool kept_require_drop(struct ctl *ctl, const struct kept_list *list)
{
    struct rights needed = { .n = 0 };
    const struct kept_item *last = NULL;
    if (!admin_is_confined(&ctl->admin, ACL_ALTER)) {
        return ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_ALTER, &wire_alter_stray);
    }
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && (last == NULL || !text_equal(last->topic, item->topic) ||
                                (last->offsets == NULL) != (item->offsets == NULL))) {
            stray_add_owner_rights(&ctl->admin, &needed,
                                   item->offsets != NULL ? ACL_GROUP : ACL_TOPIC, item->topic);
            last = item;
        }
    }
    return ctl_require(ctl, &needed, &wire_alter_stray);
}

void run_kept_drop(struct ctl *ctl)
{
    struct kept_list list;
    bool is_complete = kept_read(ctl, CLIENT_ANY, &list);
    stray_rows_note_omissions(ctl, &list.rows, is_complete);
    if (!is_complete || !kept_choose_named(ctl, &list, RANK_ANY)) {
        return;
    }
    if (!list.objects_are_chosen && !kept_require_drop(ctl, &list)) {
        return;
    }
    if (!ctl_is_confirmed(ctl)) {
        kept_put_chosen(ctl, &list);
    }
    if (!ctl_confirm(ctl, "delete these records for good, although there may be no other copy")) {
        return;
    }
    for (size_t i = list.n; i-- > 0;) { /* single logs before the topics that may cover them */
        list.items[i].is_chosen = list.items[i].is_chosen && kept_drop_item(ctl, &list.items[i]);
    }
    list.objects_are_chosen =
        list.objects_are_chosen &&
        ctl_set_for_cluster(ctl, text_of(BUCKET_ORDER_CONFIG), BUCKET_ORDER_DROP_STRAYS, "objects",
                            text_of(KEPT_OBJECTS_ID));
    if (ctl_is_confirmed(ctl)) {
        kept_put_chosen(ctl, &list);
    }
}

/* ---- restore ----------------------------------------------------------------------------------*/

/* Returns false after reporting that the choice does not say which topic gets a name. */
static bool kept_choice_is_clear(struct ctl *ctl, const struct kept_list *list)
{
    for (size_t i = 0; i < list->n_deleted; i++) {
        const struct kept_item *a = &list->items[i];
        for (size_t k = i + 1; a->is_chosen && k < list->n; k++) {
            const struct kept_item *b = &list->items[k];
            /* Two unfinished restores, as --replace leaves them, have their names already. */
            bool are_namesakes =
                a->deleted != NULL && b->deleted != NULL && text_equal(a->topic, b->topic) &&
                (a->deleted->fate != KEPT_RESTORING || b->deleted->fate != KEPT_RESTORING);
            if (b->is_chosen && (are_namesakes || args_has(&ctl->args, FLAG_AS))) {
                ctl_fail(ctl, CTL_USAGE,
                         "both %.*s and %.*s would get the name: choose one id from chronikctl "
                         "kept list",
                         TEXT_ARG(a->id), TEXT_ARG(b->id));
                return false;
            }
        }
    }
    return true;
}

/* Returns false after reporting that several resets of one group are chosen. */
static bool kept_offsets_are_clear(struct ctl *ctl, const struct kept_list *list)
{
    const struct kept_item *last = NULL;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (!item->is_chosen || item->offsets == NULL) {
            continue;
        }
        if (last != NULL && text_equal(last->topic, item->topic)) {
            ctl_fail(ctl, CTL_USAGE,
                     "the offsets of %.*s were changed several times: choose one id from "
                     "chronikctl kept list %.*s",
                     TEXT_ARG(item->topic), TEXT_ARG(item->topic));
            return false;
        }
        last = item;
    }
    return true;
}

/* Returns false after reporting gaps. Sources that were chosen one by one need not join. */
static bool kept_choice_is_complete(struct ctl *ctl, const struct kept_list *list)
{
    bool is_complete = true;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->is_series) {
            is_complete &= kept_gaps_check(ctl, &list->rows, item->rows, item->n_rows);
        }
    }
    return is_complete;
}

/* Names the records and offsets that a drop of the same names would delete without a restore. */
static void kept_note_omitted(struct ctl *ctl, const struct kept_list *list)
{
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        bool is_named = false;
        for (size_t k = 0; k < ctl->args.n_names; k++) {
            is_named |= kept_item_has_name(ctl, item, ctl->args.names[k]);
        }
        if (is_named && !item->is_chosen && (item->is_series || item->offsets != NULL)) {
            ctl_note(ctl, "%.*s is kept under the same name, and is restored only by that id",
                     TEXT_ARG(item->id));
        }
    }
}

/* Returns an empty queue with room for all rows of the list. */
static struct restore_queue kept_new_queue(struct ctl *ctl, const struct kept_list *list)
{
    size_t n = 0;
    for (size_t i = 0; i < list->n; i++) {
        n += list->items[i].n_rows;
    }
    struct stray_row *rows = ctl_items(ctl, n, stray_row);
    return (struct restore_queue){ .first = rows, .end = rows, .next = rows };
}

static void kept_enqueue(struct restore_queue *queue, const struct kept_item *item)
{
    for (size_t i = 0; i < item->n_rows; i++) {
        *queue->end++ = item->rows[i];
    }
}

/* Adds the chosen kept records. The parts of a series follow it in the list. */
static void kept_enqueue_records(struct restore_queue *queue, const struct kept_list *list)
{
    bool has_series = false;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_series) {
            has_series = item->is_chosen;
        } else if (kept_item_has_records(item) && (has_series || item->is_chosen)) {
            kept_enqueue(queue, item);
        }
    }
}

/* Restores the chosen deleted topics, single logs and kept records, in that order. */
static void kept_restore_chosen(struct ctl *ctl, const struct kept_list *list)
{
    struct restore_queue queue = kept_new_queue(ctl, list);
    size_t n_logs = 0;
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->offsets == NULL && !kept_item_has_records(item)) {
            kept_enqueue(&queue, item);
            n_logs += item->deleted == NULL;
        }
    }
    const struct stray_row *records = queue.end;
    kept_enqueue_records(&queue, list);
    for (const struct kept_item *item = list->items; item < list->items + list->n; item++) {
        if (item->is_chosen && item->deleted != NULL) {
            restore_queue_take(&queue, item->n_rows);
            kept_restore_topic(ctl, &item->deleted->id, &queue, false);
        }
    }
    if (ctl->shell.code == CTL_OK && n_logs > 0) {
        ctl_note(ctl, "single logs have no settings: their new topic has no limit of retention, "
                      "unless a topic policy demands a limit");
        stray_rows_restore(ctl, &queue, n_logs, !args_has(&ctl->args, FLAG_AS));
    }
    for (const struct stray_row *row = records; row < queue.end; row++) {
        stray_row_has_node(ctl, row);
    }
    if (ctl->shell.code == CTL_OK) {
        stray_rows_restore(ctl, &queue, (size_t)(queue.end - records), false);
    }
}

/* Only the metadata of their own history describes stray objects, and the controller's health check
 * knows the backups of that metadata. */
static void kept_explain_objects(struct ctl *ctl)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    const struct describe_health_request request = { 0 };
    bool has_backup = false;
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct describe_health_response *health = admin_request(
            &ctl->admin, &wire_describe_health, 0, cluster->brokers[i].node_id, &request);
        for (int32_t k = 0; health != NULL && k < health->n_warnings; k++) {
            const struct describe_health_response_fact *fact = health->warnings[k].facts;
            if (health->warnings[k].n_facts > 0 && fact->value.len > 0 &&
                text_is(fact->problem, problem_info(PROBLEM_STRAY_BACKUP)->id)) {
                ctl_note(ctl, "chronikd --restore '%.*s' --restore-cluster %.*s",
                         TEXT_ARG(fact->value), TEXT_ARG(fact->path));
                has_backup = true;
            }
        }
    }
    ctl_fail(ctl, CTL_FAILED,
             "stray objects belong to another history, which only a separate node can read: %s",
             has_backup ? "run a command from above with an empty log directory and free ports, "
                          "and consume from that node"
                        : "that node needs a stray metadata backup, but the controller has found "
                          "none so far; see chronikctl status");
}

void run_kept_restore(struct ctl *ctl)
{
    struct kept_list list;
    if (args_has(&ctl->args, FLAG_IN_PLACE)) {
        in_place_restore(ctl);
        return;
    }
    if ((!args_has(&ctl->args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !kept_read_current(ctl, &list) || !kept_choose_named(ctl, &list, RANK_UNIQUE) ||
        !kept_choice_is_clear(ctl, &list) || !kept_offsets_are_clear(ctl, &list)) {
        return;
    }
    bool means_topics = args_has(&ctl->args, FLAG_REPLACE) || args_has(&ctl->args, FLAG_REPLICAS);
    if ((!means_topics && !kept_names_are_clear(ctl, &list)) ||
        !kept_choice_is_complete(ctl, &list)) {
        return;
    }
    if (list.objects_are_chosen) {
        kept_explain_objects(ctl);
        return;
    }
    kept_note_omitted(ctl, &list);
    kept_restore_chosen(ctl, &list);
    for (size_t i = 0; i < list.n; i++) { /* last, since their rows have other columns */
        if (list.items[i].is_chosen && list.items[i].offsets != NULL) {
            reset_row_restore(ctl, list.items[i].offsets);
        }
    }
}

/* Returns true if the user may restore the named topics without a right on the cluster. Otherwise
 * this function names the missing rights. */
static bool kept_owns_topics(struct ctl *ctl)
{
    static const enum acl_operation NEEDED[] = { ACL_READ, ACL_WRITE, ACL_DELETE };
    struct admin *admin = &ctl->admin;
    struct rights rights = { .n = 0 };
    bool owns = true;
    for (size_t i = 0; i < ctl->args.n_names * countof(NEEDED); i++) {
        rights_add(admin, &rights, ACL_TOPIC, text_of(ctl->args.names[i / countof(NEEDED)]),
                   NEEDED[i % countof(NEEDED)]);
    }
    rights_ask(admin, &rights);
    for (const struct right *right = rights.items; right < rights.items + rights.n; right++) {
        if (right->state == RIGHT_MISSING) {
            struct text remedy = right_remedy(&admin->arena, admin_user(admin), right);
            ctl_note(ctl, "%.*s", TEXT_ARG(remedy));
        }
        owns &= right->state == RIGHT_GRANTED;
    }
    return owns;
}

static bool kept_may_restore(struct ctl *ctl)
{
    struct admin *admin = &ctl->admin;
    bool is_confined = admin_is_confined(admin, ACL_ALTER);
    if (is_confined ? !kept_owns_topics(ctl) : admin_lacks(admin, ACL_ALTER)) {
        return false;
    }
    const struct describe_strays_request list = { .after = text_of(""),
                                                  .lists_topics = true,
                                                  .is_confined =
                                                      admin_is_confined(admin, ACL_DESCRIBE) };
    const struct describe_strays_response *page =
        admin_try(admin, admin_begin(admin, &wire_describe_strays, 1, CLIENT_ANY, &list));
    return page != NULL && page->restores_topics && (!is_confined || page->keeps_changes);
}

/* Returns the most recently deleted topic of that name that is still kept, or NULL. */
static struct kept_item *kept_find_deleted(const struct kept_list *list, const char *name)
{
    struct kept_item *newest = NULL;
    for (struct kept_item *item = list->items; item < list->items + list->n_deleted; item++) {
        if (text_is(item->topic, name) && kept_item_exists(item) &&
            kept_item_rank(item) == RANK_UNIQUE &&
            (newest == NULL ||
             (uint64_t)item->deleted->age_ms <= (uint64_t)newest->deleted->age_ms)) {
            newest = item;
        }
    }
    return newest;
}

bool kept_undelete(struct ctl *ctl)
{
    struct kept_list list;
    if (!kept_may_restore(ctl)) {
        return false;
    }
    if ((!args_has(&ctl->args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !kept_read_current(ctl, &list)) {
        return true;
    }
    struct restore_queue queue = kept_new_queue(ctl, &list);
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        struct kept_item *item = kept_find_deleted(&list, ctl->args.names[k]);
        if (item != NULL && !item->is_chosen) { /* a name may be repeated */
            item->is_chosen = true;
            kept_enqueue(&queue, item);
        }
    }
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        struct kept_item *item = kept_find_deleted(&list, ctl->args.names[k]);
        if (item != NULL) {
            restore_queue_take(&queue, item->is_chosen ? item->n_rows : 0);
            item->is_chosen = false;
            kept_restore_topic(ctl, &item->deleted->id, &queue, true);
        } else {
            ctl_fail(ctl, CTL_FAILED, "there is no deleted topic %s: see chronikctl kept list",
                     ctl->args.names[k]);
        }
    }
    return true;
}
