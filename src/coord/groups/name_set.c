/* Sets of topic names, and the names in them, both counted by reference.
 *
 * Sharing a name costs far more than copying it. So a set begins with copies of its names, and
 * exchanges them for shared ones in slices; an unused set gives those back in slices, too. */
#include "name_set.h"

#include <chronik/coord/consumer.h>

enum { SLICE_NAMES = 500, SLICE_UNITS = 250 };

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
    list_each (it, &sets->pending) {
        const struct name_set *set = container_of(it, struct name_set, link);
        if (set->refs > 0 && name_set_has(set, name)) {
            return true;
        }
    }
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

/* Shares or gives back a slice of names, and frees an unused set after the last one. */
static void name_set_step(struct name_set *set)
{
    struct name_sets *sets = set->owner;
    size_t goal = set->refs > 0 ? set->n : 0;
    for (size_t i = 0; set->n_shared != goal && (i < SLICE_NAMES || !sets->may_lag); i++) {
        if (set->n_shared < goal) {
            set->names[set->n_shared] = subscribed_name_ref(sets, set->names[set->n_shared]);
            set->n_shared++;
        } else {
            subscribed_name_unref(sets, set->names[--set->n_shared]);
        }
    }
    if (set->n_shared != goal) {
        if (list_empty(&set->link)) {
            list_push_back(&sets->pending, &set->link);
        }
        loop_defer(sets->group->groups->log->loop, LOOP_NEXT, &sets->work);
        return;
    }
    list_remove(&set->link);
    name_sets_refund(sets, set->copied_bytes);
    free(set->copies);
    set->copies = NULL;
    set->copied_bytes = 0;
    if (set->refs == 0) {
        name_sets_refund(sets, name_set_cost(set->n));
        free(set);
    }
}

static void name_sets_work(struct loop_task *task)
{
    struct name_sets *sets = container_of(task, struct name_sets, work);
    struct loop *loop = sets->group->groups->log->loop;
    for (struct list *it; (it = list_first(&sets->pending)) != NULL;) {
        name_set_step(container_of(it, struct name_set, link));
        if (!loop_spend(loop, SLICE_UNITS)) {
            loop_defer(loop, LOOP_NEXT, task);
            return;
        }
    }
}

void name_sets_init(struct name_sets *sets, struct group *group)
{
    *sets = (struct name_sets){ .group = group };
    map_init(&sets->sets);
    map_init(&sets->names);
    list_init(&sets->pending);
    loop_task_init(&sets->work, name_sets_work);
}

void name_sets_release(struct name_sets *sets)
{
    for (struct list *it; (it = list_first(&sets->pending)) != NULL;) {
        name_set_step(container_of(it, struct name_set, link));
    }
    check(sets->bytes == 0);
    loop_task_cancel(&sets->work);
    map_release(&sets->sets);
    map_release(&sets->names);
}

static struct name_set *name_set_new(struct name_sets *sets, const struct text *names, size_t n,
                                     uint64_t hash)
{
    struct name_set *set = mem_alloc(sizeof *set + n * sizeof *names);
    *set = (struct name_set){ .owner = sets, .refs = 1, .n = n };
    for (size_t i = 0; i < n; i++) {
        set->copied_bytes += names[i].len;
    }
    char *to = set->copies = mem_alloc(set->copied_bytes + 1);
    for (size_t i = 0; i < n; to += names[i++].len) {
        set->names[i] = text_part(memcpy(to, names[i].data, names[i].len), names[i].len);
    }
    list_init(&set->link);
    map_insert(&sets->sets, &set->node, hash);
    name_sets_charge(sets, name_set_cost(n) + set->copied_bytes);
    name_set_step(set);
    return set;
}

struct name_set *name_set_get(struct name_sets *sets, const struct text *names, size_t n)
{
    struct text *sorted = NULL;
    if (!topic_names_are_sorted(names, n)) {
        names = sorted = mem_dup(names, n * sizeof *names);
        n = topic_names_sort(sorted, n);
    }
    const struct topic_names key = { names, n };
    uint64_t hash = name_set_hash(sets, names, n);
    struct map_node *node = map_find(&sets->sets, hash, name_set_is, &key);
    struct name_set *set = node != NULL ? name_set_ref(container_of(node, struct name_set, node))
                                        : name_set_new(sets, names, n, hash);
    free(sorted);
    return set;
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
    if (set != NULL && --set->refs == 0) {
        map_remove(&set->owner->sets, &set->node);
        name_set_step(set);
    }
}

bool name_set_has(const struct name_set *set, struct text name)
{
    return set != NULL &&
           bsearch(&name, set->names, set->n, sizeof name, topic_names_order) != NULL;
}
