/* The shapes of contracts and configs, a contract's identity, and the checks of rules. */
#include "contract.h"

#include <chronik/base/map.h>
#include <chronik/io/md5.h>
#include <ctype.h>
#include <strings.h>

enum { RULE_NAME_MAX = 64 };

static const struct shape CONTRACT_STRING = { .kind = SHAPE_STRING };
static const struct shape CONTRACT_SET = { .kind = SHAPE_SET };

const struct shape reference_fields[] = {
    { "name", .fallback = "" },
    { "subject", .fallback = "" },
    { "version", SHAPE_INT, .fallback = "0" },
    { 0 },
};

const struct shape metadata_fields[] = {
    { "tags", SHAPE_MAP, .of = &CONTRACT_SET },
    { "properties", SHAPE_MAP, .of = &CONTRACT_STRING },
    { "sensitive", .kind = SHAPE_SET },
    { 0 },
};

static const struct shape RULE_FIELDS[] = {
    { .name = "name" },
    { .name = "doc" },
    { "kind", .fallback = "TRANSFORM" },
    { "mode", .fallback = "WRITEREAD" },
    { .name = "type" },
    { "tags", .kind = SHAPE_SET },
    { "params", SHAPE_MAP, .of = &CONTRACT_STRING },
    { .name = "expr" },
    { .name = "onSuccess" },
    { .name = "onFailure" },
    { "disabled", SHAPE_BOOL, .fallback = "false" },
    { 0 },
};

const struct shape rule_set_fields[] = {
    { "migrationRules", SHAPE_LIST, .of = RULE_FIELDS },
    { "domainRules", SHAPE_LIST, .of = RULE_FIELDS },
    { "encodingRules", SHAPE_LIST, .of = RULE_FIELDS },
    { .name = "enableAt" },
    { 0 },
};

const struct shape config_fields[] = {
    { .name = "alias" },
    { .name = "aliasForDeks" },
    { "normalize", .kind = SHAPE_BOOL },
    { "validateFields", .kind = SHAPE_BOOL },
    { "validateNewSchemas", .kind = SHAPE_BOOL },
    { "validateRules", .kind = SHAPE_BOOL },
    { .name = "compatibilityLevel" },
    { .name = "compatibilityPolicy" },
    { .name = "compatibilityGroup" },
    { "defaultMetadata", SHAPE_STRUCT, .of = metadata_fields },
    { "overrideMetadata", SHAPE_STRUCT, .of = metadata_fields },
    { "defaultRuleSet", SHAPE_STRUCT, .of = rule_set_fields },
    { "overrideRuleSet", SHAPE_STRUCT, .of = rule_set_fields },
    { 0 },
};

struct text registry_keyword(const char *words, struct text word)
{
    for (struct text rest = text_of(words); word.len > 0 && rest.len > 0;) {
        struct text known = text_trim(text_cut(&rest, ','));
        if (known.len == word.len && strncasecmp(known.data, word.data, word.len) == 0) {
            return known;
        }
    }
    return TEXT_NULL;
}

/* ---- contracts --------------------------------------------------------------------------------*/

struct contract contract_of(struct arena *arena, const struct json_node *document)
{
    static const struct shape FIELDS[] = { CONTRACT_FIELDS, { 0 } };
    const struct json_node *schema = json_tree_get(document, "schema");
    struct text type = json_tree_string(document, "schemaType");
    struct buf digest = { 0 };
    struct contract contract = {
        .type = type.len > 0 ? type : text_of("AVRO"),
        .quoted = schema->quoted.data != NULL ? schema->quoted : doc_print(arena, schema),
        .references = doc_print(arena, json_tree_get(document, "references")),
        .metadata = doc_print(arena, json_tree_get(document, "metadata")),
        .rule_set = doc_print(arena, json_tree_get(document, "ruleSet")),
        .text_hash = hash_bytes(0, schema->text.data, schema->text.len),
    };
    shape_digest(FIELDS, document, &digest);
    if (!md5_digest(buf_bytes(&digest), contract.guid.bytes)) {
        store_be64(contract.guid.bytes, hash_bytes(1, digest.data, digest.len));
        store_be64(contract.guid.bytes + 8, hash_bytes(2, digest.data, digest.len));
    }
    buf_release(&digest);
    return contract;
}

/* The guid alone does not do: it omits the type and the borders of the parts, and MD5 collides. */
bool contract_equal(const struct contract *a, const struct contract *b)
{
    return uuid_equal(&a->guid, &b->guid) && a->text_hash == b->text_hash &&
           contract_equal_but_text(a, b);
}

bool contract_equal_but_text(const struct contract *a, const struct contract *b)
{
    return text_equal(a->type, b->type) && text_equal(a->references, b->references) &&
           text_equal(a->metadata, b->metadata) && text_equal(a->rule_set, b->rule_set);
}

struct text contract_text(struct arena *arena, const struct contract *contract)
{
    return doc_parse(arena, contract->quoted)->text;
}

void contract_put(struct json_writer *w, const struct contract *contract)
{
    if (!text_is(contract->type, "AVRO")) {
        json_put_text(w, "schemaType", contract->type);
    }
    if (contract->references.data != NULL) {
        json_put_raw(w, "references", contract->references);
    }
    if (contract->metadata.data != NULL) {
        json_put_raw(w, "metadata", contract->metadata);
    }
    if (contract->rule_set.data != NULL) {
        json_put_raw(w, "ruleSet", contract->rule_set);
    }
    json_put_raw(w, "schema", contract->quoted);
}

/* ---- metadata ---------------------------------------------------------------------------------*/

struct text metadata_property(const struct json_node *metadata, struct text name)
{
    const struct json_node *value = json_tree_find(json_tree_get(metadata, "properties"), name);
    return value != NULL ? value->text : TEXT_NULL;
}

const struct json_node *metadata_with_version(struct arena *arena, const struct json_node *metadata,
                                              int32_t version)
{
    if (version == 0) {
        const struct json_node *others =
            doc_with(arena, json_tree_get(metadata, "properties"), CONTRACT_VERSION, NULL);
        return doc_with(arena, metadata, "properties", others->n > 0 ? others : NULL);
    }
    struct text stamp =
        arena_printf(arena, "{\"properties\":{\"" CONTRACT_VERSION "\":\"%d\"}}", version);
    return shape_merge(arena, metadata_fields, metadata, doc_parse(arena, stamp));
}

/* ---- rules ------------------------------------------------------------------------------------*/

static bool rule_name_is_valid(struct text name)
{
    bool ok = name.len > 0 && name.len <= RULE_NAME_MAX;
    for (size_t i = 0; ok && i < name.len; i++) {
        uint8_t c = (uint8_t)name.data[i];
        ok = isalpha(c) || c >= 0x80 || c == '_' || (i > 0 && (isdigit(c) || c == '-'));
    }
    return ok;
}

static bool rule_field_is(const struct json_node *rule, const char *name, const char *words)
{
    struct text word = json_tree_string(rule, name);
    return text_equal(word, registry_keyword(words, word));
}

/* An action is one word, or one for each direction of the rule. */
static bool rule_action_is_valid(const struct json_node *rule, const char *name)
{
    struct text rest = json_tree_string(rule, name);
    unsigned n = 0;
    for (; rest.len > 0; n++) {
        text_cut(&rest, ',');
    }
    return n <= 1 || (n == 2 && rule_field_is(rule, "mode", "WRITEREAD, UPDOWN"));
}

static const char *rule_field_fault(const struct json_node *rule, bool is_migration)
{
    if (!rule_name_is_valid(json_tree_string(rule, "name"))) {
        return "a name is required: up to 64 letters, digits, '_' and '-', from a letter or '_' on";
    }
    if (!rule_field_is(rule, "kind", "TRANSFORM, CONDITION")) {
        return "invalid kind: use TRANSFORM or CONDITION";
    }
    if (is_migration && !rule_field_is(rule, "mode", "UPGRADE, DOWNGRADE, UPDOWN")) {
        return "invalid mode: use UPGRADE, DOWNGRADE or UPDOWN";
    }
    if (!is_migration && !rule_field_is(rule, "mode", "WRITE, READ, WRITEREAD")) {
        return "invalid mode: use WRITE, READ or WRITEREAD";
    }
    if (json_tree_get(rule, "type") == NULL) {
        return "a type is required";
    }
    if (!rule_action_is_valid(rule, "onSuccess") || !rule_action_is_valid(rule, "onFailure")) {
        return "onSuccess and onFailure take one action, or two with WRITEREAD and UPDOWN";
    }
    return NULL;
}

struct text rule_set_fault(struct arena *arena, const struct json_node *rule_set)
{
    size_t n_rules = 0;
    for (const struct shape *list = rule_set_fields; list->kind == SHAPE_LIST; list++) {
        n_rules += doc_list(rule_set, list->name)->n;
    }
    struct json_node names = { .items = arena_zalloc_array(arena, n_rules, sizeof names) };
    for (const struct shape *list = rule_set_fields; list->kind == SHAPE_LIST; list++) {
        const struct json_node *rules = doc_list(rule_set, list->name);
        for (size_t i = 0; i < rules->n; i++) {
            const char *fault = rule_field_fault(&rules->items[i], list == rule_set_fields);
            if (fault != NULL) {
                return arena_printf(arena, "rule %zu of %s: %s", i + 1, list->name, fault);
            }
            names.items[names.n++].text = json_tree_string(&rules->items[i], "name");
        }
    }
    doc_set_sort(&names);
    return names.n < n_rules ? text_of("two rules have the same name") : TEXT_NULL;
}

const struct json_node *rule_set_without(struct arena *arena, const struct json_node *rule_set,
                                         const struct json_node *names)
{
    for (const struct shape *list = rule_set_fields; rule_set && list->kind == SHAPE_LIST; list++) {
        struct json_node kept = doc_list_without(arena, doc_list(rule_set, list->name), names);
        rule_set = doc_with(arena, rule_set, list->name, kept.n > 0 ? &kept : NULL);
    }
    return rule_set;
}

bool rule_set_has_type(const struct json_node *rule_set, struct text type)
{
    for (const struct shape *list = rule_set_fields; list->kind == SHAPE_LIST; list++) {
        const struct json_node *rules = doc_list(rule_set, list->name);
        for (size_t i = 0; i < rules->n; i++) {
            if (text_equal(json_tree_string(&rules->items[i], "type"), type)) {
                return true;
            }
        }
    }
    return false;
}
