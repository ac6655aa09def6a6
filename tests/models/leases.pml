/* A partition leader, its lease, and two controllers in succession (docs/develop/durability.md,
 * "Leases"). All clocks have the same rate, and each variable of time counts the ticks that remain.
 *
 * Any frame may be lost or delayed without limit, so Raft's frames may be lost while lease frames
 * pass. The leader applies entries at any time, or never. Controller 0 never learns that it was
 * deposed. A firewall may refuse connections at any time, and the leader may be killed. Raft itself
 * and planned changes of the leader are not modelled.
 *
 * The rule of the broker, and the proof that it lets the leader serve through an election and
 * replaces a killed leader within its session:
 * holds:
 * violates election_interrupts: -DPROBE_ELECTION
 * violates failover_waits: -DPROBE_FAILOVER
 *
 * A lease of a fixed length is granted to any unfenced node, and a refusal counts as an exit. The
 * node serves while it has such a lease, or while it hears a controller:
 * violates one_leader_serves: -DIGNORE_SILENCE -DIGNORE_MAJORITY -DIGNORE_PROPOSAL -DTRUST_REFUSAL
 * violates metadata_is_recent: -DSERVE_ON_CONTACT
 *
 * Each part of the rule is needed:
 * violates one_leader_serves: -DIGNORE_SILENCE
 * violates one_leader_serves: -DIGNORE_MAJORITY
 * violates one_leader_serves: -DIGNORE_PROPOSAL
 * violates one_leader_serves: -DTRUST_REFUSAL
 */
#ifndef SESSION
#define SESSION 2
#endif
#define least(a, b) ((a) < (b) -> (a) : (b))
#define count_down(t) t = (t > 0 -> t - 1 : 0)

/* The metadata. Entry 1 changes a setting, and entry 2 fences the leader and names a successor. */
#define FENCED 2
byte committed, applied;
byte grace = SESSION; /* until the node must have applied entry 1 */

/* The controllers. */
bit current;
byte known[2];             /* the last entry that each controller has committed */
byte session[2] = SESSION; /* until the leader counts as silent */
byte confirmed[2];         /* until a session after the last confirmation by a majority */
bool proposed[2];          /* entry 2 */

/* The leader, with one request or grant at a time. */
mtype = { IDLE, ASKED, GRANTED };
mtype exchange = IDLE;
byte age, duration, needed, lease;
bool is_dead;

bool one_leader_serves = true, metadata_is_recent = true;
bool election_interrupts = true, failover_waits = true;

#define serves (!is_dead && lease > 0 && applied < FENCED)
#ifdef TRUST_REFUSAL
#define seems_dead true
#else
#define seems_dead is_dead /* only the end of the process causes both a FIN and a refusal */
#endif

inline end_exchange() {
    exchange = IDLE; age = 0; duration = 0; needed = 0
}

inline grant(c) {
    exchange = GRANTED;
    duration = SESSION;
    needed = known[c];
#ifndef IGNORE_SILENCE
    duration = least(duration, session[c]);
#endif
#ifndef IGNORE_MAJORITY
    duration = least(duration, confirmed[c]);
#endif
#ifndef IGNORE_PROPOSAL
    needed = (proposed[c] -> FENCED : needed);
#endif
}

active proctype cluster() {
    do
    :: d_step {
#ifndef SERVE_ON_CONTACT /* which violates both properties */
        one_leader_serves = !(serves && committed == FENCED);
        assert(one_leader_serves);
#endif
        metadata_is_recent = !(serves && applied == 0 && grace == 0);
        assert(metadata_is_recent);
#ifdef PROBE_ELECTION
        election_interrupts = !(serves && current == 1 && confirmed[1] == 0);
        assert(election_interrupts);
#endif
#ifdef PROBE_FAILOVER
        failover_waits = !(committed == FENCED && lease == SESSION && applied < FENCED);
        assert(failover_waits);
#endif
    }
    /* A tick. */
    :: d_step {
        count_down(lease);
        count_down(session[0]); count_down(confirmed[0]);
        if
        :: current == 1 -> count_down(session[1]); count_down(confirmed[1])
        :: else
        fi;
        grace = (committed > 0 && grace > 0 -> grace - 1 : grace);
        age = (exchange != IDLE -> least(age + 1, SESSION) : 0)
    }
    /* The leader. */
    :: d_step { !is_dead && exchange == IDLE -> exchange = ASKED }
    :: d_step { exchange != IDLE -> end_exchange() }
    :: d_step {
        exchange == GRANTED && applied >= needed ->
        lease = (duration > age + lease -> duration - age : lease);
        end_exchange()
    }
    :: d_step { applied < committed -> applied++ }
    :: d_step { !is_dead -> is_dead = true }
#ifdef SERVE_ON_CONTACT
    :: lease = SESSION
#endif
    /* The controllers. A majority confirms only the current controller. */
    :: session[0] = SESSION
    :: session[1] = SESSION
    :: confirmed[current] = SESSION
    :: d_step { exchange == ASKED -> grant(0) }
    :: d_step { exchange == ASKED && current == 1 -> grant(1) }
    :: d_step { committed == 0 -> committed = 1; known[current] = 1 }
    :: d_step { session[current] == 0 || seems_dead -> proposed[current] = true }
    :: d_step { proposed[current] -> committed = FENCED; known[current] = FENCED }
    /* An election, which drops or commits the proposal of controller 0. */
    :: d_step { current == 0 -> current = 1; known[1] = committed }
    :: d_step { current == 0 && proposed[0] -> current = 1; committed = FENCED; known[1] = FENCED }
    od
}
