/* Blocking file I/O: opening, complete reads and writes, syncs, whole-file helpers.
 *
 * The happy path of a write is one pwritev(2). What can go wrong: a call is interrupted or short
 * (it continues where it stopped), the file system lacks O_DIRECT (the file is opened without it,
 * and fdatasync follows each write), no descriptor is free (a job waits for one), or the device
 * fails, which is reported and never retried. */
#include <chronik/io/file.h>

#include "io/internal.h"

#include <chronik/base/refusal.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

/* ---- open and close ---------------------------------------------------------------------------*/

int file_open_flags(unsigned flags, bool direct)
{
    static const struct {
        unsigned flag;
        int os;
    } TABLE[] = {
        { FILE_CREATE, O_CREAT },
        { FILE_EXCLUSIVE, O_EXCL },
        { FILE_TRUNCATE, O_TRUNC },
    };
    unsigned access = flags & (FILE_READ | FILE_WRITE);
    int os = O_CLOEXEC | (access == (FILE_READ | FILE_WRITE) ? O_RDWR
                          : access == FILE_WRITE             ? O_WRONLY
                                                             : O_RDONLY);
    for (unsigned i = 0; i < countof(TABLE); i++) {
        os |= flags & TABLE[i].flag ? TABLE[i].os : 0;
    }
    if (flags & FILE_DURABLE) {
        /* The first attempt may have created the file before O_DIRECT was refused. */
        os = direct ? os | O_DIRECT | O_DSYNC : os & ~O_EXCL;
    }
    return os;
}

/* Returns true if the file system accepts O_DIRECT and uses the page cache all the same: ext4 with
 * data=journal or encryption, and ZFS before 2.3. Linux tells from 6.1 on. */
static bool file_ignores_direct(int fd)
{
    enum { ZFS_MAGIC = 0x2fc12fc1 };
    struct statfs fs;
#ifdef STATX_DIOALIGN
    struct statx st;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == 0 && (st.stx_mask & STATX_DIOALIGN)) {
        return st.stx_dio_offset_align == 0;
    }
#endif
    return fstatfs(fd, &fs) == 0 && fs.f_type == ZFS_MAGIC;
}

struct file *file_of(int fd, const char *path, unsigned flags, bool direct)
{
    size_t size = strlen(path) + 1;
    struct file *file = mem_alloc(sizeof *file + size);
    *file = (struct file){ .fd = fd, .durable = flags & FILE_DURABLE, .direct = direct };
    memcpy(file->path, path, size);
    if (file->durable) {
        flock(fd, LOCK_SH | LOCK_NB); /* see dir_wait_for_writes() */
    } else if (flags & FILE_READ) {
        /* A new access time would make even a cached read wait for the file system's journal. The
         * call fails for another user's file. */
        fcntl(fd, F_SETFL, O_NOATIME);
    }
    if (direct && file_ignores_direct(fd)) {
        file_leave_direct(file);
    }
    return file;
}

bool file_wait_for_descriptor(int error)
{
    enum { WAIT_US = 20 * 1000 };
    bool on_loop = gettid() == getpid();
    if ((error != EMFILE && error != ENFILE) || on_loop) {
        return false;
    }
    usleep(WAIT_US);
    return true;
}

static int open_uninterrupted(const char *path, int os_flags, unsigned mode)
{
    int fd = TEMP_FAILURE_RETRY(open(path, os_flags, mode));
    return fd < 0 ? -errno : fd;
}

bool file_leave_direct(struct file *file)
{
    if (!file->direct) {
        return false;
    }
    file->direct = false;
    return fcntl(file->fd, F_SETFL, fcntl(file->fd, F_GETFL) & ~O_DIRECT) == 0;
}

int file_try_open(const char *path, unsigned flags, struct file **ret_file)
{
    enum { OWNER_ONLY = 0600 };
    bool direct = flags & FILE_DURABLE;
    unsigned mode = flags & FILE_PRIVATE ? OWNER_ONLY : FILE_MODE;
    int fd = open_uninterrupted(path, file_open_flags(flags, direct), mode);
    if (fd == -EINVAL && direct) {
        direct = false;
        fd = open_uninterrupted(path, file_open_flags(flags, direct), mode);
    }
    if (fd < 0) {
        return fd;
    }
    *ret_file = file_of(fd, path, flags, direct);
    if (direct && (flags & FILE_READ)) {
        /* Reads one block as a probe, so that file_is_direct() is accurate from the start. */
        void *block = mem_alloc_aligned(FILE_BLOCK, FILE_BLOCK);
        if (pread(fd, block, FILE_BLOCK, 0) < 0 && errno == EINVAL) {
            file_leave_direct(*ret_file);
        }
        free(block);
    }
    return 0;
}

int file_open(const char *path, unsigned flags, struct file **ret_file)
{
    int err;
    do {
        err = file_try_open(path, flags, ret_file);
    } while (err < 0 && file_wait_for_descriptor(-err));
    return err;
}

void file_close(struct file *file)
{
    if (file != NULL) {
        close(file->fd); /* even on EINTR, Linux has closed it */
        free(file);
    }
}

bool file_is_direct(const struct file *file)
{
    return file->direct;
}

/* ---- transfers --------------------------------------------------------------------------------*/

enum {
    PIECES_MAX = IOV_MAX, /* per call */
    PIECE_MAX = 1 << 30,  /* bytes of one piece per call; the kernel takes less than 2 GiB */
};

void transfer_start(struct transfer *t, const struct iovec *iov, unsigned n, uint64_t at)
{
    *t = (struct transfer){ .iov = iov, .n = n, .at = at, .direct_fd = -1 };
    transfer_advance(t, 0);
}

int file_reopen_direct(const struct file *file, int access)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", file->fd);
    int flags = access | O_DIRECT | O_CLOEXEC;
    int fd = open(path, flags | O_NOATIME);
    return fd < 0 && errno == EPERM ? open(path, flags) : fd; /* another user's file */
}

void transfer_through_cache(struct transfer *t)
{
    if (t->direct_fd >= 0) {
        close(t->direct_fd);
        t->direct_fd = -1;
    }
}

int transfer_fd(const struct transfer *t, const struct file *file)
{
    return t->direct_fd >= 0 && t->partial.iov_len >= FILE_BLOCK ? t->direct_fd : file->fd;
}

/* Returns how much of `len` bytes to write next, keeping whole blocks and partial blocks apart. */
static size_t next_write_len(const struct transfer *t, size_t len)
{
    size_t in_block = t->at % FILE_BLOCK;
    return in_block > 0        ? min_u64(len, FILE_BLOCK - in_block)
           : len >= FILE_BLOCK ? len - len % FILE_BLOCK
                               : len;
}

const struct iovec *transfer_offer(struct transfer *t, unsigned *ret_n)
{
    const struct iovec *piece = &t->iov[t->i];
    if (t->skip == 0 && piece->iov_len <= PIECE_MAX && t->direct_fd < 0) {
        *ret_n = t->n - t->i < PIECES_MAX ? t->n - t->i : PIECES_MAX;
        return piece;
    }
    t->partial.iov_base = (char *)piece->iov_base + t->skip;
    t->partial.iov_len = min_u64(piece->iov_len - t->skip, PIECE_MAX);
    if (t->direct_fd >= 0) {
        t->partial.iov_len = next_write_len(t, t->partial.iov_len);
    }
    *ret_n = 1;
    return &t->partial;
}

void transfer_advance(struct transfer *t, size_t len)
{
    t->at += len;
    t->moved += len;
    t->skip += len;
    while (t->i < t->n && t->skip >= t->iov[t->i].iov_len) {
        t->skip -= t->iov[t->i].iov_len;
        t->i++;
    }
}

int transfer_at_end(const struct transfer *t, const struct file *file, size_t len)
{
    if (!file->direct || len % FILE_BLOCK == 0) {
        return len == 0;
    }
    int64_t size = file_size(file);
    return size < 0 ? (int)size : t->at >= (uint64_t)size ? 1 : -EIO;
}

int64_t file_readv_at(struct file *file, const struct iovec *iov, unsigned n, uint64_t at)
{
    struct transfer t;
    int end = 0;

    transfer_start(&t, iov, n, at);
    while (!transfer_complete(&t) && end == 0) {
        unsigned n_offered;
        const struct iovec *offered = transfer_offer(&t, &n_offered);
        ssize_t len = preadv(file->fd, offered, (int)n_offered, (off_t)t.at);
        if (len >= 0) {
            transfer_advance(&t, (size_t)len);
            end = transfer_at_end(&t, file, (size_t)len);
        } else if (errno != EINTR && (errno != EINVAL || !file_leave_direct(file))) {
            return -errno;
        }
    }
    return end < 0 ? end : (int64_t)t.moved;
}

int file_write_all(struct file *file, struct transfer *t)
{
    while (!transfer_complete(t)) {
        unsigned n;
        const struct iovec *iov = transfer_offer(t, &n);
        ssize_t len = pwritev(transfer_fd(t, file), iov, (int)n, (off_t)t->at);
        if (len > 0) {
            transfer_advance(t, (size_t)len);
        } else if (len == 0) {
            return -EIO;
        } else if (errno == EINVAL && t->direct_fd >= 0) {
            transfer_through_cache(t);
        } else if (errno != EINTR && (errno != EINVAL || !file_leave_direct(file))) {
            return -errno;
        }
    }
    return file->durable && !file->direct ? file_sync(file) : 0;
}

int64_t file_read_at(struct file *file, void *to, size_t len, uint64_t at)
{
    return file_readv_at(file, &(struct iovec){ to, len }, 1, at);
}

void file_read_ahead(struct file *file, bool may)
{
    if (file->no_read_ahead == may) {
        posix_fadvise(file->fd, 0, 0, may ? POSIX_FADV_NORMAL : POSIX_FADV_RANDOM);
        file->no_read_ahead = !may;
    }
}

void *file_buffer_new(size_t len)
{
    void *buffer = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    require_memory(buffer != MAP_FAILED);
    madvise(buffer, len, MADV_HUGEPAGE); /* best effort */
    return buffer;
}

void file_buffer_free(void *buffer, size_t len)
{
    munmap(buffer, len);
}

int file_write_at(struct file *file, const void *data, size_t len, uint64_t at)
{
    struct transfer t;
    transfer_start(&t, &(struct iovec){ (void *)data, len }, 1, at);
    return file_write_all(file, &t);
}

/* ---- sync, size and locks ---------------------------------------------------------------------*/

int file_sync(struct file *file)
{
    return fdatasync(file->fd) == 0 ? 0 : -errno;
}

int file_truncate(struct file *file, uint64_t len)
{
    return TEMP_FAILURE_RETRY(ftruncate(file->fd, (off_t)len)) == 0 ? 0 : -errno;
}

/* A write lease is granted only if no other descriptor or mapping exists. Another open would break
 * the lease with a signal, so the signal is one that is ignored by default. */
bool file_is_abandoned(const struct file *file)
{
    struct stat st;
    if (fstat(file->fd, &st) != 0 || st.st_nlink > 0 || fcntl(file->fd, F_SETSIG, SIGURG) != 0 ||
        fcntl(file->fd, F_SETLEASE, F_WRLCK) != 0) {
        return false;
    }
    return fcntl(file->fd, F_SETLEASE, F_UNLCK) == 0;
}

void file_preallocate(struct file *file, uint64_t at, uint64_t len)
{
    uint64_t step = KIB(64), most = min_u64(at / 8, MIB(1));
    while (2 * step <= most) {
        step *= 2;
    }
    uint64_t from = round_up(at, step);
    if (step <= most && len < step && from < at + len) {
        fallocate(file->fd, FALLOC_FL_KEEP_SIZE, (off_t)from, (off_t)step); /* best effort */
    }
}

int64_t file_size(const struct file *file)
{
    struct stat st;
    return fstat(file->fd, &st) == 0 ? (int64_t)st.st_size : -errno;
}

int file_lock(const char *path, unsigned wait_ms, struct file **ret_file)
{
    enum { POLL_MS = 50 };
    struct file *file;
    int err = file_open(path, FILE_READ | FILE_WRITE | FILE_CREATE, &file);
    if (err != 0) {
        return err;
    }
    while (flock(file->fd, LOCK_EX | LOCK_NB) != 0) {
        err = -errno;
        if (err != -EWOULDBLOCK || wait_ms < POLL_MS) {
            file_close(file);
            return err;
        }
        usleep(POLL_MS * 1000);
        wait_ms -= POLL_MS;
    }
    *ret_file = file;
    return 0;
}

/* ---- whole files ------------------------------------------------------------------------------*/

static int file_load_open(struct file *file, size_t max, struct buf *to)
{
    enum { STEP = 64 * 1024 };
    size_t before = to->len;
    bool is_pipe = lseek(file->fd, 0, SEEK_CUR) < 0; /* such as <(...) or /dev/stdin */
    for (;;) {
        void *next = buf_reserve(to, STEP);
        int64_t len = is_pipe ? TEMP_FAILURE_RETRY(read(file->fd, next, STEP))
                              : file_read_at(file, next, STEP, to->len - before);
        if (len < 0) {
            return is_pipe ? -errno : (int)len;
        }
        to->len += (size_t)len;
        if (to->len - before > max) {
            return -EFBIG;
        }
        if (len < (is_pipe ? 1 : STEP)) {
            return 0;
        }
    }
}

int file_load(const char *path, size_t max, struct buf *to)
{
    struct file *file;
    size_t before = to->len;
    int err = file_open(path, FILE_READ, &file);
    if (err != 0) {
        return err;
    }
    err = file_load_open(file, max, to);
    file_close(file);
    if (err != 0) {
        to->len = before;
    }
    return err;
}

static int write_new(const char *path, unsigned flags, struct bytes content)
{
    struct file *file;
    int err = file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE | flags, &file);
    if (err != 0) {
        return err;
    }
    err = file_write_at(file, content.data, content.len, 0);
    if (err == 0) {
        err = file_sync(file);
    }
    file_close(file);
    return err;
}

static int replace_file(const char *path, unsigned flags, struct bytes content)
{
    char *temporary = mem_sprintf("%s.tmp", path);
    char *parent = path_parent(path);
    int err = write_new(temporary, flags, content);
    if (err == 0) {
        err = file_rename(temporary, path);
    }
    if (err != 0) {
        file_remove(temporary);
    } else {
        err = dir_sync(parent);
    }
    free(parent);
    free(temporary);
    return err;
}

int file_replace(const char *path, struct bytes content)
{
    return replace_file(path, 0, content);
}

/* A temporary file left by an earlier attempt may be readable by others, so it is removed first. */
int file_replace_private(const char *path, struct bytes content)
{
    char *temporary = mem_sprintf("%s.tmp", path);
    file_remove(temporary);
    free(temporary);
    return replace_file(path, FILE_PRIVATE, content);
}
