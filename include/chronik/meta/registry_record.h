/* What the metadata knows about the schema registry: two resources of the type IMAGE_AGREED, which
 * need no level. Nodes change them with meta_change_configs(). */
#ifndef CHRONIK_META_REGISTRY_RECORD_H
#define CHRONIK_META_REGISTRY_RECORD_H

#include <chronik/meta/topic_kind.h>

/* The ids of the nodes with chronik.registry.listener, as names with empty values. */
#define REGISTRY_NODES_RESOURCE "registry.nodes"

/* The highest schema id of each context, by the context's name. It never falls, so it outlasts any
 * loss of records in `_schemas`. */
#define REGISTRY_IDS_RESOURCE "registry.ids"

enum { REGISTRY_RECORDED_CONTEXTS_MAX = 2000 }; /* the default context is always recorded */

extern const struct topic_spec registry_topic;

/* Returns a registered node that had the listener at its last start; -1 if there is none. */
int32_t registry_listening_node(const struct image *image);

/* Returns true if this is the registry's topic, and a node has the listener. */
bool registry_guards_topic(const struct image *image, struct text topic);

/* Returns 0 if the context has no recorded id. */
int32_t registry_recorded_id(const struct image *image, struct text context_name);

#endif
