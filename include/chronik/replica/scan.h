/* Passes over all replicas, or all topics, that take as many turns of the loop as they need. A node
 * may have hundreds of thousands of replicas, and they come and go between the turns. */
#ifndef CHRONIK_REPLICA_SCAN_H
#define CHRONIK_REPLICA_SCAN_H

#include <chronik/base/uuid.h>
#include <chronik/io/loop.h>

struct image;
struct image_topic;
struct partition;
struct replicas;

/* Embedded in its owner. */
struct replica_scan {
    struct replicas *replicas;
    void (*visit)(struct replica_scan *scan, struct partition *p);
    void (*done)(struct replica_scan *scan); /* after each pass; may be NULL, and may restart it */

    struct list link;  /* in replicas->scans while it runs */
    struct list *next; /* in replicas->partitions */
    bool repeats;
    struct loop_task task;
};

void replica_scan_init(struct replica_scan *scan, struct replicas *r,
                       void (*visit)(struct replica_scan *scan, struct partition *p),
                       void (*done)(struct replica_scan *scan));

/* Visits each replica, oldest first: at once as far as the turn's budget goes, the rest in later
 * turns. If a pass is under way, another one follows it. */
void replica_scan_start(struct replica_scan *scan);

/* Ends the pass without `done`; harmless if none is under way. */
void replica_scan_stop(struct replica_scan *scan);

static inline bool replica_scan_is_running(const struct replica_scan *scan)
{
    return !list_empty(&scan->link);
}

/* Call before a replica leaves replicas->partitions. */
void replica_scans_skip(struct partition *p);

/* ---- topics -----------------------------------------------------------------------------------*/

/* A position among the partitions of the metadata, by topic name. Zeroed: the beginning. */
struct topic_cursor {
    struct uuid id;
    char *name;
    int32_t index; /* of the next partition; the caller advances it */
};

/* Returns the cursor's topic. If that is finished or deleted, moves to the first partition of the
 * next one. Returns NULL at the end. */
const struct image_topic *topic_cursor_get(struct topic_cursor *cursor, const struct image *image);
void topic_cursor_release(struct topic_cursor *cursor);

#endif
