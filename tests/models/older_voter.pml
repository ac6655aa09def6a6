/* A Raft group in which voter 0 restarts from an older copy of its disk (docs/decisions/raft.md,
 * "A voter with an older copy of its directory").
 *
 * A log is a set of bits, ENTRIES for each term, so the more up-to-date log is the larger number.
 * A request and its response are one step. Any node can be idle for any time, which stands for
 * pauses, partitions and restarts with a current disk. Voter 1 leads term 0. The copy is made at
 * any moment; changes of the voters are not modelled.
 *
 * The survey, with three voters and with five:
 * holds:
 * holds: -DN=5 -DTERMS=1 -DCANDIDATES=4 -DEARLY_COPY
 *
 * The voter trusts its disk at once, or when its wait has run out:
 * violates committed_survive: -DTRUST -DTERMS=1 -DCANDIDATES=4
 * violates committed_survive: -DEXPIRES -DTERMS=1 -DCANDIDATES=4
 *
 * Simpler rules: the voter follows while it asks; it may vote in the highest term; three reports of
 * four are enough:
 * violates committed_survive: -DFOLLOWS -DTERMS=1 -DCANDIDATES=4
 * violates one_leader: -DVOTES_AGAIN -DTERMS=1
 * violates committed_survive: -DN=5 -DTERMS=1 -DCANDIDATES=4 -DEARLY_COPY -DREPORTS=3
 */
#ifndef N
#define N 3
#endif
#ifndef TERMS
#define TERMS 2 /* after term 0 */
#endif
#ifndef ENTRIES
#define ENTRIES 1 /* (TERMS + 1) * ENTRIES is at most 8 */
#endif
#ifndef CANDIDATES
#define CANDIDATES 255 /* a bit for each voter that may stand */
#endif
#ifndef REPORTS
#define REPORTS (N - 1)
#endif
#define bit_of(n) (1 << (n))
#define count(s) ((s & 1) + (s >> 1 & 1) + (s >> 2 & 1) + (s >> 3 & 1) + (s >> 4 & 1))
#define contains(a, b) (((a) & (b)) == (b))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define own_entries(i) (entries[i] >> (term[i] * ENTRIES))
#define asks(i) ((i) == 0 && asking)
#define reaches_floor(i, l) ((i) != 0 || (l) >= floor_log)
#ifdef FOLLOWS
#define follows(i) true
#else
#define follows(i) (!asks(i))
#endif

mtype = { FOLLOWER, CANDIDATE, LEADER };

byte term[N], entries[N];
bool voted[N] = true;
mtype role[N] = FOLLOWER;
byte support[N]; /* the votes of a candidate; the voters that have a leader's last entry */

/* Voter 0. `fresh` has the leaders whose last entry is newer than the restart. */
byte copy_term, copy_entries, reported, fresh, floor_term, floor_log;
bool copy_voted = true, asking;

byte committed, led = 1;
bool committed_survive = true, one_leader = true;

inline become_follower(n, t) {
    voted[n] = voted[n] && term[n] == t;
    term[n] = t; role[n] = FOLLOWER; support[n] = 0; fresh = fresh & ~bit_of(n)
}

inline end_asking() {
    term[0] = max(term[0], floor_term);
#ifdef VOTES_AGAIN
    voted[0] = false;
#else
    voted[0] = voted[0] || term[0] == floor_term;
#endif
    asking = false; reported = 0; fresh = 0; floor_term = 0
}

/* The steps of voter i with voter j. */
proctype pair(byte i, j) {
end:
    do
    :: d_step { term[i] > term[j] && !asks(i) && !asks(j) -> become_follower(j, term[i]) }
    :: d_step {
        role[i] == CANDIDATE && term[j] == term[i] && !voted[j] && entries[i] >= entries[j] &&
            !asks(j) && reaches_floor(j, entries[i]) ->
        voted[j] = true; support[i] = support[i] | bit_of(j);
        if
        :: count(support[i]) > N / 2 ->
            one_leader = !(led & bit_of(term[i]));
            assert(one_leader);
            led = led | bit_of(term[i]); role[i] = LEADER; support[i] = 0
        :: else
        fi
    }
    :: d_step {
        role[i] == LEADER && own_entries(i) != 0 && term[j] <= term[i] && follows(j) ->
        become_follower(j, term[i]);
        entries[j] = entries[i]; support[i] = support[i] | bit_of(j);
        if
        :: count(support[i]) > N / 2 ->
            committed_survive = contains(entries[i], committed) || contains(committed, entries[i]);
            assert(committed_survive);
            committed = committed | entries[i]
        :: else
        fi
    }
    od
}

proctype voter(byte i) {
end:
    do
    :: d_step {
        (CANDIDATES & bit_of(i)) && term[i] < TERMS && !asks(i) && reaches_floor(i, entries[i]) ->
        term[i]++; voted[i] = true; role[i] = CANDIDATE; support[i] = bit_of(i);
        fresh = fresh & ~bit_of(i)
    }
    :: d_step {
        role[i] == LEADER && own_entries(i) + 1 < bit_of(ENTRIES) ->
        entries[i] = entries[i] | (own_entries(i) + 1) << (term[i] * ENTRIES);
        support[i] = bit_of(i); fresh = fresh | reported & bit_of(i)
    }
    :: d_step {
        asking && i != 0 && !(reported & bit_of(i)) ->
        reported = reported | bit_of(i);
        floor_term = max(floor_term, term[i]); floor_log = max(floor_log, entries[i]);
        if
        :: count(reported) == REPORTS -> end_asking()
        :: else
        fi
    }
    :: d_step {
        (fresh & bit_of(i)) && count(support[i]) > N / 2 ->
        floor_term = term[i]; floor_log = entries[i]; end_asking()
    }
    od
}

init {
    byte k;
    atomic {
        role[1] = LEADER;
        for (k : 0 .. N * N - 1) {
            if
            :: k / N == k % N -> run voter(k / N)
            :: else -> run pair(k / N, k % N)
            fi
        }
    }
#ifndef EARLY_COPY
    d_step { copy_term = term[0]; copy_voted = voted[0]; copy_entries = entries[0] }
#endif
    d_step {
        become_follower(0, copy_term);
        voted[0] = copy_voted; entries[0] = copy_entries;
        copy_term = 0; copy_voted = false; copy_entries = 0;
#ifndef TRUST
        asking = true
#endif
    }
#ifdef EXPIRES
end:
    d_step { reported != 0 -> asking = false; reported = 0; fresh = 0; floor_log = 0 }
#endif
}
