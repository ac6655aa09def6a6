/* Internals of kafka-configs.sh: the entities and their settings. */
#ifndef CHRONIK_TOOLS_KAFKA_CONFIGS_H
#define CHRONIK_TOOLS_KAFKA_CONFIGS_H

#include "tool.h"

/* An entity type. */
struct configs_type {
    const char *plural, *singular; /* "topics", as --entity-type has it; "topic", also an option */
    const char *defaults;          /* the option for what others inherit; NULL: there is no such */
    int8_t resource;               /* as in DescribeConfigs; 0: it has quotas */
    int8_t source;                 /* enum config_source of the entity's own settings; 0: any */
    const char *quota;             /* the word of AlterClientQuotas */
};

struct configs_pair {
    struct text name, value;
};

struct configs {
    const struct configs_type *types[2]; /* two: a user's clients */
    struct text names[2];                /* "": the defaults */
    size_t n_types, n_names;             /* no names: all that there are */
    struct configs_pair *added;
    struct text *removed;
    size_t n_added, n_removed;
};

/* configs_clients.c: users, clients and addresses. */
void configs_describe_clients(struct kafka *k, const struct configs *c);
bool configs_alter_clients(struct kafka *k, const struct configs *c);

#endif
