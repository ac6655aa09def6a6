/* What a Raft replica keeps on disk: term and vote, log, snapshot (docs/develop/data-files.md).
 *
 *   DIR/vote           term, vote, and the identity of the directory; two slots
 *   DIR/log-INDEX      entries from INDEX on; a few hundred KiB each
 *   DIR/snapshot-INDEX the state at INDEX
 *
 * Everything is stored twice, in different blocks, and a damaged copy is repaired from the other
 * when the directory is opened. Data that is missing or damaged in both copies is an error, because
 * a voter that has forgotten its promises must not vote. Only the last write to the log may be
 * incomplete: it was never acknowledged, and is truncated.
 *
 * Writes are performed one at a time in the order of their requests; `written` is called in the
 * events step when one is durable. A failed write ends the store (rule 19 of
 * docs/develop/durability.md). */
#ifndef CHRONIK_RAFT_STORE_H
#define CHRONIK_RAFT_STORE_H

#include <chronik/base/uuid.h>
#include <chronik/io/loop.h>
#include <chronik/raft/node.h>

enum { RAFT_SEGMENT_BYTES = 256 * 1024 }; /* of a log file, unless its first write needs more */

struct raft_store;

/* The owner of a directory. */
struct raft_identity {
    uint64_t node_id;
    struct uuid directory; /* created with the directory, so it changes when a voter is wiped */
};

/* The contents of the directory. The store owns them until raft_store_release_state(). */
struct raft_store_state {
    bool fresh; /* the directory was empty; the fields below are not set */
    struct raft_identity identity;
    struct raft_disk_state disk;
    uint64_t repaired; /* copies that were damaged */
};

struct raft_store_events {
    /* The directory is open. On failure `error` is -errno and `message` says what to do; the store
     * must then be released with raft_store_free(). */
    void (*opened)(void *arg, int error, const char *message);
    void (*written)(void *arg, uint64_t ticket);

    /* A write failed, and nothing more is acknowledged. Called once. `error` is always -EIO; the
     * message has the cause. */
    void (*failed)(void *arg, int error, const char *message);
};

/* Opens the directory, and creates it if it is missing, as soon as the disk has room. An existing
 * one must belong to `node_id`. */
struct raft_store *raft_store_open(struct loop *loop, const char *path, uint64_t node_id,
                                   const struct raft_store_events *events, void *arg);

/* Marks the directory of an observer. No release opens a replica in it (this one returns -EPERM),
 * so the node can never bootstrap a group of its own. Blocks; returns 0 or -errno. */
int raft_store_forbid(const char *path);

/* Returns true if the directory has that mark. Blocks. */
bool raft_store_is_forbidden(const char *path);

/* Returns true if the directory can be listed, and has neither a log nor a snapshot. Blocks. */
bool raft_store_is_empty(const char *path);

/* Until the store is open, its state belongs to the thread that reads the directory. */
bool raft_store_is_open(const struct raft_store *store);

/* The store must be open. */
const struct raft_store_state *raft_store_state(const struct raft_store *store);
void raft_store_release_state(struct raft_store *store);

/* The writes of struct raft_host; all arguments are copied, except a snapshot's blob. The first
 * write to a fresh directory must be a vote, which records the directory's owner. */
void raft_store_save_vote(struct raft_store *store, uint64_t ticket, uint64_t term, uint64_t vote);
void raft_store_write_log(struct raft_store *store, uint64_t ticket, uint64_t first,
                          const struct raft_item *items, size_t n);
void raft_store_write_snapshot(struct raft_store *store, uint64_t ticket,
                               const struct raft_image *snapshot, uint64_t keep_from, bool install);

/* Finishes the pending writes, then calls `closed`, after which raft_store_free() is allowed. */
void raft_store_close(struct raft_store *store, void (*closed)(void *arg), void *arg);

/* Frees the memory without writing anything. No disk request may be in flight: call it after
 * `closed`, or after `opened` reported an error. */
void raft_store_free(struct raft_store *store);

/* Returns the age of the write in progress, in ns, or 0. A wait for space does not count. */
uint64_t raft_store_write_pending_ns(const struct raft_store *store);

/* The total size of all files; 0 until the store is open. */
uint64_t raft_store_bytes(const struct raft_store *store);

#endif
