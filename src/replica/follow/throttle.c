/* Replication quotas. The settings are looked up for each chunk, which is large, so there is no
 * cached copy to keep in step. */
#include <chronik/replica/throttle.h>

#include <chronik/meta/meta.h>
#include <chronik/replica/replicas.h>
#include <inttypes.h>
#include <stdio.h>

static const struct {
    enum broker_setting rate;
    enum topic_setting replicas;
} NAMES[] = {
    [THROTTLE_LEADER] = { SETTING_LEADER_REPLICATION_THROTTLED_RATE,
                          TOPIC_SETTING_LEADER_REPLICATION_THROTTLED_REPLICAS },
    [THROTTLE_FOLLOWER] = { SETTING_FOLLOWER_REPLICATION_THROTTLED_RATE,
                            TOPIC_SETTING_FOLLOWER_REPLICATION_THROTTLED_REPLICAS },
};

/* Returns true if the list (partition:broker pairs with commas, or "*") has this replica. */
static bool throttle_list_has(struct text list, int32_t partition, int32_t broker)
{
    char wanted[32];
    snprintf(wanted, sizeof wanted, "%" PRId32 ":%" PRId32, partition, broker);
    while (list.len > 0) {
        struct text word = text_trim(text_cut(&list, ','));
        if (text_is(word, "*") || text_is(word, wanted)) {
            return true;
        }
    }
    return false;
}

uint64_t throttle_rate(const struct partition *p, enum throttle_side side)
{
    const struct replicas *r = p->replicas;
    const struct image *image = meta_image(r->meta);
    const struct image_topic *topic = image_topic_by_id(image, &p->topic->id);
    if (topic == NULL || topic->configs.n == 0) {
        return UINT64_MAX;
    }
    struct config_layers config = config_layers_of(image, r->node_id, r->file);
    int64_t rate = config_number(&config, NAMES[side].rate);
    if (rate == INT64_MAX) {
        return UINT64_MAX;
    }
    struct text list =
        image_config(&topic->configs, text_of(config_topic_setting(NAMES[side].replicas)->name));
    return throttle_list_has(list, p->index, r->node_id) ? (uint64_t)rate : UINT64_MAX;
}

uint64_t throttle_move_rate(const struct partition *p, int32_t follower)
{
    const struct replicas *r = p->replicas;
    const struct image *image = meta_image(r->meta);
    const struct image_partition *state = partition_metadata(p);
    struct config_layers config = config_layers_of(image, r->node_id, r->file);
    bool moves =
        state != NULL && state->own_move && image_has(state->adding, state->n_adding, follower);
    int64_t rate =
        moves ? config_number(&config, SETTING_CHRONIK_MOVE_BYTES_PER_SECOND) : INT64_MAX;
    return rate == INT64_MAX ? UINT64_MAX : (uint64_t)rate;
}

static bool throttle_is_urgent(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    return state != NULL &&
           (int32_t)state->n_isr <
               topic_config_need(&p->topic->config, state->n_replicas, state->n_adding);
}

static uint64_t cost_ns(uint64_t bytes, uint64_t rate)
{
    return rate == UINT64_MAX ? 0 : rate == 0 ? NS_PER_S : bytes * NS_PER_S / rate;
}

static void throttle_hold(struct throttle *throttle, uint64_t now_ns, uint64_t ns)
{
    throttle->until_ns = max_u64(throttle->until_ns, now_ns) + ns;
}

static uint64_t paced_bytes(const struct copy_piece *piece)
{
    int64_t added = *piece->seen_end < 0 ? 0 : max_i64(piece->end - *piece->seen_end, 0);
    int64_t paced = piece->records - min_i64(added, piece->records / 2) * 2;
    *piece->seen_end = piece->end;
    return (uint64_t)((double)piece->bytes * (double)paced / (double)max_i64(piece->records, 1));
}

void throttle_charge_copy(struct throttle *throttle, const struct partition *p,
                          enum throttle_side side, const struct copy_piece *piece)
{
    struct replicas *r = p->replicas;
    uint64_t now_ns = loop_now_ns(r->loop), bytes = paced_bytes(piece);
    uint64_t pace = store_copy_rate(log_store(p->log));
    uint64_t paced_ns = throttle_is_urgent(p) ? 0 : cost_ns(bytes, pace);
    uint64_t quota_ns = cost_ns(piece->bytes, throttle_rate(p, side));
    throttle_hold(throttle, now_ns, max_u64(paced_ns, quota_ns));
}

void throttle_charge_move(struct throttle *throttle, const struct partition *p,
                          struct store *target, const struct copy_piece *piece)
{
    const struct replicas *r = p->replicas;
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    int64_t quota = config_number(&config, SETTING_REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND);
    uint64_t pace = min_u64(store_copy_rate(log_store(p->log)), store_copy_rate(target));
    throttle_hold(
        throttle, loop_now_ns(r->loop),
        max_u64(cost_ns(paced_bytes(piece), pace), cost_ns(piece->bytes, (uint64_t)quota)));
}

void throttle_charge(struct throttle *throttle, uint64_t now_ns, uint64_t bytes, uint64_t rate)
{
    throttle_hold(throttle, now_ns, cost_ns(bytes, rate));
}
