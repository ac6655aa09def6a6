/* The bucket that a command line names. */
#ifndef CHRONIK_CHRONIKCTL_REMOTE_H
#define CHRONIK_CHRONIKCTL_REMOTE_H

#include "ctl.h"

#include <chronik/bucket/bucket.h>

/* Creates the loop of an offline command, and opens the bucket. Returns NULL after reporting a
 * failure. */
struct bucket *ctl_open_bucket(struct ctl *ctl, struct bucket_options *ret_options);

#endif
