/* DescribeAcls, CreateAcls, DeleteAcls (keys 29 to 31): the access rules of the cluster
 * (chronik/meta/acl.h).
 *
 * Each binding has its own result, and creating an existing one succeeds. The controller decides
 * which rules a filter deletes, and the response lists them.
 *
 * Without an authorizer everything is refused with SECURITY_DISABLED: mirroring tools and consoles
 * take that as "there are no access rules here", and move on. If the API were missing, they would
 * report a failure again and again. */
#include "changes.h"
#include "handlers.h"

#include <chronik/wire/api.h>

enum { ACLS_TIMEOUT_MS = 30000 }; /* these requests have no timeout */

#define NO_AUTHORIZER                                                                              \
    text_of("No authorizer is configured: every client may do everything. Set "                    \
            "authorizer.class.name to use access rules.")

struct acls_state {
    struct request *request;
    struct changes changes;
};

static struct acls_state *acls_state_new(struct request *request)
{
    struct acls_state *state = request_alloc(request, 1, sizeof *state);
    state->request = request;
    changes_init(&state->changes, request);
    return state;
}

/* Returns KAFKA_NONE if the client may make `n` changes to the rules, else the error. */
static enum kafka_error acls_refusal(struct request *request, int32_t n, struct text *ret_message)
{
    enum kafka_error error = KAFKA_SECURITY_DISABLED;
    *ret_message = NO_AUTHORIZER;
    if (request->api->authorizer.is_on) {
        error = authorize_cluster(request, ACL_ALTER);
        *ret_message = text_of(kafka_error_text(error));
    }
    if (error == KAFKA_NONE && api_exceeds_batch_limit(request, n)) {
        error = KAFKA_POLICY_VIOLATION;
        *ret_message = text_of(API_BATCH_MESSAGE);
    }
    return error;
}

static void log_rule_change(struct changes *changes, const char *what, const struct acl_rule *rule)
{
    struct buf text = { 0 };
    buf_printf(&text, "principal=");
    diag_put_value(&text, rule->principal);
    buf_printf(&text, " may%s=%s %s=", rule->permission == ACL_DENY ? "_not" : "",
               acl_operation_word(rule->operation), acl_type_word(rule->type));
    diag_put_value(&text, rule->name);
    buf_printf(&text, "%s from=", rule->pattern == ACL_PREFIXED ? "..." : "");
    diag_put_value(&text, rule->host);
    changes_log(changes, "access rule %s %.*s", what, (int)text.len, (const char *)text.data);
    buf_release(&text);
}

/* ---- describe ---------------------------------------------------------------------------------*/

static void acls_put_rules(struct request *request, const struct acl_rule *rules, size_t n)
{
    struct describe_acls_response *out = request->reply;
    struct describe_acls_response_resource *to = NULL;
    struct describe_acls_response_acl *acls = request_items(request, n, describe_acls_response_acl);
    out->resources = request_items(request, n, describe_acls_response_resource);
    for (size_t i = 0; i < n; i++) {
        /* The rules are sorted, so those of one resource are adjacent. */
        if (to == NULL || to->resource_type != rules[i].type ||
            to->pattern_type != rules[i].pattern || !text_equal(to->resource_name, rules[i].name)) {
            to = &out->resources[out->n_resources++];
            to->resource_type = rules[i].type;
            to->pattern_type = rules[i].pattern;
            to->resource_name = arena_text(&request->arena, rules[i].name);
            to->acls = &acls[i];
        }
        to->acls[to->n_acls++] = (struct describe_acls_response_acl){
            .principal = arena_text(&request->arena, rules[i].principal),
            .host = arena_text(&request->arena, rules[i].host),
            .operation = rules[i].operation,
            .permission_type = rules[i].permission,
        };
    }
}

void handle_describe_acls(struct request *request)
{
    const struct describe_acls_request *in = request->body;
    struct describe_acls_response *out = request->reply;
    const struct acl_rule filter = {
        .type = in->resource_type_filter,
        .pattern = in->pattern_type_filter,
        .operation = in->operation,
        .permission = in->permission_type,
        .name = in->resource_name_filter,
        .principal = in->principal_filter,
        .host = in->host_filter,
    };
    const char *fault = acl_filter_fault(&filter);
    struct acl_rule *rules;
    out->error_message = TEXT_NULL;
    if (!request->api->authorizer.is_on) {
        out->error = KAFKA_SECURITY_DISABLED;
        out->error_message = NO_AUTHORIZER;
    } else if (fault != NULL) {
        out->error = KAFKA_INVALID_REQUEST;
        out->error_message = text_of(fault);
    } else {
        size_t n =
            acl_find(image_acl(meta_image(request->api->meta)), &filter, &request->arena, &rules);
        acls_put_rules(request, rules, n);
    }
    request_reply(request);
}

/* ---- create -----------------------------------------------------------------------------------*/

static struct acl_rule created_rule(const struct create_acls_request_creation *from)
{
    return (struct acl_rule){ .type = from->resource_type,
                              .pattern = from->resource_pattern_type,
                              .operation = from->operation,
                              .permission = from->permission_type,
                              .name = from->resource_name,
                              .principal = from->principal,
                              .host = from->host };
}

static void acls_created(void *arg, enum kafka_error error, const void *response)
{
    struct acls_state *state = arg;
    const struct create_acls_request *in = state->request->body;
    struct create_acls_response *out = state->request->reply;
    const struct meta_add_rules_response *from = response;
    for (int32_t i = 0; i < out->n_results; i++) {
        out->results[i].error = error != KAFKA_NONE ? (int16_t)error : from->results[i].error;
        out->results[i].error_message = error != KAFKA_NONE
                                            ? text_of(kafka_error_text(error))
                                            : api_message(state->request, from->results[i].message);
        if (out->results[i].error == KAFKA_NONE) {
            const struct acl_rule rule = created_rule(&in->creations[i]);
            log_rule_change(&state->changes, "added", &rule);
        }
    }
    changes_end(&state->changes);
    request_reply(state->request);
}

void handle_create_acls(struct request *request)
{
    const struct create_acls_request *in = request->body;
    struct create_acls_response *out = request->reply;
    size_t n = (size_t)in->n_creations;
    struct text message;
    enum kafka_error refused = acls_refusal(request, in->n_creations, &message);
    struct meta_add_rules_request ask = { .n_rules = in->n_creations };

    out->results = request_items(request, n, create_acls_response_result);
    out->n_results = in->n_creations;
    ask.rules = request_items(request, n, meta_add_rules_request_rule);
    for (size_t i = 0; i < n; i++) {
        const struct acl_rule rule = created_rule(&in->creations[i]);
        ask.rules[i] = (struct meta_add_rules_request_rule)ACL_RULE_FIELDS(&rule);
        out->results[i].error = (int16_t)refused;
        out->results[i].error_message = message;
    }
    if (refused != KAFKA_NONE || n == 0) {
        request_reply(request);
        return;
    }
    meta_add_rules(request->api->meta, &ask, api_deadline(request->api, ACLS_TIMEOUT_MS),
                   acls_created, acls_state_new(request));
}

/* ---- delete -----------------------------------------------------------------------------------*/

static void fill_deleted_rules(struct acls_state *state,
                               const struct meta_remove_rules_response_result *from,
                               struct delete_acls_response_filter_result *to)
{
    struct arena *arena = &state->request->arena;
    to->error = from->error;
    to->error_message = api_message(state->request, from->message);
    to->n_matching_acls = from->error == KAFKA_NONE ? from->n_rules : 0;
    to->matching_acls = request_items(state->request, (size_t)to->n_matching_acls,
                                      delete_acls_response_matching_acl);
    for (int32_t i = 0; i < to->n_matching_acls; i++) {
        const struct acl_rule rule = ACL_RULE_OF(&from->rules[i]);
        to->matching_acls[i] = (struct delete_acls_response_matching_acl){
            .error_message = TEXT_NULL,
            .resource_type = rule.type,
            .resource_name = arena_text(arena, rule.name),
            .pattern_type = rule.pattern,
            .principal = arena_text(arena, rule.principal),
            .host = arena_text(arena, rule.host),
            .operation = rule.operation,
            .permission_type = rule.permission,
        };
        log_rule_change(&state->changes, "deleted", &rule);
    }
}

static void acls_deleted(void *arg, enum kafka_error error, const void *response)
{
    struct acls_state *state = arg;
    struct delete_acls_response *out = state->request->reply;
    const struct meta_remove_rules_response *from = response;
    for (int32_t i = 0; i < out->n_filter_results; i++) {
        if (error == KAFKA_NONE) {
            fill_deleted_rules(state, &from->results[i], &out->filter_results[i]);
        } else {
            out->filter_results[i].error = (int16_t)error;
            out->filter_results[i].error_message = text_of(kafka_error_text(error));
        }
    }
    changes_end(&state->changes);
    request_hold(state->request, false);
    request_reply(state->request);
}

void handle_delete_acls(struct request *request)
{
    const struct delete_acls_request *in = request->body;
    struct delete_acls_response *out = request->reply;
    size_t n = (size_t)in->n_filters;
    struct text message;
    enum kafka_error refused = acls_refusal(request, in->n_filters, &message);
    struct meta_remove_rules_request ask = { .n_filters = in->n_filters };

    out->filter_results = request_items(request, n, delete_acls_response_filter_result);
    out->n_filter_results = in->n_filters;
    ask.filters = request_items(request, n, meta_remove_rules_request_filter);
    for (size_t i = 0; i < n; i++) {
        const struct delete_acls_request_filter *from = &in->filters[i];
        ask.filters[i] = (struct meta_remove_rules_request_filter){
            .type = from->resource_type_filter,
            .pattern = from->pattern_type_filter,
            .operation = from->operation,
            .permission = from->permission_type,
            .name = from->resource_name_filter,
            .principal = from->principal_filter,
            .host = from->host_filter,
        };
        out->filter_results[i].error = (int16_t)refused;
        out->filter_results[i].error_message = message;
    }
    if (refused != KAFKA_NONE || n == 0) {
        request_reply(request);
        return;
    }
    /* The parts of a long request run one at a time. Parts that queued up behind another entry, and
     * match nothing, would otherwise all scan the ACLs in one turn. */
    request_hold(request, true);
    meta_remove_rules(request->api->meta, &ask, api_deadline(request->api, ACLS_TIMEOUT_MS),
                      acls_deleted, acls_state_new(request));
}
