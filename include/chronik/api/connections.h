/* The client connections of a broker, as operators see them: identity, traffic, topics.
 *
 * The server embeds a `struct api_connection` in each connection and counts its requests; Produce
 * and Fetch add the topics. Counting is a few additions. Rates come from two windows that move when
 * a connection is counted or read, so idle connections cost nothing and there is no timer.
 * What must outlive a connection also goes into the table of recent clients (recent.h). */
#ifndef CHRONIK_API_CONNECTIONS_H
#define CHRONIK_API_CONNECTIONS_H

#include <chronik/api/login.h>
#include <chronik/api/recent.h>
#include <chronik/api/request.h>
#include <chronik/api/reroute.h>
#include <chronik/api/rewinds.h>
#include <chronik/io/timer.h>
#include <chronik/replica/response_memory.h>

struct topic_replicas;

enum {
    CONNECTION_TOPICS_MAX = 32,     /* of a connection: so many written, and so many read */
    CONNECTION_CLIENT_ID_MAX = 200, /* bytes that are kept */
    CONNECTION_POLLED_MAX = 16,     /* partitions of a session, see connection_poll_cursor() */
    HAMMER_REQUESTS_PER_S = 200,    /* of one connection, most of them without data */
    HAMMER_CLOSES_PER_S = 100,      /* of short-lived connections, of the whole broker */
};

#define TRAFFIC_WINDOW_NS (5 * NS_PER_S)

struct traffic_counts {
    uint64_t requests, bytes_in, bytes_out;
    uint64_t data_ops;          /* useful work: batches, offset commits and steps of transactions */
    uint64_t timed, latency_ns; /* requests that are not long polls, and their total latency */
};

/* Counts in two consecutive windows, and in all before them. */
struct traffic_window {
    uint64_t since_ns, ends_ns; /* when counting began; when `current` is over */
    struct traffic_counts current, previous, older;
};

struct traffic_rates {
    double requests, bytes_in, bytes_out; /* a second, over the last five to ten seconds */
    double timed, latency_ms;             /* the rate of timed requests, and their mean latency */
};

/* A set of topics. When it is full, a new topic replaces the one that was added first. */
struct topic_set {
    struct uuid *ids;
    unsigned n;
    uint64_t n_added;
};

struct api_connection {
    struct login login;
    struct map_node node; /* in connections->all */
    struct list busy;     /* in connections->busy */
    uint64_t id;
    struct net_address address;
    const char *listener;
    char *client_id;                  /* NULL before the first request */
    const struct api_entry *last_api; /* of the last request */
    uint64_t answered_ns;             /* loop time of the last request's end */
    bool is_long_poll;            /* requests of `last_api` wait for records or for other clients */
    int16_t last_error;           /* enum kafka_error */
    uint64_t errors;              /* responses with an error code */
    uint64_t last_error_ns;       /* loop time */
    struct uuid last_error_topic; /* the topic that has refused a write; zero: none */
    uint64_t throttled_ns;        /* total delay that quotas have imposed */
    struct traffic_window traffic;
    struct topic_set written, read;
    uint64_t identity; /* of recent_identity(); 0: not computed since a name has changed */
    uint64_t reader;   /* of fetch_run_client(); 0 likewise */
    struct recent_row *read_row;  /* of the topic that was read last; it may have been freed */
    uint64_t read_row_ns;         /* the time of that read, for recent_keeps(); 0: none */
    uint64_t poll_ns, poll_place; /* see connection_poll_cursor() */
    struct rewinds rewinds;
    struct reroute_mark reroute;
    uint64_t fetched_ns;         /* the end of its last fetch, or 0 if that had no records */
    bool has_read_all;           /* see send_away.h */
    bool inspects_groups;        /* it has described or listed groups, as tools do */
    struct list share_sessions;  /* opened by this connection, and ended with it */
    struct response_claim claim; /* the server initialises and releases it */
};

/* Connections that close within one window. The suspect is found by a majority vote (Boyer and
 * Moore): it is exact when one client has opened more than half of them. */
struct connection_churn {
    struct traffic_window closes;
    struct net_address address;
    char client_id[CONNECTION_CLIENT_ID_MAX + 1];
    uint64_t votes;
};

struct connections {
    struct map all;   /* struct api_connection */
    struct list busy; /* connections that were hammering at their last request */
    uint64_t next_id;
    size_t n_rewinds; /* see struct rewinds */
    struct connection_churn churn;
    struct recent recent;
};

/* `memory_bytes` is chronik.memory.bytes, and `seed` is random. */
void connections_init(struct connections *connections, struct loop *loop, uint64_t memory_bytes,
                      uint64_t seed);
void connections_release(struct connections *connections);

/* Registers a zeroed connection. `listener` is kept by reference. */
void connections_add(struct connections *connections, struct api_connection *connection,
                     const struct net_address *address, const char *listener, uint64_t now_ns);
void connections_remove(struct connections *connections, struct api_connection *connection,
                        uint64_t now_ns);

/* Returns the claim of the request's connection, or NULL if the connection has closed. */
static inline struct response_claim *connection_claim(const struct request *request)
{
    return request->login != NULL
               ? &container_of(request->login, struct api_connection, login)->claim
               : NULL;
}

/* The slow path of connection_count(). */
void connection_refresh(struct api_connection *connection, const struct request *request,
                        uint64_t now_ns);

/* Counts a finished request, whose reply had `reply_len` bytes. */
static inline void connection_count(struct api_connection *connection,
                                    const struct request *request, size_t reply_len,
                                    uint64_t now_ns)
{
    enum { FETCH_KEY = 1 };
    struct traffic_counts *counts = &connection->traffic.current;
    if (request->entry != connection->last_api || request->header.api_key > FETCH_KEY ||
        now_ns >= connection->traffic.ends_ns) {
        connection_refresh(connection, request, now_ns);
    }
    connection->answered_ns = now_ns;
    counts->requests++;
    counts->bytes_in += request->frame_bytes + FRAME_PREFIX;
    counts->bytes_out += reply_len;
    if (!connection->is_long_poll) {
        counts->timed++;
        counts->latency_ns += now_ns - request->received_ns;
    }
}

/* The connection of a request; NULL once it has closed. */
static inline struct api_connection *request_connection(const struct request *request)
{
    return request->login != NULL ? container_of(request->login, struct api_connection, login)
                                  : NULL;
}

/* The request has appended a batch of `len` bytes to the topic; has read `len` bytes, or none. */
void connection_note_write(const struct request *request, const struct uuid *topic_id, size_t len,
                           enum reroute_producer producer);
void connection_note_read(const struct request *request, struct topic_replicas *topic, size_t len);

/* A response omits the quiet partitions of a session, although their consumer is reading them. Once
 * in a traffic window, this function therefore returns a cursor for map_scan(), and otherwise NULL.
 * The caller passes the session's next CONNECTION_POLLED_MAX partitions to connection_note_poll(),
 * and resets the cursor at the end. */
static inline uint64_t *connection_poll_cursor(const struct request *request)
{
    struct api_connection *connection = request_connection(request);
    if (connection == NULL || request->received_ns < connection->poll_ns) {
        return NULL;
    }
    connection->poll_ns = request->received_ns + TRAFFIC_WINDOW_NS;
    return &connection->poll_place;
}

/* Notes that the request's client waits for records of the topic, if the client may read it. */
void connection_note_poll(struct request *request, const struct uuid *topic_id);

/* A Produce or Fetch request is refused for a topic, whose id is zero if it does not exist. */
void connection_note_refusal(const struct request *request, const struct uuid *topic_id,
                             enum kafka_error error);

/* The request's response, which the server has encoded, carries `encoded_error`. */
void connection_note_error(struct api_connection *connection, const struct request *request);

/* Returns the client of a request, as far as it is known once the connection has closed. */
struct recent_client connection_client_of(const struct request *request);

/* Returns the rates per second over the current and the previous window. */
struct traffic_rates traffic_rates(struct traffic_window *window, uint64_t now_ns);
struct traffic_counts traffic_totals(const struct traffic_window *window);

/* Returns true if the last full window had more than HAMMER_REQUESTS_PER_S, and fewer than half of
 * them moved data. */
bool connection_is_hammering(struct api_connection *connection, uint64_t now_ns);

/* Returns the number of hammering connections; `*ret_worst` has the most requests of them. */
size_t connections_hammering(struct connections *connections, uint64_t now_ns,
                             struct api_connection **ret_worst);

/* Returns true if the client is a program of this project, and so knows the private APIs. */
static inline bool connection_is_own_tool(const struct api_connection *connection)
{
    return connection->login.library->is_own;
}

#endif
