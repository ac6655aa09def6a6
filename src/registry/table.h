/* A map from bytes to pointers in a work's arena. It starts zeroed, and is never released. */
#ifndef CHRONIK_SRC_REGISTRY_TABLE_H
#define CHRONIK_SRC_REGISTRY_TABLE_H

#include <chronik/registry/format.h>

struct table {
    struct table_entry *root;
};

/* The key that consists of a variable's bytes. */
#define TABLE_KEY(variable) text_part((const char *)&(variable), sizeof(variable))

/* Returns the value, or NULL. */
void *table_get(struct format_work *work, const struct table *table, struct text key);

/* Copies the key. Returns false, and keeps the old value, if the table has the key already. */
bool table_add(struct format_work *work, struct table *table, struct text key, const void *value);

#endif
