/* The stray directories of a store: files of logs that are kept for the operator (discard.h).
 *
 * The store lists those that hold records, except the backups of logs that are being fetched again
 * (backup.h). Jobs do all file work. Call from the loop's thread only. */
#ifndef CHRONIK_STORAGE_STRAY_DIRS_H
#define CHRONIK_STORAGE_STRAY_DIRS_H

#include <chronik/storage/store.h>

/* DescribeStrays uses these numbers. */
enum stray_kind {
    STRAY_KIND_SET_ASIDE, /* may be the only copy: stays until it or its topic is dropped */
    STRAY_KIND_FOUND,     /* may have been put here by hand: stays until it is dropped */
    STRAY_KIND_DELETED,   /* the replica's log when its topic was deleted */
    STRAY_KIND_REPLICA,   /* a log that the broker has judged to be redundant */
    STRAY_KIND_RECORDS,   /* the beginning of a live log, which a trim or retention has removed */
    STRAY_KINDS,
};

/* What a directory's note says about its grace period (grace.h). */
struct stray_terms {
    enum stray_kind kind;
    int64_t since_ms;  /* wall clock time at which the grace period began; 0: it has none */
    int64_t delay_ms;  /* the topic's own file.delete.delay.ms; -1: not set */
    bool counts_files; /* a new note of STRAY_KIND_DELETED gets the number of segment files */
};

/* The lease of the latest restore on a source. The policy (grace.h) decides how long it lasts. */
struct stray_hold {
    struct uuid target;   /* the topic that gets the copy; zero: no topic is recorded */
    int64_t renewed_ms;   /* wall clock time of the restore's last sign of life; 0: no hold */
    int64_t displaced_ms; /* when it last replaced the active hold of another restore; 0: never */
};

struct stray_dir {
    struct stray_terms terms;
    char *path;
    char *topic;
    char *why;            /* it was kept */
    struct uuid topic_id; /* zero: unknown */
    struct stray_hold hold;
    int32_t partition;
    int32_t last_epoch;  /* -1: unknown */
    int64_t start, end;  /* offsets [start, end) */
    int64_t committed;   /* the records below it may have been committed; 0: not recorded */
    uint64_t bytes;      /* of its segments */
    uint64_t own_bytes;  /* of those segments that no log shares, which a removal frees */
    int64_t n_files;     /* of segments, according to the note; 0: not recorded */
    bool lacks_files;    /* fewer were found; see stray_dirs_check_files() */
    int64_t files_start; /* private: the offset from which `n_files` counts */
    int64_t limit;       /* private: the batches from here on belong to the live log; 0: none do */
    uint64_t file_bytes; /* private: like `bytes`, but with those batches */
    int64_t compared;    /* private: a comparison has found nothing to trim up to here */
    uint64_t wanted_bytes; /* private: the space for which a trim waits */
};

/* Returns the result of the last scan, sorted by path; valid until the caller returns to the
 * loop. */
const struct stray_dir *stray_dirs(const struct store *store, size_t *ret_n);

/* Returns the one with that path, or NULL. */
const struct stray_dir *stray_dirs_find(const struct store *store, struct text path);

/* Scans the store's directory again, since operators may add and remove strays by hand. */
void stray_dirs_scan(struct store *store);

/* Like stray_dirs_scan(), which counts the files of a directory only once, but also updates
 * `lacks_files` for the logs of that topic. */
void stray_dirs_check_files(struct store *store, const struct uuid *topic_id);

/* Returns false while a scan is pending, or a log is becoming a stray. A scan starts a comparison
 * with the live logs, which may remove strays, so a listing also waits briefly for its result. */
bool stray_dirs_are_settled(const struct store *store);

/* A read from a stray directory, embedded by the caller until `done`. */
struct stray_read {
    /* in: where to begin, at first 0 and 0; out: where `batches` begin */
    int64_t segment;   /* base offset */
    uint64_t position; /* bytes */

    void (*done)(struct stray_read *read, int error); /* in */
    struct buf batches; /* out: valid, and adjacent in the file; empty at the end. To be released */
    bool has_skipped;   /* out: unreadable bytes lie before them */
    bool may_follow_gap; /* out: so does the torn end of a file, or a missing object */
    bool lacks_files;    /* out: as in struct stray_dir, at the time of the read */
    /* out: the read has passed the end of a file, and the batches so far end below this offset, at
     * which the next file should begin. 0: no such place was passed. For kept records, the caller
     * has to check where the batches end. */
    int64_t file_boundary;
};

/* Both return -EINPROGRESS, and `done` follows with 0 or -errno; or -EIO if the store is closing or
 * offline, or still writes to the directory. A drop is durable when `done` gets 0. */
int stray_dir_read(struct store *store, const struct stray_dir *dir, struct stray_read *read);
int stray_dir_drop(struct store *store, const struct stray_dir *dir,
                   void (*done)(void *arg, int error), void *arg);

/* Replaces the directory's hold durably. Returns like stray_dir_drop(), or -EAGAIN while the store
 * scans, trims or removes directories. */
int stray_dir_hold(struct store *store, const struct stray_dir *dir, struct stray_hold hold,
                   void (*done)(void *arg, int error), void *arg);

#endif
