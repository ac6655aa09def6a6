/* Asks a broker for the user's rights with DescribeAccess, or else with DescribeCluster. */
#include "rights.h"

#include <errno.h>

enum { RIGHTS_PAGE = 1000 }; /* in a request */

struct rights_call {
    struct client_call call;
    struct loop *loop;
    bool is_done;
};

static void rights_call_done(struct client_call *call)
{
    struct rights_call *own = container_of(call, struct rights_call, call);
    own->is_done = true;
    loop_stop(own->loop);
}

/* Waits only for this call, because another call in flight may be waiting for a silent node. The
 * response is not among the admin's `responses`, which a polling command resets. */
static const struct client_call *rights_call(struct admin *admin, const struct wire_api *api,
                                             const void *request)
{
    struct rights_call *own = admin_items(admin, 1, rights_call);
    own->loop = admin->loop;
    own->call = (struct client_call){ .api = api,
                                      .request = request,
                                      .node = CLIENT_ANY,
                                      .arena = &admin->arena,
                                      .done = rights_call_done };
    client_begin(admin->client, &own->call);
    while (!own->is_done) {
        loop_run(admin->loop);
    }
    return &own->call;
}

/* ---- the cluster ------------------------------------------------------------------------------*/

const struct describe_access_response *admin_access(struct admin *admin)
{
    if (admin->access == NULL) {
        admin->access = rights_call(admin, &wire_describe_access, &describe_access_request_default);
        if (admin->access->error == -EPROTONOSUPPORT) {
            struct describe_cluster_request request = describe_cluster_request_default;
            request.include_cluster_authorized_operations = true;
            admin->access = rights_call(admin, &wire_describe_cluster, &request);
        }
    }
    const struct client_call *call = admin->access;
    return call->api == &wire_describe_access && call->error == 0 ? call->response : NULL;
}

bool admin_lacks(struct admin *admin, enum acl_operation operation)
{
    const struct describe_access_response *access = admin_access(admin);
    int32_t operations = access != NULL ? access->cluster_operations : -1;
    if (access == NULL && admin->access->error == 0) {
        const struct describe_cluster_response *cluster = admin->access->response;
        operations = cluster->cluster_authorized_operations;
    }
    return operations >= 0 && (operations & 1 << operation) == 0;
}

bool admin_may_measure(struct admin *admin)
{
    return admin_access(admin) != NULL || !admin_lacks(admin, ACL_DESCRIBE);
}

bool admin_is_confined(struct admin *admin, enum acl_operation operation)
{
    return admin_access(admin) != NULL && admin_lacks(admin, operation);
}

/* ---- resources --------------------------------------------------------------------------------*/

void rights_add(struct admin *admin, struct rights *rights, enum acl_type type, struct text name,
                enum acl_operation operation)
{
    const struct right right = { .type = type,
                                 .name = type == ACL_CLUSTER ? text_of(ACL_CLUSTER_NAME) : name,
                                 .operation = operation };
    const struct right *last = rights->n > 0 ? &rights->items[rights->n - 1] : NULL;
    if (rights->n > 0 && last->type == type && last->operation == operation &&
        text_equal(last->name, right.name)) {
        return;
    }
    rights->items = admin_grow(admin, rights->items, rights->n, sizeof right);
    rights->items[rights->n++] = right;
}

/* `audit_as` as in the request. */
static void rights_ask_page(struct admin *admin, struct right *items, int32_t n, int16_t audit_as)
{
    const struct describe_access_request request = {
        .rights = admin_items(admin, n, describe_access_request_right),
        .n_rights = n,
        .audit_as = audit_as,
    };
    for (int32_t i = 0; i < n; i++) {
        request.rights[i] = (struct describe_access_request_right){
            .type = (int8_t)items[i].type,
            .name = items[i].name,
            .operation = (int8_t)items[i].operation,
        };
    }
    const struct client_call *call = rights_call(admin, &wire_describe_access, &request);
    const struct describe_access_response *response = call->error == 0 ? call->response : NULL;
    if (response == NULL || response->error != KAFKA_NONE || response->n_verdicts != n) {
        return;
    }
    for (int32_t i = 0; i < n; i++) {
        items[i].state = response->verdicts[i].is_allowed ? RIGHT_GRANTED : RIGHT_MISSING;
        items[i].denial = response->verdicts[i].denial;
    }
}

static void rights_ask_as(struct admin *admin, struct rights *rights, int16_t audit_as)
{
    const struct describe_access_response *access = rights->n > 0 ? admin_access(admin) : NULL;
    for (size_t i = 0; i < rights->n; i++) {
        struct right *right = &rights->items[i];
        right->state = access != NULL && !access->has_authorizer ? RIGHT_GRANTED : RIGHT_UNKNOWN;
        if (access == NULL && right->type == ACL_CLUSTER && admin_lacks(admin, right->operation) &&
            (right->operation == ACL_DESCRIBE || !admin_lacks(admin, ACL_DESCRIBE))) {
            right->state = RIGHT_MISSING;
        }
    }
    for (size_t at = 0; access != NULL && access->has_authorizer && at < rights->n;
         at += RIGHTS_PAGE) {
        rights_ask_page(admin, rights->items + at, (int32_t)min_u64(rights->n - at, RIGHTS_PAGE),
                        audit_as);
    }
}

void rights_ask(struct admin *admin, struct rights *rights)
{
    rights_ask_as(admin, rights, -1);
}

bool admin_may(struct admin *admin, enum acl_type type, struct text name,
               enum acl_operation operation)
{
    struct rights one = { .n = 0 };
    rights_add(admin, &one, type, name, operation);
    rights_ask(admin, &one);
    return one.items->state != RIGHT_MISSING;
}

bool rights_require(struct admin *admin, struct rights *rights, const struct wire_api *api)
{
    size_t n = 0;
    for (size_t i = 0; i < rights->n; i++) {
        const struct right right = rights->items[i];
        bool has_alternative = right.type == ACL_TOPIC &&
                               (right.operation == ACL_CREATE ||
                                (right.operation == ACL_DELETE && api == &wire_delete_topics));
        if (!has_alternative || admin_lacks(admin, right.operation)) {
            rights->items[n++] = right;
        }
    }
    rights->n = n;
    rights_ask_as(admin, rights, api->key);
    uint64_t n_errors = admin->n_errors;
    struct text remedy = text_of("");
    for (const struct right *right = rights->items; n-- > 0; right++) {
        if (right->state == RIGHT_MISSING) {
            struct text own =
                admin_offer(admin, right_remedy(&admin->arena, admin_user(admin), right));
            remedy = arena_printf(&admin->arena, "%.*s%s%.*s", TEXT_ARG(remedy),
                                  remedy.len > 0 ? "\n" : "", TEXT_ARG(own));
        }
        bool is_last =
            n == 0 || right[1].type != right->type || !text_equal(right[1].name, right->name);
        if (is_last && remedy.len > 0) { /* of this resource */
            admin_report(admin, &(struct admin_error){ .what = acl_type_word(right->type),
                                                       .name = right->name,
                                                       .error = acl_refusal(right->type),
                                                       .remedy = remedy });
            remedy.len = 0;
        }
    }
    return admin->n_errors == n_errors;
}

/* ---- remedies ---------------------------------------------------------------------------------*/

/* Appends the arguments of `chronikctl acl`, quoted for a shell. */
static void right_put_rule(const struct acl_rule *rule, struct buf *out)
{
    bool looks_like_flag = text_starts_with(rule->name, "-");
    text_put_shell(rule->principal, out);
    buf_printf(out, " %s %s", acl_operation_word(rule->operation), acl_type_word(rule->type));
    if (rule->type != ACL_CLUSTER && !looks_like_flag) {
        buf_put_u8(out, ' ');
        text_put_shell(rule->name, out);
    }
    if (rule->pattern == ACL_PREFIXED) {
        buf_printf(out, " --prefixed");
    }
    if (!text_is(rule->host, "*")) {
        buf_printf(out, " --host ");
        text_put_shell(rule->host, out);
    }
    if (rule->permission == ACL_DENY) {
        buf_printf(out, " --permission deny");
    }
    if (looks_like_flag) {
        buf_printf(out, " -- ");
        text_put_shell(rule->name, out);
    }
}

struct text admin_user(struct admin *admin)
{
    const struct describe_access_response *access = admin_access(admin);
    return access != NULL ? access->user : admin->user;
}

struct remedy right_remedy(struct arena *arena, struct text user, const struct right *right)
{
    const struct acl_rule wanted = {
        .type = (int8_t)right->type,
        .operation = (int8_t)right->operation,
        .name = right->name,
        .principal =
            user.len > 0 ? arena_printf(arena, "User:%.*s", TEXT_ARG(user)) : text_of("USER"),
        .host = text_of("*"),
    };
    struct buf line = { 0 };
    buf_printf(&line, "%.*s needs %s on the %s",
               TEXT_ARG(user.len > 0 ? user : text_of("The user")),
               acl_operation_word(right->operation), acl_type_word(right->type));
    if (right->type != ACL_CLUSTER) {
        buf_printf(&line, " %.*s", TEXT_ARG(right->name));
    }
    bool is_denied = right->denial != NULL;
    buf_printf(&line, "%s. An administrator can run: ", is_denied ? ", which an ACL denies" : "");
    size_t at = line.len;
    buf_printf(&line, "chronikctl acl %s ", is_denied ? "delete" : "allow");
    right_put_rule(is_denied ? &ACL_RULE_OF(right->denial) : &wanted, &line);
    struct remedy remedy = { .text = arena_text(arena, text_part((char *)line.data, line.len)) };
    /* In an ACL, the name "*" would stand for all users or all resources. */
    if (is_denied || (user.len > 0 && !text_is(user, "*") && !text_is(right->name, "*"))) {
        remedy.commands = text_part(remedy.text.data + at, line.len - at);
    }
    buf_release(&line);
    return remedy;
}
