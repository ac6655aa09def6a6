/* One request on its way through the broker.
 *
 * The server creates a request when a whole frame has arrived; a handler
 * (src/api/handlers/NN_name.c) fills in a reply and finishes it, at once or much later; the server
 * sends the replies of a connection in the order of its requests. The request's arena holds the
 * decoded body, the reply and whatever the handler needs; the arena is released when the reply has
 * been encoded.
 *
 * A connection may close while a request is under way. The handler is notified through `cancel` if
 * it has set one (a parked fetch need not stay parked); otherwise it continues and finishes as
 * usual, and the reply is dropped. */
#ifndef CHRONIK_API_REQUEST_H
#define CHRONIK_API_REQUEST_H

#include <chronik/base/arena.h>
#include <chronik/base/list.h>
#include <chronik/io/net.h>
#include <chronik/wire/error.h>
#include <chronik/wire/frame.h>

struct api;
struct api_entry;
struct login;
struct request_chain;
struct walk;

enum request_outcome {
    REQUEST_OPEN,   /* in progress */
    REQUEST_REPLY,  /* send `reply` */
    REQUEST_SILENT, /* no response (acks=0) */
    REQUEST_CLOSE,  /* close the connection: the protocol has no better answer */
    REQUEST_RESET,  /* end the connection, so that the client retries at another node */
    REQUEST_LAST,   /* send `reply`, then close the connection; no later request starts */
};

/* The authenticated client: "User:NAME" in Apache Kafka. */
struct principal {
    struct text name;    /* "ANONYMOUS" without authentication */
    struct blob *groups; /* a reference to the login's groups at the request's arrival, or NULL */
};

struct request {
    struct list link;    /* server: in the connection's queue, oldest first */
    struct list waiting; /* api: in a queue of requests that have not started */
    void *server;        /* server: the struct server */
    void *conn;          /* server: the connection, NULL once it has closed */
    struct api *api;
    struct request *whole; /* the request that this is a part of (src/api/long.c), or NULL */
    const struct api_entry *entry;
    struct request_header header;
    struct net_address address; /* of the client */
    const struct net_address *peer;
    const char *listener; /* the listener's name: "PLAINTEXT" */
    struct login *login;  /* of the connection; NULL once it has closed */
    bool half_closed;     /* the client has shut down its side and expects no response */
    bool blocks_next;     /* a later request of the connection waits for this one */
    struct principal principal;
    struct arena arena;
    struct blob *frame;    /* backs the views in `body`, unless the arena does */
    bool raw_sasl;         /* server: request and response have no Kafka header */
    void *body;            /* decoded: struct <api>_request */
    void *reply;           /* struct <api>_response with defaults; the handler fills it in */
    bool in_job;           /* server: a job is decoding or encoding, and owns the arena */
    struct chain encoded;  /* server: the reply as a frame */
    int16_t encoded_error; /* the last error code in that frame */
    uint64_t received_ns;  /* loop time at which the frame was complete */
    uint64_t since_ns;     /* loop time at which the connection was accepted */
    uint64_t frame_bytes;
    uint64_t reply_bytes_max; /* bytes of records that fit the client's quota; 0: no limit */
    bool is_timed;            /* server: measure `work_ns` */
    uint64_t work_ns;         /* time spent on the loop */
    uint64_t throttle_ns;     /* set by the handler: throttle time after the response */
    int64_t n_asked;          /* see api_exceeds_batch_limit() */

    struct request_chain *chains;                   /* from request_chain() */
    void *state;                                    /* the handler's own */
    struct walk *walk;                              /* state of api_while() */
    void (*cancel)(struct request *request);        /* set by the handler: the connection closed */
    void (*hurry)(struct request *request);         /* of the handler: `blocks_next` was set */
    void (*finished)(struct request *request);      /* set by the server: takes the request back */
    void (*hold)(struct request *request, bool on); /* set by the server: request_hold() */
    enum request_outcome outcome;
    struct {
        uint8_t flags;        /* enum audit_flags */
        bool is_watched : 1;  /* request_finish() calls audit_end() */
        bool was_enabled : 1; /* the audit trail, when the request began */
        bool has_changed : 1; /* the handler has called changes_log() */
        bool is_split : 1;    /* the parts have been recorded instead */
        bool is_reset : 1;    /* of an OffsetCommit */
    } audit;
};

/* Ends a request; it must not be used any more. May be called from inside the handler. */
void request_finish(struct request *request, enum request_outcome outcome);

static inline void request_reply(struct request *request)
{
    request_finish(request, REQUEST_REPLY);
}

/* Calls `work`, and charges the time taken to the request. */
void request_work(struct request *request, void (*work)(struct request *request));

/* While a request is held, no later request of its connection starts, not even a pipelined one, so
 * that batches are appended in order. Release the hold before finishing the request. */
static inline void request_hold(struct request *request, bool on)
{
    request->hold(request, on);
}

/* Allocates `n` zeroed items in the request's arena. Never returns NULL: the arena's budget limits
 * decoding only, not the reply. */
static inline void *request_alloc(struct request *request, size_t n, size_t size)
{
    size_t len;
    check(!__builtin_mul_overflow(n, size, &len));
    void *items = arena_alloc(&request->arena, len);
    check(items != NULL);
    return memset(items, 0, len);
}

/* Allocates elements of a reply, set to the defaults of their schema:
 *     out->topics = request_items(request, n, fetch_response_topic); */
#define request_items(request, n, type)                                                            \
    ((struct type *)request_fill(request, n, sizeof(struct type), &type##_default))

static inline void *request_fill(struct request *request, size_t n, size_t size, const void *item)
{
    size_t len;
    check(!__builtin_mul_overflow(n, size, &len));
    uint8_t *items = arena_alloc(&request->arena, len);
    check(items != NULL);
    for (size_t at = 0; at < len; at += size) {
        memcpy(items + at, item, size);
    }
    return items;
}

/* Returns the array with room for one more item after its `n`, for lists of unknown length:
 *     out->topics = request_grow(request, out->topics, out->n_topics, sizeof *out->topics); */
void *request_grow(struct request *request, void *items, int32_t n, size_t size);

/* An empty chain for records of the reply. Encoding the reply takes its slices; if the client
 * disconnects before, request_release_chains() releases them. Not for parts of long requests. */
struct chain *request_chain(struct request *request);
void request_release_chains(struct request *request);

/* Copies a string into the request's arena. Use it for strings of the metadata, which may change
 * before the reply is encoded. NULL gives a null text. */
struct text request_text(struct request *request, const char *s);

#endif
