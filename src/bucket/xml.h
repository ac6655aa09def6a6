/* A scanner for the XML of S3, STS and Azure. It finds elements by name, in linear time and without
 * memory. It knows no document types, so no entity expands; and no element of these APIs contains
 * another one of its own name. */
#ifndef CHRONIK_SRC_BUCKET_XML_H
#define CHRONIK_SRC_BUCKET_XML_H

#include <chronik/base/arena.h>

/* Returns the content of the first complete element of that name in `*rest`, at any depth, and
 * advances `*rest` past it. Returns null if there is none. */
struct text xml_next(struct text *rest, const char *name);

static inline struct text xml_find(struct text xml, const char *name)
{
    return xml_next(&xml, name);
}

/* Returns true if every element, at any depth, has one of the names, which end with NULL. */
bool xml_has_only(struct text xml, const char *const *names);

/* Returns the content with its character references replaced, as a string in the arena. A reference
 * that is unknown, or stands for no ASCII character, stays as it is. */
const char *xml_unescape(struct text content, struct arena *arena);

#endif
