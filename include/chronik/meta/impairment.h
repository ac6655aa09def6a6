/* Impaired nodes: nodes that hold a lease, but cannot do their work
 * (docs/develop/durability.md, "Impaired nodes").
 *
 * Every node reports its vitals to the controller. The controller compares them, and records a
 * node's impairment in the metadata. The node is then *set aside*: it leads no partition that
 * another replica can lead, and is in no ISR that can spare it. */
#ifndef CHRONIK_META_IMPAIRMENT_H
#define CHRONIK_META_IMPAIRMENT_H

#include <chronik/base/remedy.h>
#include <chronik/meta/image.h>

/* The values are stored in the metadata. */
enum impairment {
    IMPAIRMENT_NONE,
    IMPAIRMENT_NO_DESCRIPTORS,
    IMPAIRMENT_FULL_DISK,
    IMPAIRMENT_BROKEN_LINK,
    IMPAIRMENT_SLOW_DISK,
    IMPAIRMENT_SLOW_PROCESSOR,
    IMPAIRMENT_SLOW_LINK,
    IMPAIRMENT_NO_KEYS, /* for OAuth tokens; the node replicates well, so it stays in the ISRs */
    IMPAIRMENT_COUNT,
};

/* Returns true if the node lacks a resource. */
static inline bool impairment_is_shortage(enum impairment impairment)
{
    return impairment == IMPAIRMENT_NO_DESCRIPTORS || impairment == IMPAIRMENT_FULL_DISK;
}

static inline bool impairment_is_slowness(enum impairment impairment)
{
    return impairment >= IMPAIRMENT_SLOW_DISK && impairment <= IMPAIRMENT_SLOW_LINK;
}

/* Returns true if the node replicates records, however slowly. */
static inline bool impairment_can_write(enum impairment impairment)
{
    return impairment == IMPAIRMENT_NONE || impairment == IMPAIRMENT_NO_KEYS ||
           impairment_is_slowness(impairment);
}

/* Return a clause such as "its disk is full", and the advice for the node. They accept any value
 * that the metadata has, also a value of a later release. */
const char *impairment_cause(enum impairment impairment);
struct remedy impairment_advice(enum impairment impairment, int32_t node, struct arena *arena);

/* Returns true if the broker is impaired, and the partition can do without it: the members of
 * the ISR that can write are at least `need`. A slow broker is spared only by unimpaired members,
 * never leaves a single copy, and never holds up a reassignment. The controller removes a replica
 * by this rule, and the leader keeps it out by the same rule. */
bool impairment_is_spared(const struct image *image, const struct image_partition *partition,
                          unsigned need, const struct image_broker *broker);

/* ---- vitals -----------------------------------------------------------------------------------*/

/* The values are sent between nodes. */
enum vitals_room {
    VITALS_ROOM_AMPLE,
    VITALS_ROOM_SCARCE,
    VITALS_ROOM_NONE,
    VITALS_ROOM_NO_DESCRIPTORS
};

struct vitals_link {
    int32_t peer;
    uint32_t delay_ms; /* beyond what distance explains; 0: the entry is unused */
    bool is_broken;    /* the peer has not responded for a session */
};

/* What a node has measured in the last one to two seconds. */
struct vitals {
    enum vitals_room room;
    uint32_t disk_ms;    /* the longest write that appends have waited for */
    uint32_t loop_ms;    /* the longest delay of a timer */
    uint32_t written_kb; /* appended to the logs */
    /* The worst links, the worst first. Whichever node is impaired, one link avoids that node. */
    struct vitals_link links[2];
    bool has_saturated_peer; /* a slow follower lacks the capacity for this leader's load */
    int32_t saturated_peer;
    bool lacks_keys; /* a listener has no keys for OAuth tokens */
    bool omits_keys; /* no listener needs keys, or the node's release does not report them */
};

#endif
