/* Tokens as mapped files. A mapping keeps the file's shared lock, which marks the token as in use,
 * and needs no descriptor.
 *
 * What can go wrong: /dev/shm is open to all users, so a directory that another user could have
 * written is not used. */
#include <chronik/io/token.h>

#include <chronik/io/process.h>

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Returns a descriptor of this user's directory under `parent`, or -1. */
static int token_open_dir(const char *parent)
{
    struct statfs fs;
    struct stat st;
    if (parent == NULL || statfs(parent, &fs) != 0 || fs.f_type != TMPFS_MAGIC) {
        return -1;
    }
    char *path = mem_sprintf("%s/chronikd-%u", parent, (unsigned)geteuid());
    (void)mkdir(path, 0700);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    free(path);
    if (fd >= 0 && (fstat(fd, &st) != 0 || st.st_uid != geteuid() || (st.st_mode & 022) != 0)) {
        close(fd);
        return -1;
    }
    return fd;
}

struct token_file {
    char name[UUID_TEXT_LEN + 1];
    time_t used_s;
};

static int token_compare_age(const void *a, const void *b)
{
    const struct token_file *x = a, *y = b;
    return (x->used_s > y->used_s) - (x->used_s < y->used_s);
}

/* Removes a quarter of the tokens at once, so that few starts have to do it. */
static void token_evict(int dir, struct token_file *files, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct stat st;
        files[i].used_s = fstatat(dir, files[i].name, &st, 0) == 0 ? st.st_mtime : 0;
    }
    qsort(files, n, sizeof *files, token_compare_age);
    for (size_t i = 0, n_left = n; i < n && n_left > TOKENS_MAX * 3 / 4; i++) {
        int fd = openat(dir, files[i].name, O_RDONLY | O_CLOEXEC);
        if (fd < 0) {
            n_left--; /* another process is removing the same tokens */
            continue;
        }
        if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
            unlinkat(dir, files[i].name, 0);
            n_left--;
        }
        close(fd);
    }
}

/* Enforces TOKENS_MAX, and closes `dir`. */
static void token_prune(int dir)
{
    struct token_file *files = NULL;
    size_t n = 0, cap = 0;
    DIR *listing = fdopendir(dir);
    if (listing == NULL) {
        close(dir);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        if (strlen(entry->d_name) == UUID_TEXT_LEN) {
            files = mem_grow(files, &cap, n + 1, sizeof *files);
            memcpy(files[n++].name, entry->d_name, UUID_TEXT_LEN + 1);
        }
    }
    if (n > TOKENS_MAX) {
        token_evict(dir, files, n);
    }
    free(files);
    closedir(listing);
}

void *token_map(const struct uuid *name)
{
    char text[UUID_TEXT_LEN + 1];
    void *token = MAP_FAILED;
    int dir = token_open_dir(process_variable("RUNTIME_DIRECTORY"));
    dir = dir >= 0 ? dir : token_open_dir("/dev/shm");
    if (dir < 0) {
        return NULL;
    }
    int fd = openat(dir, uuid_format(name, text), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        /* Without the allocation, a store into a full tmpfs would raise SIGBUS. */
        if (flock(fd, LOCK_SH | LOCK_NB) == 0 && posix_fallocate(fd, 0, TOKEN_BYTES) == 0) {
            futimens(fd, NULL);
            token = mmap(NULL, TOKEN_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        }
        close(fd);
    }
    if (token == MAP_FAILED) {
        unlinkat(dir, text, 0); /* its content would become outdated */
    }
    token_prune(dir);
    return token != MAP_FAILED ? token : NULL;
}

void token_unmap(void *token)
{
    if (token != NULL) {
        munmap(token, TOKEN_BYTES);
    }
}
