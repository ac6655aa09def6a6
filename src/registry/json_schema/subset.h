/* Decides whether a reader's JSON Schema accepts all values of a writer's.
 *
 * Terms are compared by their structure, so some harmless changes are refused. Like other
 * registries it accepts three changes without proof: a new alternative of "oneOf", which is taken
 * to exclude the others; a required property with a default, which readers fill in; and, if it is
 * lenient, properties that come or go whatever "additionalProperties" says. */
#ifndef CHRONIK_SRC_REGISTRY_JSON_SCHEMA_SUBSET_H
#define CHRONIK_SRC_REGISTRY_JSON_SCHEMA_SUBSET_H

#include "json_schema.h"
#include "registry/pairs.h"

struct subset {
    struct pairs pairs;
    const char *reader, *writer; /* "new" or "old" */
    bool is_lenient;
    const struct subset_path *path;
};

/* Reports a mismatch at the current path. Returns false. */
bool subset_mismatch(struct subset *s, const char *kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Compares two subschemas below a keyword, and below one of its members unless `name` is null. */
bool subset_descend(struct subset *s, enum keyword keyword, struct text name,
                    const struct term *reader, const struct term *writer);

/* Follows references. Without a target it fails the work, and returns term_anything. */
const struct term *subset_deref(struct subset *s, const struct term *term);

/* Compares the keywords of two terms of the same type. */
bool subset_type(struct subset *s, const struct term *reader, const struct term *writer);

#endif
