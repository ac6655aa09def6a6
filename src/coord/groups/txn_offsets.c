/* Offsets that came with a transaction: they count when its marker says that it was committed.
 *
 * Each producer with an open transaction has a list of them. The marker (a control batch of that
 * producer in this partition) moves them over or drops them. An offset that was committed behind
 * one, without a transaction, stays: the order in the log decides, also when compaction has taken
 * out what lay between. (Kafka 4.4: OffsetMetadataManager.replayEndTransactionMarker) */
#include "internal.h"

#include <chronik/meta/image.h>

enum { MARKER_COMMIT = 1 }; /* 0: aborted */

struct transaction {
    struct map_node node; /* in groups->transactions */
    int64_t producer_id;
    struct list offsets; /* struct pending_offset, oldest first */
};

/* A partition for which offsets wait. */
struct pending_partition {
    struct map_node node; /* in group->pending_offsets */
    struct group *group;
    struct text topic;
    int32_t index;
    struct list offsets; /* struct pending_offset, of any transaction */
};

struct pending_offset {
    struct list link;           /* in its transaction */
    struct list partition_link; /* in partition->offsets */
    struct pending_partition *partition;
    struct text metadata;
    int64_t record_offset;
    struct offset_commit_value value;
};

/* ---- finding ----------------------------------------------------------------------------------*/

static bool producer_is(const struct map_node *node, const void *id)
{
    return container_of(node, struct transaction, node)->producer_id == *(const int64_t *)id;
}

static struct transaction *txn_offset_find(const struct groups *groups, int64_t producer_id)
{
    struct map_node *node =
        map_find(&groups->transactions, hash_u64(groups->seed, (uint64_t)producer_id), producer_is,
                 &producer_id);
    return node ? container_of(node, struct transaction, node) : NULL;
}

static struct transaction *txn_offset_make(struct groups *groups, int64_t producer_id)
{
    struct transaction *t = txn_offset_find(groups, producer_id);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t);
        t->producer_id = producer_id;
        list_init(&t->offsets);
        map_insert(&groups->transactions, &t->node, hash_u64(groups->seed, (uint64_t)producer_id));
    }
    return t;
}

static uint64_t hash_pending(const struct group *group, const struct offset_commit_key *key)
{
    return hash_u64(groups_hash_text(group->groups, key->topic), (uint32_t)key->partition);
}

static bool pending_partition_is(const struct map_node *node, const void *arg)
{
    const struct pending_partition *p = container_of(node, struct pending_partition, node);
    const struct offset_commit_key *key = arg;
    return p->index == key->partition && text_equal(p->topic, key->topic);
}

static struct pending_partition *pending_find(const struct group *group, struct text topic,
                                              int32_t partition)
{
    const struct offset_commit_key key = { .topic = topic, .partition = partition };
    struct map_node *node =
        map_find(&group->pending_offsets, hash_pending(group, &key), pending_partition_is, &key);
    return node ? container_of(node, struct pending_partition, node) : NULL;
}

static struct pending_partition *pending_make(struct group *group,
                                              const struct offset_commit_key *key)
{
    struct pending_partition *p = pending_find(group, key->topic, key->partition);
    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->group = group;
        p->topic = text_keep(key->topic);
        p->index = key->partition;
        list_init(&p->offsets);
        map_insert(&group->pending_offsets, &p->node, hash_pending(group, key));
    }
    return p;
}

/* ---- adding and dropping ----------------------------------------------------------------------*/

/* Each counts as if no other one waited for its partition. */
static size_t txn_offset_cost(struct text topic, struct text metadata)
{
    return mem_cost(sizeof(struct pending_offset)) + mem_cost(sizeof(struct pending_partition)) +
           mem_cost(topic.len) + mem_cost(metadata.len);
}

size_t pending_cost(const struct group_commit *commit)
{
    size_t sum = 0;
    for (size_t i = 0; i < commit->n; i++) {
        sum += txn_offset_cost(commit->offsets[i].topic, commit->offsets[i].metadata);
    }
    return sum;
}

static void txn_offset_drop(struct pending_offset *p)
{
    struct pending_partition *partition = p->partition;
    struct group *group = partition->group;
    account_refund(&group->joined, txn_offset_cost(partition->topic, p->metadata));
    list_remove(&p->link);
    list_remove(&p->partition_link);
    text_drop(&p->metadata);
    free(p);
    if (list_empty(&partition->offsets)) {
        map_remove(&group->pending_offsets, &partition->node);
        text_drop(&partition->topic);
        free(partition);
    }
}

void pending_add(struct group *group, const struct coord_record *record,
                 const struct offset_commit_key *key, const struct offset_commit_value *value)
{
    struct pending_offset *p = mem_zalloc(sizeof *p);
    p->partition = pending_make(group, key);
    p->record_offset = record->offset;
    p->value = *value;
    p->metadata = text_keep(value->metadata);
    p->value.metadata = p->metadata;
    account_charge(&group->joined, txn_offset_cost(key->topic, p->metadata));
    list_push_back(&txn_offset_make(group->groups, record->producer_id)->offsets, &p->link);
    list_push_back(&p->partition->offsets, &p->partition_link);
}

static void txn_offset_end(struct groups *groups, struct transaction *t, bool commit)
{
    list_each (it, &t->offsets) {
        struct pending_offset *p = container_of(it, struct pending_offset, link);
        struct group *group = p->partition->group;
        if (commit) {
            const struct offset_commit_key key = { .topic = p->partition->topic,
                                                   .partition = p->partition->index };
            offset_put(group, &key, &p->value, p->record_offset);
        }
        txn_offset_drop(p);
        group_drop_if_gone(group);
    }
    check(list_empty(&t->offsets));
    map_remove(&groups->transactions, &t->node);
    free(t);
}

/* The marker's key: int16 version, int16 what. */
void pending_end(struct groups *groups, const struct coord_record *marker)
{
    struct transaction *t = txn_offset_find(groups, marker->producer_id);
    if (t != NULL && marker->key.len >= 4) {
        txn_offset_end(groups, t, load_be16(marker->key.data + 2) == MARKER_COMMIT);
    }
}

void pending_abort_restored(struct groups *groups)
{
    map_each (node, &groups->transactions) {
        struct transaction *t = container_of(node, struct transaction, node);
        const struct list *first = list_first(&t->offsets);
        if (first != NULL && container_of(first, struct pending_offset, link)->record_offset <
                                 groups->log->restored_end) {
            txn_offset_end(groups, t, false);
        }
    }
}

bool pending_has(const struct group *group, struct text topic, int32_t partition)
{
    return pending_find(group, topic, partition) != NULL;
}

bool pending_exceeds(const struct group *group, const struct group_offset *offset)
{
    const struct pending_partition *p = pending_find(group, offset->topic, offset->partition);
    if (p != NULL) {
        list_each (it, &p->offsets) {
            if (container_of(it, struct pending_offset, partition_link)->value.offset >
                offset->offset) {
                return true;
            }
        }
    }
    return false;
}

static void pending_drop_all(struct pending_partition *partition)
{
    bool is_last; /* which takes the partition along */
    do {
        struct list *first = list_first(&partition->offsets);
        is_last = list_is_single(&partition->offsets);
        txn_offset_drop(container_of(first, struct pending_offset, partition_link));
    } while (!is_last);
}

void pending_remove(struct group *group, struct text topic, int32_t partition)
{
    struct pending_partition *p = pending_find(group, topic, partition);
    if (p != NULL) {
        pending_drop_all(p);
    }
}

void pending_forget(struct group *group)
{
    map_each (node, &group->pending_offsets) {
        pending_drop_all(container_of(node, struct pending_partition, node));
    }
}

void pending_put_tombstones(const struct group *group, struct coord_batch *batch)
{
    map_each (node, &group->pending_offsets) {
        const struct pending_partition *p = container_of(node, struct pending_partition, node);
        offset_put_tombstone(batch, group->id, p->topic, p->index);
    }
}

void pending_put_deleted(const struct group *group, struct coord_batch *batch)
{
    map_each (node, &group->pending_offsets) {
        const struct pending_partition *p = container_of(node, struct pending_partition, node);
        bool deleted = image_topic(coord_image(group->groups->log), p->topic) == NULL;
        list_each (it, &p->offsets) {
            const struct pending_offset *o =
                container_of(it, struct pending_offset, partition_link);
            deleted &= expire_deleted_id(group->groups, p->topic, &o->value.topic_id) != NULL;
        }
        if (deleted) {
            offset_put_tombstone(batch, group->id, p->topic, p->index);
        }
    }
}

void transactions_release(struct groups *groups)
{
    map_each (node, &groups->transactions) {
        free(container_of(node, struct transaction, node));
    }
    map_release(&groups->transactions);
}

uint64_t pending_hash(const struct groups *groups)
{
    uint64_t sum = 0;
    map_each (node, &groups->transactions) {
        const struct transaction *t = container_of(node, struct transaction, node);
        list_each (it, &t->offsets) {
            const struct pending_offset *p = container_of(it, struct pending_offset, link);
            uint64_t hash = hash_u64((uint64_t)t->producer_id, (uint64_t)p->value.offset);
            hash = hash_bytes(hash, p->partition->group->id.data, p->partition->group->id.len);
            hash = hash_bytes(hash, p->partition->topic.data, p->partition->topic.len);
            sum += hash_u64(hash, (uint32_t)p->partition->index);
        }
    }
    return sum;
}
