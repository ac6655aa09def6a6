/* The stray logs of all nodes (strays.c). */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_STRAYS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_STRAYS_H

#include "tools/admin/rights.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/meta/stray_restore.h>
#include <chronik/storage/stray_dirs.h>

/* A node that has responded. */
struct stray_node {
    int32_t id;
    bool has_offline; /* log directories, whose logs are not listed */
    bool is_scanning; /* its list may lack recent logs */
    int64_t room;     /* bytes, if all grace periods end; negative: the node is too old to tell */
    int64_t margin;   /* with less room, the node removes kept logs early */
    int64_t lasts_ms; /* for which its disks let kept data stay; -1: for the grace period */
};

struct stray_row {
    int32_t node;
    struct describe_strays_response_stray log;
    bool is_taken; /* in a restore_queue: its restore is the current one, or has begun */
};

/* Returns true if the row only proves that a partition of a deleted topic never had a record. */
static inline bool stray_row_is_unused(const struct stray_row *row)
{
    return row->log.kind == STRAY_KIND_DELETED && row->log.end == 0 && row->log.size == 0;
}

static inline bool stray_row_is_hidden(const struct stray_row *row)
{
    return text_starts_with(row->log.path, STRAY_HIDDEN_PREFIX);
}

/* Sorted by topic, topic id and partition; the most recent copy of a partition comes first. */
struct stray_rows {
    struct stray_row *items;
    size_t n;
    struct stray_node *nodes;
    size_t n_nodes;

    /* The rows of STRAY_KIND_RECORDS are not among `items`. */
    struct stray_row *records;
    size_t n_records;
};

/* Returns NULL if the node has not responded. */
static inline const struct stray_node *stray_rows_node(const struct stray_rows *rows, int32_t id)
{
    for (size_t i = 0; i < rows->n_nodes; i++) {
        if (rows->nodes[i].id == id) {
            return &rows->nodes[i];
        }
    }
    return NULL;
}

/* A node that has not responded to a drop. Each further drop could wait for a whole timeout. */
struct lost_node {
    int32_t id;
    const struct lost_node *next;
};

/* The logs that one command restores, in that order. One restore must not displace the sources of
 * the following restores, or of those that were refused. */
struct restore_queue {
    struct stray_row *first, *end;
    struct stray_row *next; /* the first log of the following restore */
    const struct lost_node *lost;

    /* Private to the files of log_restore.h. */
    struct stray_row *unbegun;   /* the current restore's first log until it begins; or NULL */
    uint64_t reserved_ns;        /* when the nodes were last asked to hold these logs; 0: never */
    struct planned_copy *copies; /* of the restores that --plan has passed */
};

/* Makes the next `n` logs those of the current restore. */
void restore_queue_take(struct restore_queue *queue, size_t n);

/* Returns a page once the node is sure of it, or NULL after reporting a failure. */
const struct describe_strays_response *stray_rows_page(struct ctl *ctl, int32_t node,
                                                       struct describe_strays_request *request);

/* Like stray_rows_read(), for all logs of a deleted topic; with a zero id, for all logs.
 * `with_bucket` adds the hidden records and the kept records in the bucket, and needs
 * LEVEL_OF_UNDOING. */
bool stray_rows_read_all(struct ctl *ctl, const struct uuid *topic_id, bool with_bucket,
                         struct stray_rows *rows);

/* Names the nodes that the rows do not cover. `is_complete` is the result of their reading.
 * Returns true if a node or a disk may be missing. */
bool stray_rows_note_omissions(struct ctl *ctl, const struct stray_rows *rows, bool is_complete);

/* Returns false after reporting that a node is still scanning a disk, so that a topic made from the
 * rows could lack partitions. --force accepts that risk. */
bool stray_rows_are_current(struct ctl *ctl, const struct stray_rows *rows);

/* Returns true if the command line has the row's topic. A name selects logs that may not be listed
 * yet, whereas an id does not. */
bool stray_row_is_named_by_topic(const struct ctl *ctl, const struct stray_row *row);

/* Returns the unique part of <topic>-<partition>.<id>-stray; of another name, the path. */
struct text stray_row_id(const struct stray_row *row);

/* Takes `n` rows from the queue, and restores the logs of each topic id as a new topic without
 * settings. The rows may also all be kept records, with each partition's rows in the order of their
 * offsets. With `takes_all`, stray logs that differ from the new topic get further topics. */
void stray_rows_restore(struct ctl *ctl, struct restore_queue *queue, size_t n, bool takes_all);

/* Reads the stray logs that the command line names; all if it names none. Returns false after
 * reporting a failure; the rows are then those of the nodes that have responded. */
bool stray_rows_read(struct ctl *ctl, struct stray_rows *rows);

/* Reports each name of the command line that fits no row. Returns true if there is none. */
bool stray_rows_cover_names(struct ctl *ctl, const struct stray_rows *rows);

/* Returns false after reporting that hidden records, or kept records in the bucket, belong to a
 * partition without a leader. */
bool stray_row_has_node(struct ctl *ctl, const struct stray_row *row);

/* Adds the rights that replace Alter on the cluster for the kept data of a topic. */
void stray_add_owner_rights(struct admin *admin, struct rights *rights, struct text topic);

/* Returns false after reporting a failure. */
bool stray_row_drop(struct ctl *ctl, const struct stray_row *row);

/* Drops a log that a finished restore has made redundant. Returns false after a note that the log
 * may stay. The command does not fail, because repeating it would restore the records again. */
bool stray_row_retire(struct ctl *ctl, struct restore_queue *queue, const struct stray_row *row);

#endif
