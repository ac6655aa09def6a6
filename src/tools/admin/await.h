/* Topics that are about to be written. */
#ifndef CHRONIK_TOOLS_ADMIN_AWAIT_H
#define CHRONIK_TOOLS_ADMIN_AWAIT_H

#include "topics.h"

enum await_origin { AWAIT_EXISTED, AWAIT_CREATED, AWAIT_NOT_CREATED };

/* Reads one topic, and waits until each partition has a leader. A missing topic is created if the
 * brokers allow it; only then `*origin` (may be NULL) is changed, even if that fails. Returns false
 * after reporting a failure. */
bool await_topic(struct admin *admin, const char *name, struct topics *ret_topics,
                 enum await_origin *origin);

#endif
