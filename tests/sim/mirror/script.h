/* A client of both clusters, written as sequential code: it runs on a fiber, which waits for
 * responses and timers. */
#ifndef CHRONIK_TESTS_SIM_MIRROR_SCRIPT_H
#define CHRONIK_TESTS_SIM_MIRROR_SCRIPT_H

#include "pair.h"

struct script {
    struct list link; /* in pair->scripts */
    struct pair *pair;
    const char *name;
    const char *awaited; /* for the message, if the life does not end */
    uint64_t timeout_ns; /* of requests */
    void (*run)(struct script *s);
    struct fiber *fiber;
    struct timer timer;
    struct client clients[2];
    const void *response;
};

void script_start(struct script *s, struct pair *pair, const char *name,
                  void (*run)(struct script *s));

/* Sleeps for a drawn time. */
void script_sleep(struct script *s, uint64_t min_ms, uint64_t max_ms);

/* Sleeps for a moment, in a loop that waits for `awaited`. */
void script_wait(struct script *s, const char *awaited);

/* Returns the response, which is valid until the script waits again; or NULL. */
const void *script_call(struct script *s, const struct site *site, unsigned node,
                        const struct wire_api *api, int16_t version, const void *request);

enum coordinator_kind { COORDINATOR_OF_GROUP, COORDINATOR_OF_TXN };

/* Returns the coordinator as a random node knows it, or else that node. */
unsigned script_find_coordinator(struct script *s, const struct site *site,
                                 enum coordinator_kind kind, const char *key);

#endif
