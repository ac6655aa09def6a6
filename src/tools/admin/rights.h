/* What the user may do. A caller asks before a change, so that a refusal leaves nothing half done,
 * and before an optional read, so that a successful command leaves no refusal in the audit trail.
 *
 *     struct rights needed = { .n = 0 };
 *     rights_add(admin, &needed, ACL_TOPIC, topic, ACL_WRITE);
 *     rights_add(admin, &needed, ACL_GROUP, group, ACL_READ);
 *     if (rights_require(admin, &needed, &wire_produce)) { …
 *
 * Apache Kafka and older releases tell only the rights on the cluster. Any other right is then
 * unknown, and the caller tries its request. */
#ifndef CHRONIK_TOOLS_ADMIN_RIGHTS_H
#define CHRONIK_TOOLS_ADMIN_RIGHTS_H

#include "admin.h"

#include <chronik/meta/acl.h>

struct right {
    enum acl_type type;
    struct text name; /* by reference */
    enum acl_operation operation;

    /* Set by rights_ask(). */
    enum { RIGHT_UNKNOWN, RIGHT_GRANTED, RIGHT_MISSING } state;
    const struct describe_access_response_rule *denial; /* NULL: no deny ACL is the cause */
};

/* In the admin's arena. Starts zeroed. */
struct rights {
    struct right *items;
    size_t n;
};

/* Adds a right, unless it repeats the last right. `name` is ignored for the cluster. */
void rights_add(struct admin *admin, struct rights *rights, enum acl_type type, struct text name,
                enum acl_operation operation);

/* Sets the state of each right. Reports nothing, and the cluster audits nothing. */
void rights_ask(struct admin *admin, struct rights *rights);

/* Returns false after reporting each missing right with its remedy. The cluster audits these rights
 * as refusals of `api`, the request that the caller was about to send. As in the broker, Create on
 * the cluster stands for Create on a topic, and for DeleteTopics the same holds for Delete. */
bool rights_require(struct admin *admin, struct rights *rights, const struct wire_api *api);

/* rights_ask() for a single right. Returns false if the right is known to be missing. */
bool admin_may(struct admin *admin, enum acl_type type, struct text name,
               enum acl_operation operation);

/* Returns true if the user is known to lack this right on the cluster. Costs one request until
 * admin_reset(). Apache Kafka and older releases deny all rights to a user without Describe. */
bool admin_lacks(struct admin *admin, enum acl_operation operation);

/* The broker's view of the user, from that same request; NULL if the broker does not tell. */
const struct describe_access_response *admin_access(struct admin *admin);

/* Returns false if the user may not ask the nodes about the logs of its own topics, for which older
 * releases need Describe on the cluster. */
bool admin_may_measure(struct admin *admin);

/* Returns true if the user lacks this right on the cluster, but the broker can confine a listing to
 * what concerns the user. */
bool admin_is_confined(struct admin *admin, enum acl_operation operation);

/* The user's name without "User:"; null if neither the broker nor the login tells it. */
struct text admin_user(struct admin *admin);

/* Returns sentences that name a right which the user lacks, and the command that grants it. */
struct remedy right_remedy(struct arena *arena, struct text user, const struct right *right);

#endif
