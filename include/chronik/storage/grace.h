/* The grace period of removed logs.
 *
 * The files of a deleted topic, of a replica that has moved or was fetched again, and of records
 * that an administrator has removed become a stray directory (stray_dirs.h), which is removed when
 * its grace period ends. Directories and hidden records give way earlier, oldest first, when the
 * disk needs their space (docs/develop/hidden-records.md). A policy, which knows the metadata,
 * decides about the periods. Call from the loop's thread only. */
#ifndef CHRONIK_STORAGE_GRACE_H
#define CHRONIK_STORAGE_GRACE_H

#include <chronik/storage/stray_dirs.h>

#define GRACE_PERMANENT INT64_MAX       /* only an operator removes the directory */
#define GRACE_HELD      (INT64_MAX - 1) /* a restore is reading it */

/* What a disk needs of the hidden records (log_hidden.h). */
struct shortage {
    uint64_t bytes;         /* at least 1 */
    int64_t before_ms;      /* of the oldest directory that could give way instead; or INT64_MAX */
    uint64_t full_since_ns; /* loop time since which the disk takes no appends; 0: it takes them */
    bool spares_fresh;      /* the disk is above the limit, but the margin is not concerned */
    int64_t next_ms;        /* out: of the oldest records that were left to `before_ms` */
};

struct grace_policy {
    bool has_limit;         /* the two following members apply, and holds yield to a full disk */
    unsigned limit_percent; /* of the disk */
    int64_t fresh_from_ms;  /* what was kept from this time on gives way only at the margin */

    /* Returns true if the log is kept, and sets the times in `terms`. If `since_ms` stays 0, the
     * log is kept even on a full disk, and does not give way before `ends_ms` allows that. */
    bool (*applies)(struct grace_policy *policy, const struct log *log, struct stray_terms *terms);

    /* Returns the wall clock time at which the directory is due, or one of the values above. */
    int64_t (*ends_ms)(struct grace_policy *policy, const struct stray_dir *dir);

    /* Returns true if the directory does not give way for the limit. Needed with `has_limit`. */
    bool (*is_spared)(struct grace_policy *policy, const struct stray_dir *dir);

    /* Returns true while the directory's hold lasts. Needed for stray_dir_hold(). */
    bool (*is_held)(struct grace_policy *policy, const struct stray_dir *dir);

    /* Returns true if the policy takes over the deletion of the records below `offset`, which have
     * expired. `spares_hidden`: some hidden records have not expired. Optional. */
    bool (*expires)(struct grace_policy *policy, const struct log *log, int64_t offset,
                    bool spares_hidden);

    /* Has hidden records deleted. Returns the bytes that are worth waiting for. Needed if the
     * owner calls store_count_hidden(). */
    uint64_t (*makes_room)(struct grace_policy *policy, const struct store *store,
                           struct shortage *shortage);

    /* Ends log_keep_prefix(): the records below `offset` may go now. With an error (-errno) they
     * could not be kept. Returns false to be called again later. */
    bool (*prefix_kept)(struct grace_policy *policy, const struct log *log, int64_t offset,
                        int error);
};

/* Without a policy (NULL) no grace period begins or ends. */
void store_set_grace_policy(struct store *store, struct grace_policy *policy);

/* Begins a grace period for the committed records [from, to) that the log has on this disk; `why`
 * is a static text. The log does not change, and a further call may extend the range.
 *
 * Returns false if nothing is kept, as on a disk that is short of space. Otherwise the policy's
 * `prefix_kept` follows, unless the log is truncated or deleted first, or the store stops. */
bool log_keep_prefix(struct log *log, int64_t from, int64_t to, const char *why);

/* Returns the policy's `ends_ms` for the directory, or GRACE_HELD while its hold lasts. */
int64_t stray_dir_ends_ms(const struct store *store, const struct stray_dir *dir);

static inline bool stray_dir_is_permanent(const struct store *store, const struct stray_dir *dir)
{
    return stray_dir_ends_ms(store, dir) == GRACE_PERMANENT;
}

/* Returns true if the directory only proves that a deleted partition never had a record. */
static inline bool stray_dir_is_unused(const struct stray_dir *dir)
{
    return dir->terms.kind == STRAY_KIND_DELETED && dir->end == 0 && dir->bytes == 0;
}

/* The permanent stray directories of a store, which never give up their space by themselves. */
struct stray_total {
    uint64_t n, bytes;
};

struct stray_total store_permanent_strays(const struct store *store);

/* Checks the next few directories, and removes those that are due. */
void store_expire_grace(struct store *store, int64_t now_ms);

/* Erases the journal's copies of records before they reach that age. Call about once a second. */
void store_erase_journal(struct store *store, uint64_t max_age_ns);

/* Returns the number of directories that were removed early since the last call. */
uint64_t store_take_evictions(struct store *store);

/* Returns the bytes that count as free, because they give way when the disk needs them. */
uint64_t grace_bytes(const struct store *store);

/* Returns the bytes of kept data that the limit does not allow, whether it applies or not. */
uint64_t store_grace_excess(const struct store *store);

/* Returns true if the limit would apply to the kept data, with that many further bytes. */
bool store_grace_is_at_limit(const struct store *store, uint64_t added_bytes);

/* Returns the bytes that can be appended if all directories that are not held give way. */
uint64_t store_room_without_grace(struct store *store);

/* Returns false while store_room_without_grace() is too low, because directories are giving way or
 * freed space has not been measured yet. A call of that function starts the measurement. */
bool store_room_is_settled(const struct store *store);

/* Returns true if appends wait or fail for lack of space on the disk. */
bool store_is_full(const struct store *store);

/* Returns the room below which the disk is short of space, so that directories give way. */
uint64_t store_grace_margin(const struct store *store);

/* Returns true if the disk is full, unless appends have only just begun to wait for space that is
 * being freed. Another program may take all that space. */
bool store_stays_full(const struct store *store);

#endif
