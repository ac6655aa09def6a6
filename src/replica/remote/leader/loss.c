/* Records that neither the bucket nor the leader's disk has (rule T15).
 *
 * The leader hands the partition over to the member of the ISR whose disk reaches back furthest,
 * which then repairs the bucket as any leader does. Each handover lowers the leader's local start,
 * so the handovers end. The request is repeated until the leader epoch ends. */
#include "leader_internal.h"

#include <chronik/meta/duty.h>
#include <chronik/meta/impairment.h>
#include <chronik/replica/feed.h>

bool loss_find(const struct remote_leader *leader, struct remote_name *ret_name, int64_t *ret_from,
               int64_t *ret_end)
{
    const struct remote_partition *rp = leader->rp;
    const struct audit *audit = &leader->audit;
    int64_t from = rp->range.start, end = log_local_start(rp->partition->log);
    /* A read that failed before the store was verified proves no loss, and is forgotten. */
    bool is_verified = rp->storage->may_write && !leader->store_has_changed;
    if (rp->range.on_hold && manifest_is_lost(&rp->current) && leader_status(leader).is_settled) {
        const struct remote_name *leaf = manifest_lost_leaf(&rp->current);
        end = reconcile_rewrite_base(leader) != NULL ? 0 : end;
        *ret_name = remote_manifest_name(&rp->range);
        if (leaf != NULL) {
            *ret_name = *leaf;
            from = max_i64(from, end > leaf->base ? leaf->base : 0);
            end = min_i64(end, leaf->end);
        }
    } else if (is_verified && !rp->range.on_hold && !remote_refuses_appends(rp) &&
               audit->lost.name.end > max_i64(from, 0)) {
        *ret_name = audit->lost.name;
        from = max_i64(from, audit->lost_from);
        end = min_i64(end, audit->lost.name.end);
    } else {
        return false;
    }
    *ret_from = from;
    *ret_end = end;
    return true;
}

bool remote_start_ends_loss(const struct remote_partition *rp, int64_t offset)
{
    struct remote_name name;
    int64_t from, end;
    return rp != NULL && rp->leader != NULL &&
           (leader_is_in_gap(rp->leader) ||
            (loss_find(rp->leader, &name, &from, &end) && from < min_i64(end, offset)));
}

/* A leader that skips refuses all fetches, so no follower can join the ISR. The offsets of those
 * fetches still show which follower has more of the range. A follower that has skipped or dropped
 * the range has a high offset, but none of the records. */
static struct remote_loss loss_judge_by_fetches(struct partition *p, struct remote_loss loss)
{
    int64_t longest = max_i64(min_i64(log_end(p->log), loss.end - 1), loss.from);
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        int32_t node = p->isr.followers[i].broker;
        int64_t start = 0, offset = feeds_follower_offset(p, node, &start);
        if (offset > longest && start < min_i64(offset, loss.end)) {
            loss.state = REMOTE_LOSS_ELECTABLE;
            loss.node = node;
            longest = offset;
        } else if (offset < 0 && loss.state == REMOTE_LOSS_CERTAIN) {
            loss.state = REMOTE_LOSS_UNDECIDED;
            loss.node = node;
        }
    }
    return loss;
}

/* The controller refuses a handover to any other broker. */
static bool loss_may_hand_to(const struct image *image, int32_t id)
{
    const struct image_broker *broker = image_broker(image, id);
    return broker != NULL && broker->impairment == IMPAIRMENT_NONE &&
           broker_duty(image, id) == DUTY_ACTIVE;
}

/* The followers of a mounted topic have no records. */
struct remote_loss loss_judge(const struct remote_partition *rp, int64_t from, int64_t end)
{
    const struct partition *p = rp->partition;
    const struct image *image = meta_image(p->replicas->meta);
    struct remote_loss loss = { .state = REMOTE_LOSS_CERTAIN,
                                .partition = p->index,
                                .node = -1,
                                .log_start = rp->range.start,
                                .from = from,
                                .end = end };
    if (from >= end) {
        return (struct remote_loss){ .state = REMOTE_LOSS_NONE };
    }
    if (rp->mode == REMOTE_MOUNTED) {
        return loss;
    }
    if (remote_is_skipping(rp)) {
        return loss_judge_by_fetches(rp->partition, loss);
    }
    int64_t lowest = end;
    for (unsigned i = 0; i < p->isr.n_followers; i++) {
        const struct follower *f = &p->isr.followers[i];
        bool has_reported = f->durable_end >= 0;
        if (has_reported && f->log_start >= lowest) {
            continue;
        }
        if (has_reported && f->in_isr && loss_may_hand_to(image, f->broker)) {
            loss.state = REMOTE_LOSS_HEALING;
            loss.node = f->broker;
            lowest = f->log_start;
        } else if (loss.state == REMOTE_LOSS_CERTAIN) {
            loss.state = REMOTE_LOSS_UNDECIDED;
            loss.node = f->broker;
        }
    }
    loss.can_trim = loss.state == REMOTE_LOSS_CERTAIN && rp->mode != REMOTE_BACKUP;
    return loss;
}

/* Judges the offsets between the range's end and the local start, which no manifest lists. They
 * remain when a leader change has undone a deletion that this replica had applied (rule T9). */
static struct remote_loss loss_judge_gap(const struct remote_leader *leader)
{
    const struct remote_partition *rp = leader->rp;
    if (rp->log == NULL || rp->range.manifest == 0 || !remote_is_copied(rp) ||
        !leader_is_reconciled(leader) || !list_empty(&leader->uploads)) {
        return (struct remote_loss){ .state = REMOTE_LOSS_NONE };
    }
    return loss_judge(rp, rp->range.end, log_local_start(rp->log));
}

bool loss_start_gives_up_gap(const struct remote_leader *leader, int64_t start)
{
    const struct remote_partition *rp = leader->rp;
    if (rp->log == NULL || rp->range.manifest == 0 || start < rp->range.end) {
        return false;
    }
    enum remote_loss_state state = loss_judge(rp, start, log_local_start(rp->log)).state;
    return state == REMOTE_LOSS_HEALING || state == REMOTE_LOSS_UNDECIDED;
}

bool loss_follower_lacks(const struct remote_leader *leader, int64_t offset)
{
    const struct isr *isr = &leader->rp->partition->isr;
    bool lacks = false;
    for (unsigned i = 0; i < isr->n_followers; i++) {
        lacks |= isr->followers[i].in_isr && isr->followers[i].log_start > offset;
    }
    return lacks;
}

bool loss_awaits_gap(const struct remote_leader *leader)
{
    const struct isr *isr = &leader->rp->partition->isr;
    enum remote_loss_state state = loss_judge_gap(leader).state;
    bool awaits = state == REMOTE_LOSS_HEALING;
    for (unsigned i = 0; state == REMOTE_LOSS_UNDECIDED && i < isr->n_followers; i++) {
        awaits |= isr->followers[i].in_isr && isr->followers[i].durable_end < 0;
    }
    return awaits;
}

static void loss_hand_over(struct remote_leader *leader, struct remote_loss loss)
{
    struct remote_partition *rp = leader->rp;
    const struct partition *p = rp->partition;
    check(loss.state == REMOTE_LOSS_HEALING && loss.end <= log_local_start(p->log)); /* rule T15 */
    struct meta_change_isr_request_handover handover = { .topic_id = p->topic->id,
                                                         .partition = p->index,
                                                         .leader_epoch = leader->epoch,
                                                         .successor = loss.node };
    const struct image_broker *self =
        image_broker(meta_image(p->replicas->meta), p->replicas->node_id);
    const struct meta_change_isr_request request = { .epoch = self != NULL ? self->epoch : -1,
                                                     .handovers = &handover,
                                                     .n_handovers = 1 };
    remote_back_off(rp->storage, &leader->handover_backoff);
    meta_change_isr(p->replicas->meta, &request,
                    remote_now(rp->storage) + REMOTE_PROPOSAL_MS * NS_PER_MS,
                    remote_ignore_response, NULL);
}

void loss_step(struct remote_leader *leader)
{
    struct remote_partition *rp = leader->rp;
    struct remote_name name;
    int64_t from, end;
    if (!rp->storage->may_write || remote_now(rp->storage) < leader->handover_backoff.until_ns) {
        return;
    }
    struct remote_loss loss = loss_judge_gap(leader);
    if (loss.state == REMOTE_LOSS_HEALING) {
        loss_hand_over(leader, loss);
        return;
    }
    if (!loss_find(leader, &name, &from, &end) || rp->current.error == -ENOTSUP) {
        return;
    }
    /* One bad download is no reason for an election: the audit reads the segment again first. */
    bool is_confirmed = rp->range.on_hold || leader->audit.lost_backoff.n_failures > 1;
    loss = loss_judge(rp, from, end);
    if (loss.state == REMOTE_LOSS_HEALING && is_confirmed) {
        rp->suspect = rp->range.on_hold ? 0 : from + 1; /* the successor's list shows no damage */
        loss_hand_over(leader, loss);
    }
}
