/* Client connections and their server (private to the server layer).
 *
 *   stream --> framing --> request --> handler --> reply --> stream
 *      |                      |                      |
 *    stash                 blocked                 queue
 *   (during a pause)  (behind earlier ones)  (replies go in the order of their requests) */
#ifndef CHRONIK_SRC_SERVER_CLIENTS_CONN_H
#define CHRONIK_SRC_SERVER_CLIENTS_CONN_H

#include "framing.h"
#include "server/socket_share.h"

#include <chronik/api/connections.h>
#include <chronik/base/slots.h>
#include <chronik/base/account.h>
#include <chronik/io/tls.h>
#include <chronik/meta/token_bucket.h>
#include <chronik/server/server.h>

/* API keys. */
enum {
    PRODUCE = 0,
    FETCH = 1,
    METADATA = 3,
    API_VERSIONS = 18,
    SASL_AUTHENTICATE = 36,
    SHARE_FETCH = 78
};

enum { SMALL_FRAME = 64 * 1024 }; /* bytes: up to this a frame is copied to the request's arena */

/* Why a connection is not read: any bit set means paused. */
enum conn_pause {
    PAUSE_ORDER = 1,   /* a request waits for earlier ones, or too many are in flight */
    PAUSE_OUTPUT = 2,  /* the client does not read its replies */
    PAUSE_MEMORY = 4,  /* a frame waits for admission (memory.c) */
    PAUSE_CLOSING = 8, /* the connection is being closed */
    PAUSE_MUTED = 16,  /* the client is above its quota */
};

struct ip_count {
    struct map_node node;
    uint8_t ip[16];
    unsigned connections, unauthenticated;
};

struct listener_counts {
    uint64_t open, opened_total, closed_total;
    struct metric_window opened, closed;
};

struct conn {
    struct list link; /* in server->conns */
    struct server *server;
    struct stream *stream;
    struct ip_count *ip;
    const char *listener;
    struct listener_counts *counts;
    struct api_connection client; /* login and traffic */
    struct list unauthenticated;  /* in a list of the server until handshake and login are done */
    bool is_reserved;             /* accepted above the limit, into a reserved slot (accept.c) */
    bool is_operator;             /* keeps its reserved slot */
    struct slot_entry slot;       /* its regular slot, from the login on */
    bool has_last;    /* a request has ended with REQUEST_LAST, so no later request starts */
    bool has_replied; /* to a request other than ApiVersions */
    bool half_closed; /* the client has closed its side, and awaits no reply */

    struct framing framing;
    bool is_admitted;    /* the frame has memory for its whole length */
    struct list waiting; /* in the frame's class during PAUSE_MEMORY */
    uint64_t waiting_since_ns;
    uint64_t probed_ns; /* by when the client knows that its wait has ended */
    struct buf stash;   /* input that arrived during a pause */
    size_t stash_taken; /* its leading bytes that have been parsed */
    unsigned paused;    /* set of enum conn_pause */

    struct {
        uint64_t since_ns;    /* when the measurement of an admitted frame's pace began */
        uint32_t have;        /* framing.have at that time */
        uint64_t advanced_ns; /* when the frame last gained STALL_BYTES (memory_watch.c) */
        uint32_t advanced_to; /* framing.have at that time */
        bool is_slow;         /* the frame belongs to FRAMES_SLOW */
    } pace;

    struct {
        struct list link; /* in server->listings.waiting */
        size_t bytes;     /* unsent, as far as they count */
        int16_t key;      /* the API key of the running or unsent listing; 0: none */
        bool is_running, is_building;
    } listing;

    struct list requests; /* in flight, oldest first */
    unsigned n_requests;
    unsigned n_exclusive;     /* started requests that are not API_PIPELINED, or hold the others */
    struct request *blocked;  /* the newest request, if it has not started */
    struct loop_task advance; /* queued when a request has finished or a pause may end */

    struct {
        size_t bytes;         /* the part of client.claim that is queued on the stream */
        size_t undelivered;   /* stream_undelivered() at the last check */
        uint64_t progress_ns; /* when that number last changed */
    } output;
    struct socket_claim socket;

    struct timer timer; /* the next deadline, or the end of PAUSE_MUTED */
    uint64_t since_ns;  /* when the connection was accepted */
    uint64_t active_ns; /* when bytes last came or went, or a pause ended */
    struct quota_client quota_client;
    uint64_t encoding_ns; /* time spent on replies, which the next request is charged for */
    uint64_t muted_until_ns;
    bool closes_when_unmuted;
};

struct server_listener {
    struct list link;
    struct server *server;
    struct listener *listener;
    struct tls *tls;          /* NULL: plain */
    struct http_server *http; /* gets the connections; NULL: they speak Kafka's protocol */
    const struct login_rules *rules;
    char *name;
    struct listener_counts counts;
};

enum wrong_protocol {
    WRONG_PROTOCOL_TLS,       /* TLS to a plain listener */
    WRONG_PROTOCOL_OTHER,     /* HTTP or SSH to a plain listener */
    WRONG_PROTOCOL_PLAIN,     /* no TLS to a TLS listener */
    WRONG_PROTOCOL_HANDSHAKE, /* a failed TLS handshake */
    WRONG_PROTOCOL_NO_LOGIN,  /* a request without a login */
    WRONG_PROTOCOL_VERSION,   /* a request of a version that is not served */
    WRONG_PROTOCOL_ADDRESS,   /* a remote client of a listener that advertises loopback */
    WRONG_PROTOCOL_PROXY,     /* a proxy without a valid PROXY header */
    WRONG_PROTOCOL_KINDS
};

enum { FRAMES_SLOW, FRAMES_SMALL, FRAMES_MEDIUM, FRAMES_LARGE, FRAMES_HUGE, FRAME_CLASSES };

/* The incomplete frames of one range of lengths, or of slow clients. */
struct frame_class {
    uint64_t admitted_bytes;
    uint64_t moved_ns;   /* when the queue formed, or a waiting frame was last admitted */
    struct list waiting; /* struct conn */
    unsigned n_stalls;   /* see conn_pass_to_newest() */
};

struct server {
    struct loop *loop;
    struct diag *diag;
    struct api *api;
    struct server_limits limits;
    bool limited_by_files; /* limits.connections_max comes from the limit on open files */
    struct server_counters counters;
    struct list listeners;
    struct list conns;
    unsigned n_reserved;         /* of them, in reserved slots */
    unsigned n_operators;        /* of those, with is_operator */
    struct slots slots;          /* the others, by user */
    struct list unauthenticated; /* struct conn before handshake or login, oldest first */
    struct list deprioritized;   /* the same, beyond the first ones of an address */
    unsigned n_unauthenticated;  /* in both lists */
    struct map ips;              /* struct ip_count */
    uint64_t seed;
    struct arena_spares spares; /* for requests */

    uint64_t loose_bytes, admitted_bytes; /* parts of counters.memory_bytes: see memory.c */
    struct frame_class classes[FRAME_CLASSES];
    unsigned n_waiting;     /* in all classes */
    struct loop_task admit; /* queued when a waiting frame may fit */
    struct socket_share sockets;
    struct response_memory *responses;
    struct {
        struct list waiting; /* struct conn */
        uint64_t bytes;      /* unsent; `responses` counts them too */
        uint64_t moved_ns;   /* when the queue formed, or a listing last started */
        unsigned n_building;
        unsigned n_of_key[128]; /* connections, by listing.key */
    } listings;
    struct timer memory_watch;  /* set while connections wait for memory */
    uint64_t memory_checked_ns; /* when that timer last fired */

    struct token_buckets buckets;
    struct quota_use accept_rate; /* of max.connection.creation.rate */
    struct timer accept_timer;    /* set while listeners are paused */

    struct diag_limit bad_frame_limit, refused_limit, stall_limit, wait_limits[MEMORY_KINDS];
    struct diag_limit unauthenticated_limit;
    struct diag_limit wrong_protocol_limits[WRONG_PROTOCOL_KINDS];
    struct timer reroute_timer; /* set while clients are rerouted */
    struct timer stop_timer;
    bool stopping;
    void (*stopped)(void *arg);
    void *stopped_arg;
};

/* ---- conn.c -----------------------------------------------------------------------------------*/

/* Returns true for a connection in a reserved slot that server_settle_reserved() has yet to judge.
 * chronikctl has the usual time for its login. */
static inline bool conn_is_on_probation(const struct conn *conn)
{
    return conn->is_reserved && !conn->is_operator &&
           (login_is_done(&conn->client.login) || !connection_is_own_tool(&conn->client));
}

/* Takes over a stream that was accepted. */
struct conn *conn_new(struct server *server, struct stream *stream, const char *listener,
                      const struct login_rules *rules, struct ip_count *ip, bool is_reserved);

/* The callback of server->slots. */
uint64_t conn_used_ns(const struct slot_entry *slot);

/* Stops reading; `why` is an enum conn_pause. */
void conn_pause(struct conn *conn, unsigned why);

/* Ends a pause. Reading resumes in the advance step, after the stash. */
void conn_resume(struct conn *conn, unsigned why);

/* Closes the connection when its requests have been answered; cancels parked ones. */
void conn_stop(struct conn *conn);

/* Like conn_abort(), but a connection without requests and output ends gracefully, which in TLS
 * means with close_notify. */
void conn_close(struct conn *conn);

/* Closes the connection now. */
void conn_abort(struct conn *conn);

/* The same, with a rate-limited line about `what`. `header` may be NULL. */
void conn_close_bad_frame(struct conn *conn, const char *what, const struct request_header *header);

/* Closes the connection without a response, so that the client retries at another node. */
void conn_send_away(struct conn *conn);

/* Stops reading for `ns`, which does not count as idle time; conn_unmute() ends that early. */
void conn_mute(struct conn *conn, uint64_t ns);
void conn_unmute(struct conn *conn);

/* Closes a new connection after `ns`, without reading from it. */
void conn_close_after(struct conn *conn, uint64_t ns);

/* ---- conn_request.c ---------------------------------------------------------------------------*/

/* Makes a request of a frame without its length. The frame lies in `blob`, or is copied (NULL). */
void conn_take_frame(struct conn *conn, struct bytes frame, struct blob *blob);

/* Sends the replies at the head of the queue. Returns false if the connection is being closed. */
bool conn_send_replies(struct conn *conn);

/* Starts the blocked request if its turn has come, and ends PAUSE_ORDER if there is room. */
void conn_unblock_requests(struct conn *conn);

/* Detaches all requests from a closed connection, and cancels those that can be cancelled. */
void conn_abandon_requests(struct conn *conn);

/* ---- conn_job.c -------------------------------------------------------------------------------*/

/* Decodes a request, whose arena may grow by `budget` bytes; else WIRE_TOO_LARGE. */
struct wire_error conn_decode(struct request *request, struct bytes frame, size_t budget);

/* The max memory that decoding a frame may use. It holds a million partitions, or a few million
 * names. */
static inline size_t conn_decode_budget(struct bytes frame)
{
    return min_u64(8 * frame.len + KIB(4), frame.len + MIB(64));
}

/* Encodes the reply as a frame, at the end of `to`. */
void conn_encode(struct request *request, struct chain *to);

/* The same in jobs, the reply into request->encoded; `done` is called on the loop, even if the
 * connection has closed. */
void conn_decode_in_job(struct request *request, struct bytes frame,
                        void (*done)(struct request *request, struct wire_error error));
void conn_encode_in_job(struct request *request,
                        void (*done)(struct request *request, struct wire_error error));

/* ---- conn_quota.c: called only while there are quotas -----------------------------------------*/

void conn_charge_request(struct conn *conn, struct request *request);

/* Called before the reply is encoded: sets its throttle time. */
void conn_charge_reply(struct conn *conn, struct request *request);

/* ---- conn_reroute.c ---------------------------------------------------------------------------*/

/* The callback of `reroute_timer`. */
void server_visit_marks(struct timer *timer);

/* ---- wrong_protocol.c -------------------------------------------------------------------------*/

/* Returns true, and logs it, if a frame's length is the beginning of another protocol. */
bool wrong_protocol_detect(struct conn *conn, uint32_t prefix);

/* Logs a request without a login, or after the end of the session. */
void wrong_protocol_no_login(struct conn *conn);

/* Logs a request whose version is not served. `header` is that of frame_peek(). */
void wrong_protocol_version(struct conn *conn, struct bytes frame, const struct wire_api *api,
                            struct request_header header);

/* Logs a remote client of a listener that advertises a loopback address. */
void wrong_protocol_check_address(struct conn *conn);

/* Logs the TLS failure that has closed the connection, if there was one. */
void wrong_protocol_closed(struct conn *conn, int error);

/* ---- memory.c ---------------------------------------------------------------------------------*/

/* Counts memory of requests in flight. */
void server_memory_add(struct server *server, uint64_t bytes);
void server_memory_sub(struct server *server, uint64_t bytes);

/* Counts memory of loose input. */
void server_loose_add(struct server *server, uint64_t bytes);
void server_loose_sub(struct server *server, uint64_t bytes);

/* Returns true if requests in flight have taken all the memory. */
bool server_memory_is_full(const struct server *server);

/* Returns true if there may be no memory to keep the bytes of a large read. */
static inline bool server_memory_is_scarce(const struct server *server)
{
    return server->loose_bytes >= server->limits.memory_bytes / 4 ||
           server->counters.memory_bytes >= server->limits.memory_bytes;
}

/* Returns true if a complete frame fits, and overtakes no frame that waits for admission. */
bool server_admits_at_once(const struct server *server, size_t len);

/* Makes room in the frame's buffer for `len` bytes that have been read already. */
void conn_grow_frame(struct conn *conn, size_t len);

/* Makes room for the next read. Returns false if the connection has paused to wait for memory. */
bool conn_grow_frame_or_wait(struct conn *conn);

/* Takes back the admission of a frame, which moves to FRAMES_SLOW. Returns false if the received
 * part does not fit into the memory for loose input. */
bool conn_yield_frame(struct conn *conn);

/* Returns the class of the connection's incomplete frame. */
struct frame_class *memory_class_of(const struct conn *conn);

/* Ends the frame, complete or not, and any wait. Returns the frame's buffer, or NULL. */
struct blob *conn_finish_frame(struct conn *conn);

/* Call when an admitted frame has stalled. Clients often stall together, and each of them would
 * delay the whole queue, so every second stall lets the newest waiting frame go first. */
void conn_pass_to_newest(const struct conn *conn);

/* The callback of server->admit. */
void server_admit_waiting(struct loop_task *task);

/* ---- listings.c -------------------------------------------------------------------------------*/

/* Returns false if the request has to wait. The connection advances when its turn has come. */
bool conn_start_listing(struct conn *conn, const struct request *request);

/* Sets the bytes of listings that the connection has not sent yet. */
void conn_charge_listing(struct conn *conn, size_t bytes);

/* Ends the connection's listing or its wait, and calls conn_charge_listing(). */
void conn_end_listing(struct conn *conn, size_t bytes);

/* ---- memory_watch.c ---------------------------------------------------------------------------*/

/* Sets server->memory_watch, unless it is set. */
void server_watch_memory(struct server *server);

/* The callback of server->memory_watch. */
void server_check_memory(struct timer *timer);

/* ---- accept.c ---------------------------------------------------------------------------------*/

/* The callbacks of listeners, and of server->accept_timer. */
void server_accepted(void *arg, struct stream *stream);
void server_resume_accepting(struct timer *timer);

/* Accepts again, unless the listener lacks its certificate or all are paused. */
void server_listener_resume(struct server_listener *listener);

/* Ends the probation: the connection keeps its reserved slot, or gets a regular slot. Otherwise it
 * is closed, and the result is false. */
bool server_settle_reserved(struct server *server, struct conn *conn);

/* The connection has finished its handshake and login. */
void server_conn_authenticated(struct server *server, struct conn *conn);

void server_conn_closed(struct server *server, struct conn *conn);

/* ---- server.c ---------------------------------------------------------------------------------*/

/* Returns true for a TLS listener that has no certificate yet. */
bool listener_is_uncertified(const struct server_listener *listener);

/* The port of a TLS listener; 0: there is none. */
uint16_t server_secure_port(const struct server *server);

/* The last connection of a stopping server has closed. */
void server_finish_stop(struct server *server);

#endif
