/* The paths of Confluent's REST API, and the parsing of a request's target.
 *
 * A path is cut at its slashes before it is decoded, since subjects may contain slashes. Any path
 * may begin with /contexts/NAME. */
#include "rest.h"

#include <chronik/base/hex.h>

enum { ROUTE_SEGMENTS_MAX = 8, ROUTE_PARAMETERS_MAX = 64 };

/* {subject} follows an alias. {scope} is a subject or a context, and does not. */
static const struct rest_route REST_ROUTES[] = {
    /* clang-format off */
    { "GET",    "schemas/ids/{id}",                     rest_get_id,           LANE_READ,  0 },
    { "GET",    "schemas/ids/{id}/schema",              rest_get_id_text,      LANE_PARSE, 0 },
    { "GET",    "schemas/ids/{id}/subjects",            rest_list_id_subjects, LANE_READ,  0 },
    { "GET",    "schemas/ids/{id}/versions",            rest_list_id_versions, LANE_READ,  0 },
    { "GET",    "schemas/guids/{guid}",                 rest_get_guid,         LANE_READ,  0 },
    { "GET",    "schemas/guids/{guid}/ids",             rest_list_guid_ids,    LANE_READ,  0 },
    { "GET",    "schemas/types",                        rest_get_types,        LANE_READ,  0 },
    { "GET",    "schemas",                              rest_list_schemas,     LANE_READ,  0 },
    { "GET",    "subjects",                             rest_list_subjects,    LANE_READ,  0 },

    { "POST",   "subjects/{subject}",          rest_look_up,         LANE_PARSE, ACL_DESCRIBE },
    { "DELETE", "subjects/{subject}",          rest_delete_subject,  LANE_WRITE, ACL_DELETE },
    { "GET",    "subjects/{subject}/metadata", rest_get_by_metadata, LANE_PARSE, ACL_DESCRIBE },
    { "GET",    "subjects/{subject}/versions", rest_list_versions,   LANE_READ,  ACL_DESCRIBE },
    { "POST",   "subjects/{subject}/versions", rest_register,        LANE_WRITE, ACL_WRITE },
    { "GET",    "subjects/{subject}/versions/{version}",
                rest_get_version,        LANE_READ,  ACL_DESCRIBE },
    { "DELETE", "subjects/{subject}/versions/{version}",
                rest_delete_version,     LANE_WRITE, ACL_DELETE },
    { "GET",    "subjects/{subject}/versions/{version}/schema",
                rest_get_version_text,   LANE_PARSE, ACL_DESCRIBE },
    { "GET",    "subjects/{subject}/versions/{version}/referencedby",
                rest_list_referrers,     LANE_READ,  ACL_DESCRIBE },
    { "POST",   "subjects/{subject}/versions/{version}/tags",
                rest_retag,              LANE_WRITE, ACL_WRITE },
    { "POST",   "compatibility/subjects/{subject}/versions",
                rest_test_compatibility, LANE_TEST,  ACL_DESCRIBE },
    { "POST",   "compatibility/subjects/{subject}/versions/{version}",
                rest_test_compatibility, LANE_TEST,  ACL_DESCRIBE },

    { "GET",    "config",              rest_get_config,     LANE_READ,  0 },
    { "PUT",    "config",              rest_put_config,     LANE_WRITE, ACL_ALTER_CONFIGS },
    { "DELETE", "config",              rest_delete_config,  LANE_WRITE, ACL_ALTER_CONFIGS },
    { "GET",    "config/{scope}",      rest_get_config,     LANE_READ,  ACL_DESCRIBE },
    { "PUT",    "config/{scope}",      rest_put_config,     LANE_WRITE, ACL_ALTER_CONFIGS },
    { "DELETE", "config/{scope}",      rest_delete_config,  LANE_WRITE, ACL_ALTER_CONFIGS },
    { "GET",    "mode",                rest_get_mode,       LANE_READ,  0 },
    { "PUT",    "mode",                rest_put_mode,       LANE_WRITE, ACL_ALTER_CONFIGS },
    { "DELETE", "mode",                rest_delete_mode,    LANE_WRITE, ACL_ALTER_CONFIGS },
    { "GET",    "mode/{scope}",        rest_get_mode,       LANE_READ,  ACL_DESCRIBE },
    { "PUT",    "mode/{scope}",        rest_put_mode,       LANE_WRITE, ACL_ALTER_CONFIGS },
    { "DELETE", "mode/{scope}",        rest_delete_mode,    LANE_WRITE, ACL_ALTER_CONFIGS },
    { "PUT",    "schemas/ids",         rest_put_max_id,     LANE_WRITE, ACL_ALTER_CONFIGS },
    { "GET",    "contexts",            rest_list_contexts,  LANE_READ,  0 },
    { "DELETE", "contexts/{context}",  rest_delete_context, LANE_WRITE, ACL_ALTER_CONFIGS },
    { "GET",    "v1/metadata/id",      rest_get_cluster,    LANE_READ,  0 },
    { "GET",    "v1/metadata/version", rest_get_release,    LANE_READ,  0 },
    { "GET",    "",                    rest_get_root,       LANE_READ,  0 },
    { "POST",   "",                    rest_get_root,       LANE_READ,  0 },
    /* clang-format on */
};

const struct rest_route *rest_route_at(size_t i)
{
    return i < countof(REST_ROUTES) ? &REST_ROUTES[i] : NULL;
}

/* ---- the query --------------------------------------------------------------------------------*/

/* Undoes percent-encoding. Fails the request unless the result is UTF-8 without a NUL. */
static struct text route_decode(struct rest *rest, struct text raw, bool is_query)
{
    char *to = arena_alloc(&rest->arena, raw.len);
    size_t len = 0;
    for (size_t i = 0; i < raw.len; i++) {
        int c = is_query && raw.data[i] == '+' ? ' ' : (uint8_t)raw.data[i];
        if (c == '%') {
            bool is_hex = i + 2 < raw.len && hex_digit(raw.data[i + 1]) >= 0 &&
                          hex_digit(raw.data[i + 2]) >= 0;
            c = is_hex ? hex_digit(raw.data[i + 1]) * 16 + hex_digit(raw.data[i + 2]) : 0;
            i += 2;
        }
        to[len++] = (char)c;
    }
    if (memchr(to, 0, len) != NULL || !text_is_utf8(text_part(to, len))) {
        rest_fail(rest, REST_BAD_REQUEST, "The URL has a bad escape, %%00, or invalid UTF-8");
    }
    return text_part(to, len);
}

static void route_parse_query(struct rest *rest, struct text query)
{
    size_t n = 0;
    for (struct text left = query; left.len > 0; n++) {
        text_cut(&left, '&');
    }
    if (n > ROUTE_PARAMETERS_MAX) {
        rest_fail(rest, REST_BAD_REQUEST, "The URL has more than %d parameters",
                  ROUTE_PARAMETERS_MAX);
        return;
    }
    rest->parameters = arena_alloc_array(&rest->arena, n, sizeof *rest->parameters);
    while (query.len > 0) {
        struct rest_parameter *parameter = &rest->parameters[rest->n_parameters++];
        struct text pair = text_cut(&query, '&');
        parameter->name = route_decode(rest, text_cut(&pair, '='), true);
        parameter->value = route_decode(rest, pair, true);
    }
}

struct text rest_text(const struct rest *rest, const char *name)
{
    for (size_t i = 0; i < rest->n_parameters; i++) {
        if (text_is(rest->parameters[i].name, name)) {
            return rest->parameters[i].value;
        }
    }
    return TEXT_NULL;
}

bool rest_flag(const struct rest *rest, const char *name)
{
    return registry_keyword("true", rest_text(rest, name)).len > 0;
}

int64_t rest_number(const struct rest *rest, const char *name, int64_t fallback)
{
    int64_t n;
    return text_to_i64(rest_text(rest, name), &n) && n == (int32_t)n ? n : fallback;
}

/* ---- the path ---------------------------------------------------------------------------------*/

static bool route_matches(const struct rest_route *route, const struct text *segments, size_t n)
{
    struct text pattern = text_of(route->path);
    size_t i = 0;
    for (; i < n && pattern.len > 0; i++) {
        struct text part = text_cut(&pattern, '/');
        if (part.data[0] == '{' ? segments[i].len == 0 : !text_equal(part, segments[i])) {
            return false;
        }
    }
    return i == n && pattern.len == 0;
}

static bool route_parse_guid(struct text text, struct uuid *guid)
{
    size_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        int digit = hex_digit(text.data[i]);
        if (digit >= 0 && n < 2 * sizeof guid->bytes) {
            guid->bytes[n / 2] = (uint8_t)(guid->bytes[n / 2] << 4 | digit);
            n++;
        } else if (text.data[i] != '-') {
            return false;
        }
    }
    return n == 2 * sizeof guid->bytes;
}

/* Takes the segment that a part in braces has matched. */
static void route_bind(struct rest *rest, struct text part, struct text value)
{
    int64_t n = 0;
    bool is_int = text_to_i64(text_trim(value), &n) && n == (int32_t)n;
    if (text_is(part, "{id}")) {
        rest->id = (int32_t)n;
        if (!is_int) {
            rest_fail(rest, REST_NO_PATH, "HTTP 404 Not Found: a schema's id is a number");
        }
    } else if (text_is(part, "{version}")) {
        if (registry_keyword("latest", text_trim(value)).len > 0) {
            n = VERSION_LATEST;
        } else if (!is_int || (n <= 0 && n != VERSION_LATEST)) {
            rest_fail(rest, REST_BAD_VERSION,
                      "The specified version '%.*s' is not a valid version id: use 1 to 2^31-1, or "
                      "\"latest\"",
                      TEXT_ARG(value));
        }
        rest->version = (int32_t)n;
    } else if (text_is(part, "{subject}") || text_is(part, "{scope}")) {
        rest->subject = subject_qualify(&rest->arena, rest->context, value);
    } else if (text_is(part, "{context}")) {
        rest->subject = context_of_name(&rest->arena, value);
    } else if (text_is(part, "{guid}") && !route_parse_guid(value, &rest->guid)) {
        rest_fail(rest, REST_NO_SCHEMA, "Schema %.*s not found", TEXT_ARG(value));
    }
}

struct text rest_resolve(struct rest *rest, struct text subject)
{
    const struct entry *config = catalog_get(rest->catalog, ENTRY_CONFIG, subject);
    if (config == NULL || config->alias.len == 0 || subject_local(subject).len == 0) {
        return subject;
    }
    return subject_qualify(&rest->arena, subject_context(subject),
                           arena_text(&rest->arena, config->alias));
}

static bool route_subject_is_valid(struct text subject, bool is_scope)
{
    struct text local = subject_local(subject);
    for (struct text left = subject; left.len > 0;) {
        int32_t c = text_take_rune(&left);
        if (c < ' ' || (c >= 0x7f && c < 0xa0)) {
            return false;
        }
    }
    return subject.len <= SUBJECT_MAX && !text_is(local, "__GLOBAL") &&
           !text_is(local, "__EMPTY") &&
           (is_scope || (local.len > 0 && !text_starts_with(subject, CONTEXT_GLOBAL)));
}

/* Returns true if the request is for a version by its number, which the client may read. */
static bool route_reads_reference(struct rest *rest)
{
    rest_step *handler = rest->route->handler;
    return (handler == rest_get_version || handler == rest_get_version_text) && rest->version > 0 &&
           rest_may_read(rest, catalog_version(rest->catalog, rest->subject, rest->version, true));
}

/* The first step of every request. Subjects of an older registry may have invalid names: those can
 * be read and deleted. */
static void route_start(struct rest *rest)
{
    const struct rest_route *route = rest->route;
    bool is_scope = strstr(route->path, "{subject}") == NULL;
    bool creates = route->lane == LANE_WRITE && strcmp(route->method, "DELETE") != 0;
    if (!is_scope) {
        rest->subject = rest_resolve(rest, rest->subject);
    }
    if (creates && !route_subject_is_valid(rest->subject, is_scope)) {
        rest_fail(rest, REST_BAD_SUBJECT,
                  "The specified subject '%.*s' is not valid: it needs 1 to %d bytes without "
                  "control characters, and __GLOBAL and __EMPTY are reserved",
                  TEXT_ARG(text_head(rest->subject, 100)), SUBJECT_MAX);
    } else if (route->right == 0 || route_reads_reference(rest) ||
               rest_require_right(rest, rest->subject, route->right)) {
        route->handler(rest);
    }
}

static const struct rest_route *route_find(struct rest *rest, const struct text *segments, size_t n)
{
    bool has_path = false;
    for (size_t i = 0; i < countof(REST_ROUTES); i++) {
        if (route_matches(&REST_ROUTES[i], segments, n)) {
            has_path = true;
            if (text_is(rest->in->method, REST_ROUTES[i].method)) {
                return &REST_ROUTES[i];
            }
        }
    }
    if (has_path) {
        rest_fail(rest, REST_BAD_METHOD, "HTTP 405 Method Not Allowed");
    } else {
        rest_fail(rest, REST_NO_PATH, "HTTP 404 Not Found");
    }
    return NULL;
}

enum lane_kind rest_route(struct rest *rest)
{
    struct text query = text_part((const char *)rest->in->target.data, rest->in->target.len);
    struct text path = text_cut(&query, '?');
    struct text all[ROUTE_SEGMENTS_MAX] = { 0 }, *segments = all;
    size_t n = 0;

    while (text_starts_with(path, "/")) {
        text_cut(&path, '/');
    }
    for (; path.len > 0 && n < ROUTE_SEGMENTS_MAX; n++) {
        all[n] = route_decode(rest, text_cut(&path, '/'), false);
        if (text_is(all[n], "..")) {
            rest_fail(rest, REST_BAD_REQUEST, "The path has a segment \"..\"");
        }
    }
    route_parse_query(rest, query);
    if (rest->in->body.len > REGISTRY_BODY_MAX) {
        rest_fail(rest, REST_BODY_TOO_LARGE, "The body exceeds %d bytes", REGISTRY_BODY_MAX);
    }
    rest->context = text_of("");
    if (n > 2 && text_is(all[0], "contexts")) {
        rest->context = context_of_name(&rest->arena, all[1]);
        segments += 2;
        n -= 2;
    }
    rest->subject = rest->context;
    rest->route = rest->error == REST_OK ? route_find(rest, segments, n) : NULL;
    if (rest->route == NULL) {
        return LANE_READ;
    }
    struct text pattern = text_of(rest->route->path);
    for (size_t i = 0; i < n; i++) {
        struct text part = text_cut(&pattern, '/');
        if (text_starts_with(part, "{")) {
            route_bind(rest, part, segments[i]);
        }
    }
    rest->next = route_start;
    return rest->route->lane == LANE_READ && rest_needs_parse(rest) ? LANE_PARSE
                                                                    : rest->route->lane;
}
