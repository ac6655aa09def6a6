/* File systems of a test's own: small ones that fill up, ones that do not know O_DIRECT.
 *
 * mounts_begin() moves the process into a mount namespace (and a user namespace, where it is not
 * root): no other process sees the mounts and nothing is left behind. It comes first in main(),
 * since threads that are there already would stay outside. */
#ifndef CHRONIK_TESTS_UNIT_IO_MOUNTS_H
#define CHRONIK_TESTS_UNIT_IO_MOUNTS_H

#include "../../support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdbool.h>
#include <sys/mount.h>
#include <unistd.h>

static bool mounts_are_private;

static inline void mounts_write(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!write(fd, text, strlen(text));
        close(fd);
    }
}

/* A process without root's rights gets them, in a user namespace of its own. */
static inline bool mounts_become_root(void)
{
    char uid_map[64], gid_map[64];
    snprintf(uid_map, sizeof uid_map, "0 %u 1", (unsigned)geteuid());
    snprintf(gid_map, sizeof gid_map, "0 %u 1", (unsigned)getegid());
    if (unshare(CLONE_NEWUSER) != 0) {
        return false;
    }
    mounts_write("/proc/self/setgroups", "deny");
    mounts_write("/proc/self/gid_map", gid_map);
    mounts_write("/proc/self/uid_map", uid_map);
    return geteuid() == 0;
}

static inline void mounts_begin(void)
{
    mounts_are_private = (geteuid() == 0 || mounts_become_root()) && unshare(CLONE_NEWNS) == 0 &&
                         mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

/* Mounts over an existing directory, or skips the case. */
static inline void mount_here(const char *type, const char *at, const char *options)
{
    if (!mounts_are_private) {
        test_skip("mount namespaces are refused here");
    }
    if (mount("none", at, type, 0, options) != 0) {
        test_skip("mounting a %s is refused here: %s", type, strerror(errno));
    }
}

/* Files that were given back are closed off the loop: one may still be open. */
static inline void unmount_here(const char *at)
{
    assert_int_equal(umount2(at, MNT_DETACH), 0);
}

#endif
