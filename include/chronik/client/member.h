/* Membership in a consumer group (the classic protocol, which all brokers and clients know): the
 * group shares the partitions of its topics among its members, and remembers how far they were
 * read.
 *
 *     assigned()        read these partitions, from there
 *     positions()  the current offsets, before each commit: every few seconds, and before a
 *                  rebalance
 *     revoked()    stop reading: uncommitted records are read again by the next owner
 *
 * The member needs a client of its own: its calls may wait for others to join, and must not wait
 * behind a fetch. Source: Kafka's protocol guide; "range" is the assignor that all clients have. */
#ifndef CHRONIK_CLIENT_MEMBER_H
#define CHRONIK_CLIENT_MEMBER_H

#include <chronik/client/client.h>
#include <chronik/wire/error.h>

struct member;

struct member_partition {
    size_t topic; /* index into the names */
    int32_t partition;
    int64_t next; /* offset to resume at; -1: none is committed */
};

struct member_handler {
    void (*assigned)(void *owner, const struct member_partition *partitions, size_t n);
    void (*positions)(void *owner, struct member_partition *partitions, size_t n);
    void (*revoked)(void *owner);

    /* After member_leave(). */
    void (*left)(void *owner);

    /* Joining has failed: with an error of the broker, or -errno as in struct client_call. */
    void (*failed)(void *owner, enum kafka_error error, int problem);
};

enum {
    MEMBER_CALL_MS = 70000
}; /* timeout for a member's calls: a join waits for the other members */

/* The group to join, and the member's identity. */
struct member_options {
    const char *group;
    const char *instance; /* of a static member (KIP-345); NULL: it is none */
    unsigned session_ms;  /* session timeout; 0: the default */
};

/* Joins; keeps the handler, copies texts. */
struct member *member_new(struct client *client, const struct member_options *options,
                          const char *const *names, size_t n_names,
                          const struct member_handler *handler, void *owner);

/* Commits, unless the last records are to be read again, and leaves the group. A static member
 * sends no LeaveGroup: it keeps its partitions until its session expires. */
void member_leave(struct member *member, bool commits);

/* The member's client has to be freed first. */
void member_free(struct member *member);

#endif
