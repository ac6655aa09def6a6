/* The kinds of answers, which are APIs and sources of documents, take turns in a few slots, in the
 * order in which they first occur. An edit names a slot, so most random edits hit an answer.
 * Nothing is freed here, because each input has its own process. */
#include "tamper.h"

#include "input.h"

#include <chronik/base/crc32c.h>
#include <chronik/base/map.h>
#include <chronik/base/problem.h>
#include <chronik/wire/api.h>
#include <chronik/wire/records.h>
#include <chronik/wire/frame.h>
#include <math.h>

enum { EDITS_MAX = 7, SLOTS = 3, KINDS_MAX = 128, ERRORS = 135, SPREAD = UINT8_MAX };

struct edit {
    uint8_t slot;
    uint8_t skipped; /* bit N spares answer N of a kind, modulo 8; or SPREAD, for tamper_spread() */
    uint8_t place[2];
    uint8_t how, value;
};

/* A field of a response, or an item of an array. */
struct place {
    const struct wire_field *field;
    uint8_t kind;
    bool is_nullable;
    void *value;
    int32_t *count; /* of an array */
};

static struct {
    const struct machine *victim;
    struct edit edits[EDITS_MAX];
    size_t n_edits;
    int16_t version; /* of the current response */
    struct {
        const char *name;
        unsigned n_answers;
    } kinds[KINDS_MAX];
} tamper;

static const size_t SIZES[WIRE_ARRAY + 1] = {
    [WIRE_BOOL] = 1,
    [WIRE_INT8] = 1,
    [WIRE_INT16] = 2,
    [WIRE_UINT16] = 2,
    [WIRE_INT32] = 4,
    [WIRE_UINT32] = 4,
    [WIRE_INT64] = 8,
    [WIRE_FLOAT64] = 8,
    [WIRE_UUID] = sizeof(struct uuid),
    [WIRE_STRING] = sizeof(struct text),
    [WIRE_BYTES] = sizeof(struct bytes),
    [WIRE_RECORDS] = sizeof(struct records),
};

void tamper_aim(const struct machine *victim)
{
    tamper.victim = victim;
}

void tamper_begin(struct bytes *in)
{
    tamper.n_edits = input_byte(in) % (EDITS_MAX + 1);
    for (size_t i = 0; i < tamper.n_edits * sizeof(struct edit); i++) {
        ((uint8_t *)tamper.edits)[i] = input_byte(in);
    }
}

size_t tamper_mutate(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
    struct prng prng;
    struct edit edit;
    size_t n = size > 0 ? data[0] % (EDITS_MAX + 1) : 0;
    if (size < 1 + n * sizeof edit || size + sizeof edit > max_size) {
        return size;
    }
    prng_init(&prng, seed);
    prng_fill(&prng, &edit, sizeof edit);
    edit.skipped = prng_below(&prng, 2) == 0 ? 0 : edit.skipped;
    edit.skipped = prng_below(&prng, 2) == 0 ? SPREAD : edit.skipped;
    size_t at = prng_below(&prng, min_u64(n + 1, EDITS_MAX));
    uint8_t *to = data + 1 + at * sizeof edit;
    if (at == n) {
        memmove(to + sizeof edit, to, size - (size_t)(to - data));
        size += sizeof edit;
        data[0]++;
    }
    memcpy(to, &edit, sizeof edit);
    return size;
}

/* Counts an answer of that kind, and returns the number of its edits. */
static size_t tamper_select(const char *kind, struct edit ret_edits[EDITS_MAX])
{
    size_t k = 0, n = 0;
    if (tamper.n_edits == 0) {
        return 0;
    }
    while (tamper.kinds[k].name != NULL && strcmp(tamper.kinds[k].name, kind) != 0) {
        k++;
    }
    tamper.kinds[k].name = kind;
    unsigned bit = 1u << tamper.kinds[k].n_answers++ % 8;
    for (const struct edit *e = tamper.edits; e < tamper.edits + tamper.n_edits; e++) {
        if (e->slot % SLOTS == k % SLOTS && (e->skipped & bit) == 0) {
            ret_edits[n++] = *e;
        }
    }
    return n;
}

/* ---- responses of brokers ---------------------------------------------------------------------*/

static size_t tamper_item_size(const struct wire_field *f)
{
    return f->element == WIRE_STRUCT ? f->of->size : SIZES[f->element];
}

static void tamper_list(const struct wire_struct *s, int16_t version, char *body,
                        struct buf *places)
{
    check(body != NULL);
    for (const struct wire_field *f = s->fields; f < s->fields + s->n_fields; f++) {
        if (version < f->since || version > f->until) {
            continue;
        }
        struct place place = { f, f->kind,
                               version >= f->nullable_since && version <= f->nullable_until,
                               body + f->offset, (void *)(body + f->count_offset) };
        buf_put(places, &place, sizeof place);
        if (f->kind == WIRE_STRUCT) {
            char *inner =
                f->nullable_since <= f->nullable_until ? *(char **)place.value : place.value;
            if (inner != NULL) {
                tamper_list(f->of, version, inner, places);
            }
        }
        for (int32_t i = 0; f->kind == WIRE_ARRAY && i < *place.count; i++) {
            char *item = *(char **)place.value + (size_t)i * tamper_item_size(f);
            if (f->element == WIRE_STRUCT) {
                tamper_list(f->of, version, item, places);
            } else {
                buf_put(places, &(struct place){ f, f->element, false, item, NULL }, sizeof place);
            }
        }
    }
}

/* Fills a zeroed value with small numbers and known names, and gives each array one item. A healthy
 * site has no warnings, moves or stray logs, so only invented items reach the code for them. */
static void tamper_invent(const struct place *p, struct prng *prng)
{
    static const char *const NAMES[] = { "orders", "orders", "/data", "" };
    const struct wire_field *f = p->field;
    if (p->kind == WIRE_ARRAY) {
        void *item = *(void **)p->value = mem_zalloc(tamper_item_size(f));
        struct buf places = { 0 };
        *p->count = 1;
        if (f->element == WIRE_STRUCT) {
            wire_defaults(f->of, item);
            tamper_list(f->of, tamper.version, item, &places);
        } else {
            tamper_invent(&(struct place){ f, f->element, false, item, NULL }, prng);
        }
        for (size_t at = 0; at < places.len; at += sizeof *p) {
            tamper_invent((void *)(places.data + at), prng);
        }
        buf_release(&places);
    } else if (p->kind == WIRE_STRING) {
        *(struct text *)p->value =
            text_of(strcmp(f->name, "problem") == 0
                        ? problem_info(1 + prng_below(prng, PROBLEM_COUNT - 1))->id
                        : NAMES[prng_below(prng, countof(NAMES))]);
    } else if (SIZES[p->kind] <= sizeof(uint64_t) && !f->is_error) {
        uint64_t n = prng_below(prng, p->kind == WIRE_BOOL ? 2 : 4);
        memcpy(p->value, &n, SIZES[p->kind]);
    }
}

/* Empties the array, drops its first or last item, repeats its first item, or invents an item. */
static void tamper_array(const struct place *p, struct edit e)
{
    size_t size = tamper_item_size(p->field), had = (size_t)max_i64(*p->count, 0);
    if (had == 0 && e.how % 4 != 0) {
        struct prng prng;
        prng_init(&prng, (uint64_t)e.how << 8 | e.value);
        tamper_invent(p, &prng);
        return;
    }
    const size_t counts[] = { 0, had - 1, had - 1, had + 1 };
    size_t n = had > 0 ? counts[e.how % 4] : 0, first = e.how % 4 == 1;
    char **items = p->value, *copy = n > 0 ? mem_alloc(n * size) : NULL;
    for (size_t i = 0; i < n; i++) {
        memcpy(copy + i * size, *items + (first + i) % had * size, size);
    }
    *items = copy;
    *p->count = n == 0 && p->is_nullable && e.value % 2 == 0 ? -1 : (int32_t)n;
}

static struct bytes tamper_bytes(const struct place *p, struct bytes old, struct edit e)
{
    static const char *const WORDS[] = { "",       "-1",     "9223372036854775807",
                                         "orders", "n2",     "\xff\n",
                                         "*",      "a,b=c:[" };
    struct buf copy = { 0 };
    if (e.how % 4 == 0 && p->is_nullable) {
        return bytes_of(NULL, 0);
    }
    if (e.how % 4 <= 1 || old.len == 0) {
        const char *word = e.value == UINT8_MAX ? mem_sprintf("%0*d", INT16_MAX, 0)
                                                : WORDS[e.value % countof(WORDS)];
        return bytes_of(word, strlen(word));
    }
    buf_put(&copy, old.data, old.len);
    if (e.how % 8 == 2) {
        return bytes_of(copy.data, e.value % old.len);
    }
    copy.data[e.value % old.len] ^= (uint8_t)(1 << e.how / 32);
    struct batch b;
    struct bytes rest = buf_bytes(&copy);
    if (p->kind == WIRE_RECORDS && batch_parse(rest, &b) == KAFKA_NONE) {
        store_be32(copy.data + BATCH_CRC_FROM - 4,
                   crc32c(0, copy.data + BATCH_CRC_FROM, b.raw.len - BATCH_CRC_FROM));
    }
    return rest;
}

/* The copies assume a little-endian processor. */
static void tamper_number(const struct place *p, struct edit e)
{
    uint64_t old = 0, sign = UINT64_C(1) << (8 * SIZES[p->kind] - 1);
    memcpy(&old, p->value, SIZES[p->kind]);
    const uint64_t values[] = { 0,       UINT64_MAX,         old + 1,  old - 1,
                                e.value, -(uint64_t)e.value, sign - 1, -sign };
    uint64_t n = p->field->is_error && e.how % 8 > 1 ? e.value % ERRORS : values[e.how % 8];
    memcpy(p->value, &n, SIZES[p->kind]);
}

static void tamper_place(const struct place *p, struct edit e)
{
    static const double REALS[] = { 0, -1, 1e300, INFINITY, NAN };
    if (p->kind == WIRE_ARRAY) {
        tamper_array(p, e);
    } else if (p->kind == WIRE_STRING) {
        struct text *text = p->value;
        struct bytes changed = tamper_bytes(p, bytes_of(text->data, text->len), e);
        *text = (struct text){ .data = (const char *)changed.data, .len = changed.len };
    } else if (p->kind == WIRE_BYTES || p->kind == WIRE_RECORDS) {
        *(struct bytes *)p->value = tamper_bytes(p, *(struct bytes *)p->value, e);
    } else if (p->kind == WIRE_BOOL) {
        *(bool *)p->value = !*(bool *)p->value;
    } else if (p->kind == WIRE_FLOAT64) {
        *(double *)p->value = REALS[e.how % countof(REALS)];
    } else if (p->kind == WIRE_UUID) {
        memset(p->value, e.how % 2, sizeof(struct uuid));
    } else if (p->kind != WIRE_STRUCT) {
        tamper_number(p, e);
    } else if (p->is_nullable) {
        *(void **)p->value = NULL;
    }
}

/* Changes many fields of one sort in every response, because an input is too slow to try only one
 * field. Changes that often end a command are rarer. A field's name decides what happens to it. */
static void tamper_spread(const struct wire_api *api, void *response, struct edit e)
{
    static const struct {
        unsigned kinds, one_in;
    } SORTS[] = {
        { 1 << WIRE_INT64 | 1 << WIRE_FLOAT64, 2 },
        { 1 << WIRE_INT8 | 1 << WIRE_INT16 | 1 << WIRE_INT32 | 1 << WIRE_BOOL, 6 },
        { 1 << WIRE_STRING | 1 << WIRE_BYTES, 8 },
        { 1 << WIRE_ARRAY, 10 },
    };
    struct buf places = { 0 };
    size_t sort = e.slot % countof(SORTS);
    uint8_t to_limits = e.value % 2 != 0 ? 6 : 0; /* see tamper_number() */
    if (e.how % 4 != 0 && (api == &wire_metadata || api == &wire_find_coordinator)) {
        return;
    }
    tamper_list(api->response, tamper.version, response, &places);
    for (size_t at = 0; at < places.len; at += sizeof(struct place)) {
        const struct place *p = (void *)(places.data + at);
        uint64_t hash = hash_bytes((uint64_t)api->key << 16 | load_be16(e.place), p->field->name,
                                   strlen(p->field->name));
        unsigned one_in = p->kind == WIRE_ARRAY && *p->count <= 0 ? 2 : SORTS[sort].one_in;
        if ((SORTS[sort].kinds >> p->kind & 1) != 0 && !p->field->is_error &&
            (hash >> 16) % one_in == 0) {
            note("tampering with %s of %s", p->field->name, api->name);
            tamper_place(p, (struct edit){ .how = (uint8_t)hash | to_limits,
                                           .value = (uint8_t)(hash >> 8) });
        }
    }
    buf_release(&places);
}

/* Makes the broker look older, or like Apache Kafka. */
static void tamper_versions(struct api_versions_response *response, struct edit e)
{
    for (int32_t i = 0; i < response->n_api_keys; i++) {
        struct api_versions_response_api_key *key = &response->api_keys[i];
        key->max_version = (int16_t)max_i64(key->min_version, key->max_version - e.value % 12);
        if (key->api_key >= WIRE_PRIVATE_KEY && e.how % 4 == 0) {
            key->max_version = -1;
        }
    }
}

__typeof__(frame_parse_response) __real_frame_parse_response, __wrap_frame_parse_response;

struct wire_error __wrap_frame_parse_response(struct bytes frame, const struct wire_api *api,
                                              int16_t version, struct arena *arena,
                                              int32_t *ret_correlation_id, void *out,
                                              size_t *ret_left)
{
    struct edit edits[EDITS_MAX];
    struct wire_error error =
        __real_frame_parse_response(frame, api, version, arena, ret_correlation_id, out, ret_left);
    if (error.result != WIRE_OK || world->running != tamper.victim) {
        return error;
    }
    tamper.version = version;
    for (size_t i = 0; i < tamper.n_edits && api != &wire_api_versions; i++) {
        if (tamper.edits[i].skipped == SPREAD) {
            tamper_spread(api, out, tamper.edits[i]);
        }
    }
    size_t n = tamper_select(api->name, edits);
    for (size_t i = 0; i < n; i++) {
        struct buf places = { 0 };
        if (api == &wire_api_versions && edits[i].how % 2 == 0) {
            tamper_versions(out, edits[i]);
            continue;
        }
        tamper_list(api->response, version, out, &places);
        const struct place *p = (void *)places.data;
        p += load_be16(edits[i].place) % (places.len / sizeof *p);
        while (edits[i].slot >= 192 && p->kind != WIRE_ARRAY && p != (void *)places.data) {
            p--; /* a quarter of the edits goes to the lengths of arrays */
        }
        note("tampering with %s of %s", p->field->name, api->name);
        tamper_place(p, edits[i]);
        buf_release(&places);
    }
    return error;
}

/* ---- documents --------------------------------------------------------------------------------*/

/* Gives a member another value. The old value gets a new name, so the document stays valid. */
static void tamper_member(struct buf *document, size_t at, struct edit e)
{
    static const char *const VALUES[] = {
        "null",
        "true",
        "0",
        "-1",
        "1",
        "2147483647",
        "9223372036854775807",
        "1e300",
        "[]",
        "{}",
        "[null]",
        "[\"a\",\"b\"]",
        "[{}]",
        "\"\"",
        "\"a.b.c\"",
        "\"-1\"",
        "\"a\\r\\n\\u0001\"",
        "\"\\u0000\"",
        "\"https://\"",
        "\"https://idp:0/?#\"",
        "\"https://[\"",
        "\"http://idp/\"",
        "\"file:/x\"",
        "\"PROTOBUF\"",
        "\":.a:\"",
    };
    struct buf changed = { 0 };
    const uint8_t *colon = memmem(document->data + at, document->len - at, "\":", 2);
    at = colon != NULL ? (size_t)(colon + 2 - document->data) : 1;
    buf_put(&changed, document->data, at);
    if (e.value >= 240) {
        buf_printf(&changed, "\"%0*d\"", 2 << (e.value - 240), 0);
    } else {
        buf_printf(&changed, "%s", VALUES[e.value % countof(VALUES)]);
    }
    buf_printf(&changed, colon != NULL ? ",\"was\":" : ",");
    buf_put(&changed, document->data + at, document->len - at);
    buf_release(document);
    *document = changed;
}

void tamper_document(const char *kind, unsigned *status, struct buf *document)
{
    static const unsigned STATUSES[] = { 200, 400, 401, 403, 404, 429, 500, 503 };
    static const char *const CODES[] = { "invalid_grant", "interaction_required", "server_error" };
    struct edit edits[EDITS_MAX];
    size_t n = tamper_select(kind, edits);
    for (const struct edit *e = edits; e < edits + n && document->len > 0; e++) {
        size_t at = load_be16(e->place) % document->len;
        if (e->how % 8 == 0) {
            *status = STATUSES[e->value % countof(STATUSES)];
            buf_clear(document);
            buf_printf(document,
                       "{\"error\":\"%s\",\"error_description\":\"no\",\"error_code\":40401}",
                       CODES[at % countof(CODES)]);
        } else if (e->how % 8 == 1) {
            document->len = at;
        } else if (e->how % 8 == 2) {
            document->data[at] = e->value;
        } else {
            tamper_member(document, at, *e);
        }
        note("tampering with %s: %.*s", kind, (int)document->len, (char *)document->data);
    }
}
