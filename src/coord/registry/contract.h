/* A data contract is what an id stands for: a schema's text with its references, metadata and rule
 * set. The registry keeps and merges rules; only clients run them. All functions are pure. */
#ifndef CHRONIK_COORD_REGISTRY_CONTRACT_H
#define CHRONIK_COORD_REGISTRY_CONTRACT_H

#include "shape.h"

#include <chronik/base/uuid.h>

enum { CONTRACT_PART_MAX = 64 << 10 }; /* bytes of new metadata, a rule set, or a config */

#define CONTRACT_VERSION "confluent:version" /* a property that is kept equal to the version */

extern const struct shape reference_fields[], metadata_fields[], rule_set_fields[], config_fields[];

/* The fields of a contract in a larger document, in the order in which they enter the guid. */
#define CONTRACT_FIELDS                                                                            \
    { .name = "schema" }, { "references", SHAPE_LIST, .of = reference_fields },                    \
        { "metadata", SHAPE_STRUCT, .of = metadata_fields },                                       \
    {                                                                                              \
        "ruleSet", SHAPE_STRUCT, .of = rule_set_fields                                             \
    }

/* The parts are kept as JSON, so that a response only copies them. */
struct contract {
    struct text type;                           /* schemaType */
    struct text quoted;                         /* the text, as a JSON string */
    struct text references, metadata, rule_set; /* canonical; null: none */
    struct uuid guid;                           /* MD5, as Confluent computes it */
    uint64_t text_hash;
};

/* Makes a contract of a canonical document that has a schema. */
struct contract contract_of(struct arena *arena, const struct json_node *document);

bool contract_equal(const struct contract *a, const struct contract *b);
bool contract_equal_but_text(const struct contract *a, const struct contract *b);

/* Returns the schema's text, without its escapes. */
struct text contract_text(struct arena *arena, const struct contract *contract);

/* Writes the parts as members, the text last. */
void contract_put(struct json_writer *w, const struct contract *contract);

/* Returns a property of the metadata, or a null text. */
struct text metadata_property(const struct json_node *metadata, struct text name);

/* Returns the metadata with CONTRACT_VERSION set, or removed if `version` is 0. */
const struct json_node *metadata_with_version(struct arena *arena, const struct json_node *metadata,
                                              int32_t version);

/* Returns what is wrong with a canonical rule set; a null text if it is valid or NULL. */
struct text rule_set_fault(struct arena *arena, const struct json_node *rule_set);

/* Returns the rule set without the rules whose names are in the set. */
const struct json_node *rule_set_without(struct arena *arena, const struct json_node *rule_set,
                                         const struct json_node *names);

bool rule_set_has_type(const struct json_node *rule_set, struct text type);

/* Finds a word, in any case, among words with ", " between them. Returns it as it is spelled there,
 * or a null text. */
struct text registry_keyword(const char *words, struct text word);

#endif
