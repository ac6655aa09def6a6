/* Reads batches or records from partitions, each in its order, and fetches ahead.
 *
 *     struct reader *reader = reader_new(client, names, n_names, &options, &handler, owner);
 *     reader_add(reader, topic, partition, from, end);       topic: index into the names
 *     loop_run(loop);                                        until a callback says loop_stop()
 *     client_free(client);
 *     reader_free(reader);
 *
 * One fetch is in flight to each leader, for all of its partitions; those that got records move to
 * the end of the next one. A leader that has moved or is down is looked up again. Checksums are
 * verified. Transaction markers take offsets, so the end of a partition is an offset, not a number
 * of records.
 *
 * Handlers run on the loop, and may block: further responses wait in the socket. */
#ifndef CHRONIK_CLIENT_READER_H
#define CHRONIK_CLIENT_READER_H

#include <chronik/client/client.h>
#include <chronik/wire/records.h>

struct reader;

struct reader_options {
    bool is_committed;    /* reads up to the last stable offset, and learns what is aborted */
    bool is_growing;      /* reads partitions, too, that are added to its topics */
    bool retries_forever; /* retries without a time limit */
    unsigned timeout_ms;  /* the limit otherwise */
    size_t memory;        /* bytes for responses and decompression */
};

struct reader_partition {
    size_t topic; /* index into the names */
    int32_t partition;
    int64_t next; /* offset after the last delivered record */
    int64_t end;  /* offset after the last wanted record; INT64_MAX: none */
};

/* Why a partition cannot be read. */
struct reader_failure {
    const struct reader_partition *partition; /* NULL: all */
    enum kafka_error error;                   /* of the broker; KAFKA_NONE: see below */

    /* -errno as in struct client_call; -EBADMSG: a damaged batch; -EFBIG: out of `memory`. */
    int problem;
};

/* Exactly one of `batch` and `record` is set. Each returns false to end the reading, and its
 * arguments are valid during the call. */
struct reader_handler {
    /* Gets each batch as the log has it: compressed, with its producer, also markers and batches
     * without records. The first one may begin before the offset of reader_add(), and the last one
     * may reach beyond `end`. Only with `is_committed` brokers tell which are aborted. */
    bool (*batch)(void *owner, const struct reader_partition *from, const struct batch *batch,
                  bool is_aborted);

    /* Gets the wanted records of those batches, without markers and aborted records. */
    bool (*record)(void *owner, const struct reader_partition *from, const struct batch *batch,
                   const struct record *record);

    /* All records of a response have been delivered. */
    void (*paused)(void *owner);

    /* Every partition was read up to where its log ends now. Called once. */
    void (*caught_up)(void *owner);

    /* Every partition was read up to its `end`, or no more was wanted. The last call. */
    void (*ended)(void *owner);

    /* The wanted offsets were deleted; reading resumes at `next`. */
    void (*skipped)(void *owner, const struct reader_partition *at, int64_t from);

    /* The last call. */
    void (*failed)(void *owner, const struct reader_failure *failure);
};

/* Keeps the handler; copies the rest. */
struct reader *reader_new(struct client *client, const char *const *names, size_t n_names,
                          const struct reader_options *options,
                          const struct reader_handler *handler, void *owner);

/* Starts or resumes reading a partition at offset `from`. */
void reader_add(struct reader *reader, size_t topic, int32_t partition, int64_t from, int64_t end);

/* Removes all partitions; no more of their records are delivered. */
void reader_clear(struct reader *reader);

/* No handler is called afterwards. */
void reader_stop(struct reader *reader);

/* The offset after the last delivered record of the partition, also after reader_clear(); -1 if it
 * was never read. */
int64_t reader_next(const struct reader *reader, size_t topic, int32_t partition);

/* The reader's client has to be freed first. */
void reader_free(struct reader *reader);

#endif
