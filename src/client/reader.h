/* Internals of the reader. */
#ifndef CHRONIK_SRC_CLIENT_READER_H
#define CHRONIK_SRC_CLIENT_READER_H

#include "internal.h"

#include <chronik/client/leaders.h>
#include <chronik/client/reader.h>

/* An entry is never freed before the reader: fetches in flight refer to it. */
struct reader_entry {
    struct reader_partition known;
    struct list link;     /* among those of its leader, or in `leaderless`, or `lost` */
    int64_t fetch_offset; /* offset of the next request */
    uint32_t turn;        /* counts reader_add() and reader_clear(): older responses are void */
    bool is_wanted;       /* added, and not yet read to its end */
    bool is_at_log_end;   /* as of the last response */
    unsigned n_empty;     /* consecutive responses without any records */
    uint64_t failing_since_ns; /* since when it cannot be read; 0: it can */
};

/* A request for all partitions of a leader, and its response. */
struct reader_fetch {
    struct client_call call;
    struct arena arena;
    struct fetch_request request;
    struct reader_node *node;
    struct reader_entry **entries; /* in the request */
    uint32_t *turns;               /* of each */
    size_t n_entries, at;          /* `at`: where the one that is looked for probably is */
    struct list link;              /* in `answers` */
    bool is_busy;                  /* in flight, or in there */
};

/* A leader: one fetch is in flight while the previous response is delivered. */
struct reader_node {
    struct reader *reader;
    struct list link;
    int32_t id;
    struct list entries;
    struct reader_fetch fetches[2];
    struct timer pause; /* no fetch is sent while it is set */
    bool is_fetching;
};

/* Where a log begins or ends, for a partition whose offset is outside. */
struct reader_search {
    struct client_call call;
    struct arena arena;
    struct list_offsets_request request;
    struct list_offsets_request_topic topic;
    struct list_offsets_request_partition partition;
    struct reader_entry *entry; /* NULL: none is looked for */
    uint32_t turn;
};

struct reader {
    struct client *client;
    struct reader_options options;
    const struct reader_handler *handler;
    void *owner;
    struct leaders leaders;
    struct reader_entry **entries;
    size_t n_entries, entries_cap, n_wanted;
    struct list leaderless; /* entries whose leader is unknown */
    struct list lost;       /* entries whose offset is outside the log */
    struct reader_search search;
    struct list nodes, responses; /* `responses` wait for delivery */
    struct loop_task deliver;     /* delivers the responses */
    struct loop_task fetch;       /* sends a fetch to each idle leader */
    struct timer metadata_timer;  /* for partitions that have been added */
    struct codec_scratch scratch;
    struct buf aborted; /* producer ids, of the response being delivered */
    bool is_over, has_caught_up, is_clear;
};

/* ---- reader.c ---------------------------------------------------------------------------------*/

/* The entry cannot be read now: its leader is looked up again, until the timeout. */
void reader_retry(struct reader *reader, struct reader_entry *entry, enum kafka_error error,
                  int problem);

/* Resumes fetching an entry at `fetch_offset`. */
void reader_resume(struct reader *reader, struct reader_entry *entry);
void reader_fail(struct reader *reader, const struct reader_entry *entry, enum kafka_error error,
                 int problem);

/* ---- reader_batches.c -------------------------------------------------------------------------*/

/* The offset after the last complete batch; `from` if there is none. */
int64_t reader_next_offset(struct bytes records, int64_t from);

/* Delivers the batches of one partition from `entry->known.next` on. Returns 0, 1 if the handler
 * wants no more, or -errno as in struct reader_failure. */
int reader_deliver_batches(struct reader *reader, struct reader_entry *entry,
                           const struct fetch_response_partition *response);

/* ---- reader_records.c -------------------------------------------------------------------------*/

/* Delivers the wanted records of a batch. Returns as reader_deliver_batches() does. */
int reader_deliver_records(struct reader *reader, struct reader_partition *p,
                           const struct batch *batch, bool is_aborted);

/* ---- reader_search.c --------------------------------------------------------------------------*/

/* Finds the offset to resume at for each entry in `lost`, one at a time. */
void reader_search_next(struct reader *reader);

#endif
