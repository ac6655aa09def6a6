/* The table of APIs: which keys are served, by which handler. ApiVersions advertises them. */
#ifndef CHRONIK_API_TABLE_H
#define CHRONIK_API_TABLE_H

#include <chronik/api/authorize.h>
#include <chronik/wire/parts.h>

enum api_flags {
    /* May start before earlier pipelined requests of its connection are answered; other requests
     * wait for all earlier ones, as in Kafka. */
    API_PIPELINED = 1,
    API_ANYTIME = 2,         /* can be answered before the broker is ready */
    API_METRICS = 4,         /* advertised only while there is a client metrics subscription */
    API_FIRE_AND_FORGET = 8, /* handled even if the client closes the connection right away */
    API_PRIVATE = 16,        /* advertised only to the programs of this project */
    API_LISTING = 32, /* the response grows with the cluster, so the request waits for memory */
    API_LED = 64,     /* may wait for a partition or a coordinator that this node leads */
};

/* The lists of a request that are split into parts when they are long (src/api/long.c), so that
 * handlers can simply loop over them. The effect is that of several requests in a row: an item's
 * result must not depend on distant items. */
struct api_parts {
    uint16_t max; /* items per part, about a million instructions' worth; 0: never split */
    const struct wire_list *lists;
    size_t (*count)(const void *body); /* optional: counts the items faster than the schema can */
};

struct api_entry {
    const struct wire_api *wire;
    void (*handle)(struct request *request);
    unsigned flags;
    struct api_needs needs; /* checked if an authorizer is enabled */
    struct api_parts parts;
};

/* Returns true if a Metadata request asks for all topics. Only then is it a listing. */
bool metadata_asks_for_all(const struct request *request);

/* In order of keys. */
extern const struct api_entry api_table[];
extern const unsigned api_table_count;

/* Returns the entry of an API key, or NULL if the API is not served. */
const struct api_entry *api_find(int16_t key);

#endif
