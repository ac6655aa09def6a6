/* What the handlers of consumer, share and streams groups have in common: the switches of their
 * protocols, and the link between a request and a heartbeat that the coordinator may park. */
#include "handlers.h"

#include <chronik/meta/features.h>

enum kafka_error api_check_group_type(struct request *request, enum group_type type,
                                      struct text *ret_message)
{
    enum { SAY_AGAIN_S = 600 };
    static const struct {
        const char *feature;
        int16_t level;
    } TYPES[GROUP_TYPE_COUNT] = {
        [GROUP_CONSUMER] = { GROUP_FEATURE, LEVEL_OF_GROUPS },
        [GROUP_STREAMS] = { STREAMS_FEATURE, LEVEL_OF_GROUPS },
        [GROUP_SHARE] = { SHARE_FEATURE, LEVEL_OF_SHARE },
    };
    const char *feature = TYPES[type].feature;
    const char *name = GROUP_TYPE_NAMES[type];
    const struct image *image = meta_image(request->api->meta);
    struct config_layers config = api_config(request->api);
    bool has_feature = image_feature(image, text_of(feature)) > 0;
    uint32_t left_out;
    /* As in Apache Kafka, that list has no say about share groups. */
    if (has_feature &&
        (type == GROUP_SHARE ||
         config_list_has(config_text(&config, SETTING_GROUP_COORDINATOR_REBALANCE_PROTOCOLS),
                         name))) {
        return KAFKA_NONE;
    }
    if (image_level(image) < TYPES[type].level) {
        *ret_message =
            arena_printf(&request->arena,
                         "The %s group protocol is off, as %s is 0: raise it (chronikctl upgrade).",
                         name, feature);
    } else if (diag_allow(&request->api->group_limit, loop_now_ns(request->api->loop),
                          SAY_AGAIN_S * NS_PER_S, &left_out)) {
        diag_info(request->api->diag, DIAG_API,
                  "a client asked for a disabled group protocol: to enable it, %s %s protocol=%s "
                  "not_shown=%u",
                  has_feature ? "add it to" : "use kafka-features.sh to upgrade",
                  has_feature ? "group.coordinator.rebalance.protocols" : feature, name,
                  (unsigned)left_out);
    }
    return KAFKA_UNSUPPORTED_VERSION;
}

static void api_heartbeat_hurry(struct request *request)
{
    group_heartbeat_hurry(request->state);
}

static void api_heartbeat_cancel(struct request *request)
{
    group_heartbeat_cancel(request->state);
}

void api_heartbeat_init(struct request *request, struct group_heartbeat *heartbeat,
                        void (*done)(struct group_heartbeat *heartbeat, enum kafka_error error))
{
    const struct authorizer *authorizer = &request->api->authorizer;
    const struct login *login = request->login;
    *heartbeat = (struct group_heartbeat){
        .version = request->header.api_version,
        .client_id = request->header.client_id,
        .client_host = api_client_host(request),
        .client = { request->principal.name, request->peer, authorize_groups_of(request) },
        .policy = authorizer->is_on ? &authorizer->policy : NULL,
        .received_ns = request->received_ns,
        .waits_long = login != NULL && login->library->waits_long,
        .pauses_after_reply = login != NULL && login->library->pauses_after_reply,
        .rejoins = login != NULL && login->library->rejoins,
        .is_hurried = request->blocks_next || request->conn == NULL,
        .arena = &request->arena,
        .arg = request,
        .done = done,
    };
    request->state = heartbeat;
    request->hurry = api_heartbeat_hurry;
    request->cancel = api_heartbeat_cancel;
}

enum kafka_error api_heartbeat_result(struct group_heartbeat *heartbeat, struct text group_id,
                                      enum kafka_error error)
{
    struct request *request = heartbeat->arg;
    if (error == KAFKA_NONE) {
        return authorize(request, ACL_GROUP, group_id, ACL_READ);
    }
    if (!coord_is_sure(request->api->coord)) {
        heartbeat->message = TEXT_NULL;
        return KAFKA_NOT_COORDINATOR;
    }
    return error;
}
