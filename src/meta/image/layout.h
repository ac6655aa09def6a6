/* Copies between the structs of an image and the generated structs of commands and snapshots.
 *
 * A layout lists the members of a struct that have the name of a field in schema/fields.api, so
 * applying, snapshots and freeing need no code for a single field (docs/develop/metadata.md). */
#ifndef CHRONIK_META_IMAGE_LAYOUT_H
#define CHRONIK_META_IMAGE_LAYOUT_H

#include "meta/message.h"

/* The members of a struct of the image that are copied by name. */
struct image_layout;
extern const struct image_layout BROKER_LAYOUT, DIRECTORY_LAYOUT, TOPIC_LAYOUT, TOKEN_LAYOUT,
    CONFIG_LAYOUT, FEATURE_LAYOUT, RESERVED_LAYOUT, MIRROR_LAYOUT;

/* Sets the fields of the message `to`, which must have all members. Strings are borrowed. */
void layout_export(const struct image_layout *layout, const void *from,
                   const struct wire_struct *schema, void *to, struct arena *arena);

/* Like layout_export(), for an array; returns the messages. */
void *layout_export_array(const struct image_layout *layout, const void *from, size_t n,
                          const struct wire_struct *schema, struct arena *arena);

/* Sets the members that the message `from` has, and leaves the others. Strings and arrays are
 * copied, and must not be set in `to` yet. */
void layout_import(const struct image_layout *layout, void *to, const struct wire_struct *schema,
                   const void *from);

/* Frees the strings and arrays of a struct, and empties those members. */
void layout_release(const struct image_layout *layout, void *object);

#endif
