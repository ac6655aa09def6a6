/* A refusal is stored as a fingerprint of the batch that would follow the refused batch. */
#include <chronik/replica/refusals.h>

#include <chronik/replica/replicas.h>
#include <chronik/storage/producers.h>

static uint64_t refusals_hash(const struct replicas *r, struct bytes topic, int32_t partition,
                              const struct batch *b, int32_t sequence)
{
    uint64_t place = hash_u64(hash_bytes(r->seed, topic.data, topic.len), (uint32_t)partition);
    return sequence_fingerprint(place, b->producer_id, b->producer_epoch, sequence);
}

static uint64_t refusals_by_id(const struct partition *p, const struct batch *b, int32_t sequence)
{
    struct bytes id = bytes_of(&p->topic->id, sizeof p->topic->id);
    return refusals_hash(p->replicas, id, p->index, b, sequence);
}

static uint64_t refusals_by_name(const struct partition *p, const struct batch *b, int32_t sequence)
{
    struct bytes name = bytes_of(p->topic->name, strlen(p->topic->name));
    return refusals_hash(p->replicas, name, p->index, b, sequence);
}

void refusals_add(struct replicas *r, struct bytes topic, int32_t partition, const struct batch *b)
{
    check(b->producer_id >= 0);
    fingerprints_add(&r->refusals, refusals_hash(r, topic, partition, b, batch_next_sequence(b)));
}

bool refusals_precede(const struct partition *p, const struct batch *b)
{
    int32_t sequence = b->base_sequence;
    return fingerprints_contain(&p->replicas->refusals, refusals_by_id(p, b, sequence)) ||
           fingerprints_contain(&p->replicas->refusals, refusals_by_name(p, b, sequence));
}

static uint64_t refusals_by_producer(const struct partition *p, const struct batch *b)
{
    const struct batch any = { .producer_id = b->producer_id, .producer_epoch = -1 };
    return refusals_by_id(p, &any, -1);
}

void refusals_add_rewind(const struct partition *p, const struct batch *b)
{
    fingerprints_add(&p->replicas->refusals, refusals_by_producer(p, b));
}

bool refusals_await_rewind(const struct partition *p, const struct batch *b)
{
    return fingerprints_contain(&p->replicas->refusals, refusals_by_producer(p, b));
}

void refusals_remove(const struct partition *p, const struct batch *b)
{
    int32_t sequence = batch_next_sequence(b);
    fingerprints_remove(&p->replicas->refusals, refusals_by_id(p, b, sequence));
    fingerprints_remove(&p->replicas->refusals, refusals_by_name(p, b, sequence));
    fingerprints_remove(&p->replicas->refusals, refusals_by_producer(p, b));
}
