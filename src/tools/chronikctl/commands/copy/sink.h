/* Writes the records of a copy exactly once, by the rules in progress.h. Functions block, and reset
 * the command's admin arenas. A function that returns false has reported the cause. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_SINK_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_COPY_SINK_H

#include "progress.h"

#include <chronik/wire/records.h>

struct sink_record {
    int32_t partition;
    int64_t position; /* increases within the partition */
    int64_t origin;   /* for messages: the offset or the line */
    enum codec codec; /* applies if the record begins a batch */
    struct record record;
};

struct copy_sink {
    struct copy_target target;
    size_t memory;           /* bytes */
    const char *origin_unit; /* "offset" or "line" */

    /* Set by sink_open(). */
    struct copy_progress progress;
    struct sink_batch *batches; /* one for each partition */
    size_t n_buffered;          /* bytes added or skipped since the last flush */
    int64_t n_written;          /* records */
    int64_t expired_below_ms;   /* the target would soon delete an older record; 0: not checked */
    uint64_t report_ns;         /* when the terminal is next told the number of records */
};

/* Prepares the target, and loads the progress. `source_id` is the same in each run. */
bool sink_open(struct copy_sink *sink, uint64_t source_id);

/* Counts a record that is not added, so that the session outlasts a long run of such records. */
bool sink_count(struct copy_sink *sink, const struct record *record);

/* Adds a record, unless an earlier run has written it. */
bool sink_add(struct copy_sink *sink, const struct sink_record *record);

/* Closes an open sink. Unless the command has failed, this function writes the remaining records
 * and prints the result. */
void sink_close(struct copy_sink *sink);

#endif
