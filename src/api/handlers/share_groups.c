/* What the handlers that administer share groups have in common. */
#include "api/long.h"
#include "handlers.h"

struct groups *api_share_groups(struct request *request, struct text group,
                                enum acl_operation operation, enum kafka_error *ret_error,
                                struct text *ret_message)
{
    *ret_error = api_check_group_type(request, GROUP_SHARE, ret_message);
    if (*ret_error != KAFKA_NONE) {
        return NULL;
    }
    struct groups *groups = api_groups(request, group, operation, ret_error);
    if (group.len == 0 && *ret_error != KAFKA_GROUP_AUTHORIZATION_FAILED) {
        *ret_error = KAFKA_INVALID_GROUP_ID;
        return NULL;
    }
    return groups;
}

enum kafka_error api_share_topic(struct request *request, struct text name,
                                 enum acl_operation operation, struct uuid *id)
{
    enum kafka_error error = authorize(request, ACL_TOPIC, name, operation);
    const struct image_topic *topic =
        error == KAFKA_NONE ? image_topic(meta_image(request->api->meta), name) : NULL;
    *id = topic != NULL ? topic->id : UUID_ZERO;
    return error == KAFKA_NONE && topic == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : error;
}

struct share_admin *api_share_admin(struct request *request, enum share_admin_op op,
                                    struct text group, size_t n_offsets,
                                    void (*done)(struct share_admin *admin, enum kafka_error error))
{
    /* The parts of a long DeleteGroups are about different groups. */
    bool reserves = request->whole != NULL && op != SHARE_DELETE_GROUP;
    struct share_admin *admin = request_alloc(request, 1, sizeof *admin);
    *admin = (struct share_admin){
        .op = op,
        .group_id = group,
        .client_id = request->header.client_id,
        .user = request->principal.name,
        .offsets = request_alloc(request, n_offsets, sizeof *admin->offsets),
        .reservation = reserves ? long_reservation(request) : NULL,
        .arg = request,
        .done = done,
    };
    return admin;
}

struct text api_share_message(struct text message, enum kafka_error error)
{
    return message.data != NULL || error == KAFKA_NONE ? message : text_of(kafka_error_text(error));
}
