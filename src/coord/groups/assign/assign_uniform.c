/* The assignor "uniform".
 *
 * Where all members subscribe alike, each has its share: members keep what they had up to that, and
 * what is over goes to those that have less. That moves as few partitions as can be.
 *
 * Else the least loaded subscriber of a topic takes each partition that has no owner. Then the most
 * loaded one gives to the least loaded one, topic by topic, until their loads differ by one at most
 * or nothing moves any more. (Kafka 4.4: UniformHomogeneousAssignmentBuilder and
 * UniformHeterogeneousAssignmentBuilder) */
#include "assignor.h"

#include <chronik/base/heap.h>

bool assign_all_subscribe_alike(const struct assign *a)
{
    const struct assign_member *first = &a->members[0];
    for (size_t i = 1; i < a->n_members; i++) {
        const struct assign_member *member = &a->members[i];
        if (member->n_topics != first->n_topics ||
            (member->topics != first->topics &&
             memcmp(member->topics, first->topics, first->n_topics * sizeof *first->topics) != 0)) {
            return false;
        }
    }
    return true;
}

static void share_evenly(struct assign *a)
{
    uint32_t *loads = arena_zalloc_array(a->arena, a->n_members, sizeof *loads);
    size_t share = a->n_partitions / a->n_members, n_larger = a->n_partitions % a->n_members;
    size_t at = 0;

    for (size_t p = 0; p < a->n_partitions; p++) {
        uint32_t owner = a->owners[p];
        if (owner == NO_MEMBER) {
            continue;
        }
        if (loads[owner] < share) {
            loads[owner]++;
        } else if (loads[owner] == share && n_larger > 0) {
            loads[owner]++;
            n_larger--;
        } else {
            a->owners[p] = NO_MEMBER;
        }
    }
    size_t n_below = 0; /* partitions that members lack to their share */
    for (size_t i = 0; i < a->n_members; i++) {
        n_below += loads[i] < share ? share - loads[i] : 0;
    }
    for (size_t p = 0; p < a->n_partitions; p++) {
        if (a->owners[p] != NO_MEMBER) {
            continue;
        }
        size_t limit = n_below > 0 ? share : share + 1;
        while (loads[at] >= limit) {
            at = (at + 1) % a->n_members;
        }
        n_below -= n_below > 0;
        loads[at]++;
        a->owners[p] = (uint32_t)at;
        at = (at + 1) % a->n_members;
    }
}

/* ---- different subscriptions ------------------------------------------------------------------*/

/* A member, as the topic in hand sees it. */
struct load {
    struct heap_node least, most; /* `most`: only with partitions of this topic */
    uint32_t n;                   /* partitions of all topics */
    uint32_t first;               /* of this topic's partitions, linked by `next` */
};

struct spread {
    struct assign *assign;
    struct load *loads;
    uint32_t *next;         /* the next partition of the same topic and member */
    uint32_t **subscribers; /* of each topic */
    uint32_t *n_subscribers;
    struct heap least, most;
};

static void load_rank(struct spread *s, struct load *load)
{
    if (heap_contains(&load->least)) {
        heap_remove(&s->least, &load->least);
    }
    if (heap_contains(&load->most)) {
        heap_remove(&s->most, &load->most);
    }
    heap_insert(&s->least, &load->least, load->n);
    if (load->first != NO_MEMBER) {
        heap_insert(&s->most, &load->most, UINT32_MAX - load->n);
    }
}

static void load_link(struct spread *s, uint32_t partition, struct load *load)
{
    s->assign->owners[partition] = (uint32_t)(load - s->loads);
    s->next[partition] = load->first;
    load->first = partition;
}

static void load_give(struct spread *s, uint32_t partition)
{
    struct load *load = container_of(heap_min(&s->least), struct load, least);
    load_link(s, partition, load);
    load->n++;
    load_rank(s, load);
}

/* Gives partitions without an owner to the least loaded subscribers; or makes loads even. Returns
 * true if a partition has changed hands. */
static bool spread_topic(struct spread *s, uint32_t index, bool balances)
{
    const struct assign_topic *topic = &s->assign->topics[index];
    uint32_t end = topic->first + topic->n_partitions;
    bool has_moved = false;

    for (uint32_t i = 0; i < s->n_subscribers[index]; i++) {
        s->loads[s->subscribers[index][i]].first = NO_MEMBER;
    }
    for (uint32_t p = topic->first; balances && p < end; p++) {
        load_link(s, p, &s->loads[s->assign->owners[p]]);
    }
    for (uint32_t i = 0; i < s->n_subscribers[index]; i++) {
        load_rank(s, &s->loads[s->subscribers[index][i]]);
    }
    for (uint32_t p = topic->first; !balances && p < end; p++) {
        if (s->assign->owners[p] == NO_MEMBER) {
            load_give(s, p);
        }
    }
    while (balances && s->most.n > 0) {
        struct load *most = container_of(heap_min(&s->most), struct load, most);
        if (most->n <= heap_min(&s->least)->key + 1) {
            break;
        }
        uint32_t partition = most->first;
        most->first = s->next[partition];
        most->n--;
        load_rank(s, most);
        load_give(s, partition);
        has_moved = true;
    }
    for (uint32_t i = 0; i < s->n_subscribers[index]; i++) {
        struct load *load = &s->loads[s->subscribers[index][i]];
        heap_remove(&s->least, &load->least);
        if (heap_contains(&load->most)) {
            heap_remove(&s->most, &load->most);
        }
    }
    return has_moved;
}

static void list_subscribers(struct spread *s)
{
    const struct assign *a = s->assign;
    s->n_subscribers = arena_zalloc_array(a->arena, a->n_topics, sizeof *s->n_subscribers);
    s->subscribers = arena_zalloc_array(a->arena, a->n_topics, sizeof *s->subscribers);
    for (size_t i = 0; i < a->n_members; i++) {
        for (size_t k = 0; k < a->members[i].n_topics; k++) {
            s->n_subscribers[a->members[i].topics[k]]++;
        }
    }
    for (size_t t = 0; t < a->n_topics; t++) {
        s->subscribers[t] =
            arena_alloc_array(a->arena, s->n_subscribers[t], sizeof **s->subscribers);
        s->n_subscribers[t] = 0;
    }
    for (size_t i = 0; i < a->n_members; i++) {
        for (size_t k = 0; k < a->members[i].n_topics; k++) {
            uint32_t t = a->members[i].topics[k];
            s->subscribers[t][s->n_subscribers[t]++] = (uint32_t)i;
        }
    }
}

struct topic_rank {
    uint32_t topic;
    uint64_t per_subscriber; /* partitions, times 2^32 */
};

static int by_partitions_each(const void *a, const void *b)
{
    const struct topic_rank *x = a, *y = b;
    if (x->per_subscriber != y->per_subscriber) {
        return x->per_subscriber > y->per_subscriber ? -1 : 1;
    }
    return (x->topic > y->topic) - (x->topic < y->topic);
}

static struct topic_rank *rank_topics(const struct spread *s)
{
    const struct assign *a = s->assign;
    struct topic_rank *ranks = arena_alloc_array(a->arena, a->n_topics, sizeof *ranks);
    for (size_t t = 0; t < a->n_topics; t++) {
        ranks[t].topic = (uint32_t)t;
        ranks[t].per_subscriber = ((uint64_t)a->topics[t].n_partitions << 32) / s->n_subscribers[t];
    }
    qsort(ranks, a->n_topics, sizeof *ranks, by_partitions_each);
    return ranks;
}

static void spread_loads(struct assign *a)
{
    enum { ROUNDS_MAX = 16 };
    struct spread s = {
        .assign = a,
        .loads = arena_zalloc_array(a->arena, a->n_members, sizeof *s.loads),
        .next = arena_alloc_array(a->arena, a->n_partitions, sizeof *s.next),
    };
    bool has_moved = true;
    list_subscribers(&s);
    const struct topic_rank *ranks = rank_topics(&s);
    for (size_t p = 0; p < a->n_partitions; p++) {
        if (a->owners[p] != NO_MEMBER) {
            s.loads[a->owners[p]].n++;
        }
    }
    for (size_t i = 0; i < a->n_topics; i++) {
        spread_topic(&s, ranks[i].topic, false);
    }
    for (int round = 0; has_moved && round < ROUNDS_MAX; round++) {
        has_moved = false;
        for (size_t i = 0; i < a->n_topics; i++) {
            has_moved |= spread_topic(&s, ranks[i].topic, true);
        }
    }
    heap_release(&s.least);
    heap_release(&s.most);
}

/* ---- both -------------------------------------------------------------------------------------*/

bool assign_subscribes_to(const struct assign_member *member, uint32_t topic)
{
    size_t low = 0, high = member->n_topics;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (member->topics[middle] < topic) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < member->n_topics && member->topics[low] == topic;
}

static void take_back_unsubscribed(struct assign *a)
{
    for (size_t t = 0; t < a->n_topics; t++) {
        uint32_t end = a->topics[t].first + a->topics[t].n_partitions;
        for (uint32_t p = a->topics[t].first; p < end; p++) {
            uint32_t owner = a->owners[p];
            if (owner != NO_MEMBER && !assign_subscribes_to(&a->members[owner], (uint32_t)t)) {
                a->owners[p] = NO_MEMBER;
            }
        }
    }
}

void assign_uniform(struct assign *assign)
{
    const uint32_t *previous = NULL;
    take_back_unsubscribed(assign);
    if (assign->racks != NULL) {
        previous =
            arena_dup(assign->arena, assign->owners, assign->n_partitions * sizeof *previous);
    }
    if (assign_all_subscribe_alike(assign)) {
        share_evenly(assign);
    } else {
        spread_loads(assign);
    }
    if (previous != NULL) {
        assign_by_racks(assign, previous, 1, &(int64_t){ ASSIGN_RACKS_BUDGET });
    }
}
