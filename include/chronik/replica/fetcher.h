/* Following a leader: the follower's side of replication streams (replica/feed.h has the frames).
 *
 * A fetcher is one stream to one leader, for all partitions that it leads. A partition that is
 * still below the high watermark after 1.5 times replica.fetch.max.bytes is far behind: it moves to
 * the leader's second stream, which yields to clients, and comes back when it has caught up.
 *
 *   records arrive ─> they are appended, not yet durable; the next ones may be in flight already
 *   or the store has no room ─> they are held, and the leader sends only what fits beside them
 *   the journal write completes ─> end and durable end are reported at once, on the same stream
 *
 * A partition sends a fetch when it starts, and again after an error, a truncation or a new
 * epoch. */
#ifndef CHRONIK_REPLICA_FETCHER_H
#define CHRONIK_REPLICA_FETCHER_H

#include <chronik/base/list.h>
#include <chronik/base/blob.h>
#include <chronik/io/timer.h>
#include <chronik/storage/discard.h>
#include <chronik/storage/backup.h>

struct partition;
struct replicas;
struct fetcher;

enum fetcher_kind { FETCHER_HOT, FETCHER_CATCH_UP, FETCHER_KINDS };

/* How fetchers reach leaders; provided by the broker. */
struct fetcher_transport {
    /* Opens a stream to that node, or closes it. fetcher_opened() and fetcher_closed() follow. */
    void (*want)(void *arg, int32_t leader, enum fetcher_kind kind, bool wanted);

    /* Sends one frame on the open stream: takes the chain over. */
    void (*send)(void *arg, int32_t leader, enum fetcher_kind kind, struct chain *frame);
};

struct truncation;

/* A partition's state as a follower; embedded in struct partition. */
struct following {
    struct list link;        /* in fetcher->partitions, ->stale or ->without_room */
    struct list to_request;  /* in fetcher->to_request: a fetch has to be sent */
    struct list progress;    /* in fetcher->progress: its ends have to be reported */
    struct fetcher *fetcher; /* NULL: follows no leader */
    bool streaming;          /* a fetch was sent, and no response has ended it */
    int64_t requested_in;    /* number of its last fetch; responses to earlier ones are ignored */
    uint64_t behind_bytes;   /* received since it last reached the high watermark */
    bool was_current;        /* it has reached the high watermark since its last fetch */
    bool may_trail;          /* it has since fallen behind on a node that was set aside as slow */
    int64_t seen_end;        /* the leader's end at the previous chunk: struct copy_piece */
    struct truncation *truncation; /* in progress, or NULL */
    struct timer retry;            /* fetches again */
    bool no_room;                  /* waits for room in the store */
    bool is_probing;               /* the disk was full, so the fetch asks for a single batch */
    struct list held;              /* responses that wait for room (fetcher_hold.c) */
    int64_t leader_high_watermark;
    int64_t leader_start; /* the log start offset that a leader has sent last */
    int64_t reported_durable, reported_start;
    int64_t reported_recalled;
    /* The logs match up to this offset, but the leader knows it under `same_epoch`, since
     * compaction has left the leader nothing of the later epochs. */
    int64_t same_end;
    int32_t same_epoch, same_for; /* `same_for`: the leader epoch in which that was found */
    struct discard discard;       /* of the log or its suffix, while in progress */
    int64_t diverges_at;          /* where that suffix begins */
    struct backup_read backup;    /* of records that the leader cannot read */
    int64_t restored_end;         /* offset after the records last restored from backup files */
    /* The leader's purged offset when this log was empty: the log has no record that those
     * tombstones deleted. */
    int64_t purged_when_empty;
};

void following_init(struct following *following, struct loop *loop);

/* Call when the partition is freed; detaches a truncation in progress. */
void following_release(struct following *following);

/* Starts following `p->leader` in `p->leader_epoch`, and stops. */
void fetcher_follow(struct partition *p);
void fetcher_unfollow(struct partition *p);

/* The durable end of a followed partition has moved, or its log start. */
void fetcher_durable_moved(struct partition *p);

/* Reports this node's follower throttle to all leaders. */
void fetchers_throttle_changed(struct replicas *replicas);

/* Call while a large frame of the leader is arriving, or else while a disk write is slow. If the
 * leader's records are delayed by that, an empty progress report tells it that the link works. */
void fetcher_confirm_delay(struct replicas *replicas, int32_t leader, bool is_receiving);

/* Resumes the partitions that waited for room in the store. */
void fetchers_resume(struct replicas *replicas);
void fetchers_release(struct replicas *replicas);

/* Stream events from the broker. fetcher_receive() returns 0, or -EBADMSG: close the stream. */
void fetcher_opened(struct replicas *replicas, int32_t leader, enum fetcher_kind kind);
void fetcher_closed(struct replicas *replicas, int32_t leader, enum fetcher_kind kind);
int fetcher_receive(struct replicas *replicas, int32_t leader, enum fetcher_kind kind,
                    struct bytes frame);

#endif
