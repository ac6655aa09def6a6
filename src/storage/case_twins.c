/* Topics whose names differ only by case are twins: on a file system that ignores case, their logs
 * would share a directory. store_create() therefore refuses the second log, and no code that opens,
 * renames or removes a directory meets two live logs with one path.
 *
 * A log whose topic is deleted is no twin. It passes its directory's name on as it does to a new
 * topic of the very same name, wherever store_names_match() compares the names. */
#include "internal.h"

#include <ctype.h>
#include <strings.h>

struct twin_entry {
    struct map_node node;
    struct log *log;
};

struct twin_key {
    struct text topic;
    int32_t partition;
};

void case_twins_probe(struct store *store)
{
    char *path = store_file_path(store, ".LOCK"); /* FILE_LOCK in the other case */
    store->twins.ignores_case = file_exists(path);
    free(path);
}

bool store_names_match(const struct store *store, struct text a, struct text b)
{
    return store->twins.ignores_case ? a.len == b.len && strncasecmp(a.data, b.data, a.len) == 0
                                     : text_equal(a, b);
}

static uint64_t twin_hash(const struct store *store, struct text topic, int32_t partition)
{
    uint64_t hash = hash_u64(store->seed, (uint32_t)partition);
    for (size_t i = 0; i < topic.len; i++) {
        hash = hash_u64(hash, (uint64_t)tolower((unsigned char)topic.data[i]));
    }
    return hash;
}

void case_twins_add(struct log *log)
{
    struct store *store = log->store;
    if (store->twins.ignores_case) {
        struct twin_entry *entry = mem_zalloc(sizeof *entry);
        entry->log = log;
        map_insert(&store->twins.by_name, &entry->node,
                   twin_hash(store, log_topic(log), log->partition));
    }
}

static bool twin_entry_is_of(const struct map_node *node, const void *log)
{
    return container_of(node, struct twin_entry, node)->log == log;
}

void case_twins_remove(struct log *log)
{
    struct map *by_name = &log->store->twins.by_name;
    struct map_node *node =
        by_name->n > 0 ? map_find(by_name, twin_hash(log->store, log_topic(log), log->partition),
                                  twin_entry_is_of, log)
                       : NULL;
    if (node != NULL) {
        map_remove(by_name, node);
        free(container_of(node, struct twin_entry, node));
    }
}

static bool twin_entry_collides(const struct map_node *node, const void *arg)
{
    const struct log *log = container_of(node, struct twin_entry, node)->log;
    const struct twin_key *key = arg;
    return log->partition == key->partition && log->state != LOG_LEAVING &&
           !text_is(key->topic, log->topic) &&
           store_names_match(log->store, key->topic, log_topic(log));
}

const struct log *store_find_twin(const struct store *store, struct text topic, int32_t partition)
{
    const struct twin_key key = { topic, partition };
    const struct map *by_name = &store->twins.by_name;
    const struct map_node *node =
        by_name->n > 0
            ? map_find(by_name, twin_hash(store, topic, partition), twin_entry_collides, &key)
            : NULL;
    return node != NULL ? container_of(node, struct twin_entry, node)->log : NULL;
}
