/* Sums over all topics and partitions: counts by broker, and a hash.
 *
 * An object is subtracted before it changes and added afterwards, so the sums depend on the state
 * alone, and no reader has to visit all partitions. */
#include "internal.h"
#include "meta/sorted.h"

#include <chronik/meta/features.h>
#include <chronik/meta/leader_racks.h>

/* ---- counts -----------------------------------------------------------------------------------*/

struct tally_item {
    uint64_t key;
    size_t n;
};

static int tally_order(const void *item, const void *key)
{
    uint64_t a = ((const struct tally_item *)item)->key, b = *(const uint64_t *)key;
    return (a > b) - (a < b);
}

static size_t tally_get(const struct tally *t, uint64_t key)
{
    size_t at = sorted_lower_bound(t->items, t->n, sizeof *t->items, &key, tally_order);
    return at < t->n && t->items[at].key == key ? t->items[at].n : 0;
}

static void tally_add(struct tally *t, uint64_t key, int sign)
{
    size_t at = sorted_lower_bound(t->items, t->n, sizeof *t->items, &key, tally_order);
    if (at == t->n || t->items[at].key != key) {
        t->items = mem_grow(t->items, &t->cap, t->n + 1, sizeof *t->items);
        SORTED_OPEN(t->items, t->n, at);
        t->items[at] = (struct tally_item){ .key = key };
    }
    check(sign > 0 || t->items[at].n > 0);
    t->items[at].n += (size_t)sign;
}

static uint64_t tally_pair(int32_t first, int32_t second)
{
    return (uint64_t)(uint32_t)first << 32 | (uint32_t)second;
}

size_t image_replica_count(const struct image *image, int32_t broker)
{
    return tally_get(&image->sums.replicas, (uint32_t)broker);
}

size_t image_preferred_count(const struct image *image, int32_t broker)
{
    return tally_get(&image->sums.preferred, (uint32_t)broker);
}

size_t image_leader_count(const struct image *image, int32_t broker)
{
    return tally_get(&image->sums.leaders, (uint32_t)broker);
}

size_t image_successor_count(const struct image *image, int32_t first, int32_t second)
{
    return tally_get(&image->sums.successors, tally_pair(first, second));
}

size_t image_imbalance_count(const struct image *image)
{
    return image->sums.n_imbalanced;
}

size_t image_reassignment_count(const struct image *image)
{
    return image->sums.n_reassigning;
}

size_t image_removed_replica_count(const struct image *image)
{
    size_t n = 0;
    for (size_t i = 0; i < image->n_reserved; i++) {
        if (uuid_is_zero(&image->reserved[i].directory)) {
            n += image_replica_count(image, image->reserved[i].id);
        }
    }
    return n;
}

void image_sums_release(struct image_sums *sums)
{
    free(sums->replicas.items);
    free(sums->preferred.items);
    free(sums->leaders.items);
    free(sums->successors.items);
}

/* ---- the hash ---------------------------------------------------------------------------------*/

/* Nodes of different releases compare hashes, so the bytes that are hashed here are a format. */

static uint64_t tally_hash_remote(uint64_t seed, const struct image_remote *r)
{
    const int64_t fields[] = { r->version,        r->start,         r->end,        r->manifest,
                               r->manifest_epoch, r->manifest_mark, r->last_epoch, r->n_segments,
                               r->bytes,          r->oldest_ms,     r->on_hold };
    const int64_t kept[] = { r->kept_start,    r->kept_middle,  r->kept_end,
                             r->kept_first_ms, r->kept_last_ms, r->kept_bytes };
    for (size_t i = 0; r->kept_end != 0 && i < countof(kept); i++) {
        seed = hash_u64(seed, (uint64_t)kept[i]);
    }
    uint8_t bytes[sizeof fields];
    for (size_t i = 0; i < countof(fields); i++) {
        store_be64(bytes + 8 * i, (uint64_t)fields[i]);
    }
    return hash_bytes(seed, bytes, sizeof bytes);
}

static uint64_t tally_hash_mirrored(uint64_t seed, const struct image_mirrored *m)
{
    const int64_t fields[] = { m->stage,        m->fault,        m->is_stale,     m->cut_epoch,
                               m->cut,          m->fork,         m->mirrored_end, m->sealed_end,
                               m->sealed_epoch, m->caught_up_ms, m->skipped };
    seed += ((uint64_t)m->own_epoch << 32) + (uint64_t)m->first_end; /* 0 below level 13 */
    seed += (uint64_t)m->is_refilling << 63;
    seed += ((uint64_t)m->source_start << 16) + m->is_partial; /* 0 below level 17 */
    uint8_t bytes[sizeof fields];
    for (size_t i = 0; i < countof(fields); i++) {
        store_be64(bytes + 8 * i, (uint64_t)fields[i]);
    }
    return hash_bytes(seed, bytes, sizeof bytes);
}

static uint64_t tally_hash_hidden(uint64_t seed, const struct image_hidden *h)
{
    const int64_t fields[] = { h->version, h->epoch, h->released, h->held_ms };
    for (size_t i = 0; i < countof(fields); i++) {
        seed = hash_u64(seed, (uint64_t)fields[i]);
    }
    for (int32_t i = 0; i < h->n_steps; i++) {
        seed = hash_u64(hash_u64(seed, (uint64_t)h->ends[i]), (uint64_t)h->since_ms[i]);
    }
    return hash_bytes(seed, &h->holder, sizeof h->holder);
}

static uint8_t *tally_put_list(uint8_t *to, const int32_t *numbers, uint8_t n)
{
    *to++ = n;
    for (unsigned i = 0; i < n; i++, to += 4) {
        store_be32(to, (uint32_t)numbers[i]);
    }
    return to;
}

static uint64_t tally_hash_partition(const struct image_topic *topic, int32_t index)
{
    enum { LISTS = 7, LIST_BYTES_MAX = 1 + 4 * IMAGE_REPLICAS_MAX };
    const struct image_partition *p = &topic->partitions[index];
    const int32_t fields[] = { index,          p->leader,   p->leader_epoch, p->epoch,
                               p->last_leader, p->recovery, p->own_move };
    uint8_t bytes[sizeof topic->id + (size_t)LISTS * LIST_BYTES_MAX];
    memcpy(bytes, &topic->id, sizeof topic->id);
    uint8_t *end = tally_put_list(bytes + sizeof topic->id, fields, countof(fields));
    end = tally_put_list(end, p->replicas, p->n_replicas);
    end = tally_put_list(end, p->isr, p->n_isr);
    end = tally_put_list(end, p->elr, p->n_elr);
    end = tally_put_list(end, p->adding, p->n_adding);
    end = tally_put_list(end, p->removing, p->n_removing);
    if ((p->confirmed_epoch | p->disk_epoch | p->void_before) != 0) {
        const int32_t epochs[] = { p->confirmed_epoch, p->disk_epoch, p->disk_last_epoch,
                                   p->void_after, p->void_before };
        end = tally_put_list(end, epochs, countof(epochs));
    }
    uint64_t hash = hash_bytes(0, bytes, (size_t)(end - bytes));
    if (p->directories != NULL) {
        hash = hash_bytes(hash, p->directories, p->n_replicas * sizeof *p->directories);
    }
    if (p->mirror != NULL) {
        hash = tally_hash_mirrored(hash, p->mirror);
    }
    if (p->hidden != NULL) {
        hash = tally_hash_hidden(hash, p->hidden);
    }
    return p->remote != NULL ? tally_hash_remote(hash, p->remote) : hash;
}

uint64_t image_hash(const struct image *image)
{
    struct buf state = { 0 };
    uint64_t seed = 0;
    if (image_level(image) < LEVEL_OF_SCALE) {
        image_encode(image, &state);
    } else {
        image_encode_without_topics(image, &state);
        seed = image->sums.hash;
    }
    uint64_t hash = hash_bytes(seed, state.data, state.len);
    buf_release(&state);
    return hash;
}

/* ---- changes ----------------------------------------------------------------------------------*/

static void tally_preferred(struct image_sums *sums, const struct image_partition *p, int sign)
{
    tally_add(&sums->preferred, (uint32_t)image_preferred_leader(p), sign);
    if (p->leader != image_preferred_leader(p)) {
        sums->n_imbalanced += (size_t)sign;
    }
}

/* Caches the brokers' ranks, because a new default concerns all partitions in one turn. */
struct tally_ranks {
    const struct image *image;
    struct text racks;
    uint64_t known; /* a bit for each slot that is filled */
    struct {
        int32_t broker;
        unsigned rank;
    } slots[64];
};

static void tally_ranks_init(struct tally_ranks *ranks, const struct image *image,
                             struct text racks)
{
    ranks->image = image;
    ranks->racks = racks;
    ranks->known = 0;
}

static inline unsigned tally_rank(struct tally_ranks *ranks, int32_t broker)
{
    size_t at = (uint32_t)broker % countof(ranks->slots);
    if ((ranks->known >> at & 1) == 0 || ranks->slots[at].broker != broker) {
        ranks->known |= UINT64_C(1) << at;
        ranks->slots[at].broker = broker;
        ranks->slots[at].rank = leader_racks_broker_rank(ranks->image, ranks->racks, broker);
    }
    return ranks->slots[at].rank;
}

static void tally_derive_preferred(struct tally_ranks *ranks, struct image_partition *p)
{
    p->has_leader_racks = ranks->racks.len > 0;
    p->has_better_rack = false;
    p->preferred = 0;
    if (!p->has_leader_racks) {
        return;
    }
    unsigned best = LEADER_RANK_UNLISTED, of_leader = tally_rank(ranks, p->leader);
    for (uint8_t i = 0; i + p->n_removing < p->n_replicas; i++) {
        unsigned rank = tally_rank(ranks, p->replicas[i]);
        if (rank < best) {
            best = rank;
            p->preferred = i;
        }
        if (rank < of_leader && image_has(p->isr, p->n_isr, p->replicas[i])) {
            p->has_better_rack = true;
        }
    }
}

void image_leader_racks_changed(struct image *image, struct image_topic *topic)
{
    struct tally_ranks ranks = { .image = image };
    image->has_default_racks = image_default_leader_racks(image).len > 0;
    for (size_t t = 0; t < (topic != NULL ? 1 : image->n_topics); t++) {
        struct image_topic *changed = topic != NULL ? topic : image->topics[t];
        struct text racks = leader_racks_of(image, changed);
        if (!text_equal(racks, ranks.racks)) {
            tally_ranks_init(&ranks, image, racks);
        }
        for (int32_t i = 0; i < changed->n_partitions; i++) {
            struct image_partition *p = &changed->partitions[i];
            if (!p->is_counted || (racks.len == 0 && !p->has_leader_racks)) {
                break;
            }
            tally_preferred(&image->sums, p, -1);
            tally_derive_preferred(&ranks, p);
            tally_preferred(&image->sums, p, 1);
        }
    }
}

static void tally_partition(struct image_sums *sums, const struct image_topic *topic, int32_t index,
                            int sign)
{
    const struct image_partition *p = &topic->partitions[index];
    for (unsigned i = 0; i < p->n_replicas; i++) {
        tally_add(&sums->replicas, (uint32_t)p->replicas[i], sign);
    }
    tally_preferred(sums, p, sign);
    tally_add(&sums->leaders, (uint32_t)p->leader, sign);
    if (p->n_replicas > 1) {
        tally_add(&sums->successors, tally_pair(p->replicas[0], p->replicas[1]), sign);
    }
    if (p->n_adding + p->n_removing > 0) {
        sums->n_reassigning += (size_t)sign;
    }
    sums->hash += (uint64_t)sign * tally_hash_partition(topic, index);
}

void image_partition_changing(struct image *image, struct image_topic *topic, int32_t index)
{
    struct image_partition *p = &topic->partitions[index];
    if (p->is_counted) { /* those of an image of Kafka's metadata are not */
        image_encoders_save(image, topic, index);
        tally_partition(&image->sums, topic, index, -1);
        p->is_counted = false;
    }
}

void image_partition_changed(struct image *image, struct image_topic *topic, int32_t index)
{
    struct image_partition *p = &topic->partitions[index];
    check(!p->is_counted && p->n_replicas > 0);
    struct tally_ranks ranks;
    tally_ranks_init(&ranks, image, leader_racks_of(image, topic));
    tally_derive_preferred(&ranks, p);
    tally_partition(&image->sums, topic, index, 1);
    p->is_counted = true;
    topic->fewest_replicas = (uint8_t)min_u64(topic->fewest_replicas, p->n_replicas);
}

void image_topic_changing(struct image *image, struct image_topic *topic)
{
    image_encoders_save(image, topic, TOPIC_HEAD);
    image_policies_count(image, topic, -1);
    image->sums.hash -= topic->hash;
    topic->hash = 0;
}

void image_topic_changed(struct image *image, struct image_topic *topic)
{
    struct buf head = { 0 };
    check(topic->hash == 0);
    int16_t version = LEVEL_OF_SCALE;
    if (topic->mirror_state != MIRROR_NONE) {
        version = LEVEL_OF_MIRRORS;
    }
    if (!uuid_is_zero(&topic->restored_from)) {
        version = LEVEL_OF_RECOVERY;
    }
    image_encode_topic_head(topic, version, &head);
    topic->hash = hash_bytes(0, head.data, head.len);
    image->sums.hash += topic->hash;
    image_policies_count(image, topic, 1);
    buf_release(&head);
}
