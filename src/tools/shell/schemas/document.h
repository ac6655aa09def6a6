/* A schema as a registry returns it: an object with `schema`, `schemaType` and `references`, and
 * for a version also `subject`, `version` and `id`. Each may be missing or of a wrong type. */
#ifndef CHRONIK_TOOLS_SHELL_SCHEMAS_DOCUMENT_H
#define CHRONIK_TOOLS_SHELL_SCHEMAS_DOCUMENT_H

#include <chronik/registry/json_tree.h>

/* Returns a member that is a number from 0 to INT32_MAX, or -1. */
int32_t document_number(const struct json_node *document, const char *name);

struct text document_type(const struct json_node *document);

/* Returns the prefix ":.CONTEXT:" of a subject; empty in the default context. */
struct text document_context(struct text subject);

/* Cuts the version off SUBJECT[:VERSION]. Returns its digits, or "latest". */
struct text document_cut_version(struct text *subject);

/* Returns the full name of the subject that one of the document's references means. */
struct text document_referent(struct arena *arena, const struct json_node *document,
                              const struct json_node *reference);

/* Returns the full name of a subject that a reference of the subject `referrer` names. */
struct text document_qualify(struct arena *arena, struct text referrer, struct text subject);

/* Returns the document of a version, or NULL. */
typedef const struct json_node *document_find(void *arg, struct text subject, int32_t version);

/* Collects the schema's text, and all that it refers to. Returns the format, or NULL after setting
 * the work's error. */
const struct format *document_resolve(struct format_work *work, const struct json_node *document,
                                      document_find *find, void *arg,
                                      struct format_source *ret_source);

/* Parses the schema with all that it refers to. Returns NULL after setting the work's error. */
const struct format_schema *document_parse(struct format_work *work,
                                           const struct json_node *document, document_find *find,
                                           void *arg);

#endif
