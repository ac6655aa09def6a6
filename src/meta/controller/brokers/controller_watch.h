/* The controller's watch over the nodes: which node is set aside, and which is on probation.
 *
 * A node is set aside when its disk has been full or its link broken for a session. A slow node is
 * set aside when it has been the culprit (triage.h) for WATCH_PERSIST_MS longer than it has not
 * been, and returns when that balance is used up. Only one node at a time is set aside for delays.
 * Fencing changes neither the impairment nor the balance, because a lossy link causes both in turn.
 * While another node is down or set aside, a slow node is not set aside, and its balance is 0.
 *
 * A slow node that a leader reports as saturated (replica/trailing.h) holds producers back anyway,
 * so it returns to the ISRs. It then gets no leaderships, and is not set aside as slow, until it
 * restarts or has not been slow for WATCH_EXCUSE_S. So nothing flaps with the load.
 *
 * A node without OAuth keys is set aside if another node reports its keys. The node still serves
 * clients with passwords, so it is not set aside beside a node with any other impairment.
 *
 * A node that returns from being fenced or set aside rejoins the ISRs at once. From its second such
 * return on, it is on *probation* first: it is not preferred as a leader for a time that doubles
 * with each relapse. The counts exist only in the controller's memory. */
#ifndef CHRONIK_SRC_META_CONTROLLER_BROKERS_CONTROLLER_WATCH_H
#define CHRONIK_SRC_META_CONTROLLER_BROKERS_CONTROLLER_WATCH_H

#include <chronik/meta/impairment.h>

struct controller;
struct decision;

enum {
    WATCH_PERSIST_MS = 6000,
    WATCH_SUCCESSION_S = 30,    /* if another node becomes slow this soon, the load is the cause */
    WATCH_EXCUSE_S = 600,       /* and slowness is then ignored for this long */
    WATCH_PROBATION_DELAYS = 6, /* the first probation, in chronik.leader.rebalance.delay.ms */
    WATCH_PROBATION_DELAYS_MAX = 32 * WATCH_PROBATION_DELAYS,
    WATCH_FORGIVE_S = 3600, /* without an outage, after which the earlier outages do not count */
};

/* A part of struct controller_node. It is zero until this controller has looked at the node. */
struct node_watch {
    struct vitals vitals;
    uint64_t reported_ns;
    bool is_begun;
    enum impairment impairment;  /* what the metadata should say, unless `is_keyless` */
    bool is_keyless;             /* the metadata should say IMPAIRMENT_NO_KEYS */
    uint32_t suspicion_ms;       /* up to WATCH_PERSIST_MS */
    uint64_t full_since_ns;      /* 0: it has room */
    int64_t served_epoch;        /* the broker epoch in which it last served; -1: none is known */
    uint64_t serves_since_ns;    /* 0: it is fenced or stopping */
    uint64_t well_since_ns;      /* 0: it is that, or set aside */
    uint64_t saturated_until_ns; /* it counts as saturated until then */
    unsigned n_outages;
    bool is_on_probation;
};

/* A part of struct controller. */
struct cluster_watch {
    uint64_t judged_ns;  /* when controller_watch() last ran; 0: never */
    int32_t slow_node;   /* the node that was last set aside as slow */
    uint64_t slow_ns;    /* when it last was; 0: never */
    uint64_t excused_ns; /* until then, no node is set aside as slow */
};

/* Judges the latest vitals at `c->now_ns`. Call it before the first decision, and then several
 * times in a session. Returns true if a duty may have become due. */
bool controller_watch(struct controller *c, uint64_t session_ns);

/* Returns true if the node is still slow, but stays in the ISRs because it is saturated. */
bool watch_holds_producers_back(const struct controller *c, const struct node_watch *w);

/* Returns true if every unfenced node has lately reported, and may lack keys that it needs. */
bool watch_all_lack_keys(const struct controller *c, uint64_t session_ns);

/* The duties: the first records impairments, and the second relieves impaired brokers. */
void controller_record_impairments(struct controller *c, struct decision *d);
void controller_relieve_impaired(struct controller *c, struct decision *d);

#endif
