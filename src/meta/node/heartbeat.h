/* Heartbeats between the controller and all other nodes. */
#ifndef CHRONIK_META_NODE_HEARTBEAT_H
#define CHRONIK_META_NODE_HEARTBEAT_H

#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <chronik/meta/impairment.h>
#include <chronik/meta/meta.h>

#include "meta/history.h"
#include "peers.h"

struct meta_members;

struct meta_heartbeat {
    struct timer timer; /* runs on the controller only */

    /* What this node reports of its log directory in replies; 0 if unknown. */
    struct disk_space disk_space;
    uint64_t log_bytes;
    struct vitals vitals;

    bool all_lack_keys; /* according to the last heartbeat that was sent or received */
};

void meta_heartbeat_init(struct meta *meta);

/* _work() starts or stops the heartbeats as the role requires; _soon() sends the next round in this
 * turn. */
void meta_heartbeat_work(struct meta *meta);
void meta_heartbeat_soon(struct meta *meta);

/* Sends a heartbeat to one node, ahead of any later frame. */
void meta_heartbeat_now(struct meta *meta, const struct meta_peer *peer);

/* Handles a heartbeat of the controller of that term, with the index of its image, the set of
 * servers, and the digest of its timelines. */
void meta_heartbeat_received(struct meta *meta, struct meta_peer *peer, uint64_t term,
                             uint64_t index, const struct meta_members *members,
                             struct history_digest digest);

#endif
