/* The procedure that brings kept logs back as a topic, for deleted topics (undeletion.c) and for
 * stray logs and kept records (stray_restore.c).
 *
 * 1. If the nodes have room, log_restore_create() creates the topic. It serves no client
 *    (chronik/meta/stray_restore.h). log_restore_run() takes the other steps.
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
    int64_t bytes;               /* of the copy; an estimate */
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

    /* Only for a deleted topic. */
    struct uuid deleted;
    bool displaces;             /* a topic that has the name gives it up */
    struct uuid displaced;      /* that topic; zero: none */
    struct text displaced_name; /* that it is expected to get */

    /* Only kept records have several sources for a partition. These sources are adjacent, and in
     * the order of their offsets. */
    struct log_source *sources;
    size_t n_sources;

    /* Is called after the copy, before the topic opens. Returns false after reporting a failure. */
    bool (*finish)(struct log_restore *restore);

    bool is_damaged;   /* out: a source has an invalid batch, or lacks a file */
    bool is_unchecked; /* out: the bucket has offsets that were not compared with the source */
    bool has_gap;      /* out: this run has left out offsets */
    bool has_hole;     /* out: a source may lack a file, which another replica may have */

    /* Private. */
    uint64_t n_steps;
    bool differs;     /* the topic has other batches than a source */
    int64_t gap_end;  /* of the partition's last gap that was reported */
    uint64_t held_ns; /* when the holds were last requested */
    bool is_short;    /* a disk of `short_node` has stopped the copy */
    int32_t short_node;
    bool has_lost_contact; /* the last step got no response */
    bool has_lost_source;  /* which an interrupted run had begun to copy */
};

/* The topic that a restore needs. */
struct log_layout {
    int32_t n_partitions;
    int32_t replication;                                     /* -1: the cluster's default */
    const struct describe_strays_response_partition *former; /* of a deleted topic; or NULL */
    const struct stray_row *hosts; /* the logs whose nodes get a replica, sorted by partition */
    size_t n_hosts;
    struct stray_rows held; /* the running nodes, and the logs that stay during the copy */
    const struct create_topics_request_config *configs;
    size_t n_configs;
};

enum log_creation {
    LOG_CREATION_DONE,
    LOG_CREATION_NAME_TAKEN,
    LOG_CREATION_FAILED,
};

/* Creates the topic for the `sources`, and sets `id`; with --plan, it only validates. A failure is
 * reported, and the caller adds its advice. */
enum log_creation log_restore_create(struct log_restore *restore, const struct log_layout *layout);

/* For a topic that the controller has created. Returns false after reporting that the nodes are too
 * few, or lack the room. */
bool log_restore_fits(const struct log_restore *restore, const struct log_layout *layout);

/* Returns false after reporting a failure. */
bool log_restore_run(struct log_restore *restore);

/* For the restore of logs or records: sets `name`, `id`, `exists` and `has_gate`. Returns true if
 * the name is free, or is that of an interrupted run. */
bool log_restore_try_name(struct log_restore *restore, const struct topics *topics,
                          struct text name);

/* Sets `displaced` and `displaced_name`. Returns false after reporting a failure. */
bool log_restore_find_displaced(struct log_restore *restore);

/* Sets the timestamp of the row's first batch, or 0. Returns false after reporting a failure. */
bool log_restore_peek(struct log_restore *restore, const struct stray_row *row, int64_t *ret_ms);

/* Begins the holds, and so the grace periods of the sources, anew. Errors are left to the steps
 * that read the sources. */
void log_restore_renew_holds(struct log_restore *restore);

/* Returns KAFKA_NONE if the topic has all batches of the log, or an error for
 * log_restore_error_text(). */
int16_t log_restore_compare(struct log_restore *restore, const struct stray_row *row);
struct text log_restore_error_text(const struct stray_row *row, int16_t error);

/* Reports the error of a step or of a comparison. */
void log_restore_report(struct log_restore *r, const struct stray_row *row, int16_t error);

/* Adds a row of output for a log. `is_kept`: the topic lacks a part of that log. */
void log_restore_put(const struct log_restore *restore, const struct stray_row *row, bool is_kept);

#endif
