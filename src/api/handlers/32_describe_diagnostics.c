/* Diagnostics that DescribeConfigs (key 32) returns as read-only settings, for tools that reach
 * only the port of clients. Released versions of chronikctl ask for them in this form.
 *
 *   resource              key                          settings in the response
 *   broker logger, by id  DIAG_LINES_NAME              the latest log lines, in blocks
 *   client metrics, ""    CLIENT_METRICS_ALL_CLIENTS   each client that pushes metrics (KIP-714)
 *   client metrics, ""    a client's instance id       that client's metrics
 *
 * Apache Kafka and older releases leave the unknown logger out, and refuse the empty name. */
#include "configs.h"
#include "handlers.h"

#include <chronik/base/diag_lines.h>
#include <chronik/meta/client_metrics.h>
#include <chronik/wire/api.h>

/* Log lines name topics, groups and users, so they also need the right to describe the cluster. */
enum kafka_error describe_log_lines(struct request *request,
                                    struct describe_configs_response_result *result)
{
    const struct diag_lines *lines = request->api->diag->lines;
    struct arena *arena = &request->arena;
    enum kafka_error refused = authorize_cluster(request, ACL_DESCRIBE);
    struct text part;
    if (refused != KAFKA_NONE) {
        result->error_message = text_of(kafka_error_text(refused));
        return refused;
    }
    result->configs = request_items(request, DIAG_BLOCKS, describe_configs_response_config);
    for (size_t at = 0; lines != NULL && (part = diag_lines_next(lines, &at)).data != NULL;) {
        struct describe_configs_response_config *to = &result->configs[result->n_configs++];
        to->name = arena_printf(arena, DIAG_LINES_NAME ".%zu", at);
        to->value = arena_text(arena, part);
        to->read_only = true;
    }
    return KAFKA_NONE;
}

enum kafka_error describe_telemetry(struct request *request, struct text key,
                                    struct describe_configs_response_result *result)
{
    const struct telemetry *telemetry = &request->api->telemetry;
    struct arena *arena = &request->arena;
    struct telemetry_fact *facts;
    struct uuid client;
    size_t n;
    if (text_is(key, CLIENT_METRICS_ALL_CLIENTS)) {
        n = telemetry_clients(telemetry, arena, &facts);
    } else if (uuid_parse(key, &client)) {
        n = telemetry_metrics(telemetry, &client, arena, &facts);
    } else {
        result->error_message = text_of("There are \"clients\", or the metrics of an instance id.");
        return KAFKA_INVALID_REQUEST;
    }
    result->configs = request_items(request, n, describe_configs_response_config);
    for (size_t i = 0; i < n; i++) {
        struct describe_configs_response_config *to = &result->configs[result->n_configs++];
        to->name = facts[i].name;
        to->value = facts[i].value;
        to->read_only = true;
    }
    return KAFKA_NONE;
}
