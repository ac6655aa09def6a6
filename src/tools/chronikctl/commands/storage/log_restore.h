/* The procedure that brings kept logs back as a topic, for deleted topics (kept_restore.c) and for
 * stray logs and kept records (stray_restore.c).
 *
 * 1. If the nodes have room, the topic is created. It serves no client
 *    (chronik/meta/stray_restore.h).
 * 2. The nodes hold the sources, and those of the command's following restores. The sources then
 *    neither expire nor give up their space. The holds have a deadline, and are renewed.
 * 3. The node of each source leads its partition, and copies the source. The copy stops before it
 *    fills a replica's disk, or makes a disk short of space that has a source with a grace period.
 *    Several sources of a partition are merged by offset. Missing offsets stop the copy, unless
 *    the command has --force or the source is a single log.
 * 4. The topic is opened.
 *
 * The sources are only read, and every step can be repeated. After an interruption the caller finds
 * the closed topic, and runs the procedure again. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_LOG_RESTORE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_LOG_RESTORE_H

#include "strays.h"
#include "tools/admin/topics.h"

struct log_source {
    int32_t partition;
    const struct stray_row *row; /* NULL: lost, but an interrupted run may have copied a part */
    bool may_lack_markers;       /* even of transactions that their coordinators have completed */

    /* Private: where the copy continues. */
    int64_t next, segment, position;
    bool is_done;
};

struct log_restore {
    struct ctl *ctl;
    struct text name;   /* of the topic */
    struct uuid id;     /* zero until the topic exists */
    bool exists;        /* an interrupted run or the controller has created the topic */
    bool is_undeletion; /* of a deleted topic, whose logs the metadata holds */
    bool has_gate;      /* STRAY_GATE_CONFIG closes the topic, instead of the state RESTORING */
    struct restore_queue *queue;

    /* Only kept records have several sources for a partition. These sources are adjacent, and in
     * the order of their offsets. */
    struct log_source *sources;
    size_t n_sources;

    /* Both return false after reporting a failure. With --plan, `create` only validates. `finish`
     * is called after the copy, before the topic opens. */
    bool (*create)(struct log_restore *restore);
    bool (*finish)(struct log_restore *restore);

    bool is_damaged;   /* out: a source has an invalid batch, or lacks a file */
    bool is_unchecked; /* out: the bucket has offsets that were not compared with the source */
    bool has_gap;      /* out: this run has left out offsets */
    bool has_hole;     /* out: a source may lack a file, which another replica may have */

    /* Private. */
    uint64_t n_steps;
    bool differs;          /* the topic has other batches than a source */
    int64_t gap_end;       /* of the partition's last gap that was reported */
    uint64_t held_ns;      /* when the holds were last requested */
    int32_t short_node;    /* the node whose disk has stopped the copy; -1: none */
    bool has_lost_contact; /* the last step got no response */
};

/* Returns false after reporting a failure. */
bool log_restore_run(struct log_restore *restore);

/* For the restore of logs or records: sets `name`, `id`, `exists` and `has_gate`. Returns true if
 * the name is free, or is that of an interrupted run. */
bool log_restore_try_name(struct log_restore *restore, const struct topics *topics,
                          struct text name);

/* Returns the setting with which CreateTopics makes the topic for logs or records. */
struct create_topics_request_config log_restore_order(const struct log_restore *restore);

/* Sets the timestamp of the row's first batch, or 0. Returns false after reporting a failure. */
bool log_restore_peek(struct log_restore *restore, const struct stray_row *row, int64_t *ret_ms);

/* Begins the holds, and so the grace periods of the sources, anew. Errors are left to the steps
 * that read the sources. */
void log_restore_renew_holds(struct log_restore *restore);

/* Returns false after reporting that a node lacks the room for its replicas in `all`. `bytes` has
 * the size of each partition's copy. `held` has the nodes, and the logs that stay meanwhile. With
 * --plan, the copy then counts against the room of the following restores. */
bool log_restore_has_room(const struct log_restore *restore, const struct stray_rows *held,
                          const struct create_topics_request_assignment *all, const int64_t *bytes,
                          int32_t n_partitions);

/* Returns KAFKA_NONE if the topic has all batches of the log, or an error for
 * log_restore_error_text(). */
int16_t log_restore_compare(struct log_restore *restore, const struct stray_row *row);
struct text log_restore_error_text(const struct stray_row *row, int16_t error);

/* Adds the node, unless it is a replica already or the partition has `max` replicas. */
void log_restore_add_replica(struct create_topics_request_assignment *to, int32_t max,
                             int32_t node);

/* Adds a row of output for a log. `is_kept`: the topic lacks a part of that log. */
void log_restore_put(const struct log_restore *restore, const struct stray_row *row, bool is_kept);

#endif
