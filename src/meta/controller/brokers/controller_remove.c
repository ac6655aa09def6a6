/* Removal of brokers (UnregisterBroker), with additional safety checks.
 *
 * A broker that is gone is removed at once; partitions list it until its replicas have moved to
 * other brokers, which begins now (moves.h). A live broker has to be drained first. The id is never
 * reused: a node that returns with it is rejected. */
#include "meta/controller/controller.h"

#include <chronik/meta/duty.h>

/* The number of partitions with a replica on the broker, and of those for which it has the last
 * complete copy. */

static bool may_lose_vote(const struct controller *c, struct decision *d,
                          const struct image_broker *b, bool is_alive,
                          struct meta_remove_broker_response *r)
{
    int id = (int)b->id;
    if (d->level < LEVEL_OF_VOTERS) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REQUEST,
                    "broker %d cannot be removed: it votes on the metadata, and the voters are "
                    "fixed before " LEVEL_FEATURE " %d: raise it first",
                    id, LEVEL_OF_VOTERS);
    } else if (is_alive && c->n_voters <= 2) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REQUEST,
                    "broker %d cannot be removed: it votes on the metadata, and there are so few "
                    "voters that another node has to join first (chronikctl invite)",
                    id);
    } else if (is_alive && broker_duty(c->image, b->id) != DUTY_DRAINING) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REQUEST,
                    "broker %d votes on the metadata, and may have replicas: drain it first, with "
                    "its setting chronik.duty=draining",
                    id);
    }
    return r->error == KAFKA_NONE;
}

static bool may_remove(const struct controller *c, struct decision *d, const struct image_broker *b,
                       struct meta_remove_broker_response *r)
{
    int id = (int)b->id;
    bool is_alive = !b->fenced || !controller_broker_is_gone(c, b);

    size_t n_replicas = 0, n_only_copies = 0;
    const struct image_topic *example = NULL;
    for (size_t t = 0; t < image_topic_count(c->image); t++) {
        const struct image_topic *topic = image_topic_at(c->image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            if (!image_has(p->replicas, p->n_replicas, b->id)) {
                continue;
            }
            n_replicas++;
            if (controller_is_last_copy(c, p, b->id)) {
                n_only_copies++;
                example = topic;
            }
        }
    }

    if (controller_is_voter(c, b->id) && !may_lose_vote(c, d, b, is_alive, r)) {
        return false;
    }
    if (is_alive && n_replicas > 0) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REQUEST,
                    "broker %d has replicas of %zu partitions: drain it first, with its setting "
                    "chronik.duty=draining",
                    id, n_replicas);
        return false;
    }
    if (n_only_copies > 0) {
        REFUSE_ITEM(d, r, KAFKA_INVALID_REQUEST,
                    "broker %d has the only copy of %zu partitions (%s, ...): start it again, or "
                    "delete these topics",
                    id, n_only_copies, example->name);
        return false;
    }
    return true;
}

enum decide_result decide_remove_broker(struct controller *c, const void *in, struct decision *d,
                                        void *out)
{
    const struct meta_remove_broker_request *request = in;
    struct meta_remove_broker_response *r = out;
    const struct image_broker *b = image_broker(c->image, request->id);
    struct elector e;
    if (decision_is_duplicate(c, d, 0)) {
        return DECIDE_DONE;
    }
    if (b == NULL) {
        REFUSE_ITEM(d, r, KAFKA_BROKER_ID_NOT_REGISTERED,
                    "Broker ID %d is not currently registered", (int)request->id);
        return DECIDE_DONE;
    }
    if (d->level < LEVEL_OF_MOVES) {
        REFUSE_ITEM(d, r, KAFKA_UNSUPPORTED_VERSION,
                    "brokers can be removed from " LEVEL_FEATURE " %d on: raise it first",
                    LEVEL_OF_MOVES);
        return DECIDE_DONE;
    }
    if (controller_broker_is_gone(c, b) ? !b->fenced : controller_find_node(c, b->id)->silent) {
        return DECIDE_LATER; /* within a session the broker is heard, or is gone and fenced */
    }
    if (!may_remove(c, d, b, r)) {
        return DECIDE_DONE;
    }
    if (controller_is_voter(c, b->id) && !controller_broker_is_gone(c, b)) {
        return DECIDE_LATER; /* it is drained, so its vote is about to move to another node */
    }
    const struct command_remove_broker command = { .id = b->id, .epoch = b->epoch };
    controller_elector(c, d, &e);
    /* No election waits for the broker any more. */
    elector_restart(&e, &(struct elector_restart){ .broker = b->id, .is_lost = true });
    controller_add_changes(c, d, &e);
    decision_add(d, COMMAND_REMOVE_BROKER, 0, &command);
    controller_want_election(c);
    return DECIDE_DONE;
}
