/* Calls reach the registry as a node's calls to itself do. */
#include "registry_fixture.h"

#include "coord/registry/registry.h"

#include <stdio.h>

static void serve(void *arg, struct coord_asked *call)
{
    struct registry_fixture *fx = arg;
    registry_serve(fx->base.machine, &fx->authorizer, call);
}

int registry_setup(void **state)
{
    struct registry_fixture *fx = *state = mem_zalloc(sizeof *fx);
    fixture_open_kind(&fx->base, COORD_REGISTRY, NULL);
    coord_calls_init(&fx->calls, fx->base.loop);
    fx->calls.node_id = 1;
    fx->calls.asked = serve;
    fx->calls.arg = fx;
    return 0;
}

int registry_teardown(void **state)
{
    struct registry_fixture *fx = *state;
    uint64_t hash = registry_hash(fx->base.machine);
    registry_compact(fx);
    assert_int_equal(registry_hash(fx->base.machine), hash);
    coord_calls_stop(&fx->calls);
    fixture_close(&fx->base);
    free(fx);
    return 0;
}

/* ---- quotes -----------------------------------------------------------------------------------*/

static struct bytes with_double_quotes(struct arena *arena, struct text text)
{
    char *to = arena_alloc(arena, 2 * text.len);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        to[len++] = text.data[i];
        if (text.data[i] == '`') {
            to[len++ - 1] = '\\';
        }
        if (text.data[i] == '`' || text.data[i] == '\'') {
            to[len - 1] = '"';
        }
    }
    return bytes_of(text.data != NULL ? to : NULL, len);
}

static const char *with_single_quotes(struct arena *arena, struct bytes json)
{
    char *text = arena_zalloc(arena, json.len + 1), *to = text;
    for (size_t i = 0; i < json.len; i++) {
        if (json.data[i] == '"' && to > text && to[-1] == '\\') {
            to[-1] = '`';
        } else {
            *to++ = (char)(json.data[i] == '"' ? '\'' : json.data[i]);
        }
    }
    return text;
}

/* ---- requests ---------------------------------------------------------------------------------*/

static void finish(struct registry_exchange *x)
{
    x->is_done = true;
    if (x->is_awaited) {
        loop_stop(x->fx->base.loop);
    }
}

static void answered(struct coord_call *call, const void *answer)
{
    struct registry_exchange *x = container_of(call, struct registry_exchange, call);
    const struct registry_rest_response *response = answer;
    struct arena *arena = &x->fx->base.arena;
    x->error = response != NULL ? (enum kafka_error)response->error : KAFKA_NETWORK_EXCEPTION;
    if (response == NULL) {
        finish(x);
        return;
    }
    x->status = response->status;
    x->body = arena_printf(arena, "%s%s", x->body, with_single_quotes(arena, response->body)).data;
    x->n_parts++;
    x->request.cursor = response->cursor;
    if (response->cursor.len > 0) {
        coord_call(&x->fx->calls, call, 1, &coord_registry_rest, &x->request);
    } else {
        finish(x);
    }
}

struct registry_exchange *registry_send(struct registry_fixture *fx, const char *fmt, ...)
{
    struct arena *arena = &fx->base.arena;
    struct registry_exchange *x = arena_alloc(arena, sizeof *x);
    char *line;
    va_list ap;
    va_start(ap, fmt);
    check(vasprintf(&line, fmt, ap) >= 0);
    va_end(ap);

    struct text rest = arena_text(arena, text_of(line));
    *x = (struct registry_exchange){
        .call.done = answered,
        .fx = fx,
        .request = { .new_fields = fx->new_fields,
                     .is_retry = fx->is_retry,
                     .user = text_of(fx->user != NULL ? fx->user : "app"),
                     .address = text_of("127.0.0.1") },
        .body = "",
    };
    x->request.method = text_cut(&rest, ' ');
    x->request.target = with_double_quotes(arena, text_cut(&rest, ' '));
    x->request.body = with_double_quotes(arena, rest);
    coord_call(&fx->calls, &x->call, 1, &coord_registry_rest, &x->request);
    free(line);
    return x;
}

struct registry_exchange *registry_await(struct registry_exchange *exchange)
{
    exchange->is_awaited = true;
    while (!exchange->is_done) {
        loop_run(exchange->fx->base.loop);
    }
    return exchange;
}

static void verified(struct coord_call *call, const void *answer)
{
    struct registry_exchange *x = container_of(call, struct registry_exchange, call);
    const struct registry_verify_response *response = answer;
    x->status = response != NULL && response->n_verdicts == 1 ? response->verdicts[0] : -1;
    finish(x);
}

struct registry_exchange *registry_ask_verdict(struct registry_fixture *fx,
                                               struct registry_verify_request_schema schema)
{
    struct arena *arena = &fx->base.arena;
    const struct registry_verify_request request = { .schemas =
                                                         arena_dup(arena, &schema, sizeof schema),
                                                     .n_schemas = 1 };
    struct registry_exchange *x = arena_alloc(arena, sizeof *x);
    *x = (struct registry_exchange){ .call.done = verified, .fx = fx };
    coord_call(&fx->calls, &x->call, 1, &coord_registry_verify,
               arena_dup(arena, &request, sizeof request));
    return x;
}

enum registry_verdict registry_verdict_of(struct registry_fixture *fx,
                                          struct registry_verify_request_schema schema)
{
    return (enum registry_verdict)registry_await(registry_ask_verdict(fx, schema))->status;
}

static bool matches(const char *text, const char *pattern)
{
    for (; *pattern != '*'; text++, pattern++) {
        if (*text != *pattern || *text == '\0') {
            return *text == *pattern;
        }
    }
    while (!matches(text, pattern + 1)) {
        if (*text++ == '\0') {
            return false;
        }
    }
    return true;
}

const char *registry_match(struct registry_exchange *exchange, const char *pattern)
{
    assert_error(registry_await(exchange)->error, KAFKA_NONE);
    struct text error =
        arena_printf(&exchange->fx->base.arena, "{'error_code':%d*", exchange->status);
    bool has_status = exchange->status == 200 || matches(pattern, error.data);
    return has_status && matches(exchange->body, pattern) ? pattern : exchange->body;
}

/* ---- the log ----------------------------------------------------------------------------------*/

static struct coord_batch batch_of(struct registry_fixture *fx, const char *lines)
{
    struct arena *arena = &fx->base.arena;
    struct coord_batch batch = { 0 };
    size_t n = 1;
    for (const char *c = lines; *c != '\0'; c++) {
        n += *c == '\n';
    }
    batch.records = arena_zalloc_array(arena, n, sizeof *batch.records);
    for (struct text rest = text_of(lines); rest.len > 0; batch.n++) {
        struct text line = text_cut(&rest, '\n');
        batch.records[batch.n].offset = (int64_t)(fx->base.n_records + batch.n);
        batch.records[batch.n].key = with_double_quotes(arena, text_cut(&line, ' '));
        batch.records[batch.n].value = with_double_quotes(arena, line);
    }
    return batch;
}

void registry_inherit(struct registry_fixture *fx, const char *lines)
{
    const struct coord_batch batch = batch_of(fx, lines);
    assert_error(coord_append(&fx->base.log, &batch), KAFKA_NONE);
}

const char *registry_produce(struct registry_fixture *fx, const char *lines)
{
    const struct coord_batch batch = batch_of(fx, lines);
    const char *refusal = registry_refusal(fx->base.machine, &batch);
    if (refusal == NULL) {
        registry_inherit(fx, lines);
    }
    return refusal;
}

/* A removed record becomes a control record, which the registry ignores: offsets stay. */
void registry_compact(struct registry_fixture *fx)
{
    struct fixture_record *records = fx->base.records;
    for (size_t i = 0; i < fx->base.n_records; i++) {
        struct coord_record *record = &records[i].record;
        record->control |= record->value.data == NULL;
        for (size_t k = i + 1; !record->control && k < fx->base.n_records; k++) {
            record->control = bytes_equal(record->key, records[k].record.key);
        }
    }
    fixture_reload(&fx->base);
}
