/* kafka-broker-api-versions.sh: which requests each broker takes, and in which version this program
 * would send them. Health checks of many compose files call it. */
#include "tools/admin/topics.h"
#include "tool.h"
#include "tools/admin/requests.h"

#include <ctype.h>

static const struct kafka_option API_VERSIONS_OPTIONS[] = {
    { NULL, NULL, 0, '\0', NULL },
};

/* "ListOffsets" of "list_offsets" */
static void api_versions_put_name(const char *name, struct buf *out)
{
    for (const char *c = name; *c != '\0'; c++) {
        if (*c != '_') {
            bool begins = c == name || c[-1] == '_';
            buf_put_u8(out, (uint8_t)(begins ? toupper((unsigned char)*c) : *c));
        }
    }
}

/* Inter-broker requests, which Kafka's tool lists too. */
static const struct {
    const char *name;
    int16_t key, max_version;
} API_VERSIONS_INTERNAL[] = {
    { "InitializeShareGroupState", 83, 0 },  { "ReadShareGroupState", 84, 0 },
    { "WriteShareGroupState", 85, 1 },       { "DeleteShareGroupState", 86, 0 },
    { "ReadShareGroupStateSummary", 87, 1 }, { "StreamsGroupTopologyDescriptionUpdate", 93, 0 },
};

static void api_versions_put(const struct api_versions_response_api_key *key, struct buf *out)
{
    const struct wire_api *api = wire_api_find(key->api_key);
    int64_t min = api != NULL ? max_i64(api->min_version, api->advertised_min) : 0;
    int16_t max = api != NULL ? api->max_version : -1;
    if (api != NULL) {
        api_versions_put_name(api->name, out);
    }
    for (size_t i = 0; api == NULL && i < countof(API_VERSIONS_INTERNAL); i++) {
        if (API_VERSIONS_INTERNAL[i].key == key->api_key) {
            max = API_VERSIONS_INTERNAL[i].max_version;
            buf_printf(out, "%s", API_VERSIONS_INTERNAL[i].name);
        }
    }
    buf_printf(out, "%s(%d): %d", max < 0 ? "UNKNOWN" : "", key->api_key, key->min_version);
    if (key->max_version > key->min_version) {
        buf_printf(out, " to %d", key->max_version);
    }
    if (max >= 0) {
        int16_t usable = (int16_t)min_i64(key->max_version, max);
        if (usable >= max_i64(key->min_version, min)) {
            buf_printf(out, " [usable: %d]", usable);
        } else {
            buf_printf(out, " [unusable: node too %s]", key->max_version < min ? "old" : "new");
        }
    }
}

/* Prints the broker's APIs by key, then those that it lacks. */
static void api_versions_put_all(const struct api_versions_response *response, struct buf *out)
{
    const char *separator = "\n\t";
    for (int16_t key = 0; key < INT8_MAX; key++) {
        const struct wire_api *api = wire_api_find(key);
        bool is_there = false;
        for (int32_t i = 0; i < response->n_api_keys; i++) {
            if (response->api_keys[i].api_key == key) {
                buf_printf(out, "%s", separator);
                api_versions_put(&response->api_keys[i], out);
                is_there = true;
            }
        }
        if (!is_there && api != NULL) {
            buf_printf(out, "%s", separator);
            api_versions_put_name(api->name, out);
            buf_printf(out, "(%d): UNSUPPORTED", key);
        }
        separator = is_there || api != NULL ? ",\n\t" : separator;
    }
}

static void api_versions_run(struct kafka *k)
{
    struct buf *out = &k->shell.out;
    if (!kafka_needs(k, "bootstrap-server") || !kafka_connect(k)) {
        return;
    }
    const struct metadata_response *cluster = topics_read_brokers(&k->admin);
    for (int32_t i = 0; cluster != NULL && i < cluster->n_brokers; i++) {
        const struct metadata_response_broker *b = &cluster->brokers[i];
        const struct client_call *call = admin_begin_api_versions(&k->admin, b->node_id, false);
        admin_wait(&k->admin);
        buf_printf(out, "%.*s:%d (id: %d rack: %.*s isFenced: false) -> ", TEXT_ARG(b->host),
                   b->port, b->node_id, TEXT_ARG(b->rack.data ? b->rack : text_of("null")));
        if (call->error != 0) {
            buf_printf(out, "ERROR: %s\n", client_call_error_text(call));
            continue;
        }
        buf_printf(out, "(");
        api_versions_put_all(call->response, out);
        buf_printf(out, "\n)\n");
    }
}

const struct kafka_tool kafka_broker_api_versions = {
    .name = "broker-api-versions",
    .text = "Prints the API versions that each broker supports.",
    .options = API_VERSIONS_OPTIONS,
    .run = api_versions_run,
};
