/* Configs and modes. A subject inherits them from its context, and that from CONTEXT_GLOBAL; a
 * config does so field by field. */
#include "rest.h"

#define DEFAULT_CONFIG "{\"compatibilityLevel\":\"BACKWARD\"}"
#define DEFAULT_MODE   "READWRITE"
#define MODE_NAMES     "READWRITE, READONLY, READONLY_OVERRIDE, IMPORT, FORWARD"

/* The default context and the global one always have a config and a mode. */
static bool settings_are_top_level(const struct rest *rest)
{
    return rest->subject.len == 0 || text_is(rest->subject, CONTEXT_GLOBAL);
}

/* Returns true if there is something to delete, or an earlier attempt may have deleted it. */
static bool settings_require_own(struct rest *rest, const struct entry *own)
{
    return own != NULL || settings_are_top_level(rest) || rest->in->is_retry ||
           rest_fail(rest, REST_NO_SUBJECT, "Subject '%.*s' not found.", TEXT_ARG(rest->subject));
}

/* These bodies are parsed on the loop. */
static bool settings_require_small(struct rest *rest, size_t len)
{
    return len <= CONTRACT_PART_MAX ||
           rest_fail(rest, REST_BODY_TOO_LARGE, "A config or mode is limited to %d bytes",
                     CONTRACT_PART_MAX);
}

/* ---- configs ----------------------------------------------------------------------------------*/

static const struct json_node *settings_config_of(struct rest *rest, struct text scope)
{
    const struct entry *entry = catalog_get(rest->catalog, ENTRY_CONFIG, scope);
    struct arena *arena = &rest->arena;
    return entry != NULL ? rest_document(rest, arena, arena_text(arena, entry->setting)) : NULL;
}

/* Returns the default config, with those of the scopes laid over it in turn. */
static const struct json_node *settings_merge(struct rest *rest, const struct text *scopes,
                                              size_t n)
{
    const struct json_node *config = doc_parse(&rest->arena, text_of(DEFAULT_CONFIG));
    for (size_t i = 0; i < n; i++) {
        config =
            shape_merge(&rest->arena, config_fields, config, settings_config_of(rest, scopes[i]));
    }
    return config;
}

const struct json_node *rest_config_in_scope(struct rest *rest)
{
    const struct text scopes[] = { text_of(CONTEXT_GLOBAL), subject_context(rest->subject),
                                   rest->subject };
    return settings_merge(rest, scopes, countof(scopes));
}

/* Writes the subject's own config; if that has no level, with the one that applies. */
static void settings_put_own_config(struct rest *rest)
{
    const struct json_node *level = json_tree_get(rest_config_in_scope(rest), "compatibilityLevel");
    json_tree_put(&rest->out, NULL,
                  doc_with(&rest->arena, settings_config_of(rest, rest->subject),
                           "compatibilityLevel", level));
}

void rest_get_config(struct rest *rest)
{
    if (rest_flag(rest, "defaultToGlobal")) {
        json_tree_put(&rest->out, NULL, rest_config_in_scope(rest));
    } else if (settings_are_top_level(rest)) {
        json_tree_put(&rest->out, NULL, settings_merge(rest, &rest->subject, 1));
    } else if (catalog_get(rest->catalog, ENTRY_CONFIG, rest->subject) != NULL) {
        settings_put_own_config(rest);
    } else {
        rest_fail(rest, REST_NO_CONFIG,
                  "Subject '%.*s' does not have subject-level compatibility configured",
                  TEXT_ARG(rest->subject));
    }
}

bool rest_require_valid_rules(struct rest *rest, const struct json_node *rule_set)
{
    struct text fault = rule_set_fault(&rest->arena, rule_set);
    return fault.data == NULL ||
           rest_fail(rest, REST_BAD_RULE_SET, "Invalid ruleSet: %.*s", TEXT_ARG(fault));
}

/* Returns the update with its keywords in capitals; NULL if it is invalid. */
static const struct json_node *settings_check_update(struct rest *rest,
                                                     const struct json_node *update)
{
    static const struct {
        const char *field, *noun, *words;
    } KEYWORDS[] = {
        { "compatibilityLevel", "level",
          "NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE, "
          "FULL_TRANSITIVE" },
        { "compatibilityPolicy", "policy", "STRICT, LENIENT" },
    };
    for (size_t i = 0; i < countof(KEYWORDS); i++) {
        struct text given = json_tree_string(update, KEYWORDS[i].field);
        struct text word = registry_keyword(KEYWORDS[i].words, given);
        if (given.data != NULL && word.data == NULL) {
            rest_fail(rest, REST_BAD_LEVEL, "Invalid compatibility %s. Valid values are %s",
                      KEYWORDS[i].noun, KEYWORDS[i].words);
            return NULL;
        }
        update = doc_with(&rest->arena, update, KEYWORDS[i].field, doc_string(&rest->arena, word));
    }
    bool ok = rest_require_valid_rules(rest, json_tree_get(update, "defaultRuleSet")) &&
              rest_require_valid_rules(rest, json_tree_get(update, "overrideRuleSet"));
    return ok ? update : NULL;
}

/* The body and the response call the level "compatibility". A null removes a field. */
void rest_put_config(struct rest *rest)
{
    static const struct shape FIELDS[] = { { .name = "compatibility" }, { 0 } };
    struct arena *arena = &rest->arena;
    const struct json_node *given =
        settings_require_small(rest, rest->in->body.len) ? rest_body(rest) : NULL;
    const struct json_node *level = json_tree_get(rest_read(rest, FIELDS, given), "compatibility");
    const struct json_node *update = rest_read(rest, config_fields, given);
    if (rest->error != REST_OK) {
        return;
    }
    given = doc_with(arena, given, "compatibilityLevel", json_tree_get(given, "compatibility"));
    update = settings_check_update(rest, doc_with(arena, update, "compatibilityLevel", level));
    if (update == NULL || !rest_require_writable(rest) || !rest_require_room(rest)) {
        return;
    }
    const struct json_node *old = settings_config_of(rest, rest->subject), *config = NULL;
    for (const struct shape *field = config_fields; field->name != NULL; field++) {
        const struct json_node *from = json_tree_get(given, field->name) != NULL ? update : old;
        config = doc_with(arena, config, field->name, json_tree_get(from, field->name));
    }
    if (settings_require_small(rest, doc_print(arena, config).len)) {
        entry_write_config(&rest->batch, rest->subject, config);
        level = json_tree_get(config, "compatibilityLevel");
        config = doc_with(arena, config, "compatibilityLevel", NULL);
        json_tree_put(&rest->out, NULL, doc_with(arena, config, "compatibility", level));
    }
}

void rest_delete_config(struct rest *rest)
{
    const struct entry *own = catalog_get(rest->catalog, ENTRY_CONFIG, rest->subject);
    if (settings_require_own(rest, own) && rest_require_writable(rest)) {
        settings_put_own_config(rest);
        catalog_erase(rest->catalog, own, &rest->batch);
    }
}

/* ---- modes ------------------------------------------------------------------------------------*/

struct text rest_mode_in_scope(const struct rest *rest)
{
    const struct text scopes[] = { text_of(CONTEXT_GLOBAL), subject_context(rest->subject),
                                   rest->subject };
    const struct entry *top = catalog_get(rest->catalog, ENTRY_MODE, text_of(""));
    struct text mode = text_of(DEFAULT_MODE);
    if (top != NULL && text_is(top->setting, "READONLY_OVERRIDE")) {
        return top->setting;
    }
    for (size_t i = 0; i < countof(scopes) && !text_is(mode, "READONLY_OVERRIDE"); i++) {
        const struct entry *entry = catalog_get(rest->catalog, ENTRY_MODE, scopes[i]);
        mode = entry != NULL ? entry->setting : mode;
    }
    return mode;
}

bool rest_require_writable(struct rest *rest)
{
    return !text_starts_with(rest_mode_in_scope(rest), "READONLY") ||
           rest_fail(rest, REST_NOT_PERMITTED, "Subject %.*s is in read-only mode",
                     TEXT_ARG(rest->subject));
}

static void settings_put_mode(struct rest *rest, struct text mode)
{
    json_begin_object(&rest->out, NULL);
    if (mode.data != NULL) {
        json_put_text(&rest->out, "mode", mode);
    }
    json_end_object(&rest->out);
}

void rest_get_mode(struct rest *rest)
{
    const struct entry *own = catalog_get(rest->catalog, ENTRY_MODE, rest->subject);
    if (rest_flag(rest, "defaultToGlobal")) {
        settings_put_mode(rest, rest_mode_in_scope(rest));
    } else if (own != NULL || settings_are_top_level(rest)) {
        settings_put_mode(rest, own != NULL ? own->setting : text_of(DEFAULT_MODE));
    } else {
        rest_fail(rest, REST_NO_MODE, "Subject '%.*s' does not have subject-level mode configured",
                  TEXT_ARG(rest->subject));
    }
}

static bool settings_scope_has_live_version(const struct rest *rest)
{
    const struct catalog *catalog = rest->catalog;
    if (subject_local(rest->subject).len > 0) {
        return catalog_version(catalog, rest->subject, VERSION_LATEST, false) != NULL;
    }
    const struct entry *entry = NULL;
    do {
        entry = catalog_next_in_context(catalog, ENTRY_SCHEMA, rest->subject, entry);
    } while (entry != NULL && catalog_is_deleted(catalog, entry));
    return entry != NULL;
}

/* Unlike Confluent's registry, IMPORT keeps soft-deleted versions: records may have their ids. */
void rest_put_mode(struct rest *rest)
{
    static const struct shape FIELDS[] = { { .name = "mode" }, { 0 } };
    if (!settings_require_small(rest, rest->in->body.len)) {
        return;
    }
    struct text given = json_tree_string(rest_read(rest, FIELDS, rest_body(rest)), "mode");
    struct text mode = registry_keyword(MODE_NAMES, given);
    const struct entry *own = catalog_get(rest->catalog, ENTRY_MODE, rest->subject);
    if (rest->error != REST_OK) {
        return;
    }
    settings_put_mode(rest, mode);
    if (given.data == NULL) {
        catalog_erase(rest->catalog, own, &rest->batch);
    } else if (mode.data == NULL) {
        rest_fail(rest, REST_BAD_MODE, "Invalid mode. Valid values are " MODE_NAMES);
    } else if (text_is(mode, "IMPORT") && !text_is(rest_mode_in_scope(rest), "IMPORT") &&
               !rest_flag(rest, "force") && settings_scope_has_live_version(rest)) {
        rest_fail(rest, REST_NOT_PERMITTED,
                  "Cannot import since found existing subjects: add force=true to keep them");
    } else if (own != NULL || rest_require_room(rest)) {
        entry_write_mode(&rest->batch, rest->subject, mode);
    }
}

static void settings_erase_modes(struct rest *rest)
{
    const struct entry *entry = NULL;
    while (rest->batch.n < CATALOG_BATCH_MAX &&
           (entry = catalog_next_in_context(rest->catalog, ENTRY_MODE, rest->subject, entry))) {
        catalog_erase(rest->catalog, entry, &rest->batch);
        rest->next = settings_erase_modes;
    }
}

void rest_delete_mode(struct rest *rest)
{
    const struct entry *own = catalog_get(rest->catalog, ENTRY_MODE, rest->subject);
    settings_put_mode(rest, own != NULL ? own->setting : rest_mode_in_scope(rest));
    if (rest_flag(rest, "recursive") && subject_local(rest->subject).len == 0) {
        settings_erase_modes(rest);
    } else if (settings_require_own(rest, own)) {
        catalog_erase(rest->catalog, own, &rest->batch);
    }
}

/* ---- ids --------------------------------------------------------------------------------------*/

/* Not in Confluent's API: raises the context's highest id, since another registry has given it. */
void rest_put_max_id(struct rest *rest)
{
    static const struct shape FIELDS[] = { { "maxId", .kind = SHAPE_INT }, { 0 } };
    if (!settings_require_small(rest, rest->in->body.len) || !rest_require_room(rest)) {
        return;
    }
    int32_t id = doc_int(rest_read(rest, FIELDS, rest_body(rest)), "maxId", -1);
    int32_t highest = catalog_highest_id(rest->catalog, rest->subject);
    if (id < 0) {
        rest_fail(rest, REST_BAD_REQUEST, "Invalid request body: it needs the number maxId");
        return;
    }
    if (id > highest) {
        entry_write_highest_id(&rest->batch, rest->subject, id);
        rest->given_id = highest = id;
    }
    json_begin_object(&rest->out, NULL);
    json_put_int(&rest->out, "maxId", highest);
    json_end_object(&rest->out);
}
