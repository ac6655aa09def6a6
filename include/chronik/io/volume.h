/* A whole file system, synced in one call: far cheaper than thousands of files one by one.
 *
 * The kernel reports a failed write-back of any file to a volume that was open at the time, even if
 * the file has been closed since. The sync also waits for the files of other programs and reports
 * their errors, and the first one may report an error from before the volume was opened. */
#ifndef CHRONIK_IO_VOLUME_H
#define CHRONIK_IO_VOLUME_H

#include <chronik/io/file.h>

struct volume;

/* Opens the file system of a directory; blocking. Returns NULL on any error, and where such a sync
 * is not known to be as reliable as file_sync(). */
struct volume *volume_open(const char *dir);

/* NULL is fine. */
void volume_close(struct volume *volume);

/* Returns true if the file lies on the volume: a link or a mount point may lead elsewhere. */
bool volume_holds(const struct volume *volume, const struct file *file);

/* Makes all data and names durable that were written before the call; blocking. 0 or -EIO. An error
 * is reported once, so calls must not overlap. */
int volume_sync(struct volume *volume);

/* Writes what volume_sync() would, but promises nothing and leaves errors to that; blocking. */
void volume_write_back(struct volume *volume);

#endif
