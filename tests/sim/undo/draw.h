/* One draw of the property that main.c states: a topic, a mistake, running clients, a disk level
 * and faults. The operator then follows docs/operate/kept.md. */
#ifndef CHRONIK_TESTS_SIM_UNDO_DRAW_H
#define CHRONIK_TESTS_SIM_UNDO_DRAW_H

#include "../scripted/scripted.h"

#define DRAW_TOPIC  "orders"
#define DRAW_OTHERS "others" /* the topic that must never be refused a write */

/* Each value of the topic begins with the first text. The values of key 0 have the second too. */
#define SECRET_OF_TOPIC "secret of the topic"
#define SECRET_OF_KEY   "secret of the key"

enum { DRAW_SEGMENT_BYTES = 16384, DRAW_DELETE_DELAY_MS = 1000, DRAW_WRITERS = 3 };

/* What a draw has chosen, and what came of it. A run counts the draws that had each of these. */
#define DRAW_FACTS(X)                                                                              \
    X(PLAIN, "topic: plain")                                                                       \
    X(COMPACTED, "topic: compacted")                                                               \
    X(TRANSACTIONAL, "topic: transactional")                                                       \
    X(TIERED, "topic: tiered")                                                                     \
    X(MIRRORED, "topic: mirrored")                                                                 \
    X(TRIM, "mistake: trim")                                                                       \
    X(TRIM_IN_BATCH, "mistake: trim within a batch")                                               \
    X(TRIM_IN_TXN, "mistake: trim within a transaction")                                           \
    X(RETENTION_MS, "mistake: retention.ms")                                                       \
    X(RETENTION_BYTES, "mistake: retention.bytes")                                                 \
    X(AS_DEFAULT, "mistake: retention as a default")                                               \
    X(POLICY, "mistake: cleanup.policy")                                                           \
    X(BUSY, "clients write to the topic throughout")                                               \
    X(EMPTY, "disks: empty")                                                                       \
    X(FILLED, "disks: 78 % full")                                                                  \
    X(ABOVE_LIMIT, "disks: above the limit, and records are fresh for a second")                   \
    X(SHORT, "disks: short of space")                                                              \
    X(FULL_BEFORE, "disks: full before the mistake")                                               \
    X(FULL_AFTER, "disks: full after the mistake")                                                 \
    X(BRIEF_GRACE, "a grace period of seconds")                                                    \
    X(KILL_LEADER, "fault: the leader is killed")                                                  \
    X(KILL_FOLLOWER, "fault: a follower is killed")                                                \
    X(KILL_CONTROLLER, "fault: the controller is killed")                                          \
    X(POWER_CUT, "fault: a power cut")                                                             \
    X(PARTITION, "fault: a network partition")                                                     \
    X(STAYS_DOWN, "fault: a node stays down")                                                      \
    X(OUTAGE, "fault: the bucket is away")                                                         \
    X(MOVE, "fault: a replica moves")                                                              \
    X(REFUSED, "outcome: refused while the wrong retention was set")                               \
    X(ALL_RETURNED, "outcome: all records returned")                                               \
    X(IN_TIME, "outcome: the undo was timed, and took at most 2 s")                                \
    X(PART_FOR_SPACE, "outcome: some records were missing, for space")                             \
    X(FOR_LIMIT, "outcome: records gave way for the limit")                                        \
    X(ALL_FOR_SPACE, "outcome: all records were missing, for space")                               \
    X(EXPIRED, "outcome: records were missing after the grace period")                             \
    X(DROPPED, "outcome: the hidden records were dropped")                                         \
    X(RECOPIED, "outcome: a mirror fetched the records again")                                     \
    X(TOPIC_ERASED, "outcome: the topic was erased")                                               \
    X(KEY_ERASED, "outcome: a key was erased")                                                     \
    X(ERASED_HIDDEN, "outcome: an erasure began with hidden records")

enum draw_fact {
#define DRAW_FACT_NAME(name, text) DRAW_##name,
    DRAW_FACTS(DRAW_FACT_NAME)
#undef DRAW_FACT_NAME
        DRAW_FACT_COUNT
};

struct draw_result {
    bool has[DRAW_FACT_COUNT];
    bool excused[EXEMPT_COUNT];
    char failure[600]; /* empty if there was none */
};

struct draw {
    struct life *life;
    struct draw_result *result;
    bool *has; /* of the result */
    struct client client;
    struct writes *writes;

    char configs[300]; /* of the topic */
    int64_t grace_ms;  /* of the cluster */
    char grace_setting[60];
    int64_t expiry_ms;    /* the retention.ms that takes effect with the mistake */
    unsigned fault_rate;  /* percent of the steps during which a fault begins */
    int64_t mistake_end;  /* the earliest offset after the mistake; 0 before it */
    bool has_left_hidden; /* the last undo has asked for a higher retention, and a repetition */

    struct node *absent; /* stays down until the end of the undo; may be NULL */
    unsigned n_faults;   /* that have not ended yet, besides the absent node */
    uint64_t fault_ns;   /* when the last fault began or ended; 0: there was none */
};

/* Runs the draw in a process of its own (draw.c). */
void draw_run(uint64_t seed, bool is_traced, struct draw_result *ret_result);

/* Excuses a refusal if a disk is full although it has deleted all records that the mistake removed.
 * That disk would refuse writes without hidden records too. */
bool draw_disk_is_exhausted(const struct draw *d);

/* ---- requests.c: each function returns when the request has succeeded -------------------------*/

/* Returns the earliest offset of the topic. */
int64_t draw_list_start(struct life *life, struct client *client);

void draw_trim(struct draw *d, int64_t offset);

/* Changes a setting of the topic, or a default. A `value` of NULL removes the setting. */
void draw_configure(struct draw *d, bool is_default, const char *name, const char *value);

/* Like `chronikctl kept restore --in-place`. Returns the first offset that the answer names as
 * visible, or -1 if the undo is refused because of the retention. */
int64_t draw_undo(struct draw *d);

/* Like `chronikctl kept drop`, for the logs and the hidden records of the topic. */
void draw_drop(struct draw *d);

/* Deletes the topic, and drops it. */
void draw_erase_topic(struct draw *d);

/* ---- writes.c ---------------------------------------------------------------------------------*/

/* A record that was acknowledged. */
struct written_record {
    uint32_t key, number; /* the number is unique; 0: no such record has this offset */
    uint32_t bytes;       /* of its value; 0: it is a tombstone */
    int64_t timestamp_ms;
    bool continues_batch, continues_txn;
    bool is_committed;
};

/* Writes the topic's old records, and starts the writers of both topics. */
void writes_begin(struct draw *d);

/* Returns the topic's records by their offsets. The array is valid until the world runs again. */
const struct written_record *writes_so_far(const struct draw *d, int64_t *ret_end);

/* From now on, a refused write to the other topic fails the draw, or does not. */
void writes_protect_others(struct draw *d, bool protects);

/* Waits until each partition of the other topic has taken a further write. */
void writes_await_others(struct draw *d, uint64_t limit_ms);

/* Writes a tombstone for key 0. */
void writes_delete_key(struct draw *d);

/* Reads the topic of that cluster with read_committed, from its earliest offset on, and returns
 * that offset. The offset below it must be out of range. */
int64_t writes_read(struct draw *d, struct life *life, struct client *client);

/* Stops all writers, and compares each reading with what they have written. */
void writes_finish(struct draw *d);

/* Compares the readings since writes_finish(). */
void writes_judge(struct draw *d);

/* ---- mishaps.c --------------------------------------------------------------------------------*/

/* With the draw's chance, a fault begins within moments. */
void mishap_draw(struct draw *d);

/* Waits for the end of all faults, and brings the absent node back. */
void mishaps_end(struct draw *d);

/* ---- erasure.c --------------------------------------------------------------------------------*/

void erasure_of_key(struct draw *d);
void erasure_of_topic(struct draw *d);

#endif
