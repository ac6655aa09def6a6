/* FindCoordinator (key 10): the coordinator of a group (type 0), a transactional id (1) or a share
 * partition (2).
 *
 * It is the leader of the key's partition of an internal topic. The topic is created with the first
 * request; the answer waits for that. Where the partition has no leader the answer is
 * COORDINATOR_NOT_AVAILABLE, which clients try again. There are no transactions and no share groups
 * while nodes may be of a release without them: UNSUPPORTED_VERSION, with a message
 * that clients show instead of trying for a minute. A type that does not exist in the request's
 * version, or a share key that is not group:topic id:partition, is an INVALID_REQUEST.
 *
 * Version notes: the type from 1 on (before: groups), many keys at once from 4 on, share
 * partitions from 6 on (KIP-932). */
#include "handlers.h"

#include <chronik/api/send_away.h>
#include <chronik/meta/features.h>

enum { GROUP = 0, TRANSACTION = 1, SHARE = 2 };

struct find_state {
    struct coord_want want;
    struct request *request;
};

/* The group's id may have colons, too. */
static bool is_share_key(struct text key)
{
    const char *colon = key.len > 0 ? memrchr(key.data, ':', key.len) : NULL;
    size_t len = colon != NULL ? (size_t)(colon - key.data) : 0;
    struct uuid id;
    int64_t partition;
    return len > 1 + UUID_TEXT_LEN && colon[-1 - UUID_TEXT_LEN] == ':' &&
           uuid_parse(text_part(colon - UUID_TEXT_LEN, UUID_TEXT_LEN), &id) &&
           text_to_i64(text_part(colon + 1, key.len - len - 1), &partition) && partition >= 0 &&
           partition <= INT32_MAX;
}

static bool find_has_share_groups(const struct request *request)
{
    return image_level(meta_image(request->api->meta)) >= LEVEL_OF_SHARE;
}

/* Where the key's coordinator listens. */
static enum kafka_error coordinator_find(const struct request *request, enum coord_kind kind,
                                         struct text key, int32_t *ret_node,
                                         const struct image_endpoint **ret_endpoint)
{
    const struct api *api = request->api;
    int32_t leader = coord_leader_of(api->coord, kind, key);
    const struct image_broker *broker = image_broker(meta_image(api->meta), leader);
    const struct image_endpoint *endpoint =
        broker != NULL && !broker->fenced ? api_endpoint(request->api, broker, request->listener)
                                          : NULL;
    if (endpoint == NULL || (leader == api->node_id && send_away_is_on(api))) {
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    *ret_node = leader;
    *ret_endpoint = endpoint;
    return KAFKA_NONE;
}

static enum kafka_error coordinator_authorize(struct request *request, struct text key)
{
    switch (((const struct find_coordinator_request *)request->body)->key_type) {
    case GROUP:
        return authorize(request, ACL_GROUP, key, ACL_DESCRIBE);
    case TRANSACTION:
        return authorize(request, ACL_TRANSACTIONAL_ID, key, ACL_DESCRIBE);
    case SHARE:
        return authorize_cluster(request, ACL_CLUSTER_ACTION);
    default:
        return KAFKA_NONE;
    }
}

static enum kafka_error coordinator_look_up(const struct request *request, struct text key,
                                            int32_t *ret_node,
                                            const struct image_endpoint **ret_endpoint)
{
    const struct find_coordinator_request *in = request->body;
    switch (in->key_type) {
    case GROUP:
        return coordinator_find(request, COORD_GROUPS, key, ret_node, ret_endpoint);
    case TRANSACTION:
        return api_has_transactions(request->api)
                   ? coordinator_find(request, COORD_TRANSACTIONS, key, ret_node, ret_endpoint)
                   : KAFKA_UNSUPPORTED_VERSION;
    case SHARE:
        return request->header.api_version < 6 || !is_share_key(key) ? KAFKA_INVALID_REQUEST
               : find_has_share_groups(request)
                   ? coordinator_find(request, COORD_SHARE, key, ret_node, ret_endpoint)
                   : KAFKA_UNSUPPORTED_VERSION;
    default:
        return KAFKA_INVALID_REQUEST;
    }
}

static const char *find_error_text(const struct request *request, enum kafka_error error)
{
    const struct find_coordinator_request *in = request->body;
    return error != KAFKA_UNSUPPORTED_VERSION ? kafka_error_text(error)
           : in->key_type == SHARE            ? "share groups are there from " LEVEL_FEATURE
                                     " 6 on: raise it first (chronikctl upgrade)"
                                   : "transactions are there from " LEVEL_FEATURE
                                     " 4 on: raise it first (chronikctl upgrade)";
}

static void find_one(struct request *request, struct text key,
                     struct find_coordinator_response_coordinator *to)
{
    const struct image_endpoint *endpoint = NULL;
    enum kafka_error error = coordinator_authorize(request, key);
    if (error == KAFKA_NONE) {
        error = coordinator_look_up(request, key, &to->node_id, &endpoint);
    }
    to->key = key;
    to->error = (int16_t)error;
    if (error != KAFKA_NONE) {
        to->error_message = text_of(find_error_text(request, error));
        to->node_id = to->port = -1;
    } else {
        to->host = request_text(request, endpoint->host);
        to->port = endpoint->port;
    }
}

static void coordinator_answer(struct request *request)
{
    const struct find_coordinator_request *in = request->body;
    struct find_coordinator_response *out = request->reply;

    if (request->header.api_version < 4) {
        struct find_coordinator_response_coordinator found =
            find_coordinator_response_coordinator_default;
        find_one(request, in->key, &found);
        out->error = found.error;
        out->error_message = found.error_message;
        out->node_id = found.node_id;
        out->host = found.host;
        out->port = found.port;
    } else {
        out->n_coordinators = in->n_coordinator_keys;
        out->coordinators = request_items(request, (size_t)in->n_coordinator_keys,
                                          find_coordinator_response_coordinator);
        for (int32_t i = 0; i < in->n_coordinator_keys; i++) {
            find_one(request, in->coordinator_keys[i], &out->coordinators[i]);
        }
    }
    request_finish(request, send_away_coordinator_outcome(request));
}

static void topic_is_there(struct coord_want *want)
{
    coordinator_answer(container_of(want, struct find_state, want)->request);
}

void handle_find_coordinator(struct request *request)
{
    const struct find_coordinator_request *in = request->body;
    struct find_state *state = request_alloc(request, 1, sizeof *state);

    state->request = request;
    state->want.done = topic_is_there;
    enum coord_kind kind = in->key_type == TRANSACTION ? COORD_TRANSACTIONS
                           : in->key_type == SHARE     ? COORD_SHARE
                                                       : COORD_GROUPS;
    bool has_topic =
        in->key_type == GROUP ||
        (in->key_type == TRANSACTION && api_has_transactions(request->api)) ||
        (in->key_type == SHARE && request->header.api_version >= 6 &&
         find_has_share_groups(request) && permits_cluster(request, ACL_CLUSTER_ACTION));
    if (!has_topic || coord_topic_want(request->api->coord, kind, &state->want)) {
        coordinator_answer(request);
    }
}
