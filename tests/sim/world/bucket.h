/* The object store of a life: it answers behind include/chronik/io/http_client.h, with the
 * requests of S3 that the broker uses, and issues temporary credentials.
 *
 * What goes wrong: requests and responses are slow, lost, or fail; a request arrives after its
 * sender has given up, or has died; the store is overloaded or away; credentials expire; its clock
 * is wrong; lists lag and are short; a bit of a download turns over. */
#ifndef CHRONIK_TESTS_SIM_WORLD_BUCKET_H
#define CHRONIK_TESTS_SIM_WORLD_BUCKET_H

#include "machine.h"

#define BUCKET_URL             "https://store/bucket"
#define BUCKET_CREDENTIALS_URL "https://store/keys"

/* Begins the refusal of a tiered topic that a later attempt may create. */
#define BUCKET_UNTRIED "The bucket has not accepted a write yet"

enum { LIST_LAG_MAX_MS = 1000 };

/* Chances are once in so many requests; 0: never. */
struct bucket_faults {
    uint64_t latency_ns;
    uint64_t failure, lost_response, late_request, hang, flipped_bit;
    uint64_t outage_ns;   /* between times when the store is away or overloaded; 0: none */
    uint64_t list_lag_ns; /* until a new object is listed */
    uint64_t keys_ns;     /* the lifetime of credentials; 0: requests are not signed */
    int64_t clock_offset_ms;
    unsigned page; /* objects */
};

/* An object that exists, or once did. */
struct stored {
    char *key;
    struct buf data;
    bool exists;
    bool is_rivals; /* a second cluster wrote it */
    uint64_t hash, written_ns;
    bool was_listed;     /* with all of its topic */
    bool is_named;       /* by a remote range, as watch_remote.c knows it */
    uint64_t unnamed_ns; /* when that ended; 0: it never was */
};

struct bucket_events {
    void (*written)(void *arg, const struct stored *object);
    void (*deleting)(void *arg, const struct stored *object);
};

void store_service_open(const struct bucket_faults *faults, const struct bucket_events *events,
                        void *arg);
void store_service_heal(void);
void store_service_close(void);

/* The store does not answer for that time. */
void store_service_go_away(uint64_t ns);

/* While `refuses` is set, the machine's PUT requests get 403. */
void store_service_refuse_writes(const struct machine *machine, bool refuses);

/* While `holds` is set, the machine's requests are performed, but their responses wait. */
void store_service_hold_responses(const struct machine *machine, bool holds);

/* The process has gone; its requests may still arrive. */
void store_service_forget(struct machine *machine);

/* Returns the objects in the order of their keys, and one by its key or NULL. */
struct stored **store_service_objects(size_t *ret_n);
struct stored *store_service_find(const char *key);

#endif
