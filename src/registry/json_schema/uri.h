/* The URIs of "$id" and "$ref". They are only names: nothing is fetched. */
#ifndef CHRONIK_SRC_REGISTRY_JSON_SCHEMA_URI_H
#define CHRONIK_SRC_REGISTRY_JSON_SCHEMA_URI_H

#include <chronik/base/arena.h>

/* Resolves a reference against a base (RFC 3986, 5.2). Neither has a fragment; the base may be
 * relative, or empty. */
struct text uri_resolve(struct arena *arena, struct text base, struct text reference);

/* Decodes a part of a JSON pointer in a fragment (RFC 6901): %XX, ~0 and ~1. */
struct text uri_pointer_token(struct arena *arena, struct text token);

#endif
