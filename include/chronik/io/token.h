/* Tokens: a few bytes of memory that outlive the process, but not a reboot, and that are in no copy
 * of a disk.
 *
 * A token is a file on a tmpfs, in chronikd-UID under $RUNTIME_DIRECTORY (systemd) or /dev/shm. It
 * can vanish at any time, so the absence of a token must be harmless. */
#ifndef CHRONIK_IO_TOKEN_H
#define CHRONIK_IO_TOKEN_H

#include <chronik/base/uuid.h>

enum {
    TOKEN_BYTES = 64,
    TOKENS_MAX = 1024, /* of one user; a further token displaces the oldest unmapped tokens */
};

/* Maps the token with this name, which is all zeros if it is new. Returns NULL if there is no
 * private directory in memory, or no space. Never waits for a disk. */
void *token_map(const struct uuid *name);

/* Keeps the token for the next process. NULL is fine. */
void token_unmap(void *token);

#endif
