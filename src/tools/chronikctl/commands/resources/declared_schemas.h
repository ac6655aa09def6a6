/* The section `schemas`: subjects with their versions and their compatibility settings.
 *
 * The registry assigns ids and version numbers, so a version is recognised by its content, and a
 * reference can name its target by the position in the file. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_DECLARED_SCHEMAS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_DECLARED_SCHEMAS_H

#include "resource.h"

#define DECLARED_INHERIT "INHERIT" /* the subject has no such setting of its own */

enum declared_option { DECLARED_LEVEL, DECLARED_POLICY, DECLARED_OPTIONS };

struct declared_reference {
    struct text name, subject;
    int32_t version, position;       /* -1: not given */
    struct declared_version *target; /* NULL until it is resolved */
};

struct declared_version {
    struct declared_subject *subject;
    uint32_t line;
    const struct format *format;
    struct text text;
    const struct json_node *metadata, *rules; /* may be NULL */
    struct declared_reference *references;
    size_t n_references;
    int32_t number;    /* in the registry; -1: not registered */
    bool is_unchecked; /* it is registered with the level NONE */
};

/* The empty name stands for the default context, and ":.NAME:" for another context. */
struct declared_subject {
    struct resource base;
    struct text options[DECLARED_OPTIONS]; /* null: not declared, or not set */
    const struct json_node *config;        /* as the registry has it; may be NULL */
    struct declared_version *versions;     /* oldest first, without deleted versions */
    size_t n_versions;
    size_t n_planned, n_written; /* of the versions */
    bool is_planning, needs_config, is_pruned;
};

/* ---- declared_versions.c ----------------------------------------------------------------------*/

/* Reads a version from the file. */
void declared_version_parse(struct section *s, const struct json_node *entry,
                            struct declared_version *v);

/* Reads a version from a response of the registry. */
void declared_version_load(struct section *s, const struct json_node *document,
                           struct declared_version *v);

/* Sets the targets of the references. Returns a reference that has no target, or NULL. */
const struct declared_reference *declared_version_resolve(struct section *s,
                                                          struct declared_version *v);

/* Returns the reason why the registry would refuse the version after all earlier changes of the
 * plan, or null. */
struct text declared_version_fault(struct section *s, const struct declared_version *v);

/* Writes the version as the body of a request, or as an entry of the file. */
void declared_version_put(const struct section *s, const struct declared_version *v,
                          bool is_request, struct json_writer *w);

#endif
