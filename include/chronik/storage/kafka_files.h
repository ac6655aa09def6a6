/* The small files and the file names of a Kafka log directory: bytes and names only, no I/O.
 *
 *   log directory   .lock  meta.properties  .kafka_cleanshutdown  recovery-point-offset-checkpoint
 *                   log-start-offset-checkpoint  replication-offset-checkpoint
 *                   cleaner-offset-checkpoint
 *   <topic>-<n>/    partition.metadata  leader-epoch-checkpoint (storage/epochs.h)
 *                   NNN.log  NNN.index  NNN.timeindex  NNN.txnindex  NNN.snapshot
 *
 * (Kafka 4.4: LogFileUtils, LocalLog, CheckpointFile, OffsetCheckpointFile, PartitionMetadataFile,
 * CleanShutdownFileHandler, MetaProperties.) Decoders give -EINVAL for what they do not understand
 * and -ENOTSUP for a newer version; results are written only on success. */
#ifndef CHRONIK_STORAGE_KAFKA_FILES_H
#define CHRONIK_STORAGE_KAFKA_FILES_H

#include <chronik/base/text.h>
#include <chronik/base/uuid.h>
#include <chronik/wire/topic_name.h>

struct store_identity;

#define FILE_LOCK               ".lock"
#define FILE_META_PROPERTIES    "meta.properties"
#define FILE_CLEAN_SHUTDOWN     ".kafka_cleanshutdown"
#define FILE_RECOVERY_POINTS    "recovery-point-offset-checkpoint"
#define FILE_LOG_STARTS         "log-start-offset-checkpoint"
#define FILE_HIGH_WATERMARKS    "replication-offset-checkpoint"
#define FILE_COMPACTED          "cleaner-offset-checkpoint"
#define FILE_PARTITION_METADATA "partition.metadata"
#define FILE_LEADER_EPOCHS      "leader-epoch-checkpoint"

/* ---- names in a partition's directory ---------------------------------------------------------*/

/* A parsed file name: a 20-digit offset, the kind of file, and its state. */
enum log_file_kind {
    LOG_FILE_SEGMENT,    /* .log */
    LOG_FILE_INDEX,      /* .index */
    LOG_FILE_TIME_INDEX, /* .timeindex */
    LOG_FILE_TXN_INDEX,  /* .txnindex */
    LOG_FILE_SNAPSHOT,   /* .snapshot: the offset is where it ends, exclusive */
    LOG_FILE_WINDOW,     /* .window: chronikd's addition to a snapshot (storage/producers.h) */
    LOG_FILE_KINDS,
};

enum log_file_state {
    LOG_FILE_LIVE,
    LOG_FILE_DELETED, /* .deleted: to be unlinked */
    LOG_FILE_CLEANED, /* .cleaned: written by a compaction that did not finish */
    LOG_FILE_SWAP,    /* .swap: compacted, about to replace other segments */
    LOG_FILE_STATES,
};

struct log_file_name {
    enum log_file_kind kind;
    enum log_file_state state;
    int64_t offset;
};

enum { LOG_FILE_NAME_SIZE = 40 }; /* bytes, with the terminator */

/* Writes the name; returns `to`. */
char *log_file_format(const struct log_file_name *name, char to[LOG_FILE_NAME_SIZE]);

/* Returns the path of such a file in `dir`; the caller frees it. */
char *log_file_in(const char *dir, enum log_file_kind kind, enum log_file_state state,
                  int64_t offset);

/* Returns false if the name is not that of a log file. */
bool log_file_parse(struct text name, struct log_file_name *ret_name);

/* ---- names of partition directories -----------------------------------------------------------*/

enum log_dir_state {
    LOG_DIR_LIVE, /* <topic>-<partition> */
    /* <topic>-<partition>.<32 hex digits>-delete: to be removed; the topic is shortened so that the
     * name fits into 255 bytes */
    LOG_DIR_DELETE,
    LOG_DIR_FUTURE, /* …-future: a replica that moves here from another directory */
    LOG_DIR_STRAY,  /* …-stray: no longer assigned to this node; shortened likewise */
    LOG_DIR_STATES,
};

struct log_dir_name {
    struct text topic; /* points into the parsed name */
    int32_t partition;
    enum log_dir_state state;
};

enum { LOG_DIR_NAME_SIZE = 256 }; /* bytes, with the terminator */

/* Writes the name; `unique` distinguishes equal names and is ignored for a live directory. Returns
 * false if the name is too long for a file name. */
bool log_dir_format(const struct log_dir_name *name, const struct uuid *unique,
                    char to[LOG_DIR_NAME_SIZE]);

/* Returns false if the name is not that of a partition's directory. */
bool log_dir_parse(struct text name, struct log_dir_name *ret_name);

/* ---- checkpoint files: a version line "0", a line with the count, then the entries ------------*/

struct checkpoint_reader {
    struct text rest;
};

/* Begins a file of `n` entries; the caller appends one line for each. */
void checkpoint_begin(struct buf *out, size_t n);

/* An entry of the checkpoint files that hold one offset per partition. */
struct offset_entry {
    struct text topic; /* points into the file */
    int32_t partition;
    int64_t offset;
};

/* Checks the whole file (lines, numbers, count), so that reading it cannot fail. An empty file is a
 * valid one without entries. */
int offset_checkpoint_open(struct checkpoint_reader *reader, struct bytes file);

/* The next entry; false at the end. */
bool offset_checkpoint_next(struct checkpoint_reader *reader, struct offset_entry *ret_entry);

/* Returns the partition's offset, or -1 if it is missing or the file is invalid. */
int64_t offset_checkpoint_find(struct bytes file, const char *topic, int32_t partition);

/* Appends an entry's line. */
void offset_checkpoint_put(struct buf *out, const struct offset_entry *entry);

/* ---- single values ----------------------------------------------------------------------------*/

/* partition.metadata: the topic's id. Any version is read, as Kafka does. */
void partition_metadata_encode(const struct uuid *topic_id, struct buf *out);
int partition_metadata_decode(struct bytes file, struct uuid *ret_topic_id);

/* meta.properties, version 1; version 0 of older Kafka releases is read too. Missing properties are
 * decoded as "", -1 and a zero id. */
void meta_properties_encode(const struct store_identity *identity, struct buf *out);
int meta_properties_decode(struct bytes file, struct store_identity *ret_identity);

/* .kafka_cleanshutdown: the broker epoch of the process that stopped cleanly (KIP-966). */
void clean_shutdown_encode(int64_t broker_epoch, struct buf *out);

#endif
