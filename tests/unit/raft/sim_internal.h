/* The inside of the simulator of Raft groups (sim.h): what it keeps of each server and of the
 * truth. sim.c makes things happen, sim_reconfig.c sees to it that enough servers vote, sim_check.c
 * looks whether all that may be. */
#ifndef CHRONIK_TESTS_UNIT_RAFT_SIM_INTERNAL_H
#define CHRONIK_TESTS_UNIT_RAFT_SIM_INTERNAL_H

#include "sim.h"

#include <chronik/base/heap.h>
#include <chronik/base/list.h>
#include <chronik/base/map.h>

enum { SERVERS_MAX = 8, TERMS_MAX = 20000, INDEXES_MAX = 60000, PAIRS = 1 << 17 };

struct entry {
    uint64_t term;
    enum raft_entry_kind kind;
    struct blob *data;
};

struct log {
    struct entry *entries;
    size_t n, cap;
    uint64_t first;
};

struct snapshot {
    uint64_t index, term, members_index;
    struct buf members, data;
};

enum write_kind { WRITE_VOTE, WRITE_LOG, WRITE_SNAPSHOT, WRITE_INSTALL };

struct write {
    struct list link;
    enum write_kind kind;
    uint64_t ticket, due_ms;
    uint64_t term, vote;
    struct log log;
    struct snapshot snapshot;
    uint64_t keep_from;
};

struct disk {
    uint64_t term, vote;
    struct snapshot snapshot;
    struct log log;
    struct list writes; /* one after the other */
    uint64_t busy_until_ms;
};

struct server {
    struct sim *sim;
    unsigned slot; /* in sim->servers */
    uint64_t id;   /* of this disk: the slot, and above 32 bits how many were made before */
    char name[24];
    unsigned rack;            /* 0: not known */
    bool unwanted, preferred; /* to vote */
    struct raft_node *node;   /* NULL: down */
    unsigned life;
    struct disk disk;
    struct raft_promises token;
    struct log log;         /* what the replica has asked to be written: its own log */
    uint64_t log_base_term; /* of the entry before log.first; 0: unknown */
    void *machine;
    bool members_may_differ; /* from those of its log: not looked at since that changed */
    uint64_t applied, committed, term, vote;
    uint64_t led_term; /* in which it was seen to lead */
    uint64_t led_since_ms;
    uint64_t heard_ms[SERVERS_MAX + 1]; /* when a frame of each other one came */
    uint64_t away_until_ms;             /* down: it does not start before */
    struct {
        uint64_t id, term, vote;
    } cast; /* the vote that its disk had last, whatever became of the disk */
    uint64_t deadline_ms;
    bool starting;
};

enum event_kind { EVENT_FRAME, EVENT_DISK, EVENT_CLIENT, EVENT_NEMESIS, EVENT_ADMIN };

struct event {
    struct heap_node node;
    enum event_kind kind;
    unsigned to, from; /* slots of servers */
    uint64_t to_id, from_id;
    unsigned life; /* of the server, for the disk */
    uint64_t connection;
    struct buf frame;
};

struct pair {
    uint64_t index, term, term_before, hash;
};

/* Voters of a set that was proposed. */
struct ballot {
    uint64_t ids[SERVERS_MAX];
    unsigned n;
};

enum { BALLOTS_MAX = 32 };

struct sim {
    const struct sim_options *options;
    struct sim_counts *counts;
    struct prng prng;
    uint64_t now_ms, end_ms, calm_ms;
    struct heap events;
    struct server servers[SERVERS_MAX + 1];
    unsigned n_servers;
    uint64_t made; /* servers, since the beginning */
    bool blocked[SERVERS_MAX + 1][SERVERS_MAX + 1];
    uint64_t connection[SERVERS_MAX + 1][SERVERS_MAX + 1];
    uint64_t link_ms[SERVERS_MAX + 1][SERVERS_MAX + 1];
    uint64_t commands;
    char *why;

    /* Reconfiguration: every set that a server may still use, and what was committed when a server
     * was added. */
    struct ballot ballots[BALLOTS_MAX];
    unsigned n_ballots;
    uint64_t committed_at_add[SERVERS_MAX + 1];

    /* The truth, as far as any server has shown it. */
    uint64_t *leader_of_term;
    struct committed {
        uint64_t term, hash, seen_in_term;
    } * committed;
    uint64_t *state_at;
    uint64_t committed_last;
    struct pair *pairs;
};

/* For printf("%llu"). */
#define U(n) ((unsigned long long)(n))

static inline unsigned slot_of(uint64_t id)
{
    return (unsigned)(id & UINT32_MAX);
}

/* ---- logs -------------------------------------------------------------------------------------*/

static inline uint64_t log_last(const struct log *log)
{
    return log->first + log->n - 1;
}

static inline const struct entry *log_find(const struct log *log, uint64_t index)
{
    bool here = index >= log->first && index - log->first < log->n;
    return here ? &log->entries[index - log->first] : NULL;
}

/* ---- what happens (sim.c) ---------------------------------------------------------------------*/

uint64_t between(struct sim *sim, uint64_t low, uint64_t high);
bool percent(struct sim *sim, unsigned n);
void crash(struct server *s);

/* An empty disk in a server's place is another server, which knows nothing. */
void renew(struct server *s);

/* Whether the leader accepted the change. */
bool propose(struct server *leader, const struct raft_member *members, size_t n);

void transfer_to(struct server *leader, uint64_t id);

size_t find_member(const struct raft_member *members, size_t n, uint64_t id);

/* No server answers for that id any more: its disk was lost. */
bool is_dead(const struct sim *sim, uint64_t id);

/* Where the last set of servers is in a leader's log; one below its beginning: in the snapshot. */
uint64_t last_members(const struct server *leader);

/* Does every server of the set have that set durably? Then it can do without one of them, and
 * without all others. */
bool is_settled(const struct server *leader, const struct raft_member *members, size_t n);

/* ---- reconfiguration (sim_reconfig.c) ---------------------------------------------------------*/

/* Other racks and other wishes, of which enough servers are left out that can vote. */
void draw_wishes(struct sim *sim);

/* One look of a leader at the set of servers: it takes at most one step. */
void keep_voters(struct server *leader);

/* Returns true if the wanted number of live servers vote, and no other should instead. */
bool voters_are_kept(struct server *leader);

/* ---- checks (sim_check.c) ----------------------------------------------------------------*/

/* Ends the run: the first reason counts. */
void violated(struct sim *sim, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* A server has a new entry at the end of its log. */
void check_new_entry(struct server *s, uint64_t index, uint64_t term_before);

/* A server has a vote on its disk. */
void check_vote(struct server *s);

/* A server has applied an entry, or restored a snapshot. */
void check_state(struct server *s);

/* Everything that must hold of a server at any time. */
void check_server(struct server *s);

/* After the calm part of a run: something was committed, and all members have followed. */
void check_progress(struct sim *sim, const struct server *leader, uint64_t committed_before);

#endif
