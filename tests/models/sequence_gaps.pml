/* A pipelining idempotent producer and the leaders of one partition (docs/develop/durability.md,
 * "Sequence gaps"). Each batch has one record, and its number is its sequence.
 *
 * The producer takes an acknowledgement for that of all earlier batches, as librdkafka does. It
 * sends new batches to any node at any time, as Java does. Requests are delayed without limit, also
 * beyond the end of their connection. The nodes share one log, whose uncommitted tail is lost at a
 * leader change; replication and producer epochs are not modelled.
 *
 * The rule of the broker, without and with compaction:
 * holds:
 * holds: -DCOMPACTED
 *
 * A gap is accepted unless a refusal was noted or the leader is new:
 * violates acknowledged_are_stored: -DTIMER
 * violates acknowledged_are_stored: -DTIMER -DCOMPACTED -DKNOWN
 *
 * Simpler rules: a damaged batch leaves the entry alone, or an unknown producer must begin at 0:
 * violates acknowledged_are_stored: -DKEEP_ENTRY
 * violates producer_survives: -DFROM_ZERO
 */
#ifndef BATCHES
#define BATCHES 4
#endif
#ifndef FAULTS
#define FAULTS 3
#endif
#define WINDOW 3
#define CONNECTIONS 3 /* 0 and 1 lead to those nodes; 2 replaces 0 when the producer closes it */
#define NONE 255
#define node_of(c) ((c) % 2)
#define is_open(c) ((c) == 1 || (c) == 2 * reconnected)
#define bit_of(n) (1 << (n))

mtype = { OK, RETRY, OUT_OF_ORDER };

chan requests[CONNECTIONS] = [WINDOW] of { byte };
chan responses[CONNECTIONS] = [WINDOW] of { mtype, byte };

/* The producer. */
byte oldest, next, n_created, n_in_flight[CONNECTIONS];
bool draining, reconnected;

/* The partition. `stored` has a bit for each batch; `known` for each in the producer state. */
byte stored, known, expected = NONE;
bit leader;
byte entry[CONNECTIONS] = NONE; /* the previous batch, if it was refused for a gap */
byte noted[2] = NONE;           /* TIMER: the first batch that each node has refused */
bool leader_is_new;             /* TIMER */
byte n_faults;

bool acknowledged_are_stored = true, producer_survives = true;

#define all_in_flight (n_in_flight[0] + n_in_flight[1] + n_in_flight[2])

inline forget_entries() {
    entry[0] = NONE; entry[1] = NONE; entry[2] = NONE
}

inline elect() {
    leader = 1 - leader;
    forget_entries(); /* they name the leader epoch */
#ifdef TIMER
    leader_is_new = true
#endif
}

inline note_refusal() {
#ifdef TIMER
    noted[node_of(c)] = (batch < noted[node_of(c)] -> batch : noted[node_of(c)]);
#endif
    answer = RETRY
}

inline append() {
    noted[leader] = NONE;
    if
    :: n_faults < FAULTS -> n_faults++; elect(); answer = RETRY /* truncated */
    :: stored = stored | bit_of(batch);
       known = known | bit_of(batch);
       expected = batch + 1;
       if
       :: answer = OK
       :: n_faults < FAULTS -> n_faults++; answer = RETRY /* committed after the timeout */
       fi
    fi
}

#if defined(FROM_ZERO)
#define may_be_forgotten false
#elif defined(COMPACTED)
#define may_be_forgotten true /* the client chooses old timestamps */
#else
#define may_be_forgotten (expected == NONE)
#endif

#ifdef TIMER
#define must_wait (noted[leader] < batch || leader_is_new || !may_be_forgotten)
#else
#define must_wait (previous == NONE || batch > previous)
#endif

inline decide() {
    if
    :: known & bit_of(batch) -> answer = OK
    :: batch == (expected == NONE -> 0 : expected) -> append()
    :: batch > (expected == NONE -> 0 : expected) ->
       if
       :: must_wait -> entry[c] = batch; note_refusal()
       :: !must_wait && may_be_forgotten -> append()
       :: else -> entry[c] = batch; answer = OUT_OF_ORDER
       fi
    :: else -> answer = OUT_OF_ORDER
    fi
}

proctype connection(byte c) {
    byte batch, previous;
    mtype answer;
end:
    do
    /* The producer sends. A retry never overtakes a request on another connection. */
    :: d_step {
        is_open(c) && !draining && next < BATCHES && next < oldest + WINDOW &&
        n_in_flight[c] < WINDOW && (next == n_created || n_in_flight[c] == all_in_flight) ->
        requests[c] ! next;
        n_in_flight[c]++;
        next++;
        n_created = (next > n_created -> next : n_created)
    }
    /* The node handles a request. */
    :: atomic {
        requests[c] ? batch;
        previous = entry[c];
        entry[c] = NONE;
        if
        :: node_of(c) != leader -> note_refusal()
        :: node_of(c) == leader -> decide()
#ifndef TIMER /* which fails even without damaged batches */
        :: n_faults < FAULTS -> n_faults++; answer = RETRY;
#ifdef KEEP_ENTRY
           entry[c] = previous
#endif
#endif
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
        if
        :: is_open(c) ->
           n_in_flight[c]--;
           oldest = (answer == OK && batch >= oldest -> batch + 1 : oldest);
           draining = draining || answer != OK;
           acknowledged_are_stored = ((bit_of(oldest) - 1) & ~stored) == 0;
           assert(acknowledged_are_stored);
           producer_survives = answer != OUT_OF_ORDER;
           assert(producer_survives)
        :: else
        fi;
        batch = 0; answer = 0
    }
    od
}

init {
    atomic {
#ifdef KNOWN /* the first batch is acknowledged, and the producer never expires */
        stored = 1; known = 1; expected = 1; oldest = 1; next = 1; n_created = 1;
#endif
        run connection(0); run connection(1); run connection(2)
    }
end:
    do
    :: d_step { draining && all_in_flight == 0 -> draining = false; next = oldest }
    :: d_step { leader_is_new -> leader_is_new = false }
    :: d_step { n_faults < FAULTS -> n_faults++; elect() }
    :: d_step { n_faults < FAULTS -> n_faults++; forget_entries() }
    :: d_step {
        n_faults < FAULTS && !reconnected ->
        n_faults++; reconnected = true; n_in_flight[0] = 0; draining = true
    }
#ifndef KNOWN
    /* The producer expires. A batch that is repeated afterwards is appended again, as in Kafka,
     * so no stored batch may still be on its way. */
    :: d_step {
        expected == oldest && all_in_flight == 0 && len(requests[0]) == 0 ->
        known = 0; expected = NONE
    }
#endif
    od
}
