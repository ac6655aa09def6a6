/* The records that clients have recently fetched from this node. A group that has never committed
 * has no other sign of its position.
 *
 * A fetch names no group, so a client id and an address stand for the group's member. A run is a
 * series of fetches of which each continues the previous one. The table has a fixed size, and a run
 * that collides with another run replaces it. A run does not count if a second connection with the
 * same client id and address polls the partition, because either connection may be the member's. */
#ifndef CHRONIK_COORD_FETCH_RUNS_H
#define CHRONIK_COORD_FETCH_RUNS_H

#include <chronik/base/map.h>
#include <chronik/base/text.h>
#include <chronik/base/uuid.h>

enum { FETCH_RUNS = 8192 };

struct fetch_run {
    uint64_t key;
    int64_t first, next; /* offsets */
    uint64_t began_ns;
    uint64_t connection; /* the id of the connection that began the run; 0: the key is shared */
};

/* Returns the same hash on every node, and never 0. `ip` is that of a struct net_address. */
static inline uint64_t fetch_run_client(struct text client_id, const uint8_t ip[16])
{
    return hash_bytes(hash_bytes(0, ip, 16), client_id.data, client_id.len) | 1;
}

/* Topic ids are random, so a sum mixes well enough. */
static inline uint64_t fetch_run_key(uint64_t client, const struct uuid *topic_id,
                                     int32_t partition)
{
    return client + load_be64(topic_id->bytes + 8) + (uint32_t)partition;
}

/* Notes that the records [offset, next) were sent. */
static inline void fetch_runs_note(struct fetch_run *runs, uint64_t key, uint64_t connection,
                                   int64_t offset, int64_t next, uint64_t now_ns)
{
    struct fetch_run *run = &runs[key % FETCH_RUNS];
    if (run->key != key || run->next != offset) {
        *run = (struct fetch_run){
            .key = key, .first = offset, .began_ns = now_ns, .connection = connection
        };
    }
    run->next = next;
}

/* Notes that the connection waits for records. */
static inline void fetch_runs_note_poll(struct fetch_run *runs, uint64_t key, uint64_t connection)
{
    struct fetch_run *run = &runs[key % FETCH_RUNS];
    if (run->key == key && run->connection != connection) {
        run->connection = 0;
    }
}

#endif
