/* This node's writer of the audit trail (meta/trail.h, docs/operate/audit.md).
 *
 * An event is written after its change, since the event has the outcome. The response waits until
 * the event is committed, so every acknowledged change is in the trail. Events of the rings
 * TRAIL_REFUSALS and TRAIL_ACTIVITY are summarised instead, and no response waits for them. */
#ifndef CHRONIK_API_AUDIT_H
#define CHRONIK_API_AUDIT_H

#include <chronik/api/auth.h>
#include <chronik/base/map.h>
#include <chronik/base/metric.h>
#include <chronik/io/timer.h>
#include <chronik/meta/trail.h>
#include <chronik/wire/schema.h>

struct trusted_clock;

enum {
    AUDIT_WAIT_S = 30,       /* then the connection is closed without a response */
    AUDIT_REPAIR_WAIT_S = 2, /* then a request that repairs the cluster gets its response */
    AUDIT_STALLED_S = 5,     /* a write that takes this long is a fault */
};

struct audit_writer {
    bool is_running;
    struct trusted_clock *clock;
    uint8_t rows[WIRE_KEY_SLOTS]; /* by API key: 1 + the index in audit_table, or 0 */

    struct buf queue;           /* encoded events that are not committed yet */
    uint64_t committed_len;     /* of all events that have left the queue */
    struct meta_request *write; /* of the queue's first events; or NULL */
    size_t write_len, n_writing;
    uint64_t since_ns; /* when the queue last became non-empty, or made progress */
    struct timer flush, expiry;
    struct list waits;

    struct audit_summaries *summaries; /* NULL while nothing is being counted */
    struct map committers;             /* see commits.c */
    uint64_t seed;                     /* of that map */
    uint64_t written_total, dropped_total;
    struct diag_limit drop_limit;
};

void audit_writer_init(struct api *api);
void audit_metrics(struct api *api, struct metrics *metrics);

/* Events are recorded between these two calls. Stop the writer before the metadata closes. */
void audit_writer_start(struct api *api, struct trusted_clock *clock);
void audit_writer_stop(struct api *api);

bool audit_is_enabled(const struct api *api);

/* Returns true if so many events are queued that no further change should begin. */
bool audit_is_congested(const struct api *api);

/* Returns how long queued events have waited without progress, or 0. */
uint64_t audit_stalled_ns(const struct api *api);

/* Queues an event, after adding the time, the node and the client, which may be NULL. The caller
 * has checked audit_is_enabled(). Returns false if the event was dropped. */
bool audit_submit(struct api *api, const struct auth_client *client, struct trail_event event);

/* The caller embeds the wait. `done` is called once, and never by audit_wait() itself. */
struct audit_wait {
    void (*done)(struct audit_wait *wait, bool is_committed); /* NULL: not waiting */
    struct list link;
    struct timer timeout;
    uint64_t end;
    unsigned left_s;
};

/* Waits for all queued events, of which there must be at least one. A stall of the loop counts as
 * one second of the timeout, because no write can proceed during the stall. */
void audit_wait(struct api *api, struct audit_wait *wait, unsigned timeout_s,
                void (*done)(struct audit_wait *wait, bool is_committed));

/* Also accepts a zeroed or completed wait. */
void audit_wait_cancel(struct audit_wait *wait);

/* These functions record nothing unless the settings ask for it. */
void audit_note_denial(struct api *api, const struct auth_client *client, const char *request_name,
                       enum acl_type type, struct text name, enum acl_operation operation);
void audit_note_login(struct api *api, const struct auth_client *client, const char *mechanism);
void audit_note_failed_login(struct api *api, const struct auth_client *client,
                             const char *mechanism);

#endif
