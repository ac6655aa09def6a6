/* confluent.key.schema.validation and confluent.value.schema.validation: each key or value that is
 * not null names a schema of its subject. The data itself is not compared with the schema.
 *
 *     in front of the data, or in a header     0, the id as int32; or 1, the guid
 *
 * The registry's verdicts are cached, so most requests wait for nothing. If it does not answer, the
 * producer gets a retriable error. */
#include "produce.h"

#include <chronik/coord/registry_client.h>
#include <chronik/meta/features.h>

enum {
    BATCH_SCHEMAS_MAX = 256,
    REQUEST_SCHEMAS_MAX = 1024, /* that the registry is asked about; a retry asks about the rest */
    VERDICT_SLOTS = 8192,
    VERDICT_VALID_S = 60,
    VERDICT_INVALID_S = 1,
};

/* Without padding, since it is compared and hashed as bytes. */
struct schema_key {
    struct uuid topic_id, guid;
    int32_t id; /* -1: the guid counts */
    int16_t is_key, strategy;
};

struct schema_verdict {
    struct schema_key key;
    enum registry_verdict verdict;
    uint64_t until_ns;
};

/* The first record of a batch with a certain schema. */
struct schema_use {
    struct schema_key key;
    struct produce_part *part;
    int32_t record;
};

struct part_schemas {
    struct uuid topic_id;
    struct schema_rule keys, values;
    struct schema_use *uses; /* until produce_check_schemas() */
    size_t n, cap;
};

struct schema_query {
    struct registry_query query;
    struct registry_verify_request request;
    struct schema_use *uses; /* of each schema in the request */
    struct produce_state *state;
    void (*done)(struct produce_state *state);
};

static void schemas_refuse(struct produce_part *part, int32_t record, const char *why)
{
    if (part->error == KAFKA_NONE) {
        const struct batch_fault fault = { record, why };
        free(part->faults);
        part->faults = mem_dup(&fault, sizeof fault);
        part->n_faults = 1;
        part->error = KAFKA_INVALID_RECORD;
        part->message = why;
    }
}

/* ---- the ids of a batch -----------------------------------------------------------------------*/

void produce_want_schemas(struct produce_part *part)
{
    const struct topic_replicas *topic = part->topic;
    part->schemas = request_alloc(part->whole->request, 1, sizeof *part->schemas);
    *part->schemas = (struct part_schemas){ .topic_id = topic->id,
                                            .keys = topic->config.key_schemas,
                                            .values = topic->config.value_schemas };
    part->whole->has_schemas = true;
}

/* Sets the id or the guid. Returns false if the record has neither. */
static bool schemas_read_id(const struct record *record, struct schema_key *key)
{
    const char *header = key->is_key ? "__key_schema_id" : "__value_schema_id";
    struct bytes from = key->is_key ? record->key : record->value, rest = record->headers;
    for (struct bytes name, value; record_header_next(&rest, &name, &value);) {
        if (text_is(text_part((const char *)name.data, name.len), header)) {
            from = value;
        }
    }
    if (from.len > sizeof key->guid && from.data[0] == 1) {
        memcpy(&key->guid, from.data + 1, sizeof key->guid);
        return true;
    }
    if (from.len > sizeof key->id && from.data[0] == 0) {
        key->id = (int32_t)load_be32(from.data + 1);
    }
    return key->id >= 0;
}

static void schemas_note(struct produce_part *part, const struct record *record, int32_t index,
                         bool is_key)
{
    struct part_schemas *schemas = part->schemas;
    const struct schema_rule *rule = is_key ? &schemas->keys : &schemas->values;
    struct schema_key key = { schemas->topic_id, .id = -1, .is_key = is_key,
                              .strategy = rule->strategy };
    if (!rule->is_checked || (is_key ? record->key : record->value).data == NULL) {
        return;
    }
    if (!schemas_read_id(record, &key)) {
        schemas_refuse(part, index,
                       is_key ? "The key has no schema id" : "The value has no schema id");
        return;
    }
    for (size_t i = 0; i < schemas->n; i++) {
        if (schemas->uses[i].key.id == key.id &&
            memcmp(&schemas->uses[i].key, &key, sizeof key) == 0) {
            return;
        }
    }
    if (schemas->n == BATCH_SCHEMAS_MAX) {
        schemas_refuse(part, index, "A batch may have 256 different schemas");
        return;
    }
    schemas->uses = mem_grow(schemas->uses, &schemas->cap, schemas->n + 1, sizeof *schemas->uses);
    schemas->uses[schemas->n++] = (struct schema_use){ key, part, index };
}

void produce_list_schemas(struct produce_part *part, struct codec_scratch *scratch)
{
    struct record_iter it;
    struct record record;
    check(record_iter_init(&it, &part->batch, part->rules.max_inflated, scratch) == 0);
    for (int32_t i = 0; part->error == KAFKA_NONE && record_iter_next(&it, &record); i++) {
        schemas_note(part, &record, i, true);
        schemas_note(part, &record, i, false);
    }
}

/* ---- verdicts ---------------------------------------------------------------------------------*/

static struct schema_verdict *schemas_cache_slot(struct api *api, const struct schema_key *key)
{
    if (api->verdicts == NULL) {
        api->verdicts = mem_zalloc_array(VERDICT_SLOTS, sizeof *api->verdicts);
    }
    return &api->verdicts[hash_bytes(0, key, sizeof *key) % VERDICT_SLOTS];
}

static void schemas_apply(const struct schema_use *use, enum registry_verdict verdict)
{
    if (verdict == REGISTRY_ID_VALID) {
        return;
    }
    struct arena *arena = &use->part->whole->request->arena;
    struct text id = use->key.id >= 0 ? arena_printf(arena, "id %d", use->key.id) : text_of("guid");
    struct text why = arena_printf(arena, "The %s's schema %.*s is not registered%s",
                                   use->key.is_key ? "key" : "value", TEXT_ARG(id),
                                   verdict == REGISTRY_ID_UNKNOWN ? "" : " under its subject");
    schemas_refuse(use->part, use->record, why.data);
}

static void schemas_answered(struct registry_query *query, const void *answer)
{
    struct schema_query *q = container_of(query, struct schema_query, query);
    const struct registry_verify_response *response = answer;
    struct api *api = q->state->request->api;
    for (int32_t i = 0; i < q->request.n_schemas; i++) {
        const struct schema_use *use = &q->uses[i];
        if (response == NULL || i >= response->n_verdicts) {
            use->part->txn_error = KAFKA_NOT_ENOUGH_REPLICAS;
            continue;
        }
        enum registry_verdict verdict = response->verdicts[i];
        uint64_t seconds = verdict == REGISTRY_ID_VALID ? VERDICT_VALID_S : VERDICT_INVALID_S;
        *schemas_cache_slot(api, &use->key) =
            (struct schema_verdict){ use->key, verdict,
                                     loop_now_ns(api->loop) + seconds * NS_PER_S };
        schemas_apply(use, verdict);
    }
    q->done(q->state);
}

/* Returns false if the registry has to be asked. */
static bool schemas_decide(struct api *api, const struct schema_use *use)
{
    if (api->coord->meta == NULL) { /* the node stops */
        use->part->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        return true;
    }
    const struct schema_verdict *cached = schemas_cache_slot(api, &use->key);
    if (cached->until_ns > loop_now_ns(api->loop) &&
        memcmp(&cached->key, &use->key, sizeof use->key) == 0) {
        schemas_apply(use, cached->verdict);
        return true;
    }
    if (image_level(meta_image(api->meta)) < LEVEL_OF_REGISTRY) {
        schemas_apply(use, REGISTRY_ID_UNKNOWN);
        return true;
    }
    return false;
}

static void schemas_ask(struct produce_state *state, const struct schema_use *uses, size_t n,
                        void (*done)(struct produce_state *state))
{
    struct request *request = state->request;
    struct schema_query *q = request_alloc(request, 1, sizeof *q);
    *q = (struct schema_query){
        .query = { .verify = &q->request, .done = schemas_answered },
        .request = { .schemas = request_alloc(request, n, sizeof *q->request.schemas),
                     .n_schemas = (int32_t)n },
        .uses = memcpy(request_alloc(request, n, sizeof *uses), uses, n * sizeof *uses),
        .state = state,
        .done = done,
    };
    for (size_t i = 0; i < n; i++) {
        q->request.schemas[i] = (struct registry_verify_request_schema){
            .topic = request_text(request, uses[i].part->topic->name),
            .is_key = uses[i].key.is_key,
            .strategy = (int8_t)uses[i].key.strategy,
            .id = uses[i].key.id,
            .guid = uses[i].key.guid,
        };
    }
    registry_query_start(request->api->coord, &q->query);
}

bool produce_check_schemas(struct produce_state *state, void (*done)(struct produce_state *state))
{
    struct schema_use *open = NULL;
    size_t n = 0, cap = 0;
    state->has_schemas = false;
    for (struct produce_part *part = state->parts; part < state->parts_end; part++) {
        if (part->schemas == NULL) {
            continue;
        }
        for (size_t i = 0; i < part->schemas->n && part->error == KAFKA_NONE; i++) {
            if (schemas_decide(state->request->api, &part->schemas->uses[i])) {
                continue;
            }
            if (n == REQUEST_SCHEMAS_MAX) {
                part->txn_error = KAFKA_NOT_ENOUGH_REPLICAS;
                break;
            }
            open = mem_grow(open, &cap, n + 1, sizeof *open);
            open[n++] = part->schemas->uses[i];
        }
        free(part->schemas->uses);
        part->schemas = NULL;
    }
    if (n > 0) {
        schemas_ask(state, open, n, done);
    }
    free(open);
    return n == 0;
}
