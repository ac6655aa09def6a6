/* chronikctl kept restore --in-place: the state of one topic's undo. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_IN_PLACE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_IN_PLACE_H

#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/meta/stray_restore.h>

enum in_place_stage {
    IN_PLACE_UNKNOWN, /* no leader has described the partition */
    IN_PLACE_PLANNED,
    IN_PLACE_SHOWN,
    IN_PLACE_OUTDATED, /* the hidden records have changed since the plan */
};

/* The records [start, end) return, and the records [restorable, start) stay hidden. */
struct in_place_partition {
    enum in_place_stage stage;
    int32_t leader;
    int64_t restorable, start, end;
    int64_t wanted_start; /* of --start */
};

struct in_place {
    struct ctl *ctl;
    const struct topic *topic;
    const struct metadata_response *cluster; /* the running nodes, at the last attempt */
    struct in_place_partition *partitions;
    int32_t n_partitions;

    struct buf readers;              /* struct describe_strays_response_reader */
    int32_t n_shards, n_shards_read; /* of __consumer_offsets; n_shards is -1 if it is unknown */
};

/* Runs the command for the topics of the command line. */
void in_place_restore(struct ctl *ctl);

/* Begins a call whose response tells what the format level keeps, and has no topics. */
struct client_call *in_place_ask_level(struct ctl *ctl);

/* Names the command, unless it is empty. `first_step` is empty, or ends in "and ". */
void in_place_note_undo(struct ctl *ctl, const char *first_step, struct remedy undo);

/* Reads a listing of the topic from all running nodes at once. Only a failure that a further
 * attempt cannot cure is reported. */
void in_place_list(struct in_place *undo, enum stray_listing listing,
                   void (*take)(struct in_place *undo, int32_t node,
                                const struct describe_strays_response *page));

/* ---- in_place_groups.c ------------------------------------------------------------------------*/

/* Reads the groups' positions anew, which has to precede the undo. Returns false if a coordinator
 * is missing. */
bool in_place_read_groups(struct in_place *undo);

/* Adds the start offsets of share groups to these positions. */
void in_place_read_share_groups(struct in_place *undo);

/* Adds a table of the groups that have not read the hidden or the deleted records. */
void in_place_put_groups(struct in_place *undos, size_t n);

#endif
