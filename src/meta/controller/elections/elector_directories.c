/* Elections for brokers with several log directories: a replica serves only while its directory is
 * online. */
#include "elector_plan.h"

static const struct uuid *planned_directory(const struct plan *plan, int32_t id)
{
    for (unsigned i = 0; plan->directories != NULL && i < plan->now->n_replicas; i++) {
        if (plan->now->replicas[i] == id) {
            return &plan->directories[i];
        }
    }
    return NULL;
}

static void plan_set_directory(const struct elector *e, struct plan *plan, int32_t id,
                               const struct uuid *directory)
{
    const struct image_partition *now = plan->now;
    plan->directories = arena_zalloc_array(e->arena, now->n_replicas, sizeof *plan->directories);
    for (unsigned i = 0; i < now->n_replicas; i++) {
        plan->directories[i] = now->replicas[i] == id     ? *directory
                               : now->directories != NULL ? now->directories[i]
                                                          : UUID_ZERO;
    }
}

enum directory_fate plan_fate(const struct plan *plan)
{
    const struct image_broker *b = plan->event != NULL ? plan->event->broker : NULL;
    const struct image_directory *own = b != NULL ? image_replica_directory(b, plan->now) : NULL;
    enum directory_fate worst = DIRECTORY_ONLINE;
    for (unsigned i = 0; b != NULL && i < b->n_directories; i++) {
        if ((own == NULL || own == &b->directories[i]) && plan->event->fates[i] > worst) {
            worst = plan->event->fates[i];
        }
    }
    return worst;
}

bool plan_serves(const struct elector *e, const struct plan *plan, int32_t id)
{
    const struct image_broker *b = image_broker(e->image, id);
    if (!elector_serves(e, id)) {
        return false;
    }
    if (b == NULL || b->n_directories < 2) {
        return true;
    }
    if (plan->event != NULL && b == plan->event->broker) {
        return plan_fate(plan) == DIRECTORY_ONLINE ||
               (image_replica_directory(b, plan->now) == NULL && has(&plan->isr, id));
    }
    const struct uuid *planned = planned_directory(plan, id);
    const struct image_directory *directory = planned ? image_directory(b, planned) : NULL;
    return directory != NULL ? !directory->offline : image_replica_is_online(b, plan->now);
}

bool elector_reassigns_directories(const struct elector_directories *directories)
{
    const struct image_broker *b = directories->broker;
    for (unsigned i = 0; directories->assigns && i < b->n_directories; i++) {
        if (b->n_directories == 1 || directories->fates[i] == DIRECTORY_LOST) {
            return true;
        }
    }
    return false;
}

void plan_register_directory(const struct elector *e, struct plan *plan)
{
    if (plan->event == NULL || !plan->event->assigns) {
        return;
    }
    const struct image_broker *b = plan->event->broker;
    const struct image_directory *own = image_replica_directory(b, plan->now);
    if (own != NULL && plan_fate(plan) == DIRECTORY_LOST) {
        plan_set_directory(e, plan, b->id, &UUID_ZERO);
    } else if (own != NULL && b->n_directories == 1) {
        plan_set_directory(e, plan, b->id, &own->id);
    }
}

static void plan_follow_directory(struct elector *e, struct plan *plan,
                                  const struct image_broker *b, bool online)
{
    if (!online) {
        plan_remove(e, plan, b->id, ISR_EXIT_OFFLINE);
        plan_update_eligible(e, plan);
        plan_elect(e, plan);
    } else if (plan->leader == NO_LEADER) {
        plan_elect(e, plan);
    }
    elector_propose(e, plan);
}

/* An unassigned replica that is in sync stays so, until the broker assigns it. */
void elector_change_directories(struct elector *e, const struct elector_directories *directories)
{
    const struct image_broker *b = directories->broker;
    for (size_t t = 0; t < image_topic_count(e->image); t++) {
        const struct image_topic *topic = image_topic_at(e->image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *p = &topic->partitions[i];
            if (image_has(p->replicas, p->n_replicas, b->id)) {
                struct plan plan = plan_for(e, topic, i);
                plan.event = directories;
                bool online =
                    image_replica_directory(b, p) == NULL || plan_fate(&plan) == DIRECTORY_ONLINE;
                plan_follow_directory(e, &plan, b, online);
            }
        }
    }
}

void elector_assign(struct elector *e, const struct image_topic *topic, int32_t partition,
                    const struct image_broker *broker, const struct image_directory *directory,
                    bool is_empty)
{
    struct plan plan = plan_for(e, topic, partition);
    const struct image_directory *before = image_replica_directory(broker, plan.now);
    plan_set_directory(e, &plan, broker->id, &directory->id);
    plan.bump_leader_epoch = before != NULL && before != directory;
    if (is_empty) {
        check(plan.leader != broker->id);
        plan_remove(e, &plan, broker->id, ISR_EXIT_INCOMPLETE);
        plan_update_eligible(e, &plan);
        plan_elect(e, &plan);
        elector_propose(e, &plan);
    } else {
        plan_follow_directory(e, &plan, broker, !directory->offline);
    }
}
