/* Stray directories: the store's list of them (stray_dirs.c), and their files (stray_files.c). */
#ifndef CHRONIK_SRC_STORAGE_STRAYS_STRAYS_H
#define CHRONIK_SRC_STORAGE_STRAYS_STRAYS_H

#include <chronik/base/map.h>
#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <chronik/storage/kafka_files.h>
#include <chronik/storage/grace.h>
#include <chronik/storage/log_hidden.h>

struct stray_list {
    struct stray_dir *items;
    size_t n, cap;
    const struct stray_dir **by_age; /* all items, by the beginning of their grace period */
    uint64_t grace_bytes;            /* of the items whose note gives them a grace period */
    bool has_holds;                  /* an item has a hold, which may have ended */
    size_t n_unused;                 /* see stray_dir_is_unused() */
};

struct grace {
    struct grace_policy *policy;
    struct grace_job *job;      /* NULL: no removal is running */
    size_t cursor;              /* of store_expire_grace() */
    bool is_exhausted;          /* the last attempt to make room has removed nothing */
    bool checkpoint_failed;     /* for lack of space, since the last measurement */
    uint64_t held_bytes;        /* the part of `grace_bytes` that unfinished restores hold */
    uint64_t n_evicted;         /* directories that were removed early */
    struct hidden_bytes hidden; /* of all logs */
    bool hidden_is_stuck;       /* the disk is full, and no hidden records are giving way */
    uint64_t freeing_until_ns;  /* until then, deleted records may still have their space */
    uint64_t full_since_ns;     /* 0: the last measurement has found room */
    struct {
        uint64_t bytes, until_ns;
        uint64_t level; /* the sum of the free and of the appended bytes that ends the wait */
    } awaited;          /* the space that has given way for the limit */
};

/* The calls of log_keep_prefix() that have not ended (kept_prefix.c). */
struct kept_prefixes {
    struct map by_log;
    struct list waiting; /* those without a running job */
    unsigned n_jobs;
};

struct stray_dirs {
    struct stray_list known; /* does not change during a scan, which reads it */
    struct stray_list found; /* by the scan in progress */
    struct grace grace;
    struct kept_prefixes prefixes;
    struct uuid unchecked, checked; /* the next and the running scan count this topic's files */
    struct job job;
    int error; /* of the job */
    bool scanning;
    bool is_holding; /* a hold is being written, which a scan could miss */
    bool outdated;   /* another scan is needed */
    bool is_trimming;
    uint64_t trims_at;      /* the value of stats.checkpoints at which strays are compared again */
    uint64_t listed_ns;     /* of the last stray_dirs_check_files() for all topics; 0: none */
    uint64_t read_until_ns; /* a restore may be reading, so no trim begins before this time */
};

/* Starts a scan if one is needed. */
void stray_dirs_work(struct store *store);
void stray_dirs_release(struct store *store);

/* Returns true if the log's files get a grace period. */
bool grace_begin(const struct log *log, enum stray_kind kind, struct stray_terms *ret_terms);

/* Returns true if the policy deletes the expired records below `offset`, after keeping them. */
bool grace_takes_expired(const struct log *log, int64_t offset, bool spares_hidden);

/* Advances the prefixes that wait. If the store takes no changes, they end without a callback. */
void kept_prefixes_work(struct store *store);
bool kept_prefix_is_pending(const struct log *log);

/* Call with each measurement of the disk. Ends the oldest grace periods if they must end. */
void grace_make_room(struct store *store, const struct disk_space *space);

/* The part of grace_make_room() for a disk that is above its limit. */
void grace_keep_limit(struct store *store);

/* Returns true if an unfinished restore may have a lease on the directory. */
bool grace_is_held(const struct store *store, const struct stray_dir *dir);

/* Updates `held_bytes`. */
void grace_count_holds(struct store *store);

/* Notes that files are being removed, so that appends wait for a moment instead of failing. */
void grace_expect_room(struct store *store);

/* Returns true if an append should wait for grace_make_room() instead of being refused. */
bool grace_has_room_to_give(const struct store *store);

/* Removes the batches from strays that the logs have too (stray_trim.c). */
void stray_trim_work(struct store *store);

/* Returns true if a stray is being compared, or if stray_trim_work() will look for a stray now. */
bool stray_trim_is_due(const struct store *store);

/* Like log_dir_parse(), for the names of stray directories only. */
bool stray_name_parse(struct text name, struct log_dir_name *ret_name);

/* ---- blocking ---------------------------------------------------------------------------------*/

/* Records in a directory why it is kept, and what its name and segments do not tell. Succeeds
 * without doing so if the disk is full or the directory is missing. */
int stray_write_note(const char *path, struct text topic, int64_t start, int64_t committed,
                     const char *why);

/* Like stray_write_note(), for a directory that is called `stray_path` or is about to be, with
 * terms. It fails on a full disk. */
int stray_write_terms(const char *path, const char *stray_path, struct text topic, int64_t start,
                      const char *why, const struct stray_terms *terms);

/* Like stray_write_terms(), or stray_write_note() for STRAY_KIND_SET_ASIDE, for links to a live
 * log's segments. The note also has the end offset and the sizes. It fails on a full disk. */
int stray_write_links_note(const char *path, const struct stray_dir *dir);

/* Makes the directory's hold durable. */
int stray_write_hold(const char *path, const struct stray_hold *hold);

/* Sets the members of `dir` that its note has. `topic` stands in for a missing name. */
void stray_read_note(struct stray_dir *dir, struct text topic);

/* Fills an empty list with the store's stray directories. */
int stray_list_scan(const struct store *store, struct stray_list *list);
void stray_list_release(struct stray_list *list);

/* For recovery: ends the oldest grace periods until inodes and so many bytes are free. The sources
 * of restores go only with UINT64_MAX, which is for a start that has failed. */
void grace_free_space(const struct store *store, uint64_t wanted_bytes);

/* Renames a partition's directory to `stray`, with a note. The new name is not synced. */
int stray_set_aside(const char *path, const char *stray, const char *why);

/* Returns the size of the segments in a directory, or -errno; -ENOENT only if that is missing. */
int64_t stray_measure(const char *path);

/* Returns true if the directory has fewer segment files than its note says. */
bool stray_lacks_files(const struct stray_dir *dir);

/* Completes `dir`, which has its path, from the files; as far as they can be read. */
void stray_describe(struct stray_dir *dir, const struct log_dir_name *name);

/* The offsets [start, end) that count in a directory's files. */
struct stray_bounds {
    int64_t start, end; /* `end` is INT64_MAX unless the files are shared with a live log */
    int64_t files_start, n_files; /* as in struct stray_dir */
    bool is_series;               /* STRAY_KIND_RECORDS */
    bool is_complete;             /* valid batches reach `end` */
};

struct stray_bounds stray_bounds_of(const struct stray_dir *dir);

/* Does the work of stray_dir_read(). */
int stray_read_batches(const char *path, const struct stray_bounds *bounds,
                       struct stray_read *read);

#endif
