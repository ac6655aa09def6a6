/* Changes of the mount table, which poll(2) reports as priority data of /proc/self/mounts. */
#include <chronik/io/mounts.h>

#include "io/internal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

struct mount_watch {
    uv_poll_t poll;
    int fd;
    void (*changed)(void *arg);
    void *arg;
};

static void mounts_polled(uv_poll_t *poll, int status, int events)
{
    struct mount_watch *watch = container_of(poll, struct mount_watch, poll);
    (void)status;
    (void)events;
    loop_woke(loop_of(poll->loop));
    watch->changed(watch->arg);
}

static void mounts_closed(uv_handle_t *poll)
{
    struct mount_watch *watch = container_of(poll, struct mount_watch, poll);
    close(watch->fd);
    free(watch);
}

void loop_on_mounts(struct loop *loop, void (*changed)(void *arg), void *arg)
{
    check(loop->mounts == NULL);
    int fd = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    struct mount_watch *watch = mem_alloc(sizeof *watch);
    *watch = (struct mount_watch){ .fd = fd, .changed = changed, .arg = arg };
    if (uv_poll_init(&loop->uv, &watch->poll, fd) != 0) {
        mounts_closed((uv_handle_t *)&watch->poll);
        return;
    }
    check(uv_poll_start(&watch->poll, UV_PRIORITIZED, mounts_polled) == 0);
    loop->mounts = watch;
}

void mounts_close(struct loop *loop)
{
    if (loop->mounts != NULL) {
        uv_close((uv_handle_t *)&loop->mounts->poll, mounts_closed);
    }
}

bool file_is_covered(const struct file *file)
{
    struct statx own, found;
    return statx(file->fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &own) == 0 &&
           statx(AT_FDCWD, file->path, AT_STATX_DONT_SYNC, 0, &found) == 0 &&
           (own.stx_dev_major != found.stx_dev_major || own.stx_dev_minor != found.stx_dev_minor);
}
