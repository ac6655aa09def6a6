/* Requests for lists. A list is a range of one of the catalog's indexes, without what the client
 * may not see. A long one is sent in parts, each ending with the turn's budget. The cursor tells
 * any leader where to continue:
 *
 *   0 items so far  int64    8 number  int64    16 rank  int64    24 name (of the next key) */
#include "rest.h"

enum { CURSOR_HEAD = 24, LIST_PART_MIN = 64, LIST_PART_BYTES = 256 << 10 };

enum { VERSIONS_PART_MIN = 1000 }; /* version numbers are cheap, and one part is a snapshot */

enum list_range {
    RANGE_PREFIX, /* names that begin with that of `from` */
    RANGE_NAME,
    RANGE_NAME_AND_NUMBER,
};

struct rest_list {
    const struct treap *index;
    struct treap_key from;
    enum list_range range;
    bool is_by_name;   /* one item for each name; otherwise for each key */
    size_t part_min;   /* items; at least LIST_PART_MIN apply */
    const char *first; /* an item before all others, or NULL */
    /* Returns the entry of a node that belongs to the list, else NULL. */
    const struct entry *(*select)(struct rest *rest, const struct treap_node *node);
    void (*put)(struct rest *rest, const struct entry *entry);
};

static bool list_has_prefix(struct text name, struct text prefix)
{
    return name.len >= prefix.len && memcmp(name.data, prefix.data, prefix.len) == 0;
}

static bool list_covers(const struct rest_list *list, const struct treap_node *node)
{
    if (node == NULL) {
        return false;
    }
    if (list->range == RANGE_PREFIX) {
        return list_has_prefix(node->key.name, list->from.name);
    }
    return text_equal(node->key.name, list->from.name) &&
           (list->range == RANGE_NAME || node->key.number == list->from.number);
}

static struct bytes list_cursor(struct arena *arena, int64_t n_items, struct treap_key next)
{
    uint8_t *cursor = arena_alloc(arena, CURSOR_HEAD + next.name.len);
    store_be64(cursor, (uint64_t)n_items);
    store_be64(cursor + 8, (uint64_t)next.number);
    store_be64(cursor + 16, (uint64_t)next.rank);
    memcpy(cursor + CURSOR_HEAD, next.name.data, next.name.len);
    return bytes_of(cursor, CURSOR_HEAD + next.name.len);
}

static void list_respond(struct rest *rest, const struct rest_list *list)
{
    int64_t skip = max_i64(rest_number(rest, "offset", 0), 0),
            limit = rest_number(rest, "limit", 0);
    int64_t end = limit > 0 ? skip + limit : INT64_MAX, n_items = 0;
    struct bytes cursor = rest->in->cursor;
    struct treap_key key = list->from;

    if (cursor.len >= CURSOR_HEAD) {
        n_items = (int64_t)load_be64(cursor.data);
        key.number = (int64_t)load_be64(cursor.data + 8);
        key.rank = (int64_t)load_be64(cursor.data + 16);
        key.name = text_part((const char *)cursor.data + CURSOR_HEAD, cursor.len - CURSOR_HEAD);
        rest->out.needs_comma = n_items > skip;
    } else {
        json_begin_array(&rest->out, NULL);
        if (list->first != NULL && n_items++ >= skip) {
            json_put_string(&rest->out, NULL, list->first);
        }
    }
    const struct treap_node *node = treap_seek(list->index, key);
    for (size_t n = 0; n_items < end && list_covers(list, node); n++) {
        bool is_full = (!loop_spend(rest->registry->log->loop, 3) &&
                        n >= max_u64(list->part_min, LIST_PART_MIN)) ||
                       rest->body.len >= LIST_PART_BYTES;
        if (is_full && treap_compare(&node->key, &key) > 0) {
            rest->cursor = list_cursor(&rest->arena, n_items, node->key);
            return;
        }
        const struct entry *entry = list->select(rest, node);
        key = node->key;
        bool is_item = entry != NULL &&
                       (entry->key.type != ENTRY_SCHEMA || rest_may_see(rest, entry->key.subject));
        if (is_item && n_items++ >= skip) {
            list->put(rest, entry);
        }
        if (list->is_by_name) {
            node = treap_seek(list->index, (struct treap_key){ key.name, INT64_MAX, 0 });
        } else if (is_item) {
            node =
                treap_seek(list->index, (struct treap_key){ key.name, key.number, key.rank + 1 });
        } else {
            node = treap_next(list->index, node);
        }
    }
    json_end_array(&rest->out);
}

/* ---- selecting --------------------------------------------------------------------------------*/

static bool list_wants_deleted(const struct rest *rest)
{
    return rest_flag(rest, "deleted") || rest_flag(rest, "deletedOnly") ||
           rest_flag(rest, "deletedAsNegative");
}

static const struct entry *list_if_wanted(struct rest *rest, const struct entry *version)
{
    bool is_wanted = catalog_is_deleted(rest->catalog, version) ? list_wants_deleted(rest)
                                                                : !rest_flag(rest, "deletedOnly");
    return is_wanted ? version : NULL;
}

static const struct entry *list_select_version(struct rest *rest, const struct treap_node *node)
{
    return list_if_wanted(rest, container_of(node, struct entry, by_key));
}

#define ALL_CONTEXTS ":*:"

/* Sets the request's subject to the prefix that the query asks for. Returns a list of that. */
static struct rest_list list_of_prefix(struct rest *rest)
{
    struct text prefix = rest_text(rest, "subjectPrefix");
    if (prefix.data == NULL) {
        prefix = text_of(ALL_CONTEXTS);
    }
    if (rest->context.len > 0 && text_starts_with(prefix, ALL_CONTEXTS)) {
        text_cut(&prefix, '*');
        text_cut(&prefix, ':');
    }
    rest->subject = subject_qualify(&rest->arena, rest->context, prefix);
    return (struct rest_list){
        .index = &rest->catalog->entries[ENTRY_SCHEMA],
        .from.name = text_starts_with(rest->subject, ALL_CONTEXTS) ? text_of("") : rest->subject,
    };
}

static bool list_prefix_matches(struct text prefix, struct text subject)
{
    size_t len = strlen(ALL_CONTEXTS);
    if (text_starts_with(prefix, ALL_CONTEXTS)) {
        return list_has_prefix(subject_local(subject),
                               text_part(prefix.data + len, prefix.len - len));
    }
    return text_equal(subject_context(subject), subject_context(prefix));
}

/* A subject counts as deleted if it has no live version. */
static const struct entry *list_select_subject(struct rest *rest, const struct treap_node *node)
{
    struct text subject = node->key.name;
    if (!list_prefix_matches(rest->subject, subject)) {
        return NULL;
    }
    const struct entry *live = catalog_version(rest->catalog, subject, VERSION_LATEST, false);
    return live != NULL ? list_if_wanted(rest, live) : list_select_version(rest, node);
}

static const struct entry *list_select_schema(struct rest *rest, const struct treap_node *node)
{
    struct text subject = node->key.name, rule_type = rest_text(rest, "ruleType");
    const struct entry *entry =
        rest_flag(rest, "latestOnly")
            ? catalog_version(rest->catalog, subject, VERSION_LATEST, list_wants_deleted(rest))
            : list_select_version(rest, node);
    if (entry == NULL || !list_prefix_matches(rest->subject, subject)) {
        return NULL;
    }
    if (rule_type.len > 0 &&
        !rule_set_has_type(rest_document(rest, &rest->arena, entry->contract.rule_set),
                           rule_type)) {
        return NULL;
    }
    return entry;
}

/* A subject may have an id in several versions: the newest counts. */
static const struct entry *list_select_use(struct rest *rest, const struct treap_node *node)
{
    const struct entry *entry = container_of(node, struct entry, by_id);
    bool is_newest = catalog_by_id_in(rest->catalog, entry->key.subject, entry->id) == entry;
    return is_newest ? list_if_wanted(rest, entry) : NULL;
}

static const struct entry *list_select_referrer(struct rest *rest, const struct treap_node *node)
{
    return list_if_wanted(rest, container_of(node, struct entry_reference, by_target)->owner);
}

static const struct entry *list_select_guid(struct rest *rest, const struct treap_node *node)
{
    (void)rest;
    return container_of(node, struct entry, by_guid);
}

static const struct entry *list_select_context(struct rest *rest, const struct treap_node *node)
{
    (void)rest;
    return node->key.name.len > 0 ? container_of(node, struct entry, by_key) : NULL;
}

/* ---- items ------------------------------------------------------------------------------------*/

static void list_put_subject(struct rest *rest, const struct entry *entry)
{
    json_put_text(&rest->out, NULL, entry->key.subject);
}

static void list_put_number(struct rest *rest, const struct entry *entry)
{
    bool is_negative =
        rest_flag(rest, "deletedAsNegative") && catalog_is_deleted(rest->catalog, entry);
    json_put_int(&rest->out, NULL, is_negative ? -entry->key.version : entry->key.version);
}

static void list_put_id(struct rest *rest, const struct entry *entry)
{
    json_put_int(&rest->out, NULL, entry->id);
}

static void list_put_context(struct rest *rest, const struct entry *entry)
{
    json_put_text(&rest->out, NULL, context_name(entry->key.subject));
}

static void list_put_subject_and_version(struct rest *rest, const struct entry *entry)
{
    json_begin_object(&rest->out, NULL);
    json_put_text(&rest->out, "subject", entry->key.subject);
    json_put_int(&rest->out, "version", entry->key.version);
    json_end_object(&rest->out);
}

static void list_put_context_and_id(struct rest *rest, const struct entry *entry)
{
    json_begin_object(&rest->out, NULL);
    json_put_text(&rest->out, "context", context_name(subject_context(entry->key.subject)));
    json_put_int(&rest->out, "id", entry->id);
    json_end_object(&rest->out);
}

/* ---- handlers ---------------------------------------------------------------------------------*/

void rest_list_subjects(struct rest *rest)
{
    struct rest_list list = list_of_prefix(rest);
    list.is_by_name = true;
    list.select = list_select_subject;
    list.put = list_put_subject;
    list_respond(rest, &list);
}

void rest_list_schemas(struct rest *rest)
{
    struct rest_list list = list_of_prefix(rest);
    list.is_by_name = rest_flag(rest, "latestOnly");
    list.select = list_select_schema;
    list.put = rest_put_version;
    list_respond(rest, &list);
}

void rest_list_versions(struct rest *rest)
{
    const struct rest_list list = {
        .index = &rest->catalog->entries[ENTRY_SCHEMA],
        .from.name = rest->subject,
        .range = RANGE_NAME,
        .part_min = VERSIONS_PART_MIN,
        .select = list_select_version,
        .put = list_put_number,
    };
    if (rest_require_subject(rest, list_wants_deleted(rest))) {
        rest->needs_end = catalog_subject_end(rest->catalog, rest->subject);
        list_respond(rest, &list);
    }
}

void rest_list_referrers(struct rest *rest)
{
    const struct entry *target = rest_find_version(rest, true);
    if (target != NULL) {
        const struct rest_list list = {
            .index = &rest->catalog->referrers,
            .from = target->by_key.key,
            .range = RANGE_NAME_AND_NUMBER,
            .select = list_select_referrer,
            .put = list_put_id,
        };
        list_respond(rest, &list);
    }
}

static void list_uses(struct rest *rest, void (*put)(struct rest *rest, const struct entry *entry))
{
    const struct entry *one = rest_find_id(rest);
    if (one != NULL) {
        const struct rest_list list = {
            .index = &rest->catalog->by_id,
            .from = { subject_context(one->key.subject), one->id, 0 },
            .range = RANGE_NAME_AND_NUMBER,
            .select = list_select_use,
            .put = put,
        };
        list_respond(rest, &list);
    }
}

void rest_list_id_subjects(struct rest *rest)
{
    list_uses(rest, list_put_subject);
}

void rest_list_id_versions(struct rest *rest)
{
    list_uses(rest, list_put_subject_and_version);
}

void rest_list_guid_ids(struct rest *rest)
{
    const struct entry *one = rest_find_guid(rest);
    if (one != NULL) {
        const struct rest_list list = {
            .index = &rest->catalog->by_guid,
            .from = one->by_guid.key,
            .range = RANGE_NAME,
            .select = list_select_guid,
            .put = list_put_context_and_id,
        };
        list_respond(rest, &list);
    }
}

void rest_list_contexts(struct rest *rest)
{
    const struct rest_list list = {
        .index = &rest->catalog->entries[ENTRY_CONTEXT],
        .from.name = text_of(""),
        .first = ".",
        .select = list_select_context,
        .put = list_put_context,
    };
    list_respond(rest, &list);
}
