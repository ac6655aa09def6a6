/* The link on which a voter feeds the metadata to an observer. Numbers are big-endian.
 *
 *   from the observer
 *      0 kind    uint8   0 follow
 *      1 whole   uint8   1: it needs a snapshot
 *      2 index   uint64  of its image, 0 if it has none; it is sent nothing older
 *     10 epoch   int64   its broker epoch in that image; -1: none
 *   from the voter
 *      0 kind    uint8   0 rejection: the observer registered in another lineage;
 *                        1 snapshot chunk, 2 entries, 3 hash check
 *      1 index   uint64  of the voter's image; of the snapshot; of the first entry; of the image
 *                        that was hashed
 *      9 chunk:   length of the snapshot uint32, offset of the chunk uint32, the bytes
 *        entries: for each its length uint32 and its bytes (none if it has no commands), with
 *                 consecutive indexes. A frame without entries says that the observer is current
 *        check:   the hash of the image uint64. With the index 2^64 - 1, which no image has, it
 *                 says that a snapshot is being encoded */
#ifndef CHRONIK_SRC_META_NODE_OBSERVER_FEED_H
#define CHRONIK_SRC_META_NODE_OBSERVER_FEED_H

#include "snapshot.h"

#include <chronik/io/timer.h>
#include <chronik/meta/meta.h>

enum feed_frame { FEED_FOLLOW, FEED_PIECE, FEED_ENTRIES, FEED_CHECK };

enum { FEED_HEAD = 9, FEED_FOLLOW_BYTES = 18, FEED_PIECE_HEAD = 17, FEED_CHECK_BYTES = 17 };

/* The most recently applied entries, which observers may still lack. */
struct recent_entries {
    uint64_t first;        /* index of entries[0] */
    struct blob **entries; /* NULL for an entry without commands */
    size_t n, cap, bytes;
};

struct observer_feeds {
    struct list list; /* of struct meta_feed */
    struct recent_entries recent;
    struct timer check; /* sends the observers the hash of the image */
    uint64_t check_ns;
    struct snapshot_encoding encoding; /* for the feeds that wait for a snapshot */
    uint64_t encoding_index;
    struct timer keepalive; /* keeps their observers from switching to another voter */
};

void meta_feeds_init(struct meta *meta);
void meta_feeds_release(struct meta *meta);

/* Keeps an applied entry for the observers, and for voters that become observers. */
void meta_feeds_note(struct meta *meta, uint64_t index, struct bytes entry);

/* Drops the kept entries, which need not lead to an image that comes from a snapshot. */
void meta_feeds_forget(struct meta *meta);

/* Sends new entries to all observers. */
void meta_feeds_work(struct meta *meta);

#endif
