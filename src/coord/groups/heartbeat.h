/* The settings and the parked heartbeats of consumer, share and streams groups. */
#ifndef CHRONIK_SRC_COORD_GROUPS_HEARTBEAT_H
#define CHRONIK_SRC_COORD_GROUPS_HEARTBEAT_H

#include "internal.h"

#include <chronik/coord/heartbeat.h>

/* ---- settings ---------------------------------------------------------------------------------*/

/* The rows of config.def for one kind of group. */
struct group_setting_keys {
    enum group_setting session, heartbeat, assignment_interval;
    enum broker_setting size_max;
};

/* The values in force for one group. Zero-initialised is out of date. */
struct group_settings {
    uint64_t version; /* of the metadata that they were read from */
    int32_t session_ms, heartbeat_ms, assignment_interval_ms, size_max;
    bool heartbeat_is_set;
};

/* The broker's layers with the group's own on top; valid until the metadata changes. */
struct config_layers group_config(struct groups *groups, struct text group_id);

/* Reads the settings again if the metadata has changed. */
void group_settings_refresh(struct group_settings *settings, const struct group *group,
                            const struct group_setting_keys *keys);

/* The interval to tell members. Unless it is configured it grows with the members of the node, up
 * to Kafka's default. */
enum { HEARTBEAT_INTERVAL_SLOW_MS = 5000 };
int32_t group_heartbeat_interval_ms(const struct groups *groups,
                                    const struct group_settings *settings);

/* ---- parking ----------------------------------------------------------------------------------*/

/* The place for one parked heartbeat; embedded in a member. */
struct parking {
    struct groups *groups;
    struct group_heartbeat *heartbeat; /* NULL: none is parked */
    /* Set by the owner: decides the unparked heartbeat again, and parks or finishes it. */
    void (*resume)(struct parking *parking, struct group_heartbeat *heartbeat);
    int32_t interval_ms; /* set by the owner: the interval in the last reply; 0: unknown */
    uint8_t n_cancelled; /* connections that closed on a parked heartbeat */
};

/* Also counts the member for group_heartbeat_interval_ms(). */
void parking_init(struct parking *parking, struct groups *groups);

/* The member is gone: a parked heartbeat gets UNKNOWN_MEMBER_ID, or NOT_COORDINATOR. */
void parking_release(struct parking *parking);

/* Finishes a parked heartbeat with an error. */
void parking_evict(struct parking *parking, enum kafka_error error);

/* Something may have changed for the member: a parked heartbeat resumes in a later turn. */
void parking_wake(struct parking *parking);

/* How long the member's client is sure to wait for the reply to a routine heartbeat. Every client
 * waits PARK_MAX_MS for the reply to a join. */
enum { PARK_MAX_MS = 5000 };
int32_t parking_limit_ms(const struct parking *parking, const struct group_heartbeat *heartbeat);

/* Parks the heartbeat until it is woken, at most until `limit_ms` after its arrival. Returns false
 * if it has to be answered now. An earlier heartbeat of the member is evicted. */
bool heartbeat_park(struct group_heartbeat *heartbeat, struct parking *parking, int32_t limit_ms);

/* Calls `done` when all records appended so far are committed. */
void heartbeat_finish(struct group_heartbeat *heartbeat, struct groups *groups,
                      enum kafka_error error);

#endif
