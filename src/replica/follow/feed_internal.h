/* What the parts of a feed share (feed.c). */
#ifndef CHRONIK_SRC_REPLICA_FOLLOW_FEED_INTERNAL_H
#define CHRONIK_SRC_REPLICA_FOLLOW_FEED_INTERNAL_H

#include "feed_frame.h"
#include "feed_window.h"

#include <chronik/io/timer.h>
#include <chronik/replica/feed.h>
#include <chronik/replica/throttle.h>
#include <chronik/io/net.h>
#include <chronik/wire/api.h>

enum {
    CHUNKS = 16,                  /* in flight, per partition */
    WINDOW_PER_CHUNK = 128 << 10, /* bytes of the window that allow one more */
    FEED_SHARE = 32 << 10,        /* bytes that a partition may always have in flight */
    FEED_UNSENT_MAX = 8 << 20,    /* the most unsent bytes, if there is enough memory */
    FEED_FRAME_BYTES = 4 << 20,   /* approximate limit of a frame; a follower may ask for less */
    FEED_ANNOUNCE_MS = 20, /* a moved high watermark without records is sent this much later */
};

/* Records that were sent and that the follower has not reported yet. */
struct chunk {
    int64_t next; /* offset after them */
    uint64_t bytes;
    uint64_t sent_ns, in_flight; /* see feed_window_sample() */
};

enum { FEED_THROTTLE_LEADER, FEED_THROTTLE_FOLLOWER, FEED_THROTTLE_MOVES, FEED_THROTTLES };

/* See feed_throttle_prepay(). */
enum feed_prepayment { FEED_NOT_PREPAID, FEED_PREPAYING, FEED_PREPAID };

struct feed_entry {
    struct map_node node; /* in feed->entries */
    struct list dirty;    /* in feed->dirty: there may be something to send; or in feed->held */
    struct list moved;    /* in feed->moved: only high watermark or log start have changed */
    struct feed *feed;
    struct partition_watch watch;
    struct uuid topic_id;
    int32_t index;

    bool wanted;   /* the follower has fetched it, and got no error since */
    bool verified; /* the follower's log is a prefix of the leader's, in this epoch */
    int32_t leader_epoch, last_epoch;
    int64_t offset; /* of what is sent next */
    int64_t begun;  /* where the follower's log ended when it was verified */
    uint32_t max_bytes;
    int64_t sent_high_watermark, sent_log_start;
    int64_t durable_end;      /* reported for this epoch before it was verified; -1: nothing */
    int64_t fetched_start;    /* the follower's local start in its last fetch */
    int64_t log_start;        /* of the follower */
    int64_t recalled;         /* of the follower: see remote_recalled_version() */
    struct isr_ends reported; /* the follower's last report in this epoch; end -1: none */

    struct chunk *chunks; /* in flight, oldest first; NULL until records are sent */
    size_t n_chunks, cap_chunks;
    uint64_t in_flight; /* bytes of them */
    int64_t seen_end;   /* the log end at the previous chunk: see struct copy_piece */

    struct list waiting;     /* in throttles.waiting */
    uint64_t listed_version; /* the throttles.version for which `listed` holds */
    unsigned listed;         /* set of FEED_THROTTLE_*: the topic's lists name the replica */
    unsigned throttled;      /* set of FEED_THROTTLE_*: these apply to the next chunk */
    uint32_t granted;        /* bytes charged for the next chunk; 0: it has no grant */
    enum feed_prepayment prepayment; /* of that grant */

    bool reading, read_ready; /* a read is in flight; has completed and is not sent yet */
    int read_error;
    int64_t purged; /* log_purged_offset() when the read began */
    struct log_read read;
};

struct feed {
    struct replicas *replicas;
    int32_t follower;
    bool catches_up;      /* carries partitions that are far behind: paced */
    int64_t broker_epoch; /* as reported by the follower */
    int32_t n_fetches;    /* the number of the newest fetch */
    uint64_t frame_bytes; /* the follower's limit for one frame */
    uint64_t room;        /* bytes that the follower can hold while its store has no room */
    uint64_t announce_ns;
    const struct feed_transport *transport;
    void *link;         /* NULL: closed */
    struct list closed; /* in replicas->closed_feeds */
    struct map entries;
    struct list dirty, moved;
    struct list held; /* entries that wait for other entries' reads, or for the pace */
    unsigned n_reads;
    uint64_t in_flight; /* bytes, of all partitions */
    uint64_t quiet_ns;  /* the follower's last frame, or the first send after an idle time */
    struct feed_window window;
    struct follower_throttles *throttles;
    uint64_t paced_until_ns; /* see throttle_pace_copy() */
    struct loop_task run, dismantle;
    struct timer announce, pace_timer;
};

/* ---- partitions (feed_entries.c) --------------------------------------------------------------*/

/* NULL: there is none. */
struct feed_entry *feed_find(const struct feed *feed, const struct uuid *topic_id, int32_t index);

/* Returns the entry of a link in partition->watches; NULL if the watch is not an open feed's. */
struct feed_entry *feed_entry_of(struct list *link);

struct feed_entry *feed_add(struct feed *feed, const struct uuid *topic_id, int32_t index);
void feed_remove(struct feed_entry *entry);

/* Returns the partition if this node leads it in the follower's epoch and knows the follower; else
 * NULL and an error. */
struct partition *feed_find_partition(struct feed_entry *entry, enum kafka_error *ret_error);

void feed_run_soon(struct feed *feed);

/* The entry may have something to send. A held entry stays held until it is released. */
void feed_mark_dirty(struct feed_entry *entry);

/* feed_hold() parks an entry until a read ends, the pace allows it, or other entries make progress.
 * feed_release_all() resumes all held entries; feed_release_held() unless the feed waits
 * for its pace. */
void feed_hold(struct feed_entry *entry);
void feed_release_all(struct feed *feed);
void feed_release_held(struct feed *feed);

void feed_forget_read(struct feed_entry *entry);

/* Records up to `next` were sent; the follower has written those up to `end`. */
void feed_note_sent(struct feed_entry *entry, int64_t next, uint64_t bytes);
void feed_note_written(struct feed_entry *entry, int64_t end);

/* Returns the size limit of the entry's next chunk, or 0 if too much is in flight. */
uint32_t feed_allowance(const struct feed_entry *entry);

void feed_forget_chunks(struct feed_entry *entry);

/* ---- responses (feed_send.c) ------------------------------------------------------------------*/

/* A frame that is being built. */
struct feed_writer {
    struct feed *feed;
    struct records_frame frame;
    bool has_last; /* a partition has been put, and is not encoded yet */
    struct uuid last_topic_id;
    struct fetch_response_partition last;
    struct chain last_records;
    size_t bytes;           /* of records */
    size_t throttled_bytes; /* the bytes that count against the follower's throttle */
};

/* Adds a response, which the caller may fill in until the next call. */
struct fetch_response_partition *feed_put(struct feed_writer *w, struct feed_entry *entry,
                                          enum kafka_error error);
void feed_put_state(const struct partition *p, struct feed_entry *entry,
                    struct fetch_response_partition *out);

/* Sends nothing more until the follower fetches again. */
void feed_stop(struct feed_entry *entry);

/* Stops the entry, and sends the error. The entry may be freed. */
void feed_refuse(struct feed_writer *w, struct feed_entry *entry, enum kafka_error error);

/* Callbacks that send new records; changed offsets without records; what the pace has held. */
void feed_run(struct loop_task *task);
void feed_announce(struct timer *timer);
void feed_pace_expired(struct timer *timer);

/* ---- throttles (feed_throttle.c) --------------------------------------------------------------*/

/* Returns the size limit of the entry's next chunk. Returns 0 if the entry has to wait; it is
 * marked dirty when its turn has come. */
uint32_t feed_throttle_admit(struct feed_entry *entry, const struct partition *p);

/* Call for the chunk that ends the log. Returns true if the chunk is so large that it has to wait
 * for its own time at the rate. It is charged now, and must be read again when it is admitted. */
bool feed_throttle_prepay(struct feed_entry *entry, uint64_t bytes);

/* Returns a grant that cannot be used now, unless it is prepaid: saved grants would be a burst. */
void feed_throttle_yield(struct feed_entry *entry);

/* Ends the entry's grant, if it has a grant. `bytes` is what was sent, and may be 0. */
void feed_throttle_settle(struct feed_entry *entry, uint64_t bytes);

/* Applies the throttle fields of a progress frame. */
void feed_throttle_report(struct feed *feed, int64_t rate, int64_t wait_ms);

/* feeds_grant() is the callback of throttles.grant, which feeds_grant_soon() queues. */
void feeds_grant(struct loop_task *task);
void feeds_grant_soon(struct replicas *r);

/* ---- the follower's log (feed_compare.c) ------------------------------------------------------*/

/* Returns true if the follower's log is a prefix of the leader's; its reports count from then on.
 * Otherwise adds a response for the follower. */
bool feed_verify(struct feed_writer *w, struct feed_entry *entry, struct partition *p);

#endif
