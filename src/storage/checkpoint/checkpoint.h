/* A running checkpoint. */
#ifndef CHRONIK_SRC_STORAGE_CHECKPOINT_CHECKPOINT_H
#define CHRONIK_SRC_STORAGE_CHECKPOINT_CHECKPOINT_H

#include "checkpoint_format.h"

enum checkpoint_state {
    CHECKPOINT_WRITING,
    CHECKPOINT_SYNCING,
    CHECKPOINT_LOG_OPS,
    CHECKPOINT_SEALING,
    CHECKPOINT_SAVING,
};

/* A file that the job writes or removes. */
struct small_file {
    char *path;
    struct buf content;
    uint64_t at;      /* file offset to append at; 0: replace the contents */
    uint64_t written; /* bytes; the job frees `content` */
    bool sync, sync_dir, remove;
    struct log *log;         /* a reference, or NULL */
    struct segment *segment; /* a reference, or NULL */
    int64_t snapshot; /* offset of the producer snapshot in this file; -1: another kind of file */
    uint32_t n_truncations; /* of the log, when the file was encoded */
    bool skip;              /* a truncation or deletion has made the file obsolete */
};

/* Index files of a segment that the job writes. */
struct saved_segment {
    struct log *log;
    struct segment *segment;
    uint32_t n_truncations;
    struct index_saved saved, time_saved;
};

enum { WORKERS = 4 };

/* A job that handles every WORKERS-th file or directory. */
struct checkpoint_worker {
    struct job job;
    struct checkpoint *checkpoint;
    size_t first;
    int error;
};

struct checkpoint {
    struct store *store;
    unsigned state;
    uint64_t lsn, seal_lsn;
    uint64_t began_ns;
    bool clean;
    unsigned n_snapshots; /* producer snapshots still being encoded */
    uint32_t n_logs;
    struct buf image;
    char **dirs; /* directories to be synced */
    size_t n_dirs;
    bool sync_parent, sync_volume;
    struct small_file *files;
    size_t n_files, cap_files;
    struct saved_segment *saves;
    size_t n_saves, cap_saves;
    struct checkpoint_worker workers[WORKERS];
    unsigned n_workers;    /* running */
    bool files_saved;      /* the image comes next */
    struct volume *volume; /* synced after the small files, instead of each; or NULL */
    int error;
};

/* Adds the offset checkpoint files that Apache Kafka expects after a clean stop. */
void checkpoint_kafka_files(struct checkpoint *checkpoint);

/* For jobs: writes a file, or removes it. A file that `volume` holds is not synced. */
int checkpoint_save_file(struct small_file *file, const struct volume *volume);

#endif
