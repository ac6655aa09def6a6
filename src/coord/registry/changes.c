/* Describes a write in its response, so that the node which has the client's connection can record
 * the write in the audit trail. Schemas and rules may contain secrets, and are left out. */
#include "rest.h"

static const struct {
    rest_step *handler;
    const char *action;
    const char *member; /* of the response, which is recorded; or NULL */
} REST_ACTIONS[] = {
    { rest_register, "register_schema", NULL },
    { rest_retag, "tag_schema", NULL },
    { rest_delete_subject, "delete_subject", NULL },
    { rest_delete_version, "delete_schema_version", NULL },
    { rest_put_config, "set_schema_config", "compatibility" },
    { rest_delete_config, "delete_schema_config", NULL },
    { rest_put_mode, "set_schema_mode", "mode" },
    { rest_delete_mode, "delete_schema_mode", NULL },
    { rest_put_max_id, "reserve_schema_ids", NULL },
    { rest_delete_context, "delete_schema_context", NULL },
};

static size_t rest_find_action(const struct rest_route *route)
{
    size_t i = 0;
    while (i < countof(REST_ACTIONS) && REST_ACTIONS[i].handler != route->handler) {
        i++;
    }
    return i;
}

const char *rest_action(const struct rest_route *route)
{
    size_t i = rest_find_action(route);
    return i < countof(REST_ACTIONS) ? REST_ACTIONS[i].action : NULL;
}

void rest_describe_change(struct rest *rest, struct registry_rest_response *response)
{
    enum { PARSED_MAX = 16 << 10 }; /* bytes */
    if (rest->route == NULL || rest->route->lane != LANE_WRITE || rest->error == REST_FORBIDDEN) {
        return; /* the authorizer records its denials */
    }
    size_t i = rest_find_action(rest->route);
    check(i < countof(REST_ACTIONS));
    bool has_written = rest->has_appended || rest->in->is_retry;
    if (rest->route->handler == rest_register && rest->error == REST_OK && !has_written) {
        return; /* every serializer registers its schema again when it starts */
    }
    struct buf detail = { 0 };
    if (rest->given_id > 0) {
        buf_printf(&detail, " id=%d", (int)rest->given_id);
    }
    if (rest->version != 0) {
        buf_printf(&detail, " version=%d", (int)rest->version);
    }
    if (rest_flag(rest, "permanent")) {
        buf_printf(&detail, " permanent=true");
    }
    if (REST_ACTIONS[i].member != NULL && rest->error == REST_OK && rest->body.len <= PARSED_MAX) {
        struct text printed = text_part((const char *)rest->body.data, rest->body.len);
        struct text value =
            json_tree_string(doc_parse(&rest->arena, printed), REST_ACTIONS[i].member);
        if (value.len > 0) {
            buf_printf(&detail, " %s=", REST_ACTIONS[i].member);
            diag_put_value(&detail, value);
        }
    }
    response->action = text_of(REST_ACTIONS[i].action);
    response->subject = text_head(rest->subject, SUBJECT_MAX);
    response->has_written = has_written;
    if (detail.len > 0) {
        response->detail =
            arena_text(&rest->arena, text_part((const char *)detail.data + 1, detail.len - 1));
    }
    buf_release(&detail);
}
