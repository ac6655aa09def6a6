/* Kafka's replication throttles: a topic lists the throttled replicas, and each broker has the
 * rate. They stay until the program that set them removes them. */
#include "moves.h"
#include "requests.h"

static const char *const THROTTLED_REPLICAS[] = { "leader.replication.throttled.replicas",
                                                  "follower.replication.throttled.replicas" };
static const char *const THROTTLED_RATES[] = { "leader.replication.throttled.rate",
                                               "follower.replication.throttled.rate" };
static const char *const THROTTLED_LOG_DIRS[] = { "replica.alter.log.dirs.io.max.bytes.per.second",
                                                  NULL };

/* Sets two settings (one, if the second key is NULL), or deletes them if `values` is NULL. A
 * failure sets `*ret_refusal`. */
static bool throttle_alter(struct admin *admin, int8_t type, struct text name,
                           const char *const *keys, const struct text *values,
                           struct throttle_refusal *ret_refusal)
{
    struct incremental_alter_configs_request_config changes[2];
    int32_t n = keys[1] != NULL ? 2 : 1;
    for (int32_t i = 0; i < n; i++) {
        changes[i] = (struct incremental_alter_configs_request_config){
            .name = text_of(keys[i]),
            .config_operation = values == NULL,
            .value = values != NULL ? values[i] : text_of(""),
        };
    }
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(admin, admin_resource(admin, type, name), changes, n, false);
    if (response != NULL &&
        (response->n_responses == 0 || response->responses->error == KAFKA_NONE)) {
        return true;
    }
    *ret_refusal = (struct throttle_refusal){
        .name = name,
        .error = response != NULL ? response->responses->error : KAFKA_NONE,
        .message = response != NULL ? response->responses->error_message : TEXT_NULL,
    };
    return false;
}

/* Appends "0:1,0:2": current replicas are throttled as leaders, new ones as followers. */
static void throttle_put_replicas(const struct move *move, struct buf *from, struct buf *to)
{
    const struct metadata_response_partition *p = move->now;
    for (int32_t i = 0; i < p->n_replica_nodes; i++) {
        buf_printf(from, "%s%d:%d", from->len > 0 ? "," : "", move->partition, p->replica_nodes[i]);
    }
    for (int32_t i = 0; i < move->n_nodes; i++) {
        if (!ids_have(p->replica_nodes, p->n_replica_nodes, move->nodes[i])) {
            buf_printf(to, "%s%d:%d", to->len > 0 ? "," : "", move->partition, move->nodes[i]);
        }
    }
}

bool throttles_set(struct admin *admin, const struct metadata_response *cluster,
                   const struct move *moves, size_t n, int64_t rate,
                   struct throttle_refusal *ret_refusal)
{
    const struct text number = arena_printf(&admin->arena, "%lld", (long long)rate);
    bool ok = true;
    for (size_t first = 0, next; ok && first < n; first = next) {
        struct buf from = { 0 }, to = { 0 };
        for (next = first; next < n && text_equal(moves[next].topic, moves[first].topic); next++) {
            throttle_put_replicas(&moves[next], &from, &to);
        }
        const struct text lists[] = { text_part((char *)from.data, from.len),
                                      text_part(to.data ? (char *)to.data : "", to.len) };
        ok = throttle_alter(admin, RESOURCE_TOPIC, moves[first].topic, THROTTLED_REPLICAS, lists,
                            ret_refusal);
        buf_release(&from);
        buf_release(&to);
    }
    for (int32_t i = 0; ok && i < cluster->n_brokers; i++) {
        struct text id = arena_printf(&admin->arena, "%d", cluster->brokers[i].node_id);
        ok = throttle_alter(admin, RESOURCE_BROKER, id, THROTTLED_RATES,
                            (const struct text[]){ number, number }, ret_refusal);
    }
    return ok;
}

bool throttle_log_dirs(struct admin *admin, int32_t node, int64_t rate,
                       struct throttle_refusal *ret_refusal)
{
    const struct text number = arena_printf(&admin->arena, "%lld", (long long)rate);
    return throttle_alter(admin, RESOURCE_BROKER, arena_printf(&admin->arena, "%d", node),
                          THROTTLED_LOG_DIRS, rate >= 0 ? &number : NULL, ret_refusal);
}

/* Goes on where something fails: the less is left the better. */
bool throttles_clear(struct admin *admin, const struct metadata_response *cluster,
                     const struct move *moves, size_t n, struct throttle_refusal *ret_refusal)
{
    bool ok = true;
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        struct text id = arena_printf(&admin->arena, "%d", cluster->brokers[i].node_id);
        ok = throttle_alter(admin, RESOURCE_BROKER, id, THROTTLED_RATES, NULL, ret_refusal) && ok;
    }
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !text_equal(moves[i].topic, moves[i - 1].topic)) {
            ok = throttle_alter(admin, RESOURCE_TOPIC, moves[i].topic, THROTTLED_REPLICAS, NULL,
                                ret_refusal) &&
                 ok;
        }
    }
    return ok;
}
