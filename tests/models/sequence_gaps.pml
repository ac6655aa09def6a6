/* A pipelining idempotent producer and the leaders of one partition (docs/develop/durability.md,
 * "Sequence gaps"). A batch's number is its sequence.
 *
 * Requests are delayed without limit, also beyond the end of their connection. The nodes share one
 * log, whose uncommitted tail is lost at a leader change. The log may forget the producer, and lose
 * its fingerprints, at any time. Replication, producer epochs, transactions, acks=0, failbacks and
 * handovers are not modelled. COMPACTED makes the producer outdated, but removes no batch.
 *
 * Acknowledged batches are always stored. There is no duplicate and no fatal error, unless the log
 * forgot a batch that was unacknowledged, or of which a delayed copy was still on its way.
 * holds: -DCLIENT=CUMULATIVE
 * holds: -DCLIENT=CUMULATIVE -DCOMPACTED
 *
 * The same holds for an orderly client as long as the leader has the evidence of a gap (see below):
 * holds: -DCLIENT=ORDERLY
 * holds: -DCLIENT=ORDERLY -DNO_LATE_REQUESTS -DCOMPACTED
 *
 * Without faults, a fragile client gets no error and no duplicate, however often it is forgotten:
 * holds: -DCLIENT=FRAGILE -DFAULTS=0
 *
 * Faulty rules: Apache Kafka's, another family's, or a damaged batch leaves the entry alone:
 * violates acknowledged_are_stored: -DCLIENT=CUMULATIVE -DRULE=KAFKA
 * violates never_refused: -DCLIENT=FRAGILE -DFAULTS=0 -DRULE=CUMULATIVE
 * violates acknowledged_are_stored: -DCLIENT=CUMULATIVE -DKEEP_ENTRY -DFAULTS=3
 *
 * The limits of the real rule. Both exceptions above are needed:
 * violates stored_once: -DCLIENT=CUMULATIVE -DCHECK_RETRIES
 * violates stored_once: -DCLIENT=CUMULATIVE -DCHECK_LATE_COPIES
 *
 * A batch overtakes its predecessor if the evidence is lost, or if a fragile client meets a fault:
 * violates producer_survives: -DCLIENT=ORDERLY -DNO_LATE_REQUESTS -DLOSE_EVIDENCE
 * violates producer_survives: -DCLIENT=FRAGILE -DNO_LATE_REQUESTS -DFAULTS=1
 */
#define FRAGILE 1    /* sarama, kafkajs: a needless refusal does harm */
#define ORDERLY 2    /* Java: repeats each unacknowledged batch, in order */
#define CUMULATIVE 3 /* librdkafka: an acknowledgement covers all earlier batches */
#define KAFKA 4      /* only a rule: it never asks for a rewind */
#ifndef RULE
#define RULE CLIENT
#endif
#ifndef BATCHES
#define BATCHES 4
#endif
#ifndef FAULTS
#define FAULTS 2
#endif
#define WINDOW 3
#define CONNECTIONS 3 /* 0 and 1 lead to those nodes; 2 replaces 0 when the producer closes it */
#define NONE 255
#define node_of(c) ((c) % 2)
#define is_open(c) ((c) == 1 || (c) == 2 * reconnected)
#define bit_of(n) (1 << (n))
#define has(set, n) (((set) & bit_of(n)) != 0)

mtype = { OK, RETRY, OUT_OF_ORDER };

chan requests[CONNECTIONS] = [WINDOW] of { byte };
chan responses[CONNECTIONS] = [WINDOW] of { mtype, byte };

/* The producer. Sets of batches, such as `acknowledged`, have a bit for each. */
byte acknowledged, oldest, next, n_created, n_in_flight[CONNECTIONS];
byte followers; /* the batches that were sent while another connection had a batch in flight */
bool draining, reconnected;

/* The partition. */
byte stored, known, expected = NONE; /* `known` is the set of batches in the producer state */
byte retired;                        /* the batches that a retired producer's fingerprint names */
byte refusals[2];                    /* the batches whose predecessor each node has refused */
byte entry[CONNECTIONS] = NONE;      /* the previous batch, if it was refused for a gap */
bit leader;
bool follows_failover;

byte n_faults;
bool forgot_too_early;
bool acknowledged_are_stored = true, stored_once = true;
bool producer_survives = true, never_refused = true;

#define all_in_flight (n_in_flight[0] + n_in_flight[1] + n_in_flight[2])

/* A cumulative client may send to any node, and the others to any node that has been the leader. */
#define may_send_on(c) (CLIENT == CUMULATIVE || node_of(c) == leader || follows_failover)

/* These describe a batch that is STANDING_UNKNOWN or STANDING_AHEAD. */
#ifdef COMPACTED
#define is_in_doubt true
#else
#define is_in_doubt (expected == NONE)
#endif
#define is_rewind (previous != NONE && batch <= previous)
#define uses_evidence (RULE == FRAGILE || RULE == ORDERLY)
#define has_evidence (RULE == ORDERLY && (has(refusals[leader], batch) || follows_failover))
#define needs_rewind (RULE == CUMULATIVE || (uses_evidence && is_in_doubt && has_evidence))

inline forget_entries() {
    entry[0] = NONE; entry[1] = NONE; entry[2] = NONE
}

inline elect() {
    leader = 1 - leader;
    forget_entries(); /* they name the leader epoch */
    follows_failover = CLIENT != CUMULATIVE || uses_evidence /* otherwise it only adds states */
}

inline remove_refusal(n) {
    refusals[leader] = refusals[leader] & ~bit_of(n)
}

inline append() {
    if
    :: batch != expected -> remove_refusal(batch + 1)
    :: else
    fi;
    if
    :: n_faults < FAULTS -> n_faults++; elect(); answer = RETRY /* truncated */
    :: true ->
#ifndef CHECK_LATE_COPIES
       forgot_too_early = forgot_too_early || has(acknowledged & ~known, batch);
#endif
       stored_once = !has(stored, batch) || forgot_too_early;
       assert(stored_once);
       stored = stored | bit_of(batch);
       known = known | bit_of(batch);
       expected = batch + 1;
       if
       :: answer = OK
       :: n_faults < FAULTS -> n_faults++; answer = RETRY /* committed after the timeout */
       fi
    fi
}

/* The branches are the standings. RESUMED and UNKNOWN overlap, because a fingerprint may be lost. */
inline judge() {
    if
    :: has(known, batch) -> answer = OK                                    /* DUPLICATE */
    :: batch == (expected == NONE -> 0 : expected) -> append()             /* FIRST, NEXT */
    :: expected == NONE && has(retired, batch) -> append()                 /* RESUMED */
    :: batch > (expected == NONE -> 0 : expected) ->                       /* UNKNOWN, AHEAD */
       if
       :: needs_rewind && !is_rewind -> entry[c] = batch; answer = RETRY
       :: (!needs_rewind || is_rewind) && is_in_doubt -> append()
       :: else -> entry[c] = batch; answer = OUT_OF_ORDER
       fi
    :: else -> answer = OUT_OF_ORDER                                       /* BEHIND */
    fi
}

inline skip_acknowledged(n) {
    do
    :: has(acknowledged, n) -> n++
    :: else -> break
    od;
    skip
}

inline read_answer() {
    n_in_flight[c]--;
    if
    :: answer == OK ->
       acknowledged = acknowledged | (CLIENT == CUMULATIVE -> bit_of(batch + 1) - 1 : bit_of(batch));
       skip_acknowledged(oldest)
    :: else -> draining = true
    fi;
    acknowledged_are_stored = (acknowledged & ~stored) == 0;
    assert(acknowledged_are_stored);
#if RULE == CUMULATIVE
    producer_survives = answer != OUT_OF_ORDER || forgot_too_early ||
                        has(acknowledged & ~known, batch); /* a delayed copy */
#elif CLIENT != CUMULATIVE /* the error is retried if an earlier batch explains it */
    producer_survives = answer != OUT_OF_ORDER || forgot_too_early ||
                        batch != oldest || has(followers, batch);
#endif
    assert(producer_survives);
    never_refused = answer == OK || CLIENT != FRAGILE || n_faults > 0;
    assert(never_refused)
}

proctype connection(byte c) {
    byte batch, previous;
    mtype answer;
end:
    do
    /* The producer sends. A retry never overtakes a request on another connection. */
    :: d_step {
        is_open(c) && may_send_on(c) && !draining && next < BATCHES && next < oldest + WINDOW &&
        n_in_flight[c] < WINDOW && (next == n_created || n_in_flight[c] == all_in_flight) ->
        requests[c] ! next;
#if RULE != CUMULATIVE
        followers = followers | (n_in_flight[c] < all_in_flight -> bit_of(next) : 0);
#endif
        n_in_flight[c]++;
        next++;
        skip_acknowledged(next);
        n_created = (next > n_created -> next : n_created)
    }
    /* The node handles a request. */
    :: atomic {
        requests[c] ? batch;
        previous = entry[c];
        entry[c] = NONE;
        if
        :: node_of(c) != leader -> answer = RETRY
        :: node_of(c) == leader -> judge()
        :: n_faults < FAULTS -> n_faults++; answer = RETRY; /* damaged, or no room */
#ifdef KEEP_ENTRY
           entry[c] = previous
#endif
        fi;
        if
        :: uses_evidence && answer != OK && batch + 1 < BATCHES ->
           refusals[node_of(c)] = refusals[node_of(c)] | bit_of(batch + 1)
        :: else
        fi;
        if
        :: is_open(c) -> responses[c] ! answer, batch
        :: else
        fi;
        batch = 0; previous = 0; answer = 0
    }
    /* The producer reads a response. */
    :: d_step {
        responses[c] ? answer, batch;
        read_answer();
        followers = followers & ~bit_of(batch);
        batch = 0; answer = 0
    }
    od
}

init {
    atomic { run connection(0); run connection(1); run connection(2) }
end:
    do
    :: d_step { draining && all_in_flight == 0 -> draining = false; next = oldest; followers = 0 }
    :: d_step { n_faults < FAULTS -> n_faults++; elect() }
    :: d_step { n_faults < FAULTS -> n_faults++; forget_entries() }
    :: d_step {
        n_faults < FAULTS && !reconnected ->
        do
        :: responses[0] ? _, _
#ifdef NO_LATE_REQUESTS
        :: requests[0] ? _
#endif
        :: true -> break /* a d_step takes the first executable branch */
        od;
        n_faults++; reconnected = true; n_in_flight[0] = 0; draining = true
    }
#ifdef LOSE_EVIDENCE /* refusals are evicted or were never noted, and a failover grows old */
    :: d_step { refusals[leader] = 0; follows_failover = false }
#endif
    /* The log forgets the producer, which is no fault. */
    :: d_step {
        expected != NONE ->
#if !defined(CHECK_RETRIES) && FAULTS > 0
        forgot_too_early = forgot_too_early || (known & ~acknowledged) != 0;
#endif
        retired = retired | (expected < BATCHES -> bit_of(expected) : 0);
        known = 0; expected = NONE
    }
    od
}
