/* Unsafe recovery from one surviving voter (chronik/meta/unsafe_recovery.h).
 *
 * All of the survivor's entries count as committed, and become a snapshot that names it as the
 * group's only server. At its next start it leads without an election. The other nodes are not in
 * its set: they become observers, and are promoted again like new servers.
 *
 * What can go wrong: the lost voters had newer entries, and other nodes have acted on them. So
 *
 *   - leader epochs and producer ids that may have been in use are skipped; otherwise diverged
 *     logs could not be told apart, and new records would be taken for duplicates
 *   - no in-sync set is trusted: all partitions become undecided (chronik/meta/image.h)
 *   - every broker has to register again and report its directory, so that topics unknown here
 *     are adopted instead of being removed as deleted */
#include "internal.h"

#include "meta/image/internal.h"

#include <chronik/io/file.h>
#include <chronik/meta/features.h>
#include <chronik/meta/unsafe_recovery.h>

#include <errno.h>
#include <inttypes.h>

/* Keeps two survivors from choosing the same lineage, if both are made the only voter. */
enum { LINEAGES_APART = 1000 };

/* Takes ownership of the message. */
static int unsafe_recovery_fail(struct unsafe_recovery *s, int error, char *message)
{
    free(s->message);
    s->message = message;
    s->error = error;
    return error;
}

/* ---- the store --------------------------------------------------------------------------------*/

static void unsafe_recovery_opened(void *arg, int error, const char *message)
{
    struct unsafe_recovery *s = arg;
    s->opened = true;
    if (error != 0) {
        unsafe_recovery_fail(s, error, mem_strdup(message));
    }
    loop_stop(s->loop);
}

static void unsafe_recovery_written(void *arg, uint64_t ticket)
{
    struct unsafe_recovery *s = arg;
    s->written = ticket;
    loop_stop(s->loop);
}

static void unsafe_recovery_failed(void *arg, int error, const char *message)
{
    struct unsafe_recovery *s = arg;
    unsafe_recovery_fail(s, error, mem_strdup(message));
    loop_stop(s->loop);
}

static void unsafe_recovery_closed(void *arg)
{
    struct unsafe_recovery *s = arg;
    s->closed = true;
    loop_stop(s->loop);
}

static const struct raft_store_events UNSAFE_RECOVERY_EVENTS = {
    .opened = unsafe_recovery_opened,
    .written = unsafe_recovery_written,
    .failed = unsafe_recovery_failed,
};

/* ---- reading the replica ----------------------------------------------------------------------*/

static int note_state(struct unsafe_recovery *s)
{
    const struct raft_disk_state *disk = &raft_store_state(s->store)->disk;
    s->promised = disk->term;
    if (disk->n_items > 0) {
        s->index = disk->first + disk->n_items - 1;
        s->term = disk->items[disk->n_items - 1].term;
    } else if (disk->snapshot != NULL) {
        s->index = disk->snapshot->index;
        s->term = disk->snapshot->term;
    }

    struct raft_member members[RAFT_MEMBERS_MAX];
    s->n_members = raft_disk_members(disk, members);
    for (size_t i = 0; i < s->n_members; i++) {
        s->members[i] =
            (struct unsafe_recovery_member){ .node_id = node_of_raft_id(members[i].id),
                                             .votes = members[i].role == RAFT_MEMBER_VOTER };
        s->self = members[i].id == s->id ? members[i] : s->self;
    }
    if (s->n_members == 0) {
        return unsafe_recovery_fail(
            s, -ENOENT,
            mem_strdup("this node has no copy of the metadata to recover from: use another node, "
                       "or, if no voter is left, see "
                       "docs/operate/troubleshooting.md"));
    }
    if (s->self.id == 0) {
        return unsafe_recovery_fail(s, -EINVAL,
                                    mem_strdup("this node was no longer a voter, and its copy of "
                                               "the metadata is stale: use another node"));
    }
    return 0;
}

int unsafe_recovery_open(struct unsafe_recovery *s, const char *raft_dir, int32_t node_id)
{
    *s = (struct unsafe_recovery){ 0 };
    uint32_t number = meta_replica_find(raft_dir);
    char *dir = meta_replica_path(raft_dir, number), *vote = mem_sprintf("%s/vote", dir);
    bool there = file_exists(vote);
    free(vote);
    if (!there) {
        free(dir);
        return unsafe_recovery_fail(
            s, -ENOENT,
            mem_sprintf("%s holds no copy of the metadata: take another node", raft_dir));
    }
    int error = loop_new(LOOP_THREADS, &s->loop);
    if (error != 0) {
        free(dir);
        return unsafe_recovery_fail(s, error,
                                    mem_sprintf("cannot read %s: %s", raft_dir, strerror(-error)));
    }
    s->id = raft_id_of(node_id, number);
    s->store = raft_store_open(s->loop, dir, meta_replica_owner(node_id, number),
                               &UNSAFE_RECOVERY_EVENTS, s);
    free(dir);
    while (!s->opened) {
        loop_run(s->loop);
    }
    return s->error != 0 ? s->error : note_state(s);
}

/* ---- the new lineage --------------------------------------------------------------------------*/

static void unsafe_recovery_applied(void *arg, const struct command_id *id,
                                    struct apply_result result)
{
    (void)arg, (void)id, (void)result;
}

/* Returns the image with all local entries applied; NULL after recording a failure. */
static struct image *unsafe_recovery_image(struct unsafe_recovery *s)
{
    const struct raft_disk_state *disk = &raft_store_state(s->store)->disk;
    struct image *image = NULL;
    int error = 0;
    if (disk->snapshot != NULL) {
        error = image_decode(disk->snapshot->data, &image);
    } else {
        image = image_new();
    }
    for (size_t i = 0; i < disk->n_items && error == 0; i++) {
        const struct raft_item *item = &disk->items[i];
        if (item->kind == RAFT_ENTRY_COMMAND && disk->first + i > image_index(image)) {
            error = image_apply(image, disk->first + i, item->data, unsafe_recovery_applied, NULL);
        }
    }
    if (error != 0) {
        image_free(image);
        unsafe_recovery_fail(
            s, error,
            mem_strdup("the metadata here cannot be understood: use the release of "
                       "chronikd that this node ran last"));
        return NULL;
    }
    return image;
}

/* Gives the broker an epoch and an incarnation that no process has. */
static void end_registration(const struct image *image, struct broker_entry *entry)
{
    struct image_broker *b = &entry->broker;
    b->epoch = (int64_t)image->index;
    b->incarnation = UUID_ZERO;
    b->fenced = true;
    b->impairment = 0;
    b->stopping = false;
    entry->open = 0;
    entry->n_results = 0;
    for (unsigned i = 0; i < b->n_directories; i++) {
        b->directories[i].known = false;
    }
}

static void skip_unknown_history(struct image *image)
{
    image_skip_producer_ids(image);
    for (size_t t = 0; t < image->n_topics; t++) {
        for (int32_t i = 0; i < image->topics[t]->n_partitions; i++) {
            image_forget_leader(image, &image->topics[t]->partitions[i]);
        }
    }
    for (size_t i = 0; i < image->n_brokers; i++) {
        end_registration(image, image->brokers[i]);
    }
}

/* The event is part of the snapshot, so no crash can separate it from the recovery. The node's
 * settings are unknown here, so a disabled trail gets the event too. */
static void unsafe_recovery_audit(const struct unsafe_recovery *s, struct image *image)
{
    struct arena arena = { 0 };
    struct buf encoded = { 0 };
    struct trail_event event = { .time_ms = loop_wall_ms(s->loop),
                                 .count = 1,
                                 .node = node_of_raft_id(s->id),
                                 .ring = TRAIL_ADMIN,
                                 .kind = TRAIL_CHANGE };
    event.fields[TRAIL_ACTION] = text_of("recover_voters");
    event.fields[TRAIL_RESOURCE_TYPE] = text_of("broker");
    event.fields[TRAIL_RESOURCE] = arena_printf(&arena, "%" PRId32, event.node);
    event.fields[TRAIL_DETAIL] =
        arena_printf(&arena, "last_term=%" PRIu64 " last_index=%" PRIu64, s->term, s->index);
    event.fields[TRAIL_OUTCOME] = text_of("OK");
    trail_encode(&event, &encoded);
    bool is_valid = trail_append(&image->trail, buf_bytes(&encoded));
    check(is_valid);
    buf_release(&encoded);
    arena_release(&arena);
}

int unsafe_recovery_force(struct unsafe_recovery *s, uint64_t *ret_term)
{
    enum { VOTE = 1, STATE };
    const struct uuid *directory = &raft_store_state(s->store)->identity.directory;
    uint64_t apart = hash_bytes(0, directory->bytes, sizeof directory->bytes) % LINEAGES_APART;
    uint64_t rounds = lineage_of(s->promised) / LINEAGES_APART + 1, index = s->index + 1;
    uint64_t term = (rounds * LINEAGES_APART + apart) << 32 | 1;
    struct buf members = { 0 }, state = { 0 };
    struct image *image = unsafe_recovery_image(s);
    if (image == NULL) {
        return s->error;
    }
    image_apply(image, index, bytes_of(NULL, 0), unsafe_recovery_applied, NULL);
    skip_unknown_history(image);
    if (image_level(image) >= LEVEL_OF_TEAMS) {
        unsafe_recovery_audit(s, image);
    }
    image_encode(image, &state);
    image_free(image);
    s->self.role = RAFT_MEMBER_VOTER;
    raft_node_bootstrap(&s->self, 1, &members);
    const struct raft_image snapshot = { .index = index,
                                         .term = term,
                                         .members_index = index,
                                         .members = buf_bytes(&members),
                                         .data = buf_bytes(&state) };
    raft_store_save_vote(s->store, VOTE, term, s->id);
    raft_store_write_snapshot(s->store, STATE, &snapshot, index + 1, true);
    while (s->written != STATE && s->error == 0) {
        loop_run(s->loop);
    }
    buf_release(&members);
    buf_release(&state);
    if (s->error == 0) {
        *ret_term = term;
    }
    return s->error;
}

void unsafe_recovery_close(struct unsafe_recovery *s)
{
    if (s->store != NULL && s->error == 0) {
        raft_store_close(s->store, unsafe_recovery_closed, s);
        while (!s->closed) {
            loop_run(s->loop);
        }
    }
    if (s->store != NULL) {
        raft_store_free(s->store);
    }
    loop_free(s->loop);
    free(s->message);
}
