/* When a serving node reports that it is ready, so that a rolling restart may stop the next one.
 *
 * First it has its vote on the metadata, if the cluster needs it, and the keys for OAuth tokens:
 * systemd is notified then. After that its replicas are in sync (chronik/replica/catch_up.h): the
 * log and /readyz say so. */
#ifndef CHRONIK_BROKER_READINESS_H
#define CHRONIK_BROKER_READINESS_H

#include <chronik/io/timer.h>

struct broker;
struct issuer;

struct readiness {
    struct timer timer;
    uint64_t overdue_ns; /* when the wait for the vote is logged, or given up */
    bool awaits_vote, awaits_keys;
};

void readiness_init(struct broker *broker);

/* Call it when the node begins to serve. */
void readiness_start(struct broker *broker);
void readiness_stop(struct broker *broker);

/* Sends systemd the line for `systemctl status`, and then READY=1 if it awaits no vote or keys. */
void readiness_notify(const struct broker *broker);

/* Returns the issuer of a listener that has no keys for OAuth tokens, or NULL. */
const struct issuer *readiness_find_keyless(const struct broker *broker);

#endif
