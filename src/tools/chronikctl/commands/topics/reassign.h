/* Reassignments as commands run them: previewed, paced, and followed on the terminal. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_TOPICS_REASSIGN_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_TOPICS_REASSIGN_H

#include "tools/admin/moves.h"
#include "tools/chronikctl/ctl.h"

/* Adds a row for each: topic, partition, and its replicas before and after. */
void moves_put(struct ctl *ctl, const struct move *moves, size_t n);

struct moves_pace {
    bool all_at_once; /* otherwise a few at a time for each node */
    int64_t rate;     /* bytes a second that a node may get, and send; 0: any */
};

/* Starts the moves and waits for them, printing how many are left. Topic names must not live in
 * `ctl->admin.responses`, which is reset meanwhile. */
void moves_run(struct ctl *ctl, const struct move *moves, size_t n, const struct moves_pace *pace);

/* Reads --rate, in bytes per second; 0 without the flag. Returns false after reporting a wrong
 * value. */
bool moves_read_rate(struct ctl *ctl, int64_t *ret_rate);

/* topic_replicas.c: runs topic alter --replicas. */
void topic_alter_replicas(struct ctl *ctl);

#endif
