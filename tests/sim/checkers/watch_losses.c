/* The watch over what may be lost: each loss excuses one replica or one partition, from the moment
 * at which it happens. */
#include "watch_internal.h"

#include <inttypes.h>

#include "storage/internal.h"
#include "../world/stored.h"

/* ---- disks ------------------------------------------------------------------------------------*/

/* Returns true for the partition's directory, and for its strays and copies. */
static bool is_dir_of(const struct watched *w, const char *dir)
{
    size_t len = strlen(w->name);
    return strncmp(dir, w->name, len) == 0 &&
           (dir[len] == '\0' || dir[len] == '.' || dir[len] == '-');
}

static bool may_be_on(const struct replica_seen *r, unsigned mounts)
{
    return r->mounts == 0 || (r->mounts & mounts) != 0;
}

void watch_forgive(struct watch *watch, const struct node *node, unsigned mounts)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct replica_seen *r = &watch->partitions[i]->replicas[node->id - 1];
        if (may_be_on(r, mounts)) {
            r->forgiven = true;
            r->mirror.n = 0;
        }
    }
}

void watch_rot(struct watch *watch, const struct node *node, const char *dir)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        watch->partitions[i]->replicas[node->id - 1].rotten |= is_dir_of(watch->partitions[i], dir);
    }
}

/* A damaged log may be set aside in the turn in which the replicas start. */
void watch_recovered_damage(struct watch *watch, const struct node *node)
{
    const struct stores *stores = &node->broker->stores;
    for (size_t s = 0; s < stores->n; s++) {
        struct store *store = stores->items[s];
        if (store->n_damaged == 0 && !store->recovery.damaged) {
            continue;
        }
        if (!node->machine.drive.harmed) {
            world_fail("damage: n%" PRId32 " finds some in %s, whose drive is sound", node->id,
                       store->path);
        }
        for (size_t i = 0; i < watch->n_partitions; i++) {
            struct watched *w = watch->partitions[i];
            struct replica_seen *r = &w->replicas[node->id - 1];
            const struct log *log = store_find(store, &w->topic, w->index);
            r->forgiven |= log != NULL && log_damage(log) != NULL;
            r->forgiven |=
                store->recovery.damaged && may_be_on(r, 1u << drive_mount_of(store->path));
        }
    }
}

void watch_give_up(struct watch *watch, const struct history_key *key)
{
    struct uuid id = watch_topic_id(watch, key->topic);
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct watched *w = watch->partitions[i];
        if (w->index == key->partition && uuid_equal(&w->topic, &id)) {
            w->given_up = key->given_up;
            w->given_up_end = key->given_up_end;
        }
    }
}

bool watch_is_given_up(const struct watched *w, const struct seen_batch *b)
{
    return excused(EXEMPT_GIVEN_UP, b->base >= w->given_up && b->last < w->given_up_end);
}

/* ---- unclean elections ------------------------------------------------------------------------*/

void watch_unclean_election(struct watch *watch, struct watched *w, const struct node *node)
{
    if (!watch->allows_loss || w->lossy || watch_key(watch, w) == NULL) {
        return;
    }
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state != NULL && state->recovery == IMAGE_RECOVERING) {
        note("%s has had an unclean election", w->name);
        w->lossy = true;
        history_allow_loss(watch->history, w->key);
    }
}

struct search {
    const struct batch_list *wanted;
    bool *found; /* of each */
};

static void search_mark(const struct search *search, int64_t base, int32_t epoch)
{
    for (size_t i = 0; i < search->wanted->n; i++) {
        const struct seen_batch *b = &search->wanted->items[i];
        search->found[i] |= b->base == base && b->epoch == epoch;
    }
}

static void search_stored(void *arg, const struct stored_batch *found)
{
    search_mark(arg, found->batch.base_offset, found->batch.leader_epoch);
}

static void search_journalled(void *arg, const struct stored_batch *found)
{
    const struct search *search = arg;
    for (size_t i = 0; i < search->wanted->n; i++) {
        const struct seen_batch *b = &search->wanted->items[i];
        search->found[i] |= b->base == found->batch.base_offset && b->crc == found->batch.crc;
    }
}

/* It has failed, or the node could not open it at its start. */
static bool is_offline(const struct node *node, unsigned mount)
{
    for (size_t i = 0; node->broker != NULL && i < node->broker->stores.n; i++) {
        const struct store *store = node->broker->stores.items[i];
        if (drive_mount_of(store->path) == mount) {
            return store->state == STORE_FAILED;
        }
    }
    return node->broker != NULL;
}

static void search_node(struct search *search, const struct watched *w, const struct node *node)
{
    const struct batch_list *mirror = &w->replicas[node->id - 1].mirror;
    for (size_t i = 0; i < mirror->n; i++) {
        search_mark(search, mirror->items[i].base, mirror->items[i].epoch);
    }
    for (unsigned mount = 0; mount < DRIVE_MOUNTS; mount++) {
        const struct inode *data = drive_find(&node->machine.drive, drive_dir(mount));
        for (size_t i = 0; data != NULL && i < data->names.n; i++) {
            const struct name *dir = &data->names.items[i];
            if (is_dir_of(w, dir->text)) {
                each_stored_batch(dir, search_stored, search);
            } else if (strcmp(dir->text, "journal") == 0 && is_offline(node, mount)) {
                each_journalled_batch(dir, search_journalled, search);
            }
        }
    }
}

/* Each committed batch is deleted, in the bucket, in a log, in a stray (rule 25), or in the
 * journal of a directory that is offline. */
void watch_dropped_are_kept(const struct watch *watch, const struct watched *w)
{
    if (!w->lossy) {
        return;
    }
    struct search search = { &w->committed, mem_zalloc_array(w->committed.n, sizeof(bool)) };
    int64_t from = max_i64(watch_key(watch, w)->delete_asked, w->range.end);
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        search_node(&search, w, &watch->nodes[i]);
    }
    for (size_t i = 0; i < w->committed.n && !world->failed; i++) {
        const struct seen_batch *b = &w->committed.items[i];
        if (b->base >= from && !search.found[i] && !excused(EXEMPT_MOVED_AFTER_LOSS, w->moves)) {
            world_fail("kept: no disk has offset %" PRId64 " of %s, committed in epoch %" PRId32,
                       b->base, w->name, b->epoch);
        }
    }
    free(search.found);
}

/* ---- deletions --------------------------------------------------------------------------------*/

/* The judge of histories lets any deleted record come again. The leader that appended it knows
 * better. */
void watch_repeat(struct watch *watch, const struct watched *w, const struct seen_batch *b)
{
    const struct history_key *key = watch_key(watch, w);
    if (key == NULL || b->producer < 0) {
        return;
    }
    for (size_t i = 0; i < w->committed.n && w->committed.items[i].base < key->delete_asked; i++) {
        const struct seen_batch *first = &w->committed.items[i];
        if (first->producer != b->producer || first->sequence != b->sequence) {
            continue;
        }
        if (!excused(EXEMPT_PRODUCERS_DELETED, first->epoch != b->epoch)) {
            world_fail("repeated: %s has the batch of offset %" PRId64 " again at %" PRId64,
                       w->name, first->base, b->base);
        }
        history_forget_producers(watch->history, w->key);
    }
}
