/* The stray logs of all nodes (commands/strays.c). */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_STRAYS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_STRAYS_H

#include "tools/chronikctl/ctl.h"

struct stray_row {
    int32_t node;
    struct describe_strays_response_stray log;
};

/* Sorted by topic, topic id and partition; the most recent copy of a partition comes first. */
struct stray_rows {
    struct stray_row *items;
    size_t n;
};

/* Reads the stray logs that the command line names; all if it names none. Returns false after
 * reporting a failure; the rows are then those of the nodes that have responded. */
bool stray_rows_read(struct ctl *ctl, struct stray_rows *rows);

/* Reports each name of the command line that fits no row. Returns true if there is none. */
bool stray_rows_cover_names(struct ctl *ctl, const struct stray_rows *rows);

/* Returns false after reporting a failure. */
bool stray_row_drop(struct ctl *ctl, const struct stray_row *row);

#endif
