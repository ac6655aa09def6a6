/* Client metrics (KIP-714): what each client is asked to push, according to the subscriptions in
 * the metadata (meta/client_metrics.h), and its latest push. All of it is bounded: the excess is
 * dropped and counted. */
#ifndef CHRONIK_API_TELEMETRY_H
#define CHRONIK_API_TELEMETRY_H

#include <chronik/base/arena.h>
#include <chronik/base/map.h>
#include <chronik/base/uuid.h>
#include <chronik/io/loop.h>

enum {
    TELEMETRY_CLIENTS_MAX = 1000,  /* the client with the oldest push is evicted */
    TELEMETRY_SERIES_MAX = 256,    /* per client */
    TELEMETRY_BYTES_MAX = 1 << 20, /* per push */
    TELEMETRY_UNPACKED_MAX = 16 << 20,
};

struct telemetry {
    struct loop *loop;
    struct map clients; /* in the order of their last push */
    uint64_t seed;
    uint64_t dropped_total; /* values that were dropped at a limit */
};

void telemetry_init(struct telemetry *telemetry, struct loop *loop);
void telemetry_release(struct telemetry *telemetry);

/* A name and a value in Prometheus' text format, for DescribeConfigs
 * (api/handlers/32_describe_configs.c). */
struct telemetry_fact {
    struct text name, value;
};

/* Lists all clients: the instance id, and labels with the client's identity, the age of its last
 * push (age_ms), its push interval (interval_ms) and its number of series. Returns the count; texts
 * and array are in the arena. */
size_t telemetry_clients(const struct telemetry *telemetry, struct arena *arena,
                         struct telemetry_fact **ret_facts);

/* Lists a client's latest values, as "name{labels}" and the number; none for an unknown client. */
size_t telemetry_metrics(const struct telemetry *telemetry, const struct uuid *client,
                         struct arena *arena, struct telemetry_fact **ret_facts);

/* Appends all clients' latest values in Prometheus' text format, for /metrics/clients. */
void telemetry_render(struct telemetry *telemetry, struct buf *out);

#endif
