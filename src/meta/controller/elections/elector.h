/* The elector chooses the leader and the in-sync set of a partition when brokers come and go.
 *
 * It runs on the controller only, and reads the applied image and what controller_elector() tells
 * it about the nodes. Its changes are conditional on the leader epoch and partition epoch that it
 * saw. The order of an election (KIP-966; rules 16 and 17 of docs/develop/durability.md):
 *
 *   1. the current leader, if it is in sync and serves
 *   2. the first replica, in order of preference, that is in sync and serves
 *   3. when the in-sync set is empty: an eligible replica that serves. A replica whose process has
 *      run since it left the ISR leads at once. Otherwise the longest log wins, when all eligible
 *      replicas have reported or, after a grace period, if that log is proven to be complete
 *   4. none; or, if the topic allows it or an operator asks, an unclean election of any serving
 *      replica: the one with the longest log, if the brokers have reported that by then
 *
 * A restarted broker may have an older copy of its disk. At most one replica is assumed to, so a
 * log is proven if it reaches the end that another eligible replica, or the leader, has reported
 * since the last commit, both in offset and in epoch. A clean restart is a proof too. Without a
 * proof the election waits indefinitely. A log that ends in a void epoch is an older copy, and
 * loses against any other log (rule 31).
 *
 * After an unsafe recovery of the metadata, or the loss of an only copy, a partition is undecided
 * (IMAGE_UNDECIDED): the election waits without a limit for all eligible replicas, on whichever
 * broker, and the longest log wins.
 *
 * meta/leader_racks.h defines the order of preference. A resting broker (meta/duty.h) comes last in
 * each of these steps.
 *
 * A replica that leaves the in-sync set while that is smaller than min.insync.replicas becomes
 * eligible, since it has all acknowledged records.
 *
 * No event removes a replica from the in-sync set while that replica may still serve as the former
 * leader (elector_isr.c). */
#ifndef CHRONIK_SRC_META_CONTROLLER_ELECTIONS_ELECTOR_H
#define CHRONIK_SRC_META_CONTROLLER_ELECTIONS_ELECTOR_H

#include "handovers.h"

#include <chronik/base/arena.h>
#include <chronik/meta/command.h>
#include <chronik/meta/config.h>
#include <chronik/meta/image.h>

/* Some replicas of a partition. */
struct elector_set {
    int32_t ids[IMAGE_REPLICAS_MAX];
    unsigned n;
};

/* A set of brokers of any size. */
struct elector_brokers {
    int32_t *ids;
    size_t n, cap;
};

/* The durable end of a log as its broker has reported it; from a leader, the high watermark. */
struct log_end {
    struct uuid topic_id;
    int32_t partition, last_epoch;
    int64_t offset;
    int32_t leader_epoch; /* of the partition, when that was reported */
    int64_t led_at;       /* Raft index at which a leader's report arrived; otherwise 0 */
    int32_t record_epoch; /* of the last record below `offset`; -1: unknown */
    int64_t start;
};

/* The log ends that a broker has reported in one broker epoch, sorted by topic and partition. */
struct log_ends {
    int32_t broker;
    int64_t epoch;
    struct log_end *items;
    size_t n;
    /* The earlier broker epoch since which all restarts were clean; 0 if none is known. */
    int64_t clean_since;
};

int log_end_compare(const void *a, const void *b);

/* The index of a broker's image, as it reports it. */
struct elector_applied {
    int32_t broker;
    uint64_t index;
};

/* Partitions that stay without a leader until certain brokers report, or an operator decides. */
struct elector_stall {
    size_t n_partitions, n_topics;
    const struct image_topic *last; /* the last topic that was counted */
    struct text topics;             /* names of the first topics */
    struct elector_brokers brokers;
};

/* What becomes of a broker's log directory in an event; later values are worse. */
enum directory_fate {
    DIRECTORY_ONLINE,
    DIRECTORY_OFFLINE, /* its replicas do not serve, but have all that they had */
    DIRECTORY_DAMAGED, /* they may lack acknowledged records */
    DIRECTORY_OLDER,   /* an older copy has taken its place */
    DIRECTORY_LOST,    /* they are made anew in other directories */
};

/* The fates of the directories that a broker has in the image, in their order. */
struct elector_directories {
    const struct image_broker *broker; /* NULL: no directory changes */
    const enum directory_fate *fates;
    bool assigns; /* it has several, or had, so the metadata names the one of each replica */
};

/* Where a scan of all partitions begins. It goes round, so any value is valid. */
struct elector_cursor {
    size_t topic;
    int32_t partition;
};

/* What the changes of an elector leave to be done. */
struct elector_outcome {
    bool awaits_ends;           /* an election waits for reports of log ends */
    bool awaits_former_leader;  /* a replica stays in an ISR until it knows its successor */
    bool is_partial;            /* an event has ended at the limit */
    struct elector_stall stall; /* elections that still wait after the grace period */
};

/* Collects the partition changes of one decision. */
struct elector {
    /* What the controller knows. */
    const struct image *image;
    struct topic_config defaults;    /* for topics without their own settings */
    int32_t up;                      /* a broker that counts as serving from now on; -1: none */
    struct elector_brokers down;     /* count as not serving, whatever the image says */
    struct elector_brokers resting;  /* lead only if no other replica can */
    struct elector_applied *applied; /* of brokers that report it; others count as up to date */
    size_t n_applied, applied_cap;
    const struct log_ends *ends;
    size_t n_ends;
    bool ends_timed_out; /* the grace period for missing reports is over */

    /* With a limit, an event ends after so many changes. It is repeated from the cursor once they
     * are applied. */
    size_t limit; /* 0: none */
    struct elector_cursor cursor;

    /* The results. */
    struct arena *arena;
    struct command_change_partitions_change *changes;
    size_t n, cap;
    struct elector_outcome outcome;
};

/* `layers` must not include a topic's settings. */
void elector_init(struct elector *e, const struct image *image, struct arena *arena,
                  const struct config_layers *layers);
void elector_release(struct elector *e);

/* Call these before an event, to add what is known about brokers beyond the image. */
void elector_take_down(struct elector *e, int32_t broker);
void elector_rest(struct elector *e, int32_t broker);
void elector_applied(struct elector *e, int32_t broker, uint64_t index);

/* Every broker that was taken down is fenced: it leaves all in-sync sets, and its partitions get
 * other leaders. */
void elector_fence(struct elector *e);

struct elector_restart {
    int32_t broker;
    bool is_proven;    /* its recovery has found nothing missing (rule 17), except in `damaged` */
    bool is_lost;      /* it has lost its directory, or was removed */
    bool accepts_loss; /* data that only this broker had is given up */
    const struct log_end *damaged; /* sorted */
    size_t n_damaged;
    struct elector_directories directories; /* replicas in damaged and lost ones are not proven */
};

/* A broker registers a new incarnation. Where records may be missing, it is no longer in sync or
 * eligible. A partition with no other complete replica stays without a leader, unless the loss is
 * accepted: then another replica leads, or else this broker. */
void elector_restart(struct elector *e, const struct elector_restart *restart);

/* Restarted replicas whose logs end below their leader's high watermark are no longer eligible. */
void elector_drop_outdated(struct elector *e);

/* Directories of a serving broker go offline or come back, as `directories` says. Replicas in
 * offline ones are treated as those of a fenced broker. */
void elector_change_directories(struct elector *e, const struct elector_directories *directories);

/* Assigns a broker's replica to one of its directories. The partition epoch rises in any case; so
 * does the leader epoch if the replica was in another directory, since its log is another one.
 * With `is_empty` that log has no records, and the replica is no longer eligible. */
void elector_assign(struct elector *e, const struct image_topic *topic, int32_t partition,
                    const struct image_broker *broker, const struct image_directory *directory,
                    bool is_empty);

/* A serving broker has found its log of this partition damaged. If another replica is in sync, or
 * failing that eligible, the partition drops the damaged one and begins a new leader epoch. */
void elector_damaged(struct elector *e, const struct image_topic *topic, int32_t partition,
                     int32_t broker);

/* A broker serves from now on: partitions without a leader may get one. */
void elector_unfence(struct elector *e, int32_t broker);

void elector_elect_leaderless(struct elector *e);

/* min.insync.replicas becomes at least `min_isr`, for one topic or, if `topic` is null, for the
 * topics without their own value. Clears the eligible replicas of each partition whose ISR may then
 * acknowledge records without them. */
void elector_review_eligible(struct elector *e, struct text topic, int32_t min_isr);

/* A broker is about to stop: other replicas take over where they can. */
void elector_stop(struct elector *e, int32_t broker);

/* Impaired brokers hand over their leaderships, and leave the ISRs that can spare them. A former
 * leader leaves when it has learned of its successor. */
void elector_relieve(struct elector *e);

/* Gives partitions back to their preferred leaders where these are in sync, or else to a replica in
 * a better leader rack than the leader's; at most `max` changes. It skips the partitions in
 * `handovers`, which may be NULL. */
void elector_balance(struct elector *e, const struct handovers *handovers, size_t max);

/* Moves leadership away from resting brokers where another replica can lead; at most `max`
 * changes. */
void elector_evacuate_leaders(struct elector *e, size_t max);

struct elector_isr {
    const int32_t *members;
    int32_t n_members;
    const int32_t *informed; /* other replicas that have fetched in the current leader epoch */
    int32_t n_informed;
    int8_t recovery;
    int32_t n_void_epochs; /* before the current epoch, which no member has (rule 31) */
};

/* Applies a leader's new in-sync set, which has been validated. The partition epoch rises even if
 * the set is unchanged, so that none of the leader's earlier proposals can be applied afterwards. A
 * leader that is shutting down steps down for a replica that has just come in sync. */
void elector_set_isr(struct elector *e, const struct image_topic *topic, int32_t partition,
                     const struct elector_isr *isr);

enum move_origin { MOVE_BY_OPERATOR, MOVE_BY_CONTROLLER };

/* Reassigns a partition to these replicas, the preferred leader first (KIP-455). New replicas are
 * added at once. The others are removed when all new ones, and enough of the remaining ones, are in
 * sync. A departing leader hands over first, and is removed when it has learned of that. */
void elector_reassign(struct elector *e, const struct image_topic *topic, int32_t partition,
                      const int32_t *replicas, int32_t n, enum move_origin origin);

/* Finishes a move that waited for something other than its new replicas, if that is possible
 * now. */
void elector_finish_move(struct elector *e, const struct image_topic *topic, int32_t partition);

/* Returns true if enough replicas are in sync to acknowledge writes with acks=all. */
bool elector_acknowledges(const struct elector *e, const struct image_topic *topic,
                          int32_t partition);

/* Cancels a reassignment. Returns NO_REASSIGNMENT_IN_PROGRESS, or INVALID_REPLICA_ASSIGNMENT if
 * none of the original replicas could lead. */
enum kafka_error elector_cancel_move(struct elector *e, const struct image_topic *topic,
                                     int32_t partition);

/* Makes `successor` the leader, if it is in the ISR, serves and does not rest. */
void elector_hand_over(struct elector *e, const struct image_topic *topic, int32_t partition,
                       int32_t successor);

enum election { ELECT_PREFERRED = 0, ELECT_UNCLEAN = 1 };

/* Runs a requested election in one partition. */
enum kafka_error elector_elect(struct elector *e, const struct image_topic *topic,
                               int32_t partition, enum election election);

/* All changes as one command. */
struct command_change_partitions elector_command(const struct elector *e);

#endif
