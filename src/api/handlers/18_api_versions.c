/* ApiVersions (key 18): the supported APIs, their versions, and the features.
 *
 * The first request of almost every client, answered before the broker is ready. A version that we
 * do not know comes here without a body and is answered in version 0 (KIP-511), whose header and
 * body every client can read.
 *
 * Version notes: features from 3 on; below 4, supported features whose minimum is 0 are left out
 * (KAFKA-17011); from 5 on a client may name the cluster and node that it expects (KIP-1242). */
#include "handlers.h"

#include <chronik/meta/features.h>
#include <chronik/wire/api.h>

/* The telemetry APIs are advertised only if there is a subscription: clients would otherwise ask
 * for one on every connect, and some log that. */
static bool has_subscription(const struct api *api)
{
    struct text name;
    return api->ready &&
           image_configs_at(meta_image(api->meta), IMAGE_CLIENT_METRICS, 0, &name) != NULL;
}

static void fill_keys(struct request *request)
{
    struct api_versions_response *out = request->reply;
    unsigned omitted = has_subscription(request->api) ? 0 : API_METRICS;
    if (request->login == NULL || !connection_is_own_tool(request_connection(request))) {
        omitted |= API_PRIVATE;
    }
    out->api_keys = request_items(request, api_table_count, api_versions_response_api_key);
    for (unsigned i = 0; i < api_table_count; i++) {
        const struct wire_api *api = api_table[i].wire;
        if ((api_table[i].flags & omitted) != 0) {
            continue;
        }
        out->api_keys[out->n_api_keys++] = (struct api_versions_response_api_key){
            .api_key = api->key,
            .min_version = api->advertised_min,
            .max_version = api->advertised_max,
        };
    }
}

static void fill_supported(struct request *request)
{
    struct api_versions_response *out = request->reply;
    out->supported_features =
        request_items(request, meta_feature_count, api_versions_response_supported_feature);
    for (unsigned i = 0; i < meta_feature_count; i++) {
        if (meta_features[i].min == 0 && request->header.api_version < 4) {
            continue;
        }
        out->supported_features[out->n_supported_features++] =
            (struct api_versions_response_supported_feature){
                .name = text_of(meta_features[i].name),
                .min_version = meta_features[i].min,
                .max_version = meta_features[i].max,
            };
    }
}

static void fill_finalized(struct request *request)
{
    struct api_versions_response *out = request->reply;
    const struct image *image = meta_image(request->api->meta);
    size_t n = image_feature_count(image);
    out->finalized_features_epoch = (int64_t)image_index(image);
    out->finalized_features = request_items(request, n, api_versions_response_finalized_feature);
    for (size_t i = 0; i < n; i++) {
        const struct image_feature *feature = image_feature_at(image, i);
        out->finalized_features[out->n_finalized_features++] =
            (struct api_versions_response_finalized_feature){
                .name = request_text(request, feature->name),
                .min_version_level = feature->level,
                .max_version_level = feature->level,
            };
    }
}

/* From version 5 on: checks that this is the cluster and node that the client expects. */
static enum kafka_error check_target(const struct request *request)
{
    const struct api_versions_request *in = request->body;
    const struct api *api = request->api;
    bool names_cluster = in->cluster_id.data != NULL, names_node = in->node_id != -1;
    if (names_cluster != names_node) {
        return KAFKA_INVALID_REQUEST;
    }
    if (!names_cluster || !api->ready) {
        return KAFKA_NONE;
    }
    bool same = text_is(in->cluster_id, image_cluster_id(meta_image(api->meta))) &&
                in->node_id == api->node_id;
    return same ? KAFKA_NONE : KAFKA_REBOOTSTRAP_REQUIRED;
}

static bool valid_software_name(struct text t)
{
    for (size_t i = 0; i < t.len; i++) {
        char c = t.data[i];
        bool inner = c == '-' || c == '.';
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!letter && !(inner && i > 0 && i + 1 < t.len)) {
            return false;
        }
    }
    return t.len > 0;
}

/* Records the client's software, for client metrics subscriptions and the table of libraries. */
static void note_software(struct request *request)
{
    const struct api_versions_request *in = request->body;
    if (request->login == NULL) {
        return;
    }
    request->login->library = library_find(request->header.api_version, in->client_software_name,
                                           in->client_software_version);
    if (request->header.api_version >= 3) {
        enum { SHOWN = 100 };
        request_connection(request)->identity = 0;
        free(request->login->software);
        request->login->software =
            mem_sprintf("%.*s %.*s", TEXT_ARG(text_head(in->client_software_name, SHOWN)),
                        TEXT_ARG(text_head(in->client_software_version, SHOWN)));
    }
}

void handle_api_versions(struct request *request)
{
    struct api_versions_response *out = request->reply;
    const struct api_versions_request *in = request->body;
    enum kafka_error error = KAFKA_NONE;

    if (request->login != NULL && request->login->state == LOGIN_AGREED) {
        out->error = KAFKA_ILLEGAL_SASL_STATE;
        request_finish(request, REQUEST_LAST);
        return;
    }
    if (in == NULL) {
        error = KAFKA_UNSUPPORTED_VERSION;
    } else if (request->header.api_version >= 3 &&
               !(valid_software_name(in->client_software_name) &&
                 valid_software_name(in->client_software_version))) {
        error = KAFKA_INVALID_REQUEST;
    } else if (request->header.api_version >= 5) {
        error = check_target(request);
    }
    out->error = (int16_t)error;
    if (error == KAFKA_NONE) {
        note_software(request);
        fill_keys(request);
        fill_supported(request);
        if (request->api->ready) {
            fill_finalized(request);
        }
    } else if (error == KAFKA_UNSUPPORTED_VERSION) {
        const struct wire_api *self = request->entry->wire;
        out->api_keys = request_items(request, 1, api_versions_response_api_key);
        out->n_api_keys = 1;
        out->api_keys[0] = (struct api_versions_response_api_key){
            .api_key = self->key,
            .min_version = self->advertised_min,
            .max_version = self->advertised_max,
        };
    }
    request_reply(request);
}
