/* The arithmetic and the settings of throttles, and the pace of the disks. */
#include "feed_internal.h"

#include <chronik/meta/meta.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    THROTTLE_CHUNKS_PER_S = 16,
    THROTTLE_CREDIT_MS = 50, /* unused time that a late chunk may claim */
};

static uint64_t cost_ns(uint64_t bytes, uint64_t rate)
{
    return rate == 0 ? 0 : bytes * NS_PER_S / rate;
}

void throttle_set_rate(struct throttle *throttle, uint64_t now_ns, int64_t rate)
{
    if (rate <= 0 || rate == INT64_MAX) {
        *throttle = (struct throttle){ 0 };
        return;
    }
    if ((uint64_t)rate > throttle->rate && throttle->until_ns > now_ns) {
        double factor = (double)throttle->rate / (double)rate;
        throttle->until_ns = now_ns + (uint64_t)((double)(throttle->until_ns - now_ns) * factor);
    }
    throttle->rate = (uint64_t)rate;
}

void throttle_charge(struct throttle *throttle, uint64_t now_ns, uint64_t bytes)
{
    uint64_t from_ns = now_ns - min_u64(now_ns, THROTTLE_CREDIT_MS * NS_PER_MS);
    throttle->until_ns = max_u64(throttle->until_ns, from_ns) + cost_ns(bytes, throttle->rate);
}

void throttle_correct(struct throttle *throttle, uint64_t estimate, uint64_t bytes)
{
    throttle->until_ns += cost_ns(bytes, throttle->rate);
    throttle->until_ns -= min_u64(throttle->until_ns, cost_ns(estimate, throttle->rate));
}

uint64_t throttle_chunk_bytes(const struct throttle *throttle, uint64_t max_bytes)
{
    return throttle->rate == 0 ? max_bytes
                               : min_u64(max_bytes, throttle->rate / THROTTLE_CHUNKS_PER_S + 1);
}

/* ---- the throttles of a node ------------------------------------------------------------------*/

static void throttles_expired(struct timer *timer)
{
    feeds_grant_soon(container_of(timer, struct replicas, throttles.timer));
}

void throttles_init(struct replicas *r)
{
    list_init(&r->throttles.followers);
    list_init(&r->throttles.waiting);
    loop_task_init(&r->throttles.grant, feeds_grant);
    timer_init(&r->throttles.timer, r->loop, throttles_expired);
}

void throttles_release(struct replicas *r)
{
    check(list_empty(&r->throttles.waiting));
    loop_task_cancel(&r->throttles.grant);
    timer_cancel(&r->throttles.timer);
    for (struct list *it; (it = list_pop_front(&r->throttles.followers)) != NULL;) {
        free(container_of(it, struct follower_throttles, link));
    }
}

/* A configured rate of 0 counts as the lowest rate. */
static int64_t throttle_setting(const struct replicas *r, enum broker_setting setting)
{
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    return max_i64(config_number(&config, setting), 1);
}

void throttles_configure(struct replicas *r)
{
    struct throttles *all = &r->throttles;
    uint64_t now_ns = loop_now_ns(r->loop), received_rate = all->received.rate;
    throttle_set_rate(&all->sent, now_ns,
                      throttle_setting(r, SETTING_LEADER_REPLICATION_THROTTLED_RATE));
    throttle_set_rate(&all->received, now_ns,
                      throttle_setting(r, SETTING_FOLLOWER_REPLICATION_THROTTLED_RATE));
    throttle_set_rate(&all->log_dirs, now_ns,
                      throttle_setting(r, SETTING_REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND));
    all->move_rate = throttle_setting(r, SETTING_CHRONIK_MOVE_BYTES_PER_SECOND);
    list_each (it, &all->followers) {
        throttle_set_rate(&container_of(it, struct follower_throttles, link)->moves, now_ns,
                          all->move_rate);
    }
    all->version++;
    feeds_grant_soon(r);
    if (received_rate != 0 || all->received.rate != 0) {
        fetchers_throttle_changed(r);
    }
}

struct follower_throttles *throttles_of_follower(struct replicas *r, int32_t id)
{
    list_each (it, &r->throttles.followers) {
        struct follower_throttles *known = container_of(it, struct follower_throttles, link);
        if (known->id == id) {
            return known;
        }
    }
    struct follower_throttles *added = mem_zalloc(sizeof *added);
    added->id = id;
    throttle_set_rate(&added->moves, loop_now_ns(r->loop), r->throttles.move_rate);
    list_push_back(&r->throttles.followers, &added->link);
    return added;
}

/* Returns true if the list (partition:broker pairs with commas, or "*") has this replica. The list
 * may have thousands of pairs, so it is searched instead of parsed. */
static bool throttle_list_has(struct text list, int32_t partition, int32_t broker)
{
    char pair[32];
    size_t len = (size_t)snprintf(pair, sizeof pair, "%" PRId32 ":%" PRId32, partition, broker);
    const char *end = list.data + list.len;
    for (const char *at = list.data; (at = memmem(at, (size_t)(end - at), pair, len)) != NULL;
         at++) {
        if ((at == list.data || !isdigit((uint8_t)at[-1])) &&
            (at + len == end || !isdigit((uint8_t)at[len]))) {
            return true;
        }
    }
    return memchr(list.data, '*', list.len) != NULL;
}

bool throttle_lists(const struct partition *p, enum throttle_side side, int32_t broker)
{
    const struct image_topic *topic =
        image_topic_by_id(meta_image(p->replicas->meta), &p->topic->id);
    if (topic == NULL) {
        return false;
    }
    enum topic_setting setting = side == THROTTLE_LEADER
                                     ? TOPIC_SETTING_LEADER_REPLICATION_THROTTLED_REPLICAS
                                     : TOPIC_SETTING_FOLLOWER_REPLICATION_THROTTLED_REPLICAS;
    struct text list = image_config(&topic->configs, text_of(config_topic_setting(setting)->name));
    return list.len > 0 && throttle_list_has(list, p->index, broker);
}

bool throttle_limits_follower(const struct partition *p)
{
    const struct replicas *r = p->replicas;
    return r->throttles.received.rate != 0 && throttle_lists(p, THROTTLE_FOLLOWER, r->node_id);
}

/* ---- the pace of the disks --------------------------------------------------------------------*/

static bool throttle_is_urgent(const struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    return state != NULL &&
           (int32_t)state->n_isr <
               topic_config_need(&p->topic->config, state->n_replicas, state->n_adding);
}

static uint64_t paced_bytes(const struct copy_piece *piece)
{
    int64_t added = *piece->seen_end < 0 ? 0 : max_i64(piece->end - *piece->seen_end, 0);
    int64_t paced = piece->records - min_i64(added, piece->records / 2) * 2;
    *piece->seen_end = piece->end;
    return (uint64_t)((double)piece->bytes * (double)paced / (double)max_i64(piece->records, 1));
}

void throttle_pace_copy(uint64_t *until_ns, const struct partition *p,
                        const struct copy_piece *piece)
{
    uint64_t ns = cost_ns(paced_bytes(piece), store_copy_rate(log_store(p->log)));
    *until_ns =
        max_u64(*until_ns, loop_now_ns(p->replicas->loop)) + (throttle_is_urgent(p) ? 0 : ns);
}

void throttle_pace_move(uint64_t *until_ns, const struct partition *p, struct store *target,
                        const struct copy_piece *piece)
{
    uint64_t pace = min_u64(store_copy_rate(log_store(p->log)), store_copy_rate(target));
    *until_ns =
        max_u64(*until_ns, loop_now_ns(p->replicas->loop)) + cost_ns(paced_bytes(piece), pace);
}
