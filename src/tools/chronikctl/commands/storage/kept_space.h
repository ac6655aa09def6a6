/* Tells the operator what kept data costs, and how long the disks let it stay. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_SPACE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_KEPT_SPACE_H

#include "tools/admin/cluster_view.h"
#include "tools/admin/moves.h"
#include "tools/chronikctl/ctl.h"

/* The sums over the nodes that tell them. */
struct kept_space {
    int64_t bytes, excess_bytes; /* the excess is above chronik.kept.disk.limit */
};

/* Also sets the hidden records in the stats of the view's topics. */
struct kept_space kept_space_read(struct ctl *ctl, const struct cluster_view *view);

/* After kept_space_read(), names the hidden records on a node, or with -1 in the partitions that
 * lack an in-sync replica. Returns NULL if there are none. */
const char *kept_space_of_replicas(struct ctl *ctl, const struct topics *topics, int32_t node);

/* Names the hidden records that the moves copy. */
void kept_space_note_moves(struct ctl *ctl, const struct topics *topics, const struct move *moves,
                           size_t n);

/* Notes what stays after each topic has lost that many bytes; -1: a topic loses no record. Returns
 * the command that shows hidden records again, or an empty remedy. */
struct remedy kept_space_note_removal(struct ctl *ctl, const struct topics *topics,
                                      const int64_t *bytes, bool deletes_topics);

/* Says before a confirmation whether the offsets of a deleted group can be restored. */
void kept_space_note_offsets(struct ctl *ctl);

#endif
