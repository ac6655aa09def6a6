/* The table of requests, the encoding of decisions, and the controller's volatile state. */
#include "controller.h"

#include "meta/controller/mirror/controller_mirror.h"

#include <chronik/meta/duty.h>
#include <chronik/wire/codec.h>

/* The only request that is not answered from the image. */
static enum decide_result decide_describe_quorum(struct controller *c, const void *request,
                                                 struct decision *d, void *response)
{
    struct meta_describe_quorum_response *r = response;
    const struct meta_quorum *q = &c->quorum;
    (void)request;
    r->leader = q->leader;
    r->term = q->term;
    r->committed = q->committed;
    r->voters = arena_zalloc_array(d->arena, q->n_voters, sizeof *r->voters);
    r->n_voters = (int32_t)q->n_voters;
    for (unsigned i = 0; i < q->n_voters; i++) {
        const struct meta_quorum_voter *v = &q->voters[i];
        r->voters[i] = (struct meta_describe_quorum_response_voter){ v->id, v->end, v->heard_ms,
                                                                     v->caught_up_ms, v->lost };
    }
    r->observers = arena_zalloc_array(d->arena, c->n_nodes, sizeof *r->observers);
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        int32_t id = image_broker_at(c->image, i)->id;
        const struct controller_node *node = controller_find_node(c, id);
        if (node != NULL && !node->votes) {
            const struct meta_quorum_voter *o = &node->progress;
            r->observers[r->n_observers++] =
                (struct meta_describe_quorum_response_observer){ id, o->end, o->heard_ms,
                                                                 o->caught_up_ms };
        }
    }
    return DECIDE_DONE;
}

/* ---- the table --------------------------------------------------------------------------------*/

/* A request is a list of items, each with one command and one result at most. The names are those
 * of fields in request.api. */
static const struct request_row {
    enum decide_result (*decide)(struct controller *c, const void *request, struct decision *d,
                                 void *response);
    const char *items; /* the request's array of items; NULL if the request is one item */
    /* The response's array that receives the results: one element for each item, or, if the request
     * is one item, all elements. NULL if the response itself receives them. */
    const char *results;
    const char *value;  /* the response's field for apply_result.value, or NULL */
    int16_t level;      /* below this level the request is refused, */
    const char *stores; /* because the metadata cannot store these */
} REQUESTS[] = {
    [META_REGISTER_BROKER] = { decide_register_broker, .value = "epoch" },
    [META_BROKER_STATE] = { .decide = decide_broker_state },
    [META_CREATE_TOPICS] = { decide_create_topics, "topics", .results = "topics" },
    [META_DELETE_TOPICS] = { decide_delete_topics, "topics", .results = "topics" },
    [META_CREATE_PARTITIONS] = { decide_create_partitions, "topics", .results = "topics" },
    [META_CHANGE_CONFIGS] = { decide_change_configs, "resources", .results = "resources" },
    [META_CHANGE_ISR] = { decide_change_isr, .results = "partitions" },
    [META_ALLOCATE_PRODUCER_IDS] = { decide_allocate_producer_ids, .value = "first" },
    [META_REPORT_DIRECTORY] = { decide_report_directory, .items = "topics" },
    [META_SET_FEATURES] = { .decide = decide_set_features },
    [META_ELECT_LEADERS] = { decide_elect_leaders, .results = "topics" },
    [META_REASSIGN] = { decide_reassign, .results = "topics" },
    [META_REPORT_DAMAGE] = { .decide = decide_report_damage },
    [META_DESCRIBE_QUORUM] = { .decide = decide_describe_quorum },
    [META_ADMIT_NODE] = { decide_admit_node, .value = "node_id" },
    [META_REMOVE_BROKER] = { .decide = decide_remove_broker },
    [META_CHANGE_USERS] = { decide_change_users, "changes", "changes", .level = LEVEL_OF_USERS,
                            "users" },
    [META_ADD_RULES] = { decide_add_rules, "rules", "results", .level = LEVEL_OF_RULES,
                         "access rules" },
    [META_REMOVE_RULES] = { decide_remove_rules, "filters", .results = "results" },
    [META_SET_AUTHORITIES] = { decide_set_authorities, .level = LEVEL_OF_KEYS, "keys" },
    [META_CHANGE_QUOTAS] = { decide_change_quotas, "changes", "results", .level = LEVEL_OF_KEYS,
                             "quotas" },
    [META_CHANGE_TOKENS] = { decide_change_tokens, "tokens", "tokens", .level = LEVEL_OF_KEYS,
                             "tokens" },
    [META_UPDATE_DIRECTORIES] = { decide_update_directories, .level = LEVEL_OF_DIRECTORIES,
                                  "several log directories" },
    [META_SET_REMOTE] = { decide_set_remote, .level = LEVEL_OF_REMOTE_STORAGE, "tiered topics" },
    [META_PURGE_TOPIC] = { decide_purge_topic, .level = LEVEL_OF_REMOTE_STORAGE, "tiered topics" },
    [META_RESTORE] = { decide_restore, .level = LEVEL_OF_REMOTE_STORAGE, "restored topics" },
    [META_ALTER_MIRROR] = { decide_alter_mirror, .level = LEVEL_OF_MIRRORS, "mirrors" },
    [META_REPORT_MIRRORED] = { decide_report_mirrored, .level = LEVEL_OF_MIRRORS, "mirrors" },
    [META_MIRROR_TOPICS] = { decide_mirror_topics, "topics", "topics", .level = LEVEL_OF_MIRRORS,
                             "mirrors" },
    [META_MIRROR_RULES] = { decide_mirror_rules, .level = LEVEL_OF_MIRRORS, "mirrors" },
    [META_APPEND_EVENTS] = { decide_append_events, .level = LEVEL_OF_TEAMS, "audit events" },
    [META_SET_HIDDEN] = { decide_set_hidden, .level = LEVEL_OF_HIDING, "hidden records" },
};

const struct wire_api *meta_request_schema(enum meta_request_kind kind)
{
    unsigned i = (unsigned)kind - 1; /* the schemas are in the order of their keys */
    return i < meta_request_count && meta_requests[i]->key == (int16_t)kind ? meta_requests[i]
                                                                            : NULL;
}

size_t meta_request_items(enum meta_request_kind kind, const void *request)
{
    if (REQUESTS[kind].items == NULL) {
        return 1;
    }
    const struct wire_field *items =
        message_field(meta_request_schema(kind)->request, REQUESTS[kind].items);
    size_t n = (size_t)MEMBER_AT(int32_t, request, items->count_offset);
    return n + (kind == META_REPORT_DIRECTORY); /* the directory is an item beside its topics */
}

/* Sets `error` and `message` of a struct, unless it has an error already. A topic without these
 * fields passes them on to its partitions. */
static void response_set_error(const struct wire_struct *s, char *out, enum kafka_error error,
                               struct text message)
{
    const struct wire_field *code = message_field(s, "error"), *text = message_field(s, "message");
    if (code == NULL) {
        const struct wire_field *f = message_field(s, "partitions");
        for (size_t i = 0; i < (size_t)MEMBER_AT(int32_t, out, f->count_offset); i++) {
            response_set_error(f->of, (char *)MEMBER_AT(void *, out, f->offset) + i * f->of->size,
                               error, message);
        }
    } else if (MEMBER_AT(int16_t, out, code->offset) == KAFKA_NONE) {
        MEMBER_AT(int16_t, out, code->offset) = (int16_t)error;
        if (text != NULL) {
            MEMBER_AT(struct text, out, text->offset) = message;
        }
    }
}

static void response_set_item_error(enum meta_request_kind kind, void *response, size_t item,
                                    enum kafka_error error, struct text message)
{
    const struct request_row *row = &REQUESTS[kind];
    const struct wire_struct *s = meta_request_schema(kind)->response;
    if (row->results == NULL) {
        response_set_error(s, response, error, message);
        return;
    }
    const struct wire_field *f = message_field(s, row->results);
    size_t n = (size_t)MEMBER_AT(int32_t, response, f->count_offset);
    for (size_t i = item; i < n && (i == item || row->items == NULL); i++) {
        response_set_error(f->of, (char *)MEMBER_AT(void *, response, f->offset) + i * f->of->size,
                           error, message);
    }
}

void meta_response_set_result(enum meta_request_kind kind, void *response, size_t item,
                              struct apply_result result)
{
    const char *value = REQUESTS[kind].value;
    struct text message =
        text_of(result.error != KAFKA_NONE ? kafka_error_text(result.error) : NULL);
    response_set_item_error(kind, response, item, result.error, message);
    const struct wire_field *f =
        value != NULL ? message_field(meta_request_schema(kind)->response, value) : NULL;
    if (f != NULL && f->kind == WIRE_INT32) {
        MEMBER_AT(int32_t, response, f->offset) = (int32_t)result.value;
    } else if (f != NULL) {
        MEMBER_AT(int64_t, response, f->offset) = result.value;
    }
}

enum decide_result controller_decide(struct controller *c, enum meta_request_kind kind,
                                     const void *request, struct decision *d, void **ret_response)
{
    const struct request_row *row = &REQUESTS[kind];
    const struct wire_api *api = meta_request_schema(kind);
    void *response = *ret_response = arena_zalloc(d->arena, api->response->size);
    wire_defaults(api->response, response);
    d->level = image_level(c->image);
    d->item_schema =
        row->items != NULL ? message_field(api->request, row->items)->of : api->request;
    if (row->items != NULL && row->results != NULL) {
        const struct wire_field *f = message_field(api->response, row->results);
        MEMBER_AT(void *, response, f->offset) =
            arena_zalloc_array(d->arena, d->n_items, f->of->size);
        MEMBER_AT(int32_t, response, f->count_offset) = (int32_t)d->n_items;
    }
    if (d->level >= row->level) {
        return row->decide(c, request, d, response);
    }
    struct text why = arena_printf(d->arena,
                                   "%s can be kept from " LEVEL_FEATURE
                                   " %d on: raise it first (chronikctl upgrade)",
                                   row->stores, row->level);
    for (size_t i = 0; i < d->n_items; i++) {
        response_set_item_error(kind, response, i, KAFKA_UNSUPPORTED_VERSION, why);
    }
    return DECIDE_DONE;
}

/* ---- decisions --------------------------------------------------------------------------------*/

void decision_init(struct decision *d, struct arena *arena, const struct command_id *id,
                   size_t n_items)
{
    *d = (struct decision){ .arena = arena, .id = *id, .n_items = n_items };
    d->waits = arena_zalloc_array(arena, n_items, sizeof *d->waits);
}

void decision_release(struct decision *d)
{
    free(d->commands);
    d->commands = NULL;
    d->n = d->cap = 0;
}

void decision_add(struct decision *d, enum command_kind kind, int item, const void *command)
{
    struct command_entry_command c = command_entry_command_default;
    c.kind = (int16_t)kind;
    /* SET_FEATURES is written at the new level, so that its version alone stops the nodes that do
     * not support that level. */
    const struct wire_api *schema = meta_commands[kind];
    c.version = kind == COMMAND_SET_FEATURES ? (int16_t)min_i64(d->level, schema->max_version)
                                             : wire_version_at(schema, d->level);
    c.body = message_encode(schema->request, c.version, command, d->arena);
    if (item >= 0) {
        c.node = d->id.node;
        c.incarnation = d->id.incarnation;
        c.sequence = d->id.sequence + item;
        c.open = d->id.open;
        d->waits[item] = true;
    }
    d->commands = mem_grow(d->commands, &d->cap, d->n + 1, sizeof *d->commands);
    d->commands[d->n++] = c;
    d->bytes += c.body.len;
}

void *decision_command_of(const struct decision *d, enum command_kind kind, const void *item)
{
    const struct wire_struct *s = meta_commands[kind]->request;
    void *command = arena_zalloc(d->arena, s->size);
    message_convert(s, command, d->item_schema, item, d->arena);
    return command;
}

bool controller_has_room(const struct controller *c, const struct decision *d)
{
    return c->snapshot_and_log_bytes + d->bytes < CONTROLLER_IMAGE_MAX;
}

bool decision_is_duplicate(struct controller *c, struct decision *d, size_t item)
{
    struct apply_result result;
    struct command_id id = d->id;
    id.sequence += (int64_t)item;
    if (image_find_result(c->image, &id, &result)) {
        d->waits[item] = true;
        return true;
    }
    return false;
}

void decision_encode(const struct decision *d, uint64_t base, struct buf *to)
{
    const struct command_entry entry = { .base = (int64_t)base,
                                         .commands = d->commands,
                                         .n_commands = (int32_t)d->n };
    struct chain chain = { 0 };
    wire_encode(meta_command_entry.request, 0, true, &entry, &chain);
    chain_copy(&chain, buf_reserve(to, chain.len));
    to->len += chain.len;
    buf_put_zeros(to, round_up(chain.len, 8) - chain.len);
    chain_release(&chain);
}

/* ---- helpers for the deciding functions -------------------------------------------------------*/

struct config_layers controller_layers(const struct controller *c)
{
    return config_layers_of(c->image, c->node_id, c->file);
}

int16_t controller_level_max(const struct controller *c)
{
    int16_t max = LEVEL_MAX;
    for (size_t i = 0; i < c->n_nodes; i++) {
        if (c->nodes[i].level >= 0 && c->nodes[i].level < max) {
            max = c->nodes[i].level;
        }
    }
    return max;
}

bool controller_epoch_is(const struct controller *c, const struct decision *d, int64_t epoch)
{
    const struct image_broker *b = image_broker(c->image, d->id.node);
    return b != NULL && b->epoch == epoch && uuid_equal(&b->incarnation, &d->id.incarnation);
}

struct numbered_name {
    struct text name;
    size_t number;
};

static int controller_by_name(const void *a, const void *b)
{
    const struct numbered_name *x = a, *y = b;
    return text_compare(x->name, y->name);
}

bool *find_repeated(struct arena *arena, const struct text *names, size_t n)
{
    struct numbered_name *sorted = arena_zalloc_array(arena, n, sizeof *sorted);
    bool *repeated = arena_zalloc_array(arena, n, sizeof *repeated);
    for (size_t i = 0; i < n; i++) {
        sorted[i] = (struct numbered_name){ names[i], i };
    }
    qsort(sorted, n, sizeof *sorted, controller_by_name);
    for (size_t i = 1; i < n; i++) {
        if (sorted[i].name.data != NULL && text_equal(sorted[i - 1].name, sorted[i].name)) {
            repeated[sorted[i - 1].number] = repeated[sorted[i].number] = true;
        }
    }
    return repeated;
}

bool broker_usable(const struct image *image, int32_t id)
{
    const struct image_broker *b = image_broker(image, id);
    return b != NULL && !b->fenced && !b->stopping;
}

bool controller_is_voter(const struct controller *c, int32_t id)
{
    const struct controller_node *node = controller_find_node(c, id);
    return node != NULL && node->votes;
}

bool controller_broker_is_gone(const struct controller *c, const struct image_broker *broker)
{
    const struct controller_node *node = controller_find_node(c, broker->id);
    return node == NULL || node->gone || /* an unlisted node cannot be heard */
           (!uuid_is_zero(&node->incarnation) &&
            !uuid_equal(&node->incarnation, &broker->incarnation));
}

void controller_elector(const struct controller *c, struct decision *d, struct elector *ret_e)
{
    struct config_layers layers = controller_layers(c);
    elector_init(ret_e, c->image, d->arena, &layers);
    ret_e->ends = c->elections.ends;
    ret_e->n_ends = c->elections.n_ends;
    ret_e->ends_timed_out = c->elections.state == ELECTIONS_OVERDUE;
    for (size_t i = 0; i < image_broker_count(c->image); i++) {
        const struct image_broker *b = image_broker_at(c->image, i);
        const struct controller_node *node = controller_find_node(c, b->id);
        if (controller_broker_is_gone(c, b)) {
            elector_take_down(ret_e, b->id);
        }
        if (broker_duty(c->image, b->id) != DUTY_ACTIVE || b->impairment != IMPAIRMENT_NONE) {
            elector_rest(ret_e, b->id);
        }
        if (d->level >= LEVEL_OF_MOVES) { /* below this level no duty would finish a waiting move */
            /* Voters of older releases do not report their applied index. */
            if (node != NULL && node->id == c->node_id) {
                elector_applied(ret_e, node->id, image_index(c->image));
            } else if (node != NULL && (!node->votes || node->level >= LEVEL_OF_VOTERS)) {
                elector_applied(ret_e, node->id, node->applied);
            }
        }
    }
}

void controller_batch_elector(const struct controller *c, struct decision *d, struct elector *ret_e)
{
    controller_elector(c, d, ret_e);
    ret_e->limit = d->level >= LEVEL_OF_SCALE ? c->changes_max : 0;
    ret_e->cursor = c->cursor;
    for (size_t i = 0; i < c->n_nodes; i++) {
        if (c->nodes[i].watch.is_on_probation) {
            elector_rest(ret_e, c->nodes[i].id);
        }
    }
}

void decision_add_changes(struct decision *d, int item, struct elector *e)
{
    if (e->n > 0) {
        struct command_change_partitions changes = elector_command(e);
        decision_add(d, COMMAND_CHANGE_PARTITIONS, item, &changes);
    }
    elector_release(e);
}

void controller_add_changes(struct controller *c, struct decision *d, struct elector *e)
{
    if (e->outcome.awaits_ends) {
        controller_want_election(c);
    }
    if (e->limit > 0) {
        c->cursor = e->cursor;
    }
    decision_add_changes(d, -1, e);
}

/* ---- the nodes --------------------------------------------------------------------------------*/

struct controller_node *controller_find_node(const struct controller *c, int32_t id)
{
    for (size_t i = 0; i < c->n_nodes; i++) {
        if (c->nodes[i].id == id) {
            return &c->nodes[i];
        }
    }
    return NULL;
}

struct controller_node *controller_add_node(struct controller *c, int32_t id, bool votes)
{
    check(controller_find_node(c, id) == NULL);
    c->nodes = mem_grow(c->nodes, &c->nodes_cap, c->n_nodes + 1, sizeof *c->nodes);
    c->nodes[c->n_nodes] = (struct controller_node){ .id = id, .votes = votes, .level = -1 };
    c->n_voters += votes;
    return &c->nodes[c->n_nodes++];
}

void controller_drop_node(struct controller *c, int32_t id)
{
    struct controller_node *node = controller_find_node(c, id);
    if (node != NULL) {
        c->n_voters -= node->votes;
        *node = c->nodes[--c->n_nodes];
    }
}

/* ---- volatile state ---------------------------------------------------------------------------*/

void controller_forget(struct controller *c)
{
    for (size_t i = 0; i < c->elections.n_ends; i++) {
        free(c->elections.ends[i].items);
    }
    for (size_t i = 0; i < c->n_nodes; i++) {
        c->nodes[i].watch = (struct node_watch){ 0 };
    }
    c->watch.judged_ns = 0;
    kafka_brokers_release(&c->adoption.kafka);
    c->adoption.awaits_reports = false;
    c->formation.n_registrants = 0;
    c->formation.voters_timed_out = false;
    c->elections.n_ends = 0;
    handovers_release(&c->balance.handovers);
    c->balance = (struct controller_balance){ 0 };
    c->relief = (struct controller_relief){ 0 };
    c->moves.scan = SCAN_IDLE;
    c->stops = SCAN_DUE; /* an earlier controller may not have finished */
    c->elections.state = ELECTIONS_DUE;
}

void controller_want_election(struct controller *c)
{
    if (c->elections.state == ELECTIONS_IDLE) {
        c->elections.state = ELECTIONS_DUE;
    }
}

void controller_release(struct controller *c)
{
    controller_forget(c);
    free(c->bucket_fault);
    image_free(c->lost_image);
    free(c->nodes);
    free(c->formation.registrants);
    free(c->elections.ends);
    free(c->adoption.reports);
}

void controller_note_ends(struct controller *c, int32_t node,
                          const struct meta_broker_state_request *request)
{
    size_t at = 0, n = (size_t)request->n_ends;
    while (at < c->elections.n_ends && c->elections.ends[at].broker != node) {
        at++;
    }
    if (at == c->elections.n_ends) {
        c->elections.ends =
            mem_grow(c->elections.ends, &c->elections.ends_cap, at + 1, sizeof *c->elections.ends);
        c->elections.ends[c->elections.n_ends++] = (struct log_ends){ .broker = node };
    }
    struct log_ends *ends = &c->elections.ends[at];
    size_t n_before = ends->epoch == request->epoch ? ends->n : 0, kept = 0;
    const struct controller_node *sender = controller_find_node(c, node);
    bool is_clean = sender != NULL && uuid_equal(&sender->clean_incarnation,
                                                 &image_broker(c->image, node)->incarnation);
    ends->clean_since = is_clean ? sender->clean_since : 0;
    ends->epoch = request->epoch;
    ends->items = mem_realloc_array(ends->items, n_before + n, sizeof *ends->items);
    struct log_end *reported = ends->items + n_before;
    for (size_t i = 0; i < n; i++) {
        const struct meta_broker_state_request_end *from = &request->ends[i];
        const struct image_partition *p =
            image_partition(c->image, &from->topic_id, from->partition);
        reported[i] = (struct log_end){ .topic_id = from->topic_id,
                                        .partition = from->partition,
                                        .last_epoch = from->last_epoch,
                                        .offset = from->end_offset,
                                        .record_epoch = from->record_epoch,
                                        .start = from->start_offset,
                                        .leader_epoch = p != NULL ? p->leader_epoch : -1 };
        if (p != NULL && p->leader == node && p->leader_epoch == from->last_epoch) {
            reported[i].led_at = (int64_t)image_index(c->image);
            reported[i].record_epoch = from->committed_epoch;
        }
    }
    qsort(reported, n, sizeof *reported, log_end_compare);
    for (size_t i = 0; i < n_before; i++) { /* earlier reports of other partitions still hold */
        if (bsearch(&ends->items[i], reported, n, sizeof *reported, log_end_compare) == NULL) {
            ends->items[kept++] = ends->items[i];
        }
    }
    memmove(ends->items + kept, reported, n * sizeof *reported);
    ends->n = kept + n;
    qsort(ends->items, ends->n, sizeof *ends->items, log_end_compare);
}

const char *controller_size_text(struct arena *arena, uint64_t bytes)
{
    static const char *const UNITS[] = { "bytes", "kB", "MB", "GB", "TB", "PB" };
    unsigned unit = 0;
    double size = (double)bytes;
    while (size >= 1000 && unit + 1 < countof(UNITS)) {
        size /= 1000;
        unit++;
    }
    return arena_printf(arena, unit > 0 && size < 10 ? "%.1f %s" : "%.0f %s", size, UNITS[unit])
        .data;
}
