/* kafka-cluster.sh */
#include "tools/admin/topics.h"
#include "tool.h"
#include "tools/admin/requests.h"

static const struct kafka_option CLUSTER_OPTIONS[] = {
    { "id", "ID", KAFKA_NUMBER, 'i', "The node that is gone for good." },
    { "include-fenced-brokers", NULL, KAFKA_SWITCH, '\0', "With list-endpoints: all of them." },
    { "config", "FILE", KAFKA_TEXT, 'c', "As --command-config." },
    KAFKA_CONTROLLERS('C'),
    { NULL, NULL, 0, '\0', NULL },
};

static void cluster_put_endpoints(struct kafka *k)
{
    static const char *const HEADINGS[] = {
        "ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"
    };
    struct buf *out = &k->shell.out;
    bool all = kafka_has(k, "include-fenced-brokers");
    const struct describe_cluster_response *response =
        admin_finish(&k->admin, admin_begin_describe_cluster(&k->admin, all));
    int host = 4, rack = 10;
    for (int32_t i = 0; response != NULL && i < response->n_brokers; i++) {
        host = (int)max_i64(host, (int64_t)response->brokers[i].host.len);
        rack = (int)max_i64(rack, (int64_t)response->brokers[i].rack.len);
    }
    if (response != NULL) {
        buf_printf(out, "%-10s %-*s %-10s %-*s %-10s %-15s\n", HEADINGS[0], host, HEADINGS[1],
                   HEADINGS[2], rack, HEADINGS[3], HEADINGS[4], HEADINGS[5]);
    }
    for (int32_t i = 0; response != NULL && i < response->n_brokers; i++) {
        const struct describe_cluster_response_broker *b = &response->brokers[i];
        buf_printf(out, "%-10d %-*.*s %-10d %-*.*s %-10s %-15s\n", b->broker_id, host,
                   TEXT_ARG(b->host), b->port, rack,
                   TEXT_ARG(b->rack.data ? b->rack : text_of("null")),
                   b->is_fenced ? "fenced" : "unfenced", "broker");
    }
}

static void cluster_unregister(struct kafka *k, bool is_controller)
{
    int32_t id = (int32_t)kafka_number(k, "id", -1);
    int16_t error;
    struct text message;
    if (is_controller) {
        const struct unregister_controller_request request = { .controller_id = id };
        const struct unregister_controller_response *response =
            admin_request(&k->admin, &wire_unregister_controller, 0, CLIENT_CONTROLLER, &request);
        if (response == NULL) {
            return;
        }
        error = response->error;
        message = response->error_message;
    } else {
        const struct unregister_broker_response *response = admin_unregister_broker(&k->admin, id);
        if (response == NULL) {
            return;
        }
        error = response->error;
        message = response->error_message;
    }
    if (error != KAFKA_NONE) {
        kafka_threw(k, error, message);
    } else {
        buf_printf(&k->shell.out, "%s %d is no longer registered.\n",
                   is_controller ? "Controller" : "Broker", id);
    }
}

static void cluster_run(struct kafka *k)
{
    const char *command =
        kafka_command(k, "cluster-id unregister unregister-controller list-endpoints");
    if (command == NULL) {
        return;
    }
    bool unregisters = strncmp(command, "unregister", 10) == 0;
    if ((unregisters && !kafka_needs(k, "id")) || !kafka_needs(k, "bootstrap-server") ||
        !kafka_connect_to(k, kafka_value(k, "bootstrap-server"), kafka_value(k, "config"))) {
        return;
    }
    if (unregisters) {
        cluster_unregister(k, command[10] != '\0');
    } else if (strcmp(command, "cluster-id") == 0) {
        const struct metadata_response *response = admin_cluster_id(&k->admin);
        if (response != NULL) {
            buf_printf(&k->shell.out, "Cluster ID: %.*s\n", TEXT_ARG(response->cluster_id));
        }
    } else {
        cluster_put_endpoints(k);
    }
}

const struct kafka_tool kafka_cluster = {
    .name = "cluster",
    .text = "The Kafka cluster tool: cluster-id, list-endpoints, unregister, "
            "unregister-controller.",
    .options = CLUSTER_OPTIONS,
    .run = cluster_run,
};
