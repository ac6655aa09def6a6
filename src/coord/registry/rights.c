/* A subject has the ACLs of its topic. Two additions spare serializers further ACLs: a schema may
 * be read with all that it refers to, and every producer may register those imports of Protobuf
 * that no ACL covers. */
#include "rest.h"

enum { RIGHTS_REFERRERS_MAX = 5000 }; /* that one request visits */

static struct registry_access rest_access(const struct rest *rest, struct text subject,
                                          enum acl_operation operation)
{
    struct text topic = subject_topic(subject);
    return (struct registry_access){
        .user = rest->in->user,
        .groups = text_part((const char *)rest->in->groups.data, rest->in->groups.len),
        .address = rest->in->address,
        .type = topic.len > 0 ? ACL_TOPIC : ACL_CLUSTER,
        .name = topic.len > 0 ? topic : text_of(ACL_CLUSTER_NAME),
        .operation = operation,
        .is_shared =
            subject_is_import(subject) && (operation == ACL_WRITE || operation == ACL_DESCRIBE),
    };
}

static bool rest_permits(const struct rest *rest, const struct registry_access *access)
{
    return rest->authorizer->permits == NULL ||
           rest->authorizer->permits(rest->authorizer->arg, access);
}

bool rest_may_see(const struct rest *rest, struct text subject)
{
    const struct registry_access access = rest_access(rest, subject, ACL_DESCRIBE);
    return rest_permits(rest, &access);
}

bool rest_require_right(struct rest *rest, struct text subject, enum acl_operation operation)
{
    struct registry_access access = rest_access(rest, subject, operation);
    access.logs_denial = true;
    if (rest_permits(rest, &access)) {
        return true;
    }
    rest_fail(rest, REST_FORBIDDEN, "User %.*s is denied operation %s on %s %.*s",
              TEXT_ARG(access.user), acl_operation_word(operation), acl_type_word(access.type),
              TEXT_ARG(access.name));
    if (!rest_flag(rest, "explainDenial")) {
        return false; /* older Java clients cannot parse an error with further members */
    }
    rest->body.len--; /* reopens the error's object */
    json_begin_object(&rest->out, "denied");
    json_put_text(&rest->out, "user", access.user);
    json_put_string(&rest->out, "operation", acl_operation_word(operation));
    json_put_string(&rest->out, "type", acl_type_word(access.type));
    json_put_text(&rest->out, "name", access.name);
    json_end_object(&rest->out);
    json_end_object(&rest->out);
    return false;
}

/* Searches breadth first. A version may be queued twice, which the limit bounds. */
bool rest_may_read(struct rest *rest, const struct entry *version)
{
    if (version == NULL || rest_may_see(rest, version->key.subject)) {
        return version != NULL;
    }
    const struct entry **queue = mem_alloc(RIGHTS_REFERRERS_MAX * sizeof *queue);
    size_t n = 1;
    bool is_found = false;
    queue[0] = version;
    for (size_t i = 0; i < n && !is_found; i++) {
        treap_each (node, &rest->catalog->referrers, queue[i]->key.subject, queue[i]->key.version) {
            if (is_found || ++rest->n_referrers >= RIGHTS_REFERRERS_MAX) {
                break;
            }
            queue[n] = container_of(node, struct entry_reference, by_target)->owner;
            is_found = rest_may_see(rest, queue[n++]->key.subject);
        }
    }
    loop_spend(rest->registry->log->loop, n);
    free(queue);
    return is_found;
}
