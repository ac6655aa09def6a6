/* The watch over what may be lost. Each loss names its offsets and leader epochs.
 *
 * When the winner of an unclean election begins to lead, the committed records that its log lacks
 * are taken out of what is committed. All checks then apply to the remaining records, and to every
 * later record. A deposed leader may go on committing for a while, which extends the loss. */
#include "watch_internal.h"

#include <inttypes.h>

#include "storage/internal.h"
#include "../world/stored.h"

bool watch_may_lack(const struct watched *w, const struct replica_seen *r, int64_t first,
                    int64_t end)
{
    bool was_harmed = r->forgiven && end <= r->forgiven_end;
    enum exemption why = !was_harmed     ? EXEMPT_UNCLEAN_ELECTION
                         : r->is_damaged ? EXEMPT_DAMAGED_LOG
                                         : EXEMPT_LOST_LOG;
    return excused_for(why, was_harmed || r->elected_last > 0,
                       "offsets [%" PRId64 ", %" PRId64 ") of %s on n%d", first, end, w->name,
                       (int)(r - w->replicas) + 1);
}

static void excuse_batch(struct watch *watch, const struct watched *w, const struct seen_batch *b,
                         enum exemption why)
{
    const struct excused_batch entry = {
        .exemption = why,
        .base = b->base,
        .last = b->last,
        .epoch = b->epoch,
        .first_value = watch_find_content(w, b->base, b->epoch)->first_value,
        .producer = why == EXEMPT_GIVEN_UP ? -1 : b->producer, /* a repair keeps the sequence */
        .is_gone = why != EXEMPT_PRODUCERS_DELETED,
    };
    history_excuse_batch(watch->history, w->key, &entry);
}

/* Excuses the batches that logs have had at the offsets [first, end) so far. */
static void excuse_contents(struct watch *watch, struct watched *w, int64_t first, int64_t end,
                            enum exemption why)
{
    map_each (node, &w->contents) {
        const struct seen_batch *b = &container_of(node, struct known_batch, node)->batch;
        if (b->last >= first && b->base < end) {
            excuse_batch(watch, w, b, why);
        }
    }
}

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

void watch_forgive_replica(struct replica_seen *r)
{
    r->forgiven = true;
    r->forgiven_end = max_i64(r->highest_end, r->durable_end);
}

void watch_note_damage(struct replica_seen *r)
{
    watch_forgive_replica(r);
    r->is_damaged = true;
}

void watch_forgive(struct watch *watch, const struct node *node, unsigned mounts)
{
    for (size_t i = 0; i < watch->n_partitions; i++) {
        struct replica_seen *r = &watch->partitions[i]->replicas[node->id - 1];
        if (may_be_on(r, mounts)) {
            watch_forgive_replica(r);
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
            if ((log != NULL && log_damage(log) != NULL) ||
                (store->recovery.damaged && may_be_on(r, 1u << drive_mount_of(store->path)))) {
                watch_note_damage(r);
            }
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
            if (watch_key(watch, w) != NULL) {
                judge_give_up(watch->history->judge, w->key, w->given_up, w->given_up_end);
                excuse_contents(watch, w, w->given_up, w->given_up_end, EXEMPT_GIVEN_UP);
            }
        }
    }
}

bool watch_is_given_up(const struct watched *w, const struct seen_batch *b)
{
    return excused(EXEMPT_GIVEN_UP, b->base >= w->given_up && b->last < w->given_up_end);
}

/* ---- unclean elections ------------------------------------------------------------------------*/

/* A node may apply several changes in one turn, which hides the sets that a leader came from. */
void watch_unclean_election(struct watch *watch, struct watched *w, const struct node *node)
{
    const struct image_partition *state =
        image_partition(meta_image(node->broker->meta), &w->topic, w->index);
    if (state == NULL || state->epoch <= w->election.epoch || !watch_is_of_newest(watch, node)) {
        return;
    }
    if (watch->allows_loss && watch_key(watch, w) != NULL && state->recovery == IMAGE_RECOVERING &&
        state->leader >= 0 && state->leader_epoch > w->election.leader_epoch &&
        (!w->election.is_recovering || !(w->election.candidates >> state->leader & 1) ||
         state->epoch > w->election.epoch + 1)) {
        struct replica_seen *r = watch_replica_of(watch, w, state->leader);
        note("%s has an unclean election of n%d in epoch %d", w->name, state->leader,
             state->leader_epoch);
        r->elected_first = r->elected_last > 0 ? r->elected_first : w->election.leader_epoch + 1;
        r->elected_last = state->leader_epoch;
        w->seed.is_inexact = true;
    }
    w->election.epoch = state->epoch;
    w->election.leader_epoch = state->leader_epoch;
    w->election.is_recovering = state->recovery == IMAGE_RECOVERING;
    w->election.candidates = 0;
    for (int32_t id = 1; id <= NODES_MAX; id++) {
        if (image_has(state->isr, state->n_isr, id) || image_has(state->elr, state->n_elr, id)) {
            w->election.candidates |= 1u << id;
        }
    }
}

static void record_loss(struct history_key *key, const struct loss *loss)
{
    key->losses = mem_grow(key->losses, &key->cap_losses, key->n_losses + 1, sizeof *loss);
    key->losses[key->n_losses++] = *loss;
}

void watch_add_loss(struct watch *watch, struct watched *w, struct loss loss)
{
    loss.end = w->committed_end;
    if (excused(loss.exemption, loss.first < loss.end)) {
        note("%s loses offsets [%" PRId64 ", %" PRId64 ") of the epochs before %d", w->name,
             loss.first, loss.end, loss.epoch);
    }
    w->committed_end = loss.first;
    w->committed.n = batch_list_find(&w->committed, loss.first);
    for (size_t e = 0; e < w->n_leaders; e++) {
        w->committed_in[e] = min_i64(w->committed_in[e], loss.first);
        loss.deleted = max_i64(loss.deleted, w->deleted_in[e]);
        w->deleted_in[e] = min_i64(w->deleted_in[e], loss.start);
    }
    if (watch_key(watch, w) != NULL) {
        struct history_key *key = watch_key(watch, w);
        loss.deleted = max_i64(loss.deleted, key->deleted);
        key->visible_max = key->delete_asked; /* an earlier history may have returned */
        key->loss_epoch = loss.epoch;
        key->asked_since_loss = key->delete_unsure;
        record_loss(key, &loss);
        judge_truncate(watch->history->judge, w->key, loss.first);
        excuse_contents(watch, w, loss.first, loss.end, EXEMPT_CLIENTS_LOSE);
    }
}

/* Returns the first committed offset that the leader did not have when its epoch began. */
static int64_t leader_diverges_at(const struct watched *w, const struct replica_seen *r,
                                  const struct partition *p)
{
    int64_t end = min_i64(p->epoch_start, w->committed_end);
    for (size_t i = 0; i < w->committed.n && w->committed.items[i].base < end; i++) {
        const struct seen_batch *b = &w->committed.items[i];
        size_t k = batch_list_find(&r->mirror, b->base);
        bool is_seen = k < r->mirror.n && r->mirror.items[k].base <= b->last;
        if (is_seen
                ? r->mirror.items[k].epoch != b->epoch
                : b->base >= log_local_start(p->log) && log_epoch_at(p->log, b->base) != b->epoch) {
            return b->base;
        }
    }
    return end;
}

/* Rule T6: the leader has dropped records that the bucket no longer has. */
static void note_elected_start(struct watch *watch, struct watched *w, const struct log *log)
{
    struct history_key *key = watch_key(watch, w);
    int64_t kept = max_i64(key->delete_asked, image_remote_is_on(&w->range) ? w->range.end : 0);
    if (excused_range(EXEMPT_ELECTED_WHILE_OFF,
                      w->was_off && (log->start > kept || log->first > key->delete_asked), w->name,
                      key->delete_asked, log->start)) {
        key->elected_start = max_i64(key->elected_start, log->start);
        judge_delete(watch->history->judge, w->key, log->start);
    }
}

void watch_unclean_leader(struct watch *watch, struct watched *w, struct replica_seen *r,
                          const struct partition *p)
{
    if (r->elected_last == 0 || p->role != PARTITION_LEADER || p->leader_epoch < r->elected_first) {
        return;
    }
    const struct loss loss = { .exemption = EXEMPT_UNCLEAN_ELECTION,
                               .epoch = p->leader_epoch,
                               .first = leader_diverges_at(w, r, p),
                               .start = log_start_offset(p->log) };
    for (size_t i = batch_list_find(&w->committed, loss.first); i < w->committed.n; i++) {
        batch_list_add(&w->dropped, &w->committed.items[i]);
    }
    watch_add_loss(watch, w, loss);
    note_elected_start(watch, w, p->log);
    w->unclean_epoch = loss.epoch;
    r->elected_first = loss.epoch + 1;
    for (size_t i = 0; i < NODES_MAX; i++) {
        if (w->replicas[i].elected_last <= loss.epoch) {
            w->replicas[i].elected_last = 0;
        }
    }
}

void watch_deposed_leader(struct watch *watch, struct watched *w, struct replica_seen *r,
                          const struct partition *p)
{
    struct history_key *key = watch_key(watch, w);
    if (r->high_watermark < 0) { /* it may itself have won an unclean election */
        record_loss(key, &(struct loss){ .exemption = EXEMPT_UNCLEAN_ELECTION,
                                         .epoch = p->leader_epoch + 1,
                                         .first = leader_diverges_at(w, r, p),
                                         .start = INT64_MAX });
        note_elected_start(watch, w, p->log);
    }
    for (size_t i = 0; i < key->n_losses; i++) {
        struct loss *loss = &key->losses[i];
        if (p->leader_epoch < loss->epoch) {
            loss->end = max_i64(loss->end, p->high_watermark);
            loss->deleted = max_i64(loss->deleted, p->low_watermark);
        }
    }
    for (size_t i = batch_list_find(&r->mirror, r->high_watermark);
         i < r->mirror.n && r->mirror.items[i].last < p->high_watermark; i++) {
        const struct seen_batch *b = &r->mirror.items[i];
        size_t k = batch_list_find(&w->committed, b->base);
        if (excused_range(EXEMPT_UNCLEAN_ELECTION,
                          k == w->committed.n || w->committed.items[k].epoch != b->epoch, w->name,
                          b->base, b->last + 1)) {
            batch_list_add(&w->dropped, b);
            excuse_batch(watch, w, b, EXEMPT_CLIENTS_LOSE);
        }
    }
}

struct search {
    const struct batch_list *wanted;
    bool *found;  /* of each */
    int64_t from; /* stored batches below this offset do not count */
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
    const struct search *search = arg;
    if (batch_last_offset(&found->batch) >= search->from) {
        search_mark(search, found->batch.base_offset, found->batch.leader_epoch);
    }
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

/* Returns true if the replica was removed, and its log has left the running node. */
static bool has_discarded(const struct watched *w, const struct node *node)
{
    bool has_left = node->broker != NULL && !w->has_replica[node->id - 1];
    for (size_t i = 0; has_left && i < node->broker->stores.n; i++) {
        has_left = store_find(node->broker->stores.items[i], &w->topic, w->index) == NULL;
    }
    return has_left;
}

static void search_node(struct search *search, const struct watched *w, const struct node *node)
{
    const struct replica_seen *r = &w->replicas[node->id - 1];
    const struct batch_list *mirror = &r->mirror;
    size_t first = has_discarded(w, node) ? mirror->n : batch_list_find(mirror, r->local_start);
    for (size_t i = first; i < mirror->n; i++) {
        search_mark(search, mirror->items[i].base, mirror->items[i].epoch);
    }
    for (unsigned mount = 0; mount < DRIVE_MOUNTS; mount++) {
        const struct inode *data = drive_find(&node->machine.drive, drive_dir(mount));
        for (size_t i = 0; data != NULL && i < data->names.n; i++) {
            const struct name *dir = &data->names.items[i];
            if (is_dir_of(w, dir->text)) {
                search->from = strcmp(dir->text, w->name) == 0 ? r->local_start : 0;
                each_stored_batch(dir, search_stored, search);
            } else if (strcmp(dir->text, "journal") == 0 && is_offline(node, mount)) {
                each_journalled_batch(dir, search_journalled, search);
            }
        }
    }
}

/* Each committed batch is deleted, in the bucket, in a log, in a stray (rule 25), or in the
 * journal of a directory that is offline. */
static void check_kept(const struct watch *watch, const struct watched *w,
                       const struct batch_list *wanted)
{
    struct search search = { wanted, mem_zalloc_array(wanted->n, sizeof(bool)), 0 };
    int64_t from = watch_key(watch, w)->delete_asked;
    for (unsigned i = 0; i < watch->n_nodes; i++) {
        search_node(&search, w, &watch->nodes[i]);
    }
    for (size_t i = 0; i < wanted->n && !world->failed; i++) {
        const struct seen_batch *b = &wanted->items[i];
        if (b->base >= from && !search.found[i] && !watch_range_lists(w, b->base)) {
            world_fail("kept: no disk has offset %" PRId64 " of %s, committed in epoch %" PRId32,
                       b->base, w->name, b->epoch);
        }
    }
    free(search.found);
}

void watch_dropped_are_kept(const struct watch *watch, const struct watched *w)
{
    if (watch->allows_loss && watch_key(watch, w) != NULL && watch_key(watch, w)->n_losses > 0) {
        check_kept(watch, w, &w->committed);
        check_kept(watch, w, &w->dropped);
    }
}

/* ---- deletions --------------------------------------------------------------------------------*/

/* The judge of histories lets any deleted record come again. The leader that appended it knows
 * better. */
static void check_repeat(struct watch *watch, const struct watched *w, const struct seen_batch *b)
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
        excuse_batch(watch, w, b, EXEMPT_PRODUCERS_DELETED);
    }
}

void watch_commit_batch(struct watch *watch, struct watched *w, const struct seen_batch *b)
{
    const struct history_key *key = watch_key(watch, w);
    struct excused_batch *entry = key != NULL ? history_find_excused(key, b->base, b->epoch) : NULL;
    if (entry != NULL && entry->exemption == EXEMPT_CLIENTS_LOSE) {
        entry->is_gone = false; /* a later unclean election has brought it back */
    }
    check_repeat(watch, w, b);
    batch_list_add(&w->committed, b);
}
