/* Requests about ACLs and quotas. */
#include "tools/admin/requests.h"

const struct create_acls_response *admin_create_acls(struct admin *admin,
                                                     const struct acl_rule *rules, size_t n)
{
    struct create_acls_request request = { .n_creations = (int32_t)n };
    request.creations = admin_items(admin, n, create_acls_request_creation);
    for (size_t i = 0; i < n; i++) {
        request.creations[i] = (struct create_acls_request_creation){
            .resource_type = rules[i].type,
            .resource_name = rules[i].name,
            .resource_pattern_type = rules[i].pattern,
            .principal = rules[i].principal,
            .host = rules[i].host,
            .operation = rules[i].operation,
            .permission_type = rules[i].permission,
        };
    }
    return admin_request(admin, &wire_create_acls, 1, CLIENT_CONTROLLER, &request);
}

const struct describe_acls_response *admin_describe_acls(struct admin *admin,
                                                         const struct acl_rule *filter)
{
    const struct describe_acls_request request = {
        .resource_type_filter = filter->type,
        .resource_name_filter = filter->name,
        .pattern_type_filter = filter->pattern,
        .principal_filter = filter->principal,
        .host_filter = filter->host,
        .operation = filter->operation,
        .permission_type = filter->permission,
    };
    return admin_request(admin, &wire_describe_acls, 1, CLIENT_ANY, &request);
}

const struct delete_acls_response *admin_delete_acls(struct admin *admin,
                                                     const struct acl_rule *filters, size_t n)
{
    struct delete_acls_request request = { .n_filters = (int32_t)n };
    request.filters = admin_items(admin, n, delete_acls_request_filter);
    for (size_t i = 0; i < n; i++) {
        request.filters[i] = (struct delete_acls_request_filter){
            .resource_type_filter = filters[i].type,
            .resource_name_filter = filters[i].name,
            .pattern_type_filter = filters[i].pattern,
            .principal_filter = filters[i].principal,
            .host_filter = filters[i].host,
            .operation = filters[i].operation,
            .permission_type = filters[i].permission,
        };
    }
    return admin_request(admin, &wire_delete_acls, 1, CLIENT_CONTROLLER, &request);
}

const struct describe_client_quotas_response *
admin_describe_client_quotas(struct admin *admin, const struct admin_entity *entity)
{
    enum { MATCH_NAME, MATCH_DEFAULT, MATCH_ANY };
    struct describe_client_quotas_request request = { .n_components = entity->n,
                                                      .strict = entity->n > 0 };
    request.components = admin_items(admin, entity->n, describe_client_quotas_request_component);
    for (int32_t i = 0; i < entity->n; i++) {
        const struct admin_entity_part *part = &entity->parts[i];
        struct describe_client_quotas_request_component *to = &request.components[i];
        to->entity_type = text_of(part->type);
        to->match_type = MATCH_ANY;
        if (!part->is_any) {
            to->match_type = part->name.data != NULL ? MATCH_NAME : MATCH_DEFAULT;
            to->match = part->name;
        }
    }
    return admin_request(admin, &wire_describe_client_quotas, 0, CLIENT_ANY, &request);
}

const struct alter_client_quotas_response *
admin_alter_client_quotas(struct admin *admin, const struct admin_entity *entity,
                          struct alter_client_quotas_request_op *ops, size_t n, bool validate_only)
{
    struct alter_client_quotas_request_entry entry = {
        .entities = admin_items(admin, entity->n, alter_client_quotas_request_entity),
        .n_entities = entity->n,
        .ops = ops,
        .n_ops = (int32_t)n,
    };
    for (int32_t i = 0; i < entity->n; i++) {
        entry.entities[i].entity_type = text_of(entity->parts[i].type);
        entry.entities[i].entity_name = entity->parts[i].name;
    }
    const struct alter_client_quotas_request request = { .entries = &entry,
                                                         .n_entries = 1,
                                                         .validate_only = validate_only };
    return admin_request(admin, &wire_alter_client_quotas, 0, CLIENT_CONTROLLER, &request);
}
