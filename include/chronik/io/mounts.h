/* File systems that are mounted while the process runs. */
#ifndef CHRONIK_IO_MOUNTS_H
#define CHRONIK_IO_MOUNTS_H

#include <chronik/io/file.h>
#include <chronik/io/loop.h>

/* Calls `changed` in the events step after any mount or unmount; never if /proc is missing. A loop
 * has one such callback. */
void loop_on_mounts(struct loop *loop, void (*changed)(void *arg), void *arg);

/* Returns true if the path by which the file was opened leads to a file of another file system.
 * It uses cached attributes, so it may be called on the loop. */
bool file_is_covered(const struct file *file);

#endif
