/* Partition reassignment (KIP-455).
 *
 * A move first adds the new replicas beside the old ones. When the new ones are in sync, which is
 * checked whenever the leader changes the in-sync set (elector.c), the departing ones are removed.
 * A new request for a moving partition replaces the earlier one, and null replicas cancel it. All
 * changes of a request are one command. */
#include "meta/controller/controller.h"

#include "meta/controller/topics/controller_policy.h"

static enum kafka_error check_move(const struct controller *c, struct arena *arena,
                                   bool allow_factor_change, const struct image_partition *now,
                                   const struct meta_reassign_request_partition *asked,
                                   const char **ret_message)
{
    int32_t n_now = now->n_replicas - now->n_adding;
    *ret_message = controller_check_replicas(c, arena, asked->replicas, asked->n_replicas, -1);
    if (*ret_message != NULL) {
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    if (!allow_factor_change && asked->n_replicas != n_now) {
        *ret_message = arena_printf(arena, "The replication factor is changed from %d to %d",
                                    (int)n_now, (int)asked->n_replicas)
                           .data;
        return KAFKA_INVALID_REPLICATION_FACTOR;
    }
    int32_t n = asked->n_replicas; /* during the move the departing replicas count too */
    for (unsigned i = 0; i < now->n_replicas; i++) {
        n += !image_has(asked->replicas, (unsigned)asked->n_replicas, now->replicas[i]);
    }
    if (n > IMAGE_REPLICAS_MAX) {
        *ret_message = "Old and new replicas together would be too many: move them in two steps";
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    return KAFKA_NONE;
}

static enum kafka_error move_one(struct controller *c, struct arena *arena, struct elector *e,
                                 const struct meta_reassign_request *request,
                                 const struct image_topic *topic,
                                 const struct meta_reassign_request_partition *asked,
                                 const char **ret_message)
{
    enum kafka_error error;
    if (topic == NULL || asked->partition < 0 || asked->partition >= topic->n_partitions) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (asked->n_replicas < 0) {
        error = elector_cancel_move(e, topic, asked->partition);
        *ret_message = error == KAFKA_INVALID_REPLICA_ASSIGNMENT
                           ? "None of the earlier replicas could lead: that would be an unclean "
                             "election"
                           : NULL;
        return error;
    }
    const struct image_partition *now = &topic->partitions[asked->partition];
    error = check_move(c, arena, request->allow_factor_change, now, asked, ret_message);
    if (error != KAFKA_NONE) {
        return error;
    }
    *ret_message = controller_policy_check(c, arena, topic, TOPIC_POLICY_REPLICATION,
                                           now->n_replicas - now->n_adding, asked->n_replicas);
    if (*ret_message != NULL) {
        return KAFKA_POLICY_VIOLATION;
    }
    elector_reassign(e, topic, asked->partition, asked->replicas, asked->n_replicas,
                     MOVE_BY_OPERATOR);
    return KAFKA_NONE;
}

static void move_topic(struct controller *c, struct elector *e,
                       const struct meta_reassign_request *request,
                       const struct meta_reassign_request_topic *asked, struct decision *d,
                       struct meta_reassign_response_topic *out)
{
    const struct image_topic *topic = image_topic(c->image, asked->name);
    out->name = asked->name;
    out->n_partitions = asked->n_partitions;
    out->partitions =
        arena_zalloc_array(d->arena, (size_t)asked->n_partitions, sizeof *out->partitions);
    for (int32_t i = 0; i < asked->n_partitions; i++) {
        const char *message = NULL;
        enum kafka_error error =
            move_one(c, d->arena, e, request, topic, &asked->partitions[i], &message);
        message = error == KAFKA_NONE ? NULL : message ? message : kafka_error_text(error);
        out->partitions[i] =
            (struct meta_reassign_response_partition){ .partition = asked->partitions[i].partition,
                                                       .error = (int16_t)error,
                                                       .message = text_of(message) };
    }
}

enum decide_result decide_reassign(struct controller *c, const void *in, struct decision *d,
                                   void *out)
{
    const struct meta_reassign_request *request = in;
    struct meta_reassign_response *r = out;
    struct elector e;
    bool repeats = decision_is_duplicate(c, d, 0);
    controller_elector(c, d, &e);
    r->topics = arena_zalloc_array(d->arena, (size_t)request->n_topics, sizeof *r->topics);
    r->n_topics = request->n_topics;
    for (int32_t t = 0; t < request->n_topics; t++) {
        move_topic(c, &e, request, &request->topics[t], d, &r->topics[t]);
    }
    e.n = repeats ? 0 : e.n;
    c->balance.is_wanted |= e.n > 0; /* the preferred leaders may have changed */
    decision_add_changes(d, 0, &e);
    return DECIDE_DONE;
}
