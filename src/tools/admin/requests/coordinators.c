/* Requests about groups and transactions. */
#include "tools/admin/requests.h"

bool admin_find_coordinator(struct admin *admin, enum admin_key_type type, struct text key,
                            struct admin_coordinator *ret_found)
{
    const struct find_coordinator_request request = {
        .key = key, /* up to version 3 */
        .key_type = (int8_t)type,
        .coordinator_keys = &key,
        .n_coordinator_keys = 1,
    };
    int16_t oldest = type == ADMIN_KEY_GROUP ? 0 : 1;
    const struct find_coordinator_response *response =
        admin_request(admin, &wire_find_coordinator, oldest, CLIENT_ANY, &request);
    if (response == NULL) {
        return false;
    }
    *ret_found =
        (struct admin_coordinator){ response->node_id, response->error, response->error_message };
    if (response->n_coordinators == 1) {
        ret_found->node = response->coordinators->node_id;
        ret_found->error = response->coordinators->error;
    }
    return true;
}

/* Sends the request to each broker, and waits. */
static struct client_call **admin_call_brokers(struct admin *admin,
                                               const struct metadata_response *cluster,
                                               const struct wire_api *api, const void *request)
{
    struct client_call **calls =
        arena_zalloc_array(&admin->arena, (size_t)cluster->n_brokers, sizeof *calls);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        calls[i] = admin_begin(admin, api, 0, cluster->brokers[i].node_id, request);
    }
    admin_wait(admin);
    return calls;
}

struct client_call **admin_list_groups(struct admin *admin, const struct metadata_response *cluster)
{
    return admin_call_brokers(admin, cluster, &wire_list_groups, &list_groups_request_default);
}

struct client_call **admin_list_transactions(struct admin *admin,
                                             const struct metadata_response *cluster,
                                             int64_t producer_id)
{
    struct list_transactions_request request = list_transactions_request_default;
    request.producer_id_filters = &producer_id;
    request.n_producer_id_filters = producer_id >= 0;
    return admin_call_brokers(admin, cluster, &wire_list_transactions, &request);
}

const struct delete_groups_response *admin_delete_group(struct admin *admin, int32_t coordinator,
                                                        struct text id)
{
    const struct delete_groups_request request = { .group_ids = &id, .n_group_ids = 1 };
    return admin_request(admin, &wire_delete_groups, 0, coordinator, &request);
}

struct client_call *admin_begin_describe_transaction(struct admin *admin, int32_t coordinator,
                                                     struct text id)
{
    const struct describe_transactions_request request = {
        .transactional_ids = arena_dup(&admin->arena, &id, sizeof id),
        .n_transactional_ids = 1,
    };
    return admin_begin(admin, &wire_describe_transactions, 0, coordinator, &request);
}
