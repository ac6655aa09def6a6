/* Reads topics and prints their records: what `chronikctl consume` and Kafka's console consumer
 * have in common. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_CONSUME_H
#define CHRONIK_TOOLS_SHELL_RECORDS_CONSUME_H

#include "filter.h"
#include "span.h"
#include "tools/shell/schemas/decoder.h"
#include "tools/shell/shell.h"

#include <chronik/client/member.h>
#include <chronik/client/reader.h>

/* Appends a record to the output. It may set `most` to 0 to stop. */
typedef void consume_put(void *arg, struct text topic, int32_t partition, const struct batch *batch,
                         const struct record *record, struct buf *out);

struct consume {
    struct shell *shell;
    struct topics topics;
    struct span span;
    struct span_range **ranges; /* of each topic's partitions; NULL: found from `span` */
    int32_t partition;          /* only this one, and `partitions`; -1: all */
    struct text partitions;     /* lower ones, as in "0,2" */
    consume_put *put;
    void (*begun)(void *arg); /* called when the start offsets are fixed; may be NULL */
    void *arg;
    struct record_filter filter; /* the caller releases it */
    int64_t most;                /* records to print; -1: any number */
    const char *group;           /* NULL: none */
    const char *instance;        /* of a static member of it; NULL: it is none */
    unsigned session_ms;         /* of a member; 0: as usual */
    bool is_committed;
    struct schema_decoder *decoder; /* applied before `filter` and `put`; may be NULL */
    size_t memory;
    bool is_copy;     /* signals keep their default action, and a log that shrinks is a failure */
    bool is_terse;    /* prints no note when it has caught up */
    unsigned idle_ms; /* ends after this time without a record; 0: never */

    uint64_t n;             /* records that were printed */
    bool is_idle;           /* `idle_ms` has ended the reading */
    int16_t delivery_count; /* in a share group, of the record that is being put */

    /* Private. */
    struct reader *reader;
    struct member *member;
    struct client *members_client;
    struct timer idle, look;
    uint64_t n_before;          /* when that was set */
    bool has_signal, is_unread; /* `is_unread`: the output pipe is closed */
};

/* Reads and prints until the end, or a signal. Failures are reported. */
void consume_run(struct consume *consume);

/* Numbers as in ShareAcknowledge. */
enum consume_ack { CONSUME_GAP, CONSUME_ACCEPT, CONSUME_RELEASE, CONSUME_REJECT };

/* Like consume_run(), as a member of the share group `group`, which decides where to read. It takes
 * `topics`, `put`, `most` and `idle_ms`, and acknowledges each printed record with `ack_type`. */
void share_consume_run(struct consume *consume, enum consume_ack ack_type);

#endif
