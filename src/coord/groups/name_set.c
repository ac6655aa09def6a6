/* Sets of topic names, and the names in them, both counted by reference. */
#include "name_set.h"

#include <chronik/coord/consumer.h>

struct subscribed_name {
    struct map_node node;
    size_t refs, len;
    char data[];
};

struct topic_names {
    const struct text *at;
    size_t n;
};

static int topic_names_order(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

static bool topic_names_are_sorted(const struct text *names, size_t n)
{
    size_t i = 1;
    while (i < n && text_compare(names[i - 1], names[i]) < 0) {
        i++;
    }
    return i >= n;
}

size_t topic_names_sort(struct text *names, size_t n)
{
    size_t kept = 0;
    if (topic_names_are_sorted(names, n)) {
        return n;
    }
    qsort(names, n, sizeof *names, topic_names_order);
    for (size_t i = 0; i < n; i++) {
        if (kept == 0 || !text_equal(names[kept - 1], names[i])) {
            names[kept++] = names[i];
        }
    }
    return kept;
}

void name_sets_init(struct name_sets *sets, struct group *group)
{
    *sets = (struct name_sets){ .group = group };
    map_init(&sets->sets);
    map_init(&sets->names);
}

void name_sets_release(struct name_sets *sets)
{
    check(sets->bytes == 0);
    map_release(&sets->sets);
    map_release(&sets->names);
}

static void name_sets_charge(struct name_sets *sets, size_t bytes)
{
    account_charge(&sets->group->joined, bytes);
    sets->bytes += bytes;
}

static void name_sets_refund(struct name_sets *sets, size_t bytes)
{
    account_refund(&sets->group->joined, bytes);
    sets->bytes -= bytes;
}

/* ---- names ------------------------------------------------------------------------------------*/

static size_t subscribed_name_cost(size_t len)
{
    return mem_cost(sizeof(struct subscribed_name) + len) + sizeof(struct map_node *);
}

size_t topic_name_cost(struct text name)
{
    return sizeof name + subscribed_name_cost(name.len);
}

struct text subscribed_name(const struct map_node *node)
{
    const struct subscribed_name *name = container_of(node, struct subscribed_name, node);
    return text_part(name->data, name->len);
}

static bool subscribed_name_is(const struct map_node *node, const void *text)
{
    return text_equal(subscribed_name(node), *(const struct text *)text);
}

bool name_sets_have(const struct name_sets *sets, struct text name)
{
    return map_find(&sets->names, groups_hash_text(sets->group->groups, name), subscribed_name_is,
                    &name) != NULL;
}

static struct text subscribed_name_ref(struct name_sets *sets, struct text text)
{
    uint64_t hash = groups_hash_text(sets->group->groups, text);
    struct map_node *node = map_find(&sets->names, hash, subscribed_name_is, &text);
    struct subscribed_name *name = node ? container_of(node, struct subscribed_name, node) : NULL;
    if (name == NULL) {
        name = mem_zalloc(sizeof *name + text.len);
        name->len = text.len;
        memcpy(name->data, text.data, text.len);
        map_insert(&sets->names, &name->node, hash);
        name_sets_charge(sets, subscribed_name_cost(text.len));
    }
    name->refs++;
    return text_part(name->data, name->len);
}

static void subscribed_name_unref(struct name_sets *sets, struct text text)
{
    struct subscribed_name *name = (void *)(text.data - offsetof(struct subscribed_name, data));
    if (--name->refs == 0) {
        name_sets_refund(sets, subscribed_name_cost(name->len));
        map_remove(&sets->names, &name->node);
        free(name);
    }
}

/* ---- sets -------------------------------------------------------------------------------------*/

static size_t name_set_cost(size_t n)
{
    return mem_cost(sizeof(struct name_set) + n * sizeof(struct text));
}

static uint64_t name_set_hash(const struct name_sets *sets, const struct text *names, size_t n)
{
    uint64_t hash = sets->group->groups->seed;
    for (size_t i = 0; i < n; i++) {
        hash = hash_bytes(hash, names[i].data, names[i].len);
    }
    return hash;
}

static bool name_set_is(const struct map_node *node, const void *key)
{
    const struct name_set *set = container_of(node, struct name_set, node);
    const struct topic_names *names = key;
    bool is_equal = set->n == names->n;
    for (size_t i = 0; is_equal && i < set->n; i++) {
        is_equal = text_equal(set->names[i], names->at[i]);
    }
    return is_equal;
}

struct name_set *name_set_find(const struct name_sets *sets, const struct text *names, size_t n)
{
    const struct topic_names key = { names, n };
    struct map_node *node = map_find(&sets->sets, name_set_hash(sets, names, n), name_set_is, &key);
    return node ? container_of(node, struct name_set, node) : NULL;
}

struct name_set *name_set_get(struct name_sets *sets, const struct text *names, size_t n)
{
    struct text *sorted = NULL;
    if (!topic_names_are_sorted(names, n)) {
        names = sorted = mem_dup(names, n * sizeof *names);
        n = topic_names_sort(sorted, n);
    }
    struct name_set *set = name_set_find(sets, names, n);
    if (set == NULL) {
        set = mem_zalloc(sizeof *set + n * sizeof *names);
        set->owner = sets;
        set->n = n;
        for (size_t i = 0; i < n; i++) {
            set->names[i] = subscribed_name_ref(sets, names[i]);
        }
        map_insert(&sets->sets, &set->node, name_set_hash(sets, names, n));
        name_sets_charge(sets, name_set_cost(n));
    }
    free(sorted);
    return name_set_ref(set);
}

struct name_set *name_set_ref(struct name_set *set)
{
    if (set != NULL) {
        set->refs++;
    }
    return set;
}

void name_set_unref(struct name_set *set)
{
    if (set == NULL || --set->refs > 0) {
        return;
    }
    for (size_t i = 0; i < set->n; i++) {
        subscribed_name_unref(set->owner, set->names[i]);
    }
    name_sets_refund(set->owner, name_set_cost(set->n));
    map_remove(&set->owner->sets, &set->node);
    free(set);
}

bool name_set_has(const struct name_set *set, struct text name)
{
    return set != NULL &&
           bsearch(&name, set->names, set->n, sizeof name, topic_names_order) != NULL;
}
