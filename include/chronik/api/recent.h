/* The recent clients of a node: a bounded table in memory, which outlives their connections.
 *
 * A client is identified by its id, user, address and software. The table has three parts, each
 * with its own limit, so that failed logins or mere connections cannot displace the users of
 * topics. A full part forgets the row that was used longest ago, and its horizon moves to that
 * time. Loop thread only. */
#ifndef CHRONIK_API_RECENT_H
#define CHRONIK_API_RECENT_H

#include <chronik/base/map.h>
#include <chronik/base/text.h>
#include <chronik/base/uuid.h>
#include <chronik/io/net.h>

enum recent_kind {
    RECENT_USES,     /* a row for each client and topic */
    RECENT_CONTACTS, /* a row for each client: closed connections, and refusals without a topic */
    RECENT_FAILURES, /* a row for each client whose login has failed */
    RECENT_KIND_COUNT,
};

enum {
    RECENT_NAME_MAX = 200,   /* bytes that are kept of an id, a user or a software */
    RECENT_REASON_MAX = 200, /* bytes that are kept of the reason for a failed login */
};

struct recent_client {
    struct text id, software;
    struct text user; /* null: it has not logged in; empty: its login names no known user */
    struct net_address address; /* the port is ignored */
    bool has_password;          /* the login rests on the user's credential in the metadata */
};

/* Times are loop times, and 0 means never. */
struct recent_row {
    struct map_node node; /* the map's order is that of `seen_ns` */
    uint64_t identity;    /* see recent_identity() */
    struct uuid topic_id; /* zero outside RECENT_USES */
    uint64_t seen_ns, written_ns, read_ns, error_ns;
    uint64_t written_bytes, read_bytes;
    uint64_t count;     /* of closed connections, or of failed logins */
    uint64_t user_hash; /* of the whole name */
    uint32_t streak;    /* failed logins since the last success or pause */
    int16_t error;      /* enum kafka_error of the last refusal */
    struct net_address address;
    bool has_password, has_user;
    uint8_t id_len, user_len, software_len;
    char names[]; /* id, user and software; in RECENT_FAILURES then the terminated reason */
};

struct recent_part {
    struct map rows;
    size_t bytes, max_bytes;
    uint64_t forgotten_ns; /* `seen_ns` of the last row that was evicted; 0: none */
};

struct recent {
    struct recent_part parts[RECENT_KIND_COUNT];
    uint64_t seed;
    uint64_t since_ns;
};

/* `max_bytes` covers the rows, the allocator's overhead and the maps. */
void recent_init(struct recent *recent, size_t max_bytes, uint64_t seed, uint64_t now_ns);
void recent_release(struct recent *recent);

/* Returns a seeded hash, never 0, which stands for the client in the table. A connection keeps the
 * hash, so that its requests find their rows without reading any name. */
uint64_t recent_identity(const struct recent *recent, const struct recent_client *client);

/* Returns true if the part still has every row that was marked as seen at that time. */
static inline bool recent_keeps(const struct recent_part *part, uint64_t seen_ns)
{
    return seen_ns > part->forgotten_ns;
}

static inline void recent_mark_seen(struct recent_part *part, struct recent_row *row,
                                    uint64_t now_ns)
{
    row->seen_ns = now_ns;
    map_move_to_back(&part->rows, &row->node);
}

/* Returns the row after marking it as seen now, or NULL. Like the result of recent_add(), the
 * pointer is valid while recent_keeps() holds. */
struct recent_row *recent_touch(struct recent *recent, enum recent_kind kind, uint64_t identity,
                                const struct uuid *topic_id, uint64_t now_ns);

/* Like recent_touch(), but adds a missing row, for which it may evict other rows. */
struct recent_row *recent_add(struct recent *recent, enum recent_kind kind,
                              const struct recent_client *client, const struct uuid *topic_id,
                              uint64_t now_ns);

/* Returns the client of a row, whose names are views of the row. */
struct recent_client recent_client_of(const struct recent_row *row);

/* Returns true if the row's client has logged in as that user, or has tried to. */
bool recent_belongs_to(const struct recent *recent, const struct recent_row *row, struct text user);

/* ---- logins -----------------------------------------------------------------------------------*/

/* Failures that are further apart begin a new streak. */
#define RECENT_STREAK_NS (300 * NS_PER_S)

/* Counts a failed login. It extends the streak only if the cause is on the side of the client. */
void recent_note_failure(struct recent *recent, const struct recent_client *client,
                         struct text reason, bool is_clients_fault, uint64_t now_ns);

/* Ends the client's streak of failed logins. */
void recent_note_login(struct recent *recent, const struct recent_client *client);

/* Returns the reason for the last failure of a row of RECENT_FAILURES. */
const char *recent_reason(const struct recent_row *row);

#endif
