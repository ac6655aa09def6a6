/* Deleted topics and kept offsets, as `chronikctl kept` and `topic undelete` see them. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_H

#include "strays.h"

#include <chronik/meta/kept.h>

/* Restores a deleted topic, or continues its restore, and adds the rows of the command: one for the
 * topic if `is_undelete`, else one for each partition. The queue has the logs of the following
 * restores. */
void kept_restore_topic(struct ctl *ctl, const struct uuid *id, struct restore_queue *queue,
                        bool is_undelete);

/* Restores the most recently deleted topic of each name on the command line. Returns false, without
 * a failure, if the cluster's level or the user's ACLs allow only an undelete from the bucket. */
bool kept_undelete(struct ctl *ctl);

/* Names the offsets that the kept records of one topic lack (kept_gaps.c). `all` has the nodes.
 * Returns false after reporting a failure, which a gap is without --force. */
bool kept_gaps_check(struct ctl *ctl, const struct stray_rows *all, const struct stray_row *rows,
                     size_t n);

/* Sends STRAY_OPEN_TOPIC or STRAY_DROP_TOPIC. Returns false after reporting a failure. */
bool kept_order(struct ctl *ctl, enum stray_action action, const struct uuid *id, struct text name);

/* A group's offsets before a reset, and the node that coordinates the group (kept_offsets.c). */
struct reset_row {
    int32_t node;
    struct describe_strays_response_reset reset;
};

/* Appends a struct reset_row for each reset that the nodes keep, by group and time. These three
 * functions return false after reporting a failure. */
bool reset_rows_read(struct ctl *ctl, const struct stray_rows *nodes, struct buf *rows);
bool reset_row_restore(struct ctl *ctl, const struct reset_row *row);
bool reset_row_drop(struct ctl *ctl, const struct reset_row *row);

#endif
