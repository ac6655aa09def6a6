/* Topics that are about to be written. */
#ifndef CHRONIK_TOOLS_ADMIN_AWAIT_H
#define CHRONIK_TOOLS_ADMIN_AWAIT_H

#include "topics.h"

/* Reads one topic, and waits until each partition has a leader. A missing topic is created if the
 * brokers allow it, which sets `*ret_made` (may be NULL). Returns false after reporting a
 * failure. */
bool await_topic(struct ctl *ctl, const char *name, struct topics *ret_topics, bool *ret_made);

#endif
