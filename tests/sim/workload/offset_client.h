/* Groups without members that only keep offsets: commits, reads, deletions of an offset and of
 * whole groups, one at a time. The next read finds what was acknowledged, also from another
 * coordinator; and what is deleted stays deleted. */
#ifndef CHRONIK_TESTS_SIM_WORKLOAD_OFFSET_CLIENT_H
#define CHRONIK_TESTS_SIM_WORKLOAD_OFFSET_CLIENT_H

#include "workload.h"

struct offset_client;

struct offset_client *offset_client_new(struct client *client, const struct history *history,
                                        uint64_t pause_ns);

/* Changes nothing more, and reads everything once again. Has it? */
void offset_client_settle(struct offset_client *b);
bool offset_client_is_settled(const struct offset_client *b);

#endif
