/* Fetches that the caller waits for, with nothing read ahead. client/reader.h streams records. */
#ifndef CHRONIK_TOOLS_ADMIN_FETCH_H
#define CHRONIK_TOOLS_ADMIN_FETCH_H

#include "topics.h"

#include <chronik/wire/records.h>

/* A pass over the records of one partition. */
struct fetch_cursor {
    int64_t next, end; /* offsets; `end` is not read */
    bool with_markers; /* control records are visited too */

    /* Returns false to stop in front of the record, which is valid during the call only. */
    bool (*visit)(struct fetch_cursor *cursor, const struct record *record);
    const struct batch *batch; /* of that record, during the call */
    bool is_stopped;
};

/* Visits the records in the batches of a Fetch response, and advances the cursor. */
enum kafka_error fetch_visit(struct fetch_cursor *cursor, struct bytes batches,
                             struct codec_scratch *scratch);

/* Fetches until the cursor ends or stops, or the log ends. Returns the broker's error, or
 * KAFKA_NETWORK_EXCEPTION if the leader does not respond. Nothing is reported. */
enum kafka_error fetch_range(struct admin *admin, const struct topic *topic, int32_t partition,
                             struct fetch_cursor *cursor);

#endif
