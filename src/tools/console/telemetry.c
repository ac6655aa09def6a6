/* The metrics that clients push (KIP-714), and their subscriptions:
 *
 *   clients                       [id, node, labels] of those that push metrics to that node
 *   pushed NODE ID…               [id, "name{labels}", number]: their last values
 *   subscriptions                 [name, metrics, interval.ms, match]
 *   subscribe NAME [SETTING=VALUE…]
 *                                 what is not given goes back to its default; without any the
 *                                 subscription ends
 *
 * Labels are in Prometheus' format, as api/telemetry.h describes them. Nodes report them by
 * DescribeConfigs (api/handlers/32_describe_configs.c), so only the client port is needed, and the
 * user's rights apply. Apache Kafka hands such metrics to a plugin, and reports none. */
#include "console.h"
#include "tools/admin/requests.h"

#include <chronik/base/json.h>
#include <chronik/meta/client_metrics.h>

static const char *const SUBSCRIPTION[] = { "metrics", "interval.ms", "match" };

/* ---- pushed metrics ---------------------------------------------------------------------------*/

/* One resource for each name, so that the node may pause between them. */
static struct client_call *pushed_request(struct shell *shell, int32_t node, size_t n,
                                          char *const *names)
{
    struct describe_configs_request request = { .n_resources = (int32_t)n };
    request.resources = admin_items(shell->admin, n, describe_configs_request_resource);
    for (size_t i = 0; i < n; i++) {
        struct text *key = arena_zalloc(&shell->admin->arena, sizeof *key);
        *key = text_of(names[i]);
        request.resources[i] = (struct describe_configs_request_resource){
            .resource_type = RESOURCE_CLIENT_METRICS,
            .resource_name = text_of(""),
            .configuration_keys = key,
            .n_configuration_keys = 1,
        };
    }
    return admin_begin(shell->admin, &wire_describe_configs, 1, node, &request);
}

static void pushed_put_clients(struct shell *shell,
                               const struct describe_configs_response_result *from, int32_t node)
{
    for (int32_t i = 0; i < from->n_configs; i++) {
        struct json_writer w = { .out = &shell->out };
        json_begin_array(&w, NULL);
        json_put_text(&w, NULL, from->configs[i].name);
        json_put_int(&w, NULL, node);
        json_put_text(&w, NULL, from->configs[i].value);
        json_end_array(&w);
        json_end_line(&w);
    }
}

/* A node of an older release refuses as Apache Kafka does: then the others count. */
void query_clients(struct shell *shell, size_t n_words, char *const *words)
{
    static char ALL[] = CLIENT_METRICS_ALL_CLIENTS;
    char *const names[] = { ALL };
    const struct metadata_response *metadata = topics_read_brokers(shell->admin);
    int32_t n = metadata != NULL ? metadata->n_brokers : 0, n_answers = 0;
    struct client_call **calls = arena_zalloc_array(&shell->admin->arena, (size_t)n, sizeof *calls);
    enum kafka_error error = KAFKA_NONE;
    (void)n_words, (void)words;
    for (int32_t i = 0; i < n; i++) {
        calls[i] = pushed_request(shell, metadata->brokers[i].node_id, 1, names);
    }
    admin_wait(shell->admin);
    for (int32_t i = 0; i < n; i++) {
        const struct describe_configs_response *response = admin_response(shell->admin, calls[i]);
        if (response != NULL && response->n_results == 1) {
            error = response->results->error != KAFKA_NONE ? response->results->error : error;
            n_answers += response->results->error == KAFKA_NONE;
            pushed_put_clients(shell, response->results, metadata->brokers[i].node_id);
        }
    }
    if (n_answers == 0 && error != KAFKA_NONE) {
        shell->is_unsupported = error == KAFKA_INVALID_REQUEST;
        shell_fail(
            shell, error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? CTL_DENIED : CTL_FAILED, "%s",
            error == KAFKA_INVALID_REQUEST ? "these brokers do not show the metrics of clients"
                                           : kafka_error_text(error));
    }
}

void query_pushed(struct shell *shell, size_t n_words, char *const *words)
{
    int64_t node;
    if (n_words < 2 || !text_to_i64(text_of(words[0]), &node) || node < 0 || node > INT32_MAX) {
        shell_fail(shell, CTL_USAGE, "it has to be NODE ID\xe2\x80\xa6");
        return;
    }
    struct client_call *call = pushed_request(shell, (int32_t)node, n_words - 1, words + 1);
    admin_wait(shell->admin);
    const struct describe_configs_response *response = admin_response(shell->admin, call);
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        const struct describe_configs_response_result *of = &response->results[i];
        for (int32_t k = 0; k < of->n_configs && (size_t)i + 1 < n_words; k++) {
            struct json_writer w = { .out = &shell->out };
            json_begin_array(&w, NULL);
            json_put_string(&w, NULL, words[i + 1]);
            json_put_text(&w, NULL, of->configs[k].name);
            json_put_text(&w, NULL, of->configs[k].value);
            json_end_array(&w);
            json_end_line(&w);
        }
    }
}

/* ---- subscriptions ----------------------------------------------------------------------------*/

static void subscription_put(struct shell *shell, const struct describe_configs_response_result *of)
{
    struct json_writer w = { .out = &shell->out };
    json_begin_array(&w, NULL);
    json_put_text(&w, NULL, of->resource_name);
    for (size_t i = 0; i < countof(SUBSCRIPTION); i++) {
        struct text value = text_of("");
        for (int32_t k = 0; k < of->n_configs; k++) {
            if (text_is(of->configs[k].name, SUBSCRIPTION[i]) && of->configs[k].value.len > 0) {
                value = of->configs[k].value;
            }
        }
        json_put_text(&w, NULL, value);
    }
    json_end_array(&w);
    json_end_line(&w);
}

void query_subscriptions(struct shell *shell, size_t n_words, char *const *words)
{
    const struct list_config_resources_response *found =
        admin_list_config_resources(shell->admin, RESOURCE_CLIENT_METRICS);
    (void)n_words, (void)words;
    if (found == NULL) {
        return;
    }
    if (found->error != KAFKA_NONE) {
        shell_fail(shell,
                   found->error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? CTL_DENIED : CTL_FAILED,
                   "%s", kafka_error_text(found->error));
        return;
    }
    struct text *names = admin_items(shell->admin, found->n_config_resources, text);
    struct admin_resources of = { RESOURCE_CLIENT_METRICS, names, 0, CLIENT_ANY };
    for (int32_t i = 0; i < found->n_config_resources; i++) {
        names[of.n++] = found->config_resources[i].resource_name;
    }
    const struct describe_configs_response *response =
        of.n > 0 ? admin_describe_configs(shell->admin, of, NULL, 0) : NULL;
    for (int32_t i = 0; response != NULL && i < response->n_results; i++) {
        subscription_put(shell, &response->results[i]);
    }
}

void query_subscribe(struct shell *shell, size_t n_words, char *const *words)
{
    struct incremental_alter_configs_request_config configs[countof(SUBSCRIPTION)];
    const struct admin_resources of =
        admin_resource(shell->admin, RESOURCE_CLIENT_METRICS, text_of(n_words > 0 ? words[0] : ""));
    for (size_t i = 0; i < countof(SUBSCRIPTION); i++) {
        configs[i] = (struct incremental_alter_configs_request_config){
            .name = text_of(SUBSCRIPTION[i]), .config_operation = 1 /* delete */
        };
        for (size_t k = 1; k < n_words; k++) {
            struct text value = text_of(words[k]), name = text_cut(&value, '=');
            if (text_is(name, SUBSCRIPTION[i]) && value.len > 0) {
                configs[i].config_operation = 0; /* set */
                configs[i].value = value;
            }
        }
    }
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(shell->admin, of, configs, countof(SUBSCRIPTION), false);
    if (response != NULL && response->n_responses == 1 &&
        response->responses->error != KAFKA_NONE) {
        shell_refused(shell, "subscription", of.names[0], response->responses->error,
                      response->responses->error_message);
    }
}
