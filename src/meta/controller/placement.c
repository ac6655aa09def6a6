/* Replica placement by counts; placement.h has the rules. */
#include "placement.h"

#include <chronik/meta/duty.h>

unsigned placement_rack_of(const struct image *image, size_t i)
{
    const char *rack = image_broker_at(image, i)->rack;
    for (size_t k = 0; rack != NULL && k < i; k++) {
        const char *other = image_broker_at(image, k)->rack;
        if (other != NULL && strcmp(rack, other) == 0) {
            return (unsigned)k;
        }
    }
    return (unsigned)i;
}

static struct placement_broker *placement_find(struct placement *p, int32_t id)
{
    for (size_t i = 0; i < p->n; i++) {
        if (p->brokers[i].id == id) {
            return &p->brokers[i];
        }
    }
    return NULL;
}

static void placement_count(struct placement *p, const int32_t *replicas, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct placement_broker *b = placement_find(p, replicas[i]);
        if (b != NULL) {
            b->n_replicas++;
            b->n_preferred += i == 0;
        }
    }
}

void placement_init(struct placement *p, const struct image *image, struct prng *prng,
                    struct arena *arena)
{
    size_t n = image_broker_count(image);
    *p = (struct placement){ .brokers = arena_zalloc_array(arena, n, sizeof *p->brokers),
                             .image = image };
    for (size_t i = 0; i < n; i++) {
        const struct image_broker *b = image_broker_at(image, i);
        enum broker_duty duty = broker_duty(image, b->id);
        bool usable = !b->fenced && !b->stopping;
        if (duty != DUTY_DRAINING) {
            p->brokers[p->n++] = (struct placement_broker){ .id = b->id,
                                                            .usable = usable,
                                                            .resting = duty == DUTY_RESTING,
                                                            .rack = placement_rack_of(image, i) };
            p->n_usable += usable;
        }
    }
    for (size_t t = 0; t < image_topic_count(image); t++) {
        const struct image_topic *topic = image_topic_at(image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            placement_count(p, topic->partitions[i].replicas, topic->partitions[i].n_replicas);
        }
    }
    p->turn = p->n > 0 ? (size_t)prng_below(prng, p->n) : 0;
}

void placement_expect(struct placement *p, int32_t id, struct arena *arena)
{
    if (placement_find(p, id) != NULL || broker_duty(p->image, id) == DUTY_DRAINING) {
        return;
    }
    struct placement_broker *brokers = arena_zalloc_array(arena, p->n + 1, sizeof *brokers);
    memcpy(brokers, p->brokers, p->n * sizeof *brokers);
    brokers[p->n] =
        (struct placement_broker){ .id = id,
                                   .rack = (unsigned)(image_broker_count(p->image) + p->n) };
    p->brokers = brokers;
    p->n++;
}

/* Returns true if no replica chosen so far is in the rack of `b`. */
static bool rack_is_new(struct placement *p, const struct placement_broker *b,
                        const int32_t *chosen, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        const struct placement_broker *other = placement_find(p, chosen[i]);
        if (other != NULL && other->rack == b->rack) {
            return false;
        }
    }
    return true;
}

/* The cost of a broker as the next replica; the members are compared in order. */
struct cost {
    bool unusable, resting, rack_taken;
    uint64_t first, chosen, second;
};

static bool is_less(const struct cost *a, const struct cost *b)
{
    if (a->unusable != b->unusable) {
        return b->unusable;
    }
    if (a->resting != b->resting) {
        return b->resting;
    }
    if (a->rack_taken != b->rack_taken) {
        return b->rack_taken;
    }
    if (a->first != b->first) {
        return a->first < b->first;
    }
    return a->chosen != b->chosen ? a->chosen < b->chosen : a->second < b->second;
}

static struct placement_broker *cheapest(struct placement *p, const int32_t *chosen, unsigned n)
{
    struct placement_broker *best = NULL;
    struct cost least = { 0 };
    for (size_t k = 0; k < p->n; k++) {
        struct placement_broker *b = &p->brokers[(p->turn + k) % p->n];
        struct cost cost = { .unusable = !b->usable,
                             .resting = b->resting,
                             .rack_taken = !rack_is_new(p, b, chosen, n),
                             .first = n == 0 ? b->n_preferred : b->n_replicas,
                             .chosen = n == 0 ? b->n_chosen : 0,
                             .second = n == 0 ? b->n_replicas : b->n_preferred };
        if (!image_has(chosen, n, b->id) && (best == NULL || is_less(&cost, &least))) {
            best = b;
            least = cost;
        }
    }
    return best;
}

bool placement_choose(struct placement *p, unsigned n, int32_t to[IMAGE_REPLICAS_MAX])
{
    if (n == 0 || p->n_usable == 0 || n > p->n || n > IMAGE_REPLICAS_MAX) {
        return false;
    }
    for (unsigned i = 0; i < n; i++) {
        to[i] = cheapest(p, to, i)->id;
    }
    placement_count(p, to, n);
    placement_find(p, to[0])->n_chosen++;
    p->turn = (p->turn + 1) % p->n;
    return true;
}
