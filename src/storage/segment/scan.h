/* Scanning the batches of a segment file. Blocking: for recovery and jobs. */
#ifndef CHRONIK_SRC_STORAGE_SEGMENT_SCAN_H
#define CHRONIK_SRC_STORAGE_SEGMENT_SCAN_H

#include <chronik/io/file.h>
#include <chronik/storage/producers.h>
#include <chronik/wire/records.h>

struct scan {
    struct file *file;
    uint64_t at;    /* of the next batch */
    uint64_t limit; /* the file is read up to here */
    bool check_crc;
    int64_t next_offset; /* no batch may begin below it */
    struct buf buffer;
    uint64_t buffered_at; /* where in the file the buffer begins */
};

/* Begins at `at`, the start of a batch, up to `limit` or the end of the file. */
void scan_init(struct scan *scan, struct file *file, uint64_t at, uint64_t limit, bool check_crc);
void scan_release(struct scan *scan);

/* Reads the next batch, which is valid until the next call. Returns 1; 0 at the limit or the end of
 * the file; -EBADMSG if there is no valid batch at `scan->at`; or the -errno of a read. Batches
 * must have rising offsets, a known format and, with `check_crc`, the right CRC. */
int scan_next(struct scan *scan, struct batch *ret_batch);

/* Skips the invalid batch at `scan->at` by its length. Returns false if nothing follows it. */
bool scan_pass(struct scan *scan);

/* Returns where the index file of segment `base` puts the last batch at or before `offset`, or 0.
 * The file is checked only against `segment_bytes`, and may be stale. */
uint64_t scan_seek(const char *dir, int64_t base, uint64_t segment_bytes, int64_t offset);

/* A segment file in a directory. `swapping`: a compaction was interrupted, and NNN.log.swap
 * replaces NNN.log and the other segments that it covers. */
struct found_segment {
    int64_t base;
    bool swapping;
};

/* Lists a directory's segments in ascending order. The caller frees the array, even after an
 * error. */
int scan_directory(const char *dir, struct found_segment **ret_found, size_t *ret_n);

/* A segment file, as jobs see it. */
struct segment_file {
    int64_t base;
    uint64_t bytes;
};

/* Loads the snapshot at an offset, and its window. Returns -errno if the snapshot is unusable.
 * Without a window `*ret_whole` is false, and only each producer's last batch is known. */
int producers_load(struct producers *producers, const char *dir, int64_t offset, bool *ret_whole);

/* Rebuilds a log's producer state at offset `end`: from the newest snapshot at or below it,
 * preferably one with a window, and the batches after that. `*ret_producers` is NULL if there are
 * no producers. Returns -errno unless the files hold whole, valid batches up to `bytes`. `begin` is
 * the base of the log's first segment; snapshots below it may be left from an earlier log. Without
 * a usable snapshot, the rebuild begins with `at_begin`, which may be NULL and is freed.
 *
 * Sets `*has_bad_crc` if a batch fails its CRC check, so that the state may be wrong. */
int producers_rebuild(const char *dir, const struct segment_file *files, size_t n, int64_t begin,
                      struct producers *at_begin, int64_t end, uint64_t seed, int64_t now_ms,
                      struct producers **ret_producers, bool *has_bad_crc);

/* Releases and frees an allocated table; accepts NULL. */
void producers_free(struct producers *producers);

#endif
