/* What the broker knows about client libraries. src/api/library.c has the table. */
#ifndef CHRONIK_API_LIBRARY_H
#define CHRONIK_API_LIBRARY_H

#include <chronik/base/text.h>
#include <chronik/replica/sequence_rule.h>

struct library {
    enum client_family family;
    /* It is a program of this project, and knows the private APIs. */
    bool is_own;
    /* It takes any Metadata response as a refresh, and then asks no node for five seconds. */
    bool refreshes_rarely;
    /* These two describe its heartbeats (struct group_heartbeat). */
    bool waits_long, pauses_after_reply;
    /* After a refused fetch, it refreshes its metadata and leaves a silent leader. */
    bool rereads_leaders;
    /* It gives up the requests in flight to a broker whose address changes, or that is no longer
     * listed. */
    bool follows_addresses;
    /* After a disconnection during its login, it turns to another node only if that was a reset. A
     * reset at that point ends the process of @platformatic/kafka. */
    bool needs_reset;
    /* It keeps the leader with which it has first seen a leader epoch, even if that is none. */
    bool keeps_first_leader;
    /* It aborts at a push of telemetry if a subscription selects none of its metrics. */
    bool aborts_in_push;
    /* With a cooperative assignor, a removed member forgets its positions (tests/system/resets). */
    bool drops_positions;
    /* With the consumer protocol, a removed member joins again. @platformatic/kafka does not. */
    bool rejoins;
};

/* Returns the library that sends this ApiVersions request. `version` is -1 for a connection without
 * such a request, and the texts are null below version 3. Never returns NULL. */
const struct library *library_find(int16_t version, struct text software_name,
                                   struct text software_version);

#endif
