/* Measures this node's vitals, by which the controller finds impaired nodes (meta/impairment.h). */
#ifndef CHRONIK_BROKER_VITALS_H
#define CHRONIK_BROKER_VITALS_H

#include <chronik/io/timer.h>

struct broker;
struct image_broker;

/* The largest value in the current second, and in the second before it. */
struct vitals_peak {
    uint64_t current_ns, previous_ns;
};

struct vitals_peer {
    int32_t id;
    int64_t epoch;        /* the broker epoch to which the other members refer */
    uint64_t distance_ns; /* the shortest round trip */
    struct vitals_peak delay;
    uint64_t asked_ns;       /* the oldest lease request that has no answer; 0: none */
    uint64_t answered_ns;    /* the last answer to a lease request; 0: none */
    uint64_t unconnected_ns; /* since then a link could not be dialled; 0: all are open */
};

struct vitals_meter {
    struct timer timer;
    uint64_t due_ns;            /* of the timer */
    uint64_t resumed_ns;        /* the end of the last pause of this process */
    uint64_t second_ns;         /* when the current second began */
    uint64_t short_until_ns;    /* it counts as out of descriptors until then */
    uint64_t space_reported_ns; /* when the disk usage was last passed to the metadata */
    uint64_t n_set_aside;       /* how often this process was set aside */
    struct vitals_peak disk, loop;
    uint64_t appended[2]; /* bytes of all stores, when the current and the previous second began */
    struct vitals_peer *peers; /* the other brokers that serve */
    size_t n_peers, peers_cap;
};

void vitals_init(struct broker *broker);

/* Call when the node serves beside other nodes; a further call does nothing. */
void vitals_start(struct broker *broker);
void vitals_stop(struct broker *broker);

/* Takes the directory of each hanging disk offline if the node can do without it. Returns true if
 * another disk hangs. */
bool vitals_find_hanging_disks(struct broker *broker);

/* Call when this node's entry in the metadata has changed. */
void vitals_follow_impairment(struct broker *broker, const struct image_broker *self);

/* Lease requests double as probes of the links to the voters. */
void vitals_note_request(struct broker *broker, int32_t voter);
void vitals_note_answer(struct broker *broker, int32_t voter, uint64_t asked_ns);

/* Returns true if nothing shows that a node, which has just been fenced, has closed its clients'
 * connections or is able to close them. */
bool vitals_finds_silent(const struct broker *broker, const struct image_broker *fenced);

#endif
