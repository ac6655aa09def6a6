/* The bucket that a command line names. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_REMOTE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_REMOTE_H

#include "tools/chronikctl/ctl.h"

#include <chronik/bucket/bucket.h>

/* Opens the bucket, and first the loop of an offline command. Returns NULL after reporting a
 * failure. */
struct bucket *ctl_open_bucket(struct ctl *ctl, struct bucket_options *ret_options);

#endif
