/* A simulated drive with a file system: what programs see, and what would be left after a power
 * cut.
 *
 * Each file has two contents: what reads give, and what is durable. Between them lie *changes*, in
 * order: writes and truncations that no sync has covered. Directories are the same with names:
 * creating, renaming and removing are changes until their directory is synced.
 *
 * A power cut keeps some of it. Of a file's data, every page of 4 KiB is as it was at some moment
 * since the last sync, or torn between two such moments in sectors of 512 bytes; lengths change in
 * order. Of names, a set of changes is kept that no other change depends on; nobody promises more.
 * The death of a process loses nothing, but makes nothing durable either. */
#ifndef CHRONIK_TESTS_SIM_WORLD_DRIVE_H
#define CHRONIK_TESTS_SIM_WORLD_DRIVE_H

#include <chronik/base/bytes.h>
#include <chronik/base/list.h>

enum { DRIVE_SECTOR = 512, DRIVE_PAGE = 4096 }; /* bytes */

struct content {
    uint8_t *data;
    size_t len, cap;
};

struct name {
    char *text;
    struct inode *inode;
};

struct names {
    struct name *items; /* in order of their texts */
    size_t n, cap;
};

struct inode {
    struct list link; /* in drive->inodes */
    bool is_dir, marked, locked;
    unsigned links, opens, mount;

    struct content content, durable; /* of a file */
    struct list changes;             /* struct change, oldest first */

    struct names names, durable_names; /* of a directory */
};

/* What the drive does wrong. A probability of one in n; 0: never. */
struct drive_faults {
    uint64_t write_ns, sync_ns, read_ns; /* typical times */
    uint64_t bytes_per_s;                /* of all durable writes together; 0: no limit */
    uint64_t write_error, sync_error, read_error;
    uint64_t slow, hang;       /* requests that take a hundred times as long, and seconds */
    uint64_t write_back_error; /* a segment that is closed loses what was not synced */
    bool no_volume;            /* the file system cannot be synced as a whole */
    bool no_direct;            /* O_DIRECT is refused here */
    bool dead;                 /* every request fails */
};

/* A machine's further disks are the directories /disk1 and /disk2 of its drive. They share its
 * space and its faults, and have these of their own. Mount 0 is everything else. */
enum { DRIVE_MOUNTS = 3, ALL_MOUNTS = (1 << DRIVE_MOUNTS) - 1 };

struct drive_mount {
    bool dead;        /* every request fails */
    bool unmounted;   /* what is seen is a directory of another disk */
    bool lost_writes; /* and no sync of the volume has reported it, in whichever process */
    uint64_t hangs_until_ns;
    uint64_t foreign;   /* bytes of other programs: they only make the disk look fuller */
    uint64_t bytes_max; /* of its files, while it alone is full; else 0 */
};

/* The log directory on a mount. */
static inline const char *drive_dir(unsigned mount)
{
    static const char *const DIRS[DRIVE_MOUNTS] = { "/data", "/disk1", "/disk2" };
    return DIRS[mount];
}

static inline unsigned drive_mount_of(const char *path)
{
    return strncmp(path, "/disk", 5) == 0 ? (unsigned)(path[5] - '0') : 0;
}

struct drive {
    struct inode *root;
    struct list inodes;
    struct list changes;     /* struct name_change, oldest first */
    uint64_t seq;            /* of the last change of data or names */
    uint64_t used, capacity; /* bytes */
    uint64_t taken;          /* of the capacity, by something else */
    const char *linked_dir;  /* lies on another file system than its parent; or NULL */
    bool lacks_links;        /* the file system has no hard links */
    struct drive_faults faults;
    struct drive_mount mounts[DRIVE_MOUNTS];
    uint64_t busy_until_ns; /* the durable writes under way occupy a limited drive until then */
    uint64_t written;       /* bytes, ever */
    uint64_t n_faults;      /* that have happened */
    bool harmed;            /* a request has failed, or what is stored has changed by itself */
    bool replaced;          /* a directory was lost, and the node has not served with all since */
    unsigned
        failed_mounts; /* a bit for each on which a request of the running process has failed */
    bool was_full;     /* a write of that process has found no space */
    bool crammed;      /* another program has taken the space that the ballast gave to a start */
    uint64_t sync_failed_ns; /* when the running process was told that a sync had; 0: never */
    unsigned sync_failed_mount;
};

static inline uint64_t drive_room(const struct drive *drive)
{
    uint64_t used = drive->used + drive->taken;
    return drive->capacity > used ? drive->capacity - used : 0;
}

/* Returns the bytes of the files on a mount, and how many more fit. */
uint64_t drive_mount_used(const struct drive *drive, unsigned mount);
uint64_t drive_mount_room(const struct drive *drive, unsigned mount);

void drive_init(struct drive *drive, uint64_t capacity);
void drive_release(struct drive *drive);

/* Everything in a directory is gone but `spared`, durably. No file there is open. */
void drive_clear(struct drive *drive, const char *path, const char *spared);

/* The log directories of all mounts are emptied. */
static inline void drive_clear_all(struct drive *drive)
{
    for (unsigned i = 0; i < DRIVE_MOUNTS; i++) {
        drive_clear(drive, drive_dir(i), "");
    }
}

/* The power goes off: what is left is what is seen and durable from then on. */
void drive_crash(struct drive *drive);

/* Frees what no name and no open file leads to. */
void drive_collect(struct drive *drive);

/* ---- names ------------------------------------------------------------------------------------*/

/* NULL: there is none. */
struct inode *drive_find(const struct drive *drive, const char *path);

/* All of these: 0 or -errno. */
int drive_create(struct drive *drive, const char *path, bool is_dir, struct inode **ret_inode);
int drive_remove(struct drive *drive, const char *path, bool is_dir);
int drive_rename(struct drive *drive, const char *from, const char *to);
int drive_link(struct drive *drive, const char *from, const char *to);

/* Makes the names in a directory durable that were changed up to `seq`. */
void drive_sync_names(struct drive *drive, struct inode *dir, uint64_t seq);

/* ---- data -------------------------------------------------------------------------------------*/

size_t inode_read(const struct inode *inode, void *to, size_t len, uint64_t at);

/* 0 or -ENOSPC. */
int drive_write(struct drive *drive, struct inode *inode, const void *data, size_t len,
                uint64_t at);
int drive_write_durable(struct drive *drive, struct inode *inode, const void *data, size_t len,
                        uint64_t at);
int drive_truncate(struct drive *drive, struct inode *inode, uint64_t len);

/* Makes changes of the file up to `seq` durable. */
void drive_sync(struct inode *inode, uint64_t seq);

/* A sync has failed: the changes up to `seq` will never become durable, and later syncs know
 * nothing of it. Reads may give either content from now on. */
void drive_lose(struct drive *drive, struct inode *inode, uint64_t seq);

/* Turns over one bit of what is stored, at rest. */
void drive_rot(struct inode *inode, uint64_t at, unsigned bit);

#endif
