/* The logs of a store whose file system ignores case, by the names of their directories. */
#ifndef CHRONIK_SRC_STORAGE_CASE_TWINS_H
#define CHRONIK_SRC_STORAGE_CASE_TWINS_H

#include <chronik/base/map.h>
#include <chronik/storage/store.h>

struct case_twins {
    bool ignores_case;  /* otherwise `by_name` stays empty */
    struct map by_name; /* all logs of the store, once it is open */
};

/* Sets `ignores_case`. Blocking; the lock file has to exist. */
void case_twins_probe(struct store *store);

void case_twins_add(struct log *log);
void case_twins_remove(struct log *log);

/* Returns true if the logs of both topics would have the same directories in this store. */
bool store_names_match(const struct store *store, struct text a, struct text b);

#endif
