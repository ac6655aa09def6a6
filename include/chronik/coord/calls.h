/* Calls between nodes: partition leaders call coordinators, and coordinators call partition
 * leaders and each other (src/coord/schema/question.api).
 *
 * A call gets one response or none: the link broke, there was no link, the call timed out, or the
 * metadata names another leader. Retries are left to the caller, which may have to pick another
 * node by then. A node calls itself the same way, without a link. A response travels on the link of
 * its request, and a replaced link carries nothing more, so a late response never arrives.
 *
 * Loop thread only. `done` is never called from inside coord_call(). */
#ifndef CHRONIK_COORD_CALLS_H
#define CHRONIK_COORD_CALLS_H

#include <chronik/base/arena.h>
#include <chronik/base/map.h>
#include <chronik/io/timer.h>
#include <chronik/wire/schema.h>

struct coord_calls;

/* An outgoing call; embedded by the caller. */
struct coord_call {
    struct list link;
    struct map_node by_number;
    struct coord_calls *calls;
    const struct wire_api *api;
    int32_t node;
    uint32_t number;
    bool sent;
    uint64_t since_ns;     /* when it was made, or sent */
    struct chain question; /* until it is sent */
    /* The decoded response, valid during the call; NULL: there is none. */
    void (*done)(struct coord_call *call, const void *answer);
    bool (*has_moved)(const struct coord_call *call); /* see coord_call_leader(); or NULL */
};

/* An incoming call, perhaps from this node. The arena is for building the response. */
struct coord_asked {
    struct coord_calls *calls;
    struct arena arena;
    const struct wire_api *api;
    const void *question; /* decoded */
    int32_t node;
    uint64_t connection;
    uint32_t number;
};

struct coord_transport {
    /* Takes ownership of the frame. Returns false if there is no link yet; coord_calls_opened()
     * follows when one is up. */
    bool (*ask)(void *arg, int32_t node, struct chain *frame);
    /* Sends the frame on that connection, or drops it if the connection is gone. */
    void (*answer)(void *arg, int32_t node, uint64_t connection, struct chain *frame);
};

struct coord_calls {
    struct loop *loop;
    int32_t node_id;
    const struct coord_transport *transport; /* NULL: there are no other nodes */
    void *transport_arg;
    /* Answers with coord_answer(), now or later. */
    void (*asked)(void *arg, struct coord_asked *asked);
    void *arg;
    struct map calls;            /* struct coord_call, by number, oldest first */
    struct list to_self, others; /* the same: unsent ones to this node, and all others */
    uint32_t last_number;
    struct timer expiry;
    struct loop_task ask_self;
};

void coord_calls_init(struct coord_calls *calls, struct loop *loop);

/* Fails all outstanding calls. */
void coord_calls_stop(struct coord_calls *calls);

/* Sends the request to the node; `done` follows. */
void coord_call(struct coord_calls *calls, struct coord_call *call, int32_t node,
                const struct wire_api *api, const void *question);

/* Like coord_call(), for a partition's leader. A node that is cut off neither answers nor closes
 * its links, so the call fails within 100 ms when `has_moved` says that the node leads no more. */
void coord_call_leader(struct coord_calls *calls, struct coord_call *call, int32_t node,
                       const struct wire_api *api, const void *question,
                       bool (*has_moved)(const struct coord_call *call));

/* `done` will not be called. Harmless for a finished call, or one that only has list_init(). */
void coord_call_cancel(struct coord_call *call);

/* Sends the response, and frees the incoming call. */
void coord_answer(struct coord_asked *asked, const void *answer);

/* Link events. Those with a frame return 0, or -EBADMSG if the link has to be closed. */
void coord_calls_opened(struct coord_calls *calls, int32_t node);
void coord_calls_closed(struct coord_calls *calls, int32_t node);
int coord_calls_answered(struct coord_calls *calls, int32_t node, struct bytes frame);
int coord_calls_asked(struct coord_calls *calls, int32_t node, uint64_t connection,
                      struct bytes frame);

#endif
