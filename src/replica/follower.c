/* The state of a follower as its leader sees it: whether it has caught up, lags or trails. */
#include "follower.h"

#include <chronik/meta/impairment.h>
#include <chronik/meta/meta.h>

enum { ASSUMED_TRAILING_MS = 3000 };

struct follower follower_init(const struct partition *p, int32_t broker)
{
    uint64_t now = loop_now_ns(p->replicas->loop);
    return (struct follower){
        .broker = broker,
        .broker_epoch = -1,
        .end = -1,
        .durable_end = -1,
        .caught_up_ns = now, /* it gets the full lag time for its first fetch */
        .mark_end = INT64_MAX,
    };
}

static const struct image_broker *follower_broker(const struct partition *p,
                                                  const struct follower *f)
{
    return image_broker(meta_image(p->replicas->meta), f->broker);
}

/* Returns true if the follower's broker is active, in the broker epoch in which it fetched (rule 4,
 * KIP-903), and its directory is online. */
static bool follower_is_active(const struct partition *p, const struct follower *f)
{
    const struct image_broker *broker = follower_broker(p, f);
    const struct image_partition *state = partition_metadata(p);
    return broker != NULL && !broker->fenced && !broker->stopping &&
           (broker->epoch == f->broker_epoch || f->broker_epoch == -1) &&
           (state == NULL || image_replica_is_online(broker, state));
}

bool follower_is_spared(const struct partition *p, const struct follower *f)
{
    const struct image_partition *state = partition_metadata(p);
    return state != NULL && impairment_is_spared(meta_image(p->replicas->meta), state, isr_need(p),
                                                 follower_broker(p, f));
}

bool follower_is_slow(const struct partition *p, const struct image_partition *state,
                      const struct follower *f)
{
    const struct image_broker *broker = follower_broker(p, f);
    return broker != NULL && impairment_is_slowness((enum impairment)broker->impairment) &&
           !image_has(state->adding, state->n_adding, f->broker);
}

bool follower_lags(const struct partition *p, const struct follower *f, uint64_t limit_ns)
{
    return f->durable_end < log_end(p->log) &&
           f->caught_up_ns + limit_ns < loop_now_ns(p->replicas->loop);
}

/* A stalled follower has held the high watermark at its own end. So to come back it also needs the
 * records for which it was removed. */
bool follower_has_caught_up(const struct partition *p, const struct follower *f)
{
    return !f->in_isr && f->durable_end >= p->high_watermark && f->durable_end >= p->epoch_start &&
           f->durable_end >= f->rejoin_end && f->log_start >= log_start_offset(p->log) &&
           f->log_start <= remote_highest_start(p->remote, log_start_offset(p->log)) &&
           follower_is_active(p, f);
}

/* A follower trails for as long as it would be in the ISR if slowness set no node aside. So it
 * also trails after its impairment has ended, until it has rejoined the ISR. */
static bool follower_goes_on_trailing(const struct partition *p, const struct follower *f)
{
    if (p->role == PARTITION_OFFLINE || f->in_isr || !follower_is_active(p, f) ||
        follower_lags(p, f, isr_lag_limit(p->replicas))) {
        return false;
    }
    return impairment_can_write((enum impairment)follower_broker(p, f)->impairment) &&
           (f->trailing.assumed_until_ns == 0 ||
            loop_now_ns(p->replicas->loop) < f->trailing.assumed_until_ns);
}

/* A leader that stays keeps what it has learned. Otherwise frequent epochs would hold commits back
 * forever, for a follower that fetches nothing. */
void follower_assume_trailing(struct partition *p, struct follower *f, const struct follower *known)
{
    if (known != NULL && !known->in_isr && known->trailing.node == NULL) {
        return;
    }
    uint64_t until_ns = known != NULL ? known->trailing.assumed_until_ns : 0;
    trailing_begin(p, f);
    f->trailing.assumed_until_ns =
        until_ns != 0 ? until_ns : loop_now_ns(p->replicas->loop) + ASSUMED_TRAILING_MS * NS_PER_MS;
}

void follower_end_trailing(struct partition *p, struct follower *f)
{
    trailing_end(f);
    f->rejoin_end = log_end(p->log);
    loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
}

void follower_review_trailing(struct partition *p, struct follower *f)
{
    if (f->trailing.node != NULL && !follower_goes_on_trailing(p, f)) {
        follower_end_trailing(p, f);
    }
    /* All partitions share the timer, which is set for the earliest deadline. */
    struct timer *timer = &p->replicas->proposer.assumption_timer;
    uint64_t until_ns = f->trailing.assumed_until_ns;
    if (until_ns > loop_now_ns(p->replicas->loop) &&
        (!timer_is_set(timer) || until_ns < timer->node.key)) {
        timer_set_at(timer, until_ns);
    }
}

bool follower_consider(struct partition *p, struct follower *f)
{
    if (!follower_has_caught_up(p, f)) {
        return false;
    }
    if (!follower_is_spared(p, f)) {
        return true;
    }
    if (f->trailing.node == NULL && follower_is_slow(p, partition_metadata(p), f)) {
        trailing_begin(p, f);
    }
    return false;
}
