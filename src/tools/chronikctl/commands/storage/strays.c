/* chronikctl stray list and drop. */
#include "strays.h"
#include "tools/admin/nodes.h"
#include "tools/admin/requests.h"

static const struct polling_rule STRAY_SCAN = { .pause_ms = 20, .n_pauses = 500 };

struct text stray_row_id(const struct stray_row *row)
{
    enum { DIGITS = 32 };
    struct text path = row->log.path;
    size_t len = DIGITS + strlen("-stray");
    bool has_id = path.len > len && path.data[path.len - len - 1] == '.';
    return has_id ? text_part(path.data + path.len - len, DIGITS) : path;
}

static bool stray_row_has_name(const struct ctl *ctl, const struct stray_row *row, const char *name)
{
    return ctl_name_matches(ctl, name, row->log.topic) || text_is(stray_row_id(row), name);
}

static int stray_row_compare(const void *x, const void *y)
{
    const struct stray_row *row_a = x, *row_b = y;
    const struct describe_strays_response_stray *a = &row_a->log, *b = &row_b->log;
    const int64_t differences[] = {
        (a->kind == STRAY_KIND_RECORDS) - (b->kind == STRAY_KIND_RECORDS),
        text_compare(a->topic, b->topic),
        memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id),
        (int64_t)a->partition - b->partition,
        a->kind == STRAY_KIND_RECORDS ? a->start - b->start : 0,
        (int64_t)b->last_epoch - a->last_epoch,
        b->end - a->end,
        a->start - b->start,
        (int64_t)row_a->node - row_b->node,
    };
    for (size_t i = 0; i < countof(differences); i++) {
        if (differences[i] != 0) {
            return differences[i] < 0 ? -1 : 1;
        }
    }
    return text_compare(a->path, b->path);
}

/* Like stray_rows_page(), but does not wait. */
static const struct describe_strays_response *
stray_rows_request(struct ctl *ctl, int32_t node, struct describe_strays_request *request)
{
    request->is_confined = admin_is_confined(&ctl->admin, ACL_DESCRIBE);
    const struct describe_strays_response *page =
        admin_request(&ctl->admin, &wire_describe_strays, 0, node, request);
    request->rescans = false;
    if (page != NULL && page->error != KAFKA_NONE) {
        ctl_refused(ctl, "node", arena_printf(&ctl->admin.arena, "%d", node), page->error,
                    TEXT_NULL);
        return NULL;
    }
    return page;
}

const struct describe_strays_response *stray_rows_page(struct ctl *ctl, int32_t node,
                                                       struct describe_strays_request *request)
{
    struct polling polling = polling_begin(&ctl->admin, STRAY_SCAN);
    const struct describe_strays_response *page;
    do {
        page = stray_rows_request(ctl, node, request);
        if (page == NULL || page->is_settled) {
            return page;
        }
    } while (polling_pause(&polling));
    if (!uuid_is_zero(&request->topic_id)) {
        ctl_fail(ctl, CTL_FAILED, "node %d has not set the topic's logs aside yet: try again",
                 node);
        return NULL;
    }
    ctl_note(ctl, "node %d is still scanning a disk: stray logs may be missing", node);
    return page;
}

/* Only the first page of a directory waits for its scan. Later pages come from a list that is at
 * least as recent, even if another scan is running. */
static bool stray_rows_of_node(struct ctl *ctl, struct stray_node *node,
                               const struct uuid *topic_id, struct buf *rows)
{
    struct describe_strays_request request = { .after = text_of(""),
                                               .rescans = true,
                                               .topic_id = *topic_id };
    node->lasts_ms = -1;
    for (int32_t begun = -1; request.directory >= 0;) {
        bool is_first = request.directory != begun;
        begun = request.directory;
        const struct describe_strays_response *page =
            is_first ? stray_rows_page(ctl, node->id, &request)
                     : stray_rows_request(ctl, node->id, &request);
        if (page == NULL) {
            return false;
        }
        for (int32_t i = 0; i < page->n_strays; i++) {
            const struct stray_row row = { .node = node->id, .log = page->strays[i] };
            buf_put(rows, &row, sizeof row);
        }
        node->has_offline |= page->has_offline;
        if (is_first) {
            node->is_scanning |= !page->is_settled;
            node->room += page->room;
            node->margin += page->margin;
            node->lasts_ms = (int64_t)min_u64((uint64_t)node->lasts_ms, (uint64_t)page->lasts_ms);
        }
        request.directory = page->directory;
        request.after = page->after;
    }
    return true;
}

/* One node's view of records that the metadata describes. Only a partition's leader acts on these
 * records, and knows their size. */
struct stray_view {
    struct stray_row row; /* with the leader as its node */
    int32_t viewer;
};

static bool stray_views_read(struct ctl *ctl, int32_t node, struct buf *views)
{
    struct describe_strays_request request = { .after = text_of(""),
                                               .listing = STRAY_LISTS_RANGES };
    const struct describe_strays_response *page;
    while (request.directory >= 0 && (page = stray_rows_page(ctl, node, &request)) != NULL) {
        for (int32_t i = 0; i < page->n_strays; i++) {
            const struct stray_view view = {
                .row = { .node = page->strays[i].leader, .log = page->strays[i] },
                .viewer = node,
            };
            buf_put(views, &view, sizeof view);
        }
        request.directory = page->directory;
        request.after = page->after;
    }
    return request.directory < 0;
}

static int stray_view_compare(const void *x, const void *y)
{
    const struct stray_view *a = x, *b = y;
    int order = text_compare(a->row.log.path, b->row.log.path);
    return order != 0 ? order : (a->viewer > b->viewer) - (a->viewer < b->viewer);
}

/* Adds one row for each path, preferably the leader's. Records that the leader does not list are
 * gone. Without a response from the leader, the view of another node counts. */
static void stray_views_merge(struct buf *views, const struct buf *viewers, struct buf *rows)
{
    struct stray_view *all = (void *)views->data;
    size_t n = views->len / sizeof *all;
    if (n > 0) {
        qsort(all, n, sizeof *all, stray_view_compare);
    }
    for (size_t first = 0, end = 0; first < n; first = end) {
        const struct stray_view *best = &all[first];
        for (; end < n && text_equal(all[end].row.log.path, best->row.log.path); end++) {
            best = all[end].viewer == all[end].row.node ? &all[end] : best;
        }
        bool exists = !ids_have((const void *)viewers->data,
                                (int32_t)(viewers->len / sizeof(int32_t)), best->row.node);
        for (size_t i = first; i < end; i++) {
            exists |= all[i].viewer == best->row.node;
        }
        if (exists) {
            buf_put(rows, &best->row, sizeof best->row);
        }
    }
}

bool stray_rows_read_all(struct ctl *ctl, const struct uuid *topic_id, bool with_bucket,
                         struct stray_rows *rows)
{
    const struct metadata_response *cluster = nodes_read_running(&ctl->admin);
    struct buf found = { 0 }, views = { 0 }, viewers = { 0 };
    bool is_complete = cluster != NULL;
    *rows = (struct stray_rows){ .n_nodes = cluster != NULL ? (size_t)cluster->n_brokers : 0 };
    rows->nodes = ctl_items(ctl, rows->n_nodes, stray_node);
    for (size_t i = 0; cluster != NULL && i < rows->n_nodes; i++) {
        int32_t node = rows->nodes[i].id = cluster->brokers[i].node_id;
        if (stray_rows_of_node(ctl, &rows->nodes[i], topic_id, &found) &&
            (!with_bucket || stray_views_read(ctl, node, &views))) {
            buf_put(&viewers, &node, sizeof node);
        } else {
            is_complete = false;
        }
    }
    stray_views_merge(&views, &viewers, &found);
    buf_release(&views);
    buf_release(&viewers);
    rows->n = found.len / sizeof *rows->items;
    if (rows->n > 0) {
        rows->items = arena_dup(&ctl->admin.arena, found.data, found.len);
        qsort(rows->items, rows->n, sizeof *rows->items, stray_row_compare);
    }
    while (rows->n > 0 && rows->items[rows->n - 1].log.kind == STRAY_KIND_RECORDS) {
        rows->records = &rows->items[--rows->n];
        rows->n_records++;
    }
    buf_release(&found);
    return is_complete;
}

bool stray_rows_note_omissions(struct ctl *ctl, const struct stray_rows *rows, bool is_complete)
{
    if (rows->n_nodes == 0) {
        return true;
    }
    const struct describe_cluster_response *cluster =
        admin_try(&ctl->admin, admin_begin_describe_cluster(&ctl->admin, true));
    bool has_omissions = !is_complete || cluster == NULL;
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct stray_node *node = stray_rows_node(rows, cluster->brokers[i].broker_id);
        has_omissions |= node == NULL || node->has_offline;
        if (node == NULL) {
            ctl_note(ctl, "node %d is offline, so the logs on its disks are not listed",
                     cluster->brokers[i].broker_id);
        }
    }
    if (!is_complete) {
        ctl_note(ctl, "the list is incomplete, because a node has not sent its part");
    }
    return has_omissions;
}

bool stray_rows_are_current(struct ctl *ctl, const struct stray_rows *rows)
{
    for (size_t i = 0; i < rows->n_nodes; i++) {
        if (rows->nodes[i].is_scanning && !args_has(&ctl->args, FLAG_FORCE)) {
            ctl_fail(ctl, CTL_FAILED,
                     "node %d has not listed all of its stray logs yet: try again, or restore only "
                     "the listed logs with chronikctl kept restore --force",
                     rows->nodes[i].id);
            return false;
        }
    }
    return true;
}

bool stray_row_is_named_by_topic(const struct ctl *ctl, const struct stray_row *row)
{
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        if (ctl_name_matches(ctl, ctl->args.names[k], row->log.topic)) {
            return true;
        }
    }
    return false;
}

/* The strays of a deleted topic are selected only by name. */
bool stray_rows_read(struct ctl *ctl, struct stray_rows *rows)
{
    bool is_complete = stray_rows_read_all(ctl, &UUID_ZERO, false, rows);
    size_t n = 0;
    for (size_t i = 0; i < rows->n; i++) {
        const struct stray_row *row = &rows->items[i];
        bool is_permanent = row->log.left_ms == STRAY_LEFT_PERMANENT;
        bool is_named = ctl->args.n_names == 0 && is_permanent;
        for (size_t k = 0; k < ctl->args.n_names; k++) {
            is_named |= stray_row_has_name(ctl, row, ctl->args.names[k]);
        }
        if (is_named && (is_permanent || row->log.kind == STRAY_KIND_SET_ASIDE)) {
            rows->items[n++] = *row;
        }
    }
    rows->n = n;
    return is_complete;
}

bool stray_rows_cover_names(struct ctl *ctl, const struct stray_rows *rows)
{
    for (size_t k = 0; k < ctl->args.n_names; k++) {
        size_t i = 0;
        while (i < rows->n && !stray_row_has_name(ctl, &rows->items[i], ctl->args.names[k])) {
            i++;
        }
        if (i == rows->n) {
            ctl_fail(ctl, CTL_FAILED,
                     "no stray log has the topic or id %s: see chronikctl kept list",
                     ctl->args.names[k]);
        }
    }
    return ctl->shell.code == CTL_OK;
}

bool stray_row_has_node(struct ctl *ctl, const struct stray_row *row)
{
    if (row->node < 0) {
        ctl_fail(ctl, CTL_FAILED, "%.*s-%d has no leader: see chronikctl status",
                 TEXT_ARG(row->log.topic), row->log.partition);
    }
    return row->node >= 0;
}

void stray_add_owner_rights(struct admin *admin, struct rights *rights, struct text topic)
{
    rights_add(admin, rights, ACL_TOPIC, topic, ACL_READ);
    rights_add(admin, rights, ACL_TOPIC, topic, ACL_DELETE);
}

static struct client_call *stray_row_begin_drop(struct ctl *ctl, const struct stray_row *row)
{
    struct alter_stray_request *request = ctl_items(ctl, 1, alter_stray_request);
    *request = (struct alter_stray_request){ .path = row->log.path,
                                             .action = STRAY_DROP,
                                             .topic = text_of("") };
    return admin_begin(&ctl->admin, &wire_alter_stray, 0, row->node, request);
}

bool stray_row_drop(struct ctl *ctl, const struct stray_row *row)
{
    if (!stray_row_has_node(ctl, row)) {
        return false;
    }
    const struct alter_stray_response *response =
        admin_finish(&ctl->admin, stray_row_begin_drop(ctl, row));
    if (response != NULL && response->error == KAFKA_RESOURCE_NOT_FOUND &&
        row->log.left_ms != STRAY_LEFT_PERMANENT) {
        return true; /* its grace period has ended meanwhile */
    }
    if (response != NULL && response->error != KAFKA_NONE) {
        ctl_refused(ctl, "stray log", row->log.path, response->error, TEXT_NULL);
    }
    return response != NULL && response->error == KAFKA_NONE;
}

bool stray_row_retire(struct ctl *ctl, struct restore_queue *queue, const struct stray_row *row)
{
    for (const struct lost_node *lost = queue->lost; lost != NULL; lost = lost->next) {
        if (lost->id == row->node) {
            return false;
        }
    }
    struct client_call *call = stray_row_begin_drop(ctl, row);
    admin_wait(&ctl->admin);
    nodes_await(&ctl->admin, call);
    const struct alter_stray_response *response = admin_try(&ctl->admin, call);
    if (response == NULL) {
        const struct lost_node lost = { .id = row->node, .next = queue->lost };
        queue->lost = arena_dup(&ctl->admin.arena, &lost, sizeof lost);
        ctl_note(ctl, "node %d may still keep redundant logs (%s): see %s", row->node,
                 client_call_error_text(call),
                 ctl_offer(ctl, "`chronikctl kept list {value}`", .value = row->log.topic));
        return false;
    }
    if (response->error != KAFKA_NONE && response->error != KAFKA_RESOURCE_NOT_FOUND) {
        ctl_note(ctl, "the redundant log %.*s stays on node %d: %s", TEXT_ARG(row->log.path),
                 row->node, kafka_error_text(response->error));
        return false;
    }
    return true;
}

static void stray_row_put(struct ctl *ctl, const struct stray_row *row)
{
    char id[UUID_TEXT_LEN + 1];
    uuid_format(&row->log.topic_id, id);
    output_text(&ctl->output, row->log.topic);
    output_number(&ctl->output, row->log.partition);
    output_number(&ctl->output, row->node);
    output_number(&ctl->output, row->log.start);
    output_number(&ctl->output, row->log.end);
    output_number(&ctl->output, row->log.size);
    output_text(&ctl->output, row->log.why);
    output_text(&ctl->output, stray_row_id(row));
    output_text(&ctl->output, uuid_is_zero(&row->log.topic_id) ? TEXT_NULL : text_of(id));
    output_text(&ctl->output, row->log.path);
}

void run_stray_list(struct ctl *ctl)
{
    struct stray_rows rows;
    bool is_complete = stray_rows_read(ctl, &rows);
    stray_rows_note_omissions(ctl, &rows, is_complete);
    if (is_complete && rows.n == 0 && !ctl->output.json) {
        ctl_note(ctl, "no running node has a stray log%s",
                 ctl->args.n_names > 0 ? " of that name" : "");
    }
    for (size_t i = 0; i < rows.n; i++) {
        stray_row_put(ctl, &rows.items[i]);
    }
}

void run_stray_drop(struct ctl *ctl)
{
    struct stray_rows rows;
    bool is_complete = stray_rows_read(ctl, &rows);
    stray_rows_note_omissions(ctl, &rows, is_complete);
    if (!is_complete || !stray_rows_cover_names(ctl, &rows)) {
        return;
    }
    for (size_t i = 0; i < rows.n && !ctl_is_confirmed(ctl); i++) {
        stray_row_put(ctl, &rows.items[i]);
    }
    if (!ctl_confirm(ctl, "delete these records for good, although there may be no other copy")) {
        return;
    }
    for (size_t i = 0; i < rows.n; i++) {
        if (stray_row_drop(ctl, &rows.items[i]) && ctl_is_confirmed(ctl)) {
            stray_row_put(ctl, &rows.items[i]);
        }
    }
}
