/* Files that the schema commands read. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SCHEMAS_SCHEMA_FILE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SCHEMAS_SCHEMA_FILE_H

#include "tools/chronikctl/ctl.h"

#include <chronik/registry/json_tree.h>

enum { SCHEMA_FILE_MIB = 16 };

/* Returns the content in UTF-8, or null after reporting a failure. */
struct text schema_file_read(struct ctl *ctl, const char *path, size_t max_mib);

/* Returns the format that --schema-type or the file's name gives, or else `fallback`. NULL is
 * reported. */
const struct format *schema_file_format(struct ctl *ctl, const char *path, struct text content,
                                        const struct format *fallback);

#endif
