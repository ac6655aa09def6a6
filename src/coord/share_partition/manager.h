/* The share partitions that this node leads, and the sessions that read them.
 *
 *     connection ──< session ──< entry >── share partition ── partition, log
 *                       │                        │
 *                    request              share coordinator
 *
 * Neither side calls into the other's work: a share partition wakes an entry or completes a commit,
 * which queues the request's task; a request changes records, and queues the partition's task. */
#ifndef CHRONIK_SRC_COORD_SHARE_PARTITION_MANAGER_H
#define CHRONIK_SRC_COORD_SHARE_PARTITION_MANAGER_H

#include "in_flight.h"

#include <chronik/coord/coord.h>

struct share_manager {
    struct coord *coord;
    struct loop *loop;
    struct account *account;
    uint64_t seed;
    struct map sessions, partitions;
    struct slots slots; /* of the sessions */
    uint32_t last_owner;
    struct list refused; /* struct share_request: their error is delayed until a session closes */
    struct list closing; /* struct share_session: releasing their records */
    struct loop_task close;
    struct list read_aheads; /* struct read_ahead from disk, oldest first */
    uint64_t read_ahead_bytes;
    struct diag_limit dead_letter_log, backoff_log;
};

/* A group's settings as of one state of the metadata. */
struct share_settings {
    struct share_config config;
    const struct image *image;
    uint64_t index;
};

/* Resolves the settings again if the metadata has changed. Returns true if it had. */
bool share_settings_refresh(struct share_settings *settings, const struct coord *coord,
                            struct text group_id);

/* ---- share partitions -------------------------------------------------------------------------*/

/* The batches of the last read, from which several requests may be served. */
struct read_ahead {
    struct list link; /* in manager->read_aheads */
    struct log_read read;
    bool reading, committed;
    uint32_t forgotten;       /* partition_aborted_forgotten() when the read began */
    uint32_t reserved;        /* bytes of response memory while `reading` */
    struct batch_span *spans; /* of `n` batches, all that the log has from read.offset on */
    struct slice *slices;     /* their bytes, in read.batches */
    size_t n, spans_cap, slices_cap;
    uint64_t bytes;        /* counted in manager->read_ahead_bytes */
    uint64_t record_bytes; /* on average, to size the next read */
};

enum share_phase {
    SHARE_UNLOADED,
    SHARE_LOADING,   /* the coordinator is asked, or the log searched for the start offset */
    SHARE_RESETTING, /* the first start offset is written */
    SHARE_ACTIVE,
};

struct share_partition {
    struct map_node node;
    struct share_manager *manager;
    struct share_key key;
    struct account_owner memory;
    size_t n_entries; /* it is freed when unloaded and without entries */
    struct share_settings settings;

    unsigned phase;               /* enum share_phase */
    struct partition_watch watch; /* started unless unloaded */
    int32_t leader_epoch, state_epoch;
    struct in_flight records;
    struct timer locks;
    uint64_t locks_ns; /* when it fires: no later than the earliest deadline */
    struct log_find find;
    struct read_ahead ahead;

    struct timer delays; /* a delay ends, or the delay clock has to be written */
    int64_t clock_ms;    /* the delay clock (struct share_state) at `loaded_ns` */
    uint64_t loaded_ns;
    uint64_t written_ns; /* when the last write began; 0: there was none, or it failed */

    struct loop_task advance;
    struct timer pause;     /* after a failure: nothing is loaded, read or written until it fires */
    enum kafka_error error; /* for fetches during the pause */

    struct coord_call report; /* to the group's coordinator: there is no state */
    struct share_state_call call;
    struct list uncommitted, committing; /* struct share_result: of the next write, of this one */
    struct list waiters;                 /* struct share_entry: wait for records, in order */
    struct list readers;                 /* struct share_entry: wait for `ahead` */

    struct dead_letters *dead_letters; /* on their way; NULL: none */
    uint64_t dead_letters_total;
};

struct share_partition *share_partition_find(const struct share_manager *manager,
                                             const struct share_key *key);

/* Returns a new, unloaded share partition. */
struct share_partition *share_partition_new(struct share_manager *manager,
                                            const struct share_key *key);

/* Forgets the state, as a former leader does. Acknowledgements under way get the error. */
void share_partition_unload(struct share_partition *sp, enum kafka_error error);

/* Frees an unloaded share partition. */
void share_partition_free(struct share_partition *sp);

/* Queues the task that writes changes, wakes the next waiter and frees what is unused. */
void share_partition_changed(struct share_partition *sp);

/* Stops work for a moment; fetches get the error meanwhile, or wait if it is KAFKA_NONE. */
void share_partition_pause(struct share_partition *sp, enum kafka_error error);

/* Returns the group's current settings, and applies them and the time to `records`. */
const struct share_config *share_partition_config(struct share_partition *sp);

/* Begins to load the state from the coordinator if necessary. This node leads `p`. */
void share_partition_load(struct share_partition *sp, struct partition *p);

/* Returns the log, or NULL if this node no longer leads: the state is about to be unloaded. */
struct log *share_partition_log(const struct share_partition *sp);

/* Returns the offset of the next record to acquire, or -1 if there is none now. */
int64_t share_partition_next(struct share_partition *sp);

/* Returns the deadline of a lock that begins now, and sets the timer for it. */
uint64_t share_partition_lock(struct share_partition *sp);

/* Wakes all entries in the list. */
void share_entries_wake(struct list *entries);

/* Returns the index in `sp->ahead` of the batch that has the offset or follows it, after a read of
 * about `n_records` if necessary. Returns -1 if that read goes on, or has paused the partition. */
ptrdiff_t read_ahead_seek(struct share_partition *sp, int64_t offset, int64_t n_records);

/* Drops the batches unless they came from disk and have records that were never delivered. */
void read_ahead_trim(struct share_partition *sp);

/* Drops the batches, and cancels a read. */
void read_ahead_drop(struct share_partition *sp);

/* Copies retried records out of their batches, for one visit of a partition. Zero-initialised is
 * valid. */
struct excerpts {
    struct codec_scratch codec;
    struct buf batch;
    size_t scanned_bytes;
};

/* Returns a batch with only the records of `runs`, of which the first overlaps the batch `whole`.
 * The result is valid until the next call, and empty if the whole batch should be sent. */
struct bytes excerpts_make(struct excerpts *e, struct bytes whole, const struct run *runs,
                           size_t n);

/* Also charges the work to the loop's turn. */
void excerpts_release(struct excerpts *e, struct loop *loop);

/* Sends the next ARCHIVING records to the dead-letter queue, unless some are on their way. */
void dead_letters_send(struct share_partition *sp);
void dead_letters_cancel(struct share_partition *sp);

/* ---- sessions ---------------------------------------------------------------------------------*/

struct share_session {
    struct map_node node;
    struct list link; /* in the connection's list, or in manager->closing */
    struct share_manager *manager;
    struct text group_id, member_id;
    struct account_owner memory;
    uint64_t used_ns;       /* the end of its last request */
    struct slot_entry slot; /* in manager->slots, until the session is closed */
    uint32_t owner;         /* of its locks */
    int32_t epoch;          /* of the next request */
    struct share_settings settings;
    struct map entries; /* the one that delivered longest ago comes first */
    struct share_request *request;
};

/* A share partition that a session reads, or may have locks in. */
struct share_entry {
    struct map_node node;
    struct share_session *session;
    struct share_partition *partition;
    bool fetches;
    bool has_turn;               /* woken as a waiter */
    struct list link;            /* in request->ready, or the partition's waiters or readers */
    struct share_result *result; /* in the session's request; NULL: none yet */
};

/* Returns the session that the request's epoch names or opens, which may still have an older
 * request. Otherwise NULL, and sets the request's error. */
struct share_session *share_session_get(struct share_manager *manager,
                                        struct share_request *request);

/* Fails the session's request, and releases its records in this and later turns. */
void share_session_close(struct share_session *session);

/* Returns the session's entry; with `adds`, a new one if there is memory for it. Else NULL. */
struct share_entry *share_session_entry(struct share_session *session, const struct uuid *topic_id,
                                        int32_t partition, bool adds);

/* Releases the records that the session has in the partition. The entry has no result. */
void share_entry_free(struct share_entry *entry);

/* Takes the session from its request, which completes with the error. */
void share_request_fail(struct share_request *request, enum kafka_error error);

/* Has the entry's request visit it; the entry is in no list. */
void share_entry_wake(struct share_entry *entry);

/* The result's acknowledgements are committed, or have failed. */
void share_result_committed(struct share_result *result, enum kafka_error error);

#endif
