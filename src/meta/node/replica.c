/* This node's Raft replica and its directory.
 *
 *   RAFT/                  of a founder of the cluster
 *   RAFT/replica-1a2b3c4d  of a node that joined or has lost its first replica; empty until the
 *                          controller adds it to the group (voters.c)
 *
 * A job reads the directory. A founder's new directory gets a vote and the entry that names the
 * first voters. A sole voter starts with a new term and a vote for itself, made durable before the
 * replica runs (L6 in docs/decisions/raft.md). The running replica requests writes, which the store
 * performs, and delivers committed entries. Entries that this node has already received as an
 * observer are skipped: the image may be ahead of the replica, but never behind.
 *
 * What can go wrong: a write fails, or the replica is inconsistent. Both end the process, since a
 * node must not serve from metadata that it cannot trust. */
#include "internal.h"

#include <chronik/io/token.h>
#include <chronik/meta/history.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* ---- callbacks of the replica -----------------------------------------------------------------*/

static void on_save_vote(void *host, uint64_t ticket, uint64_t term, uint64_t vote)
{
    struct meta *meta = host;
    raft_store_save_vote(meta->replica.store, ticket, term, vote);
}

static void on_write_log(void *host, uint64_t ticket, uint64_t first, const struct raft_item *items,
                         size_t n)
{
    struct meta *meta = host;
    raft_store_write_log(meta->replica.store, ticket, first, items, n);
}

static void on_write_snapshot(void *host, uint64_t ticket, const struct raft_image *snapshot,
                              uint64_t keep_from, bool install)
{
    struct meta *meta = host;
    meta->controller.snapshot_and_log_bytes = snapshot->data.len + meta->replica.later_bytes;
    diag_debug(meta->diag, DIAG_RAFT, "snapshot %s index=%" PRIu64 " bytes=%zu",
               install ? "from the controller" : "taken", snapshot->index, snapshot->data.len);
    if (install && snapshot->data.len > meta->step_bytes) {
        meta->replica.received = blob_ref(snapshot->blob);
        meta->replica.received_ticket = ticket;
    }
    raft_store_write_snapshot(meta->replica.store, ticket, snapshot, keep_from, install);
}

static void on_send(void *host, uint64_t peer, struct chain *frame)
{
    meta_send_raft(host, peer, frame);
}

static void on_apply(void *host, uint64_t index, const struct raft_item *item)
{
    struct meta *meta = host;
    meta->controller.snapshot_and_log_bytes += item->data.len;
    meta->replica.later_bytes += item->data.len;
    if (index > image_index(meta->image)) {
        meta_apply(host, index, item->kind == RAFT_ENTRY_COMMAND ? item->data : bytes_of(NULL, 0));
    }
}

/* A sole voter applies its whole log while the replica opens. */
static bool on_may_apply(void *host)
{
    struct meta *meta = host;
    return meta->replica.node == NULL || !timer_is_set(&meta->pause);
}

static void replica_snapshot_encoded(struct meta *meta, struct buf *state)
{
    raft_node_snapshot_taken(meta->replica.node, state);
}

/* The image may be ahead of the replica; that is safe, since its extra entries are committed
 * too. */
static bool on_take_snapshot(void *host, struct buf *to)
{
    struct meta *meta = host;
    meta->replica.later_bytes = 0;
    return snapshot_encode(&meta->replica.encoding, meta, replica_snapshot_encoded, to);
}

static void on_restore(void *host, const struct raft_image *snapshot)
{
    struct meta *meta = host;
    meta->controller.snapshot_and_log_bytes = snapshot->data.len;
    struct image *decoded = meta->replica.decoded;
    meta->replica.decoded = NULL;
    if (snapshot->index > image_index(meta->image)) {
        meta_restore(host, snapshot->index, snapshot->data, decoded);
    } else {
        image_free(decoded);
    }
}

static void on_role_changed(void *host, const struct raft_role *role)
{
    struct meta *meta = host;
    if (meta->votes && meta->replica.state != REPLICA_DISMISSED) {
        meta->role_changed = true;
        meta->role = *role;
    }
}

static const struct raft_host HOST = {
    .save_vote = on_save_vote,
    .write_log = on_write_log,
    .write_snapshot = on_write_snapshot,
    .send = on_send,
    .apply = on_apply,
    .restore = on_restore,
    .take_snapshot = on_take_snapshot,
    .role_changed = on_role_changed,
    .may_apply = on_may_apply,
};

/* ---- the survey -------------------------------------------------------------------------------*/

struct replica_token {
    struct raft_promises promises;
    uint64_t path_hash;  /* of the directory that has used the token first; 0: unknown */
    uint64_t last_run;   /* see meta_last_run() */
    uint64_t last_place; /* see meta_last_place() */
};

_Static_assert(sizeof(struct replica_token) <= TOKEN_BYTES, "the promises fit into a token");

/* A snapshot that runs beside its original has the same id at another path. With a shared token,
 * each of the two would take the other's progress for a rollback of its own disk. */
static struct raft_promises *replica_find_token(struct uuid name, const char *path)
{
    uint64_t hash = hash_bytes(0, path, strlen(path)) | 1;
    struct replica_token *token = token_map(&name);
    if (token != NULL && token->path_hash != 0 && token->path_hash != hash) {
        token_unmap(token);
        store_be64(name.bytes, load_be64(name.bytes) ^ hash);
        token = token_map(&name);
    }
    if (token == NULL) {
        return NULL;
    }
    token->path_hash = hash;
    return &token->promises;
}

/* A sole voter keeps no token mapped, so the caller gets a mapping of its own. */
static struct replica_token *replica_borrow_token(const struct meta *meta)
{
    if (meta->replica.store == NULL || !raft_store_is_open(meta->replica.store)) {
        return NULL;
    }
    struct raft_promises *promises =
        replica_find_token(raft_store_state(meta->replica.store)->identity.directory, meta->dir);
    return promises != NULL ? container_of(promises, struct replica_token, promises) : NULL;
}

uint64_t meta_last_run(const struct meta *meta)
{
    struct replica_token *token = replica_borrow_token(meta);
    uint64_t run = token != NULL ? token->last_run : 0;
    token_unmap(token);
    return run;
}

void meta_save_run(const struct meta *meta, uint64_t run)
{
    struct replica_token *token = replica_borrow_token(meta);
    if (token != NULL) {
        token->last_run = run;
    }
    token_unmap(token);
}

uint64_t meta_last_place(const struct meta *meta)
{
    struct replica_token *token = replica_borrow_token(meta);
    uint64_t place = token != NULL ? token->last_place : 0;
    token_unmap(token);
    return place;
}

void meta_save_place(const struct meta *meta, uint64_t place)
{
    struct replica_token *token = replica_borrow_token(meta);
    if (token != NULL) {
        token->last_place = place;
    }
    token_unmap(token);
}

static void replica_map_token(struct meta *meta)
{
    struct meta_replica *r = &meta->replica;
    r->has_sought_token = true;
    r->config.token = replica_find_token(raft_store_state(r->store)->identity.directory, meta->dir);
    if (r->config.token == NULL) {
        diag_info(meta->diag, DIAG_RAFT,
                  "every restart of this voter counts as a reboot (chronik.voter.start.wait.ms): "
                  "to avoid that, provide a writable tmpfs as $RUNTIME_DIRECTORY or /dev/shm");
    }
}

static void replica_close_node(struct meta_replica *r)
{
    timer_cancel(&r->tick);
    raft_node_close(r->node);
    token_unmap(r->config.token);
    r->node = NULL;
    r->config.token = NULL;
    r->has_sought_token = r->had_cluster = false;
}

static void replica_name_awaited(const struct meta *meta, struct buf *to)
{
    uint64_t ids[RAFT_MEMBERS_MAX];
    size_t n = raft_node_awaited(meta->replica.node, ids);
    buf_printf(to, n > 1 ? "nodes" : "node");
    for (size_t i = 0; i < n; i++) {
        buf_printf(to, "%s %" PRId32, i > 0 ? "," : "", node_of_raft_id(ids[i]));
    }
}

void meta_explain_survey(const struct meta *meta, struct buf *to)
{
    if (meta->replica.node != NULL && meta->replica.surveys) {
        buf_printf(to, ". After a reboot or a restore, this voter waits for ");
        replica_name_awaited(meta, to);
        if (raft_node_is_rolled_back(meta->replica.node)) {
            buf_printf(to, " without a time limit, because its disk is an older copy");
            return;
        }
        buf_printf(to,
                   " to confirm that its disk is current (chronik.voter.start.wait.ms=%" PRIu64 ")",
                   meta->replica.config.accepts_rollback ? 0 : meta->replica.config.survey_ms);
    }
}

static void replica_log_survey(struct meta *meta)
{
    enum raft_survey_state state = raft_node_survey(meta->replica.node);
    struct buf awaited = { 0 };
    meta->replica.surveys = raft_survey_runs(state);
    if (state == RAFT_SURVEY_EXPIRED) {
        replica_name_awaited(meta, &awaited);
        diag_warn(meta->diag, DIAG_RAFT,
                  "chronik.voter.start.wait.ms has run out: this voter trusts its disk without "
                  "%.*s. If the disk is an older copy, acknowledged records can be lost: in that "
                  "case stop this node until all other voters run",
                  (int)awaited.len, (char *)awaited.data);
        buf_release(&awaited);
    } else if (state == RAFT_SURVEY_UNSUPPORTED) {
        diag_info(meta->diag, DIAG_RAFT,
                  "this voter trusts its disk, because another voter runs an older release");
    } else if (state == RAFT_SURVEY_DONE) {
        diag_info(meta->diag, DIAG_RAFT, "the other voters confirm that the Raft log is current");
    }
}

/* ---- ticks ------------------------------------------------------------------------------------*/

void meta_after_raft(struct meta *meta, int error)
{
    if (error != 0 && error != -EAGAIN && error != -EINVAL && error != -EBADMSG) {
        meta_fail(meta, error, raft_node_fault(meta->replica.node));
    }
    if (meta_runs(meta) && meta->replica.node != NULL) {
        if (!meta->replica.has_sought_token && meta->peers.n > 1) { /* a single node has grown */
            replica_map_token(meta);
            raft_node_set_token(meta->replica.node, meta->replica.config.token);
        }
        if (meta->replica.surveys) {
            replica_log_survey(meta);
        }
        uint64_t at_ms = raft_node_deadline(meta->replica.node);
        if (at_ms == UINT64_MAX || meta_replica_is_empty(meta)) {
            timer_cancel(&meta->replica.tick);
        } else {
            timer_set_at(&meta->replica.tick, at_ms * NS_PER_MS);
        }

        loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
    }
}

static void replica_ticked(struct timer *timer)
{
    struct meta *meta = container_of(timer, struct meta, replica.tick);
    if (meta_runs(meta)) {
        meta_after_raft(meta, raft_node_tick(meta->replica.node, meta_now_ms(meta)));
    }
}

/* ---- starting ---------------------------------------------------------------------------------*/

bool meta_replica_is_empty(const struct meta *meta)
{
    return raft_node_last(meta->replica.node) == 0 &&
           raft_node_snapshot_index(meta->replica.node) == 0;
}

void meta_expect_index(struct meta *meta, int64_t index, bool accepts_loss)
{
    check(meta->replica.node == NULL);
    meta->replica.accepts_loss = accepts_loss;
    meta->replica.config.known_index = (uint64_t)index;
}

bool meta_is_older_copy(const struct meta *meta)
{
    return meta->replica.node != NULL &&
           raft_node_last(meta->replica.node) < meta->replica.config.known_index;
}

bool meta_waits_after_rollback(const struct meta *meta)
{
    return meta->replica.node != NULL && meta->replica.surveys &&
           raft_node_is_rolled_back(meta->replica.node);
}

void meta_skip_survey(struct meta *meta)
{
    check(meta->replica.node == NULL);
    meta->replica.skips_survey = true;
}

void meta_last_entry(const struct meta *meta, uint64_t *ret_term, uint64_t *ret_index)
{
    const struct raft_node *node = meta->replica.node;
    bool counts = node != NULL && meta->votes && meta_group(meta).has_cluster;
    *ret_index = counts ? raft_node_last(node) : 0;
    *ret_term = *ret_index > 0 ? raft_node_term_of(node, *ret_index) : 0;
}

static void note_directory(void *arg, int32_t broker, const struct uuid *raft_directory,
                           const struct uuid *log_directory)
{
    struct meta *meta = arg;
    struct meta_peer *peer = meta_peer(meta, broker);
    if (peer == NULL) {
        peer = meta_add_peer(meta, broker, false);
    }
    meta->replica.had_cluster = true;
    peer->raft_directory = *raft_directory;
    peer->log_directory = *log_directory;
}

/* Builds the bootstrap entry of a new group. It has ids only: it must be identical on all members,
 * which may know each other under different addresses. */
static void make_first_entry(struct meta *meta)
{
    struct raft_member members[META_VOTERS_MAX];
    char names[META_VOTERS_MAX][12];
    size_t n = 0;
    for (size_t i = 0; i < meta->peers.n; i++) {
        if (meta->peers.items[i]->votes) {
            snprintf(names[n], sizeof names[n], "%" PRId32, meta->peers.items[i]->id);
            members[n] = (struct raft_member){ .id = raft_id_of(meta->peers.items[i]->id,
                                                                RAFT_FIRST_REPLICA),
                                               .address = names[n],
                                               .role = RAFT_MEMBER_VOTER };
            n++;
        }
    }
    raft_node_bootstrap(members, n, &meta->replica.first_entry);
    meta->replica.first_item = (struct raft_item){ .term = 1,
                                                   .kind = RAFT_ENTRY_MEMBERS,
                                                   .data = buf_bytes(&meta->replica.first_entry) };
}

/* Entries after the snapshot are applied only when a leader confirms their commit. But a node that
 * has lost its directory must not take part in electing that leader, so the registered directories
 * are read from the entries now. The first registration forms the cluster. */
static void replica_read_registrations(struct meta *meta, const struct raft_disk_state *disk)
{
    meta->replica.had_cluster = disk->snapshot != NULL;
    for (size_t i = 0; i < disk->n_items; i++) {
        if (disk->items[i].kind == RAFT_ENTRY_COMMAND) {
            image_registrations(disk->items[i].data, note_directory, meta);
        }
    }
}

/* Until a cluster has formed, the settings determine the voters. The log has nothing to lose then,
 * and the term and the vote are kept. Afterwards, only the log counts. */
static bool replica_begins_group(struct meta *meta, const struct raft_disk_state *disk)
{
    if (replica_of_raft_id(meta->replica.config.id) != RAFT_FIRST_REPLICA ||
        meta->replica.had_cluster) {
        return false;
    }
    make_first_entry(meta);
    return disk->n_items == 0 || !bytes_equal(disk->items[0].data, meta->replica.first_item.data);
}

static void replica_run(struct meta *meta)
{
    uint64_t seed;
    loop_random(meta->loop, &seed, sizeof seed);
    meta->replica.config.seed = seed;
    int error = raft_node_open(&meta->replica.config, &HOST, meta, &meta->replica.disk,
                               meta_now_ms(meta), &meta->replica.node);
    raft_store_release_state(meta->replica.store);
    if (error != 0) {
        meta_fail(meta, error,
                  "the Raft directory holds an invalid state: this is a bug in "
                  "chronikd, please report it");
        return;
    }
    meta->replica.state = REPLICA_RUNNING;
    meta->replica.surveys = raft_survey_runs(raft_node_survey(meta->replica.node));
    if (!meta_runs(meta)) {
        diag_info(meta->diag, DIAG_ELECTOR, "active: elects while this node is the controller");
        meta_run(meta);
    }
    meta_after_raft(meta, 0);
}

/* Stops waiting for entries that an older copy lacks, and skips the terms that they may have. A
 * voter that returns with them would take new entries of the same term for its own. Returns true if
 * the term has changed. */
static bool replica_give_up_entries(struct meta *meta)
{
    enum { TERMS_LOST_MAX = 10000 };
    struct raft_disk_state *disk = &meta->replica.disk;
    uint64_t last = max_u64(disk->n_items > 0 ? disk->first + disk->n_items - 1 : 0,
                            disk->snapshot != NULL ? disk->snapshot->index : 0);
    bool is_older = last < meta->replica.config.known_index;
    meta->replica.config.known_index = 0;
    if (!is_older || lineage_of(disk->term + TERMS_LOST_MAX) != lineage_of(disk->term)) {
        return false;
    }
    disk->term += TERMS_LOST_MAX;
    disk->vote = 0;
    return true;
}

/* If the operator has ended the wait, the running voters still get time to report, because only a
 * survey can tell whether terms have to be skipped. */
static void replica_configure_survey(struct meta *meta, bool has_promises)
{
    enum { SHORT_SURVEY_MS = 200, UNREPORTED_TERMS = 1000 };
    struct raft_node_config *config = &meta->replica.config;
    struct config_layers layers = { .file = meta->controller.file };
    uint64_t wait_ms = (uint64_t)config_number(&layers, SETTING_CHRONIK_VOTER_START_WAIT_MS);
    config->accepts_rollback = wait_ms == 0 || meta->replica.skips_survey;
    config->survey_ms = !has_promises ? 0 : config->accepts_rollback ? SHORT_SURVEY_MS : wait_ms;
    config->unreported_terms = UNREPORTED_TERMS;
}

/* Writes what must be durable before the replica may run. */
static void replica_start(struct meta *meta)
{
    const struct raft_disk_state *found = &raft_store_state(meta->replica.store)->disk;
    replica_read_registrations(meta, found);
    bool founds = replica_begins_group(meta, found);
    bool fresh = founds || (found->snapshot == NULL && found->n_items == 0);
    bool first = replica_of_raft_id(meta->replica.config.id) == RAFT_FIRST_REPLICA;
    meta->replica.disk = *found;
    if (fresh || !first) { /* the stamps may be of an observer's image, or of other metadata */
        meta->replica.config.known_index = 0;
    }
    if (founds) {
        meta->replica.disk.term = max_u64(found->term, 1);
        meta->replica.disk.first = 1;
        meta->replica.disk.items = &meta->replica.first_item;
        meta->replica.disk.n_items = 1;
    }
    bool has_skipped = meta->replica.accepts_loss && replica_give_up_entries(meta);
    bool sole = raft_node_is_sole_voter(&meta->replica.disk, meta->replica.config.id);
    if (sole) {
        meta->replica.disk.term++;
        meta->replica.disk.vote = meta->replica.config.id;
    } else {
        replica_map_token(meta);
    }

    /* A new replica has promised nothing, and --accept-loss has given up the promises. */
    replica_configure_survey(meta, !fresh && !has_skipped);
    if (!sole && !fresh && !has_skipped) {
        replica_run(meta);
        return;
    }
    meta->replica.state = REPLICA_STARTING;
    raft_store_save_vote(meta->replica.store, 1, meta->replica.disk.term, meta->replica.disk.vote);
    meta->replica.starting_ticket = 1;
    if (founds) {
        raft_store_write_log(meta->replica.store, 2, 1, &meta->replica.first_item, 1);
        meta->replica.starting_ticket = 2;
    }
}

static void replica_stored_decoded(struct meta *meta, struct bytes state, struct image *image)
{
    (void)state;
    meta->replica.decoded = image;
    replica_start(meta);
}

static void replica_store_opened(void *arg, int error, const char *message)
{
    struct meta *meta = arg;
    if (meta->state == META_CLOSING) {
        return;
    }
    if (error != 0) {
        meta_fail(meta, error, message);
    } else {
        const struct raft_store_state *state = raft_store_state(meta->replica.store);
        if (state->repaired > 0) {
            diag_warn(meta->diag, DIAG_RAFT,
                      "repaired damaged copies in the Raft directory, the disk may be failing "
                      "dir=%s copies=%" PRIu64,
                      meta->replica.dir, state->repaired);
        }
        const struct raft_image *snapshot = state->disk.snapshot;
        if (snapshot != NULL && snapshot->data.len > meta->step_bytes) {
            snapshot_decode(&meta->replica.decoding, meta, snapshot->blob, replica_stored_decoded);
        } else {
            replica_start(meta);
        }
    }
}

static void store_written(void *arg, uint64_t ticket);

static void replica_received_decoded(struct meta *meta, struct bytes state, struct image *image)
{
    (void)state;
    meta->replica.decoded = image;
    store_written(meta, meta->replica.received_ticket);
}

static void store_written(void *arg, uint64_t ticket)
{
    struct meta *meta = arg;
    bool alive = meta->state != META_FAILED && meta->state != META_CLOSING;
    if (meta->replica.received != NULL && ticket == meta->replica.received_ticket) {
        snapshot_decode(&meta->replica.decoding, meta, meta->replica.received,
                        replica_received_decoded);
        blob_unref(meta->replica.received);
        meta->replica.received = NULL;
    } else if (alive && meta->replica.state == REPLICA_STARTING &&
               ticket == meta->replica.starting_ticket) {
        replica_run(meta);
    } else if (meta_runs(meta) && meta->replica.state == REPLICA_RUNNING) {
        meta_after_raft(meta, raft_node_written(meta->replica.node, meta_now_ms(meta), ticket));
    }
}

static void store_failed(void *arg, int error, const char *message)
{
    meta_fail(arg, error, message);
}

static const struct raft_store_events REPLICA_EVENTS = {
    .opened = replica_store_opened,
    .written = store_written,
    .failed = store_failed,
};

/* ---- opening and closing ----------------------------------------------------------------------*/

#define REPLICA_NAME "replica-"

uint32_t meta_replica_find(const char *raft_dir)
{
    struct dir_entry *entries;
    size_t n;
    uint32_t number = RAFT_FIRST_REPLICA;
    if (raft_dir == NULL || dir_list(raft_dir, &entries, &n) != 0) {
        return number;
    }
    for (size_t i = 0; i < n; i++) {
        if (strncmp(entries[i].name, REPLICA_NAME, strlen(REPLICA_NAME)) == 0) {
            number = (uint32_t)strtoul(entries[i].name + strlen(REPLICA_NAME), NULL, 16);
        }
    }
    dir_list_free(entries, n);
    return number;
}

bool meta_may_have_vote(const char *raft_dir)
{
    uint32_t number = meta_replica_find(raft_dir);
    if (number == RAFT_FIRST_REPLICA) {
        return false;
    }
    char *path = meta_replica_path(raft_dir, number);
    bool has_entries = !raft_store_is_empty(path); /* a node catches up before its promotion */
    free(path);
    return has_entries;
}

char *meta_replica_path(const char *raft_dir, uint32_t number)
{
    return number == RAFT_FIRST_REPLICA
               ? mem_strdup(raft_dir)
               : mem_sprintf("%s/" REPLICA_NAME "%08" PRIx32, raft_dir, number);
}

uint64_t meta_replica_owner(int32_t node, uint32_t number)
{
    return number == RAFT_FIRST_REPLICA ? (uint64_t)node : raft_id_of(node, number);
}

void meta_replica_open(struct meta *meta, uint32_t number)
{
    free(meta->replica.dir);
    meta->replica.dir = meta_replica_path(meta->dir, number);
    meta->replica.config.id = raft_id_of(meta->node_id, number);
    meta->replica.state = REPLICA_OPENING;
    timer_init(&meta->replica.tick, meta->loop, replica_ticked);
    meta->replica.store =
        raft_store_open(meta->loop, meta->replica.dir, meta_replica_owner(meta->node_id, number),
                        &REPLICA_EVENTS, meta);
}

static void remove_all_but_vote(const char *dir)
{
    struct dir_entry *entries;
    size_t n;
    if (dir_list(dir, &entries, &n) != 0) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (!entries[i].is_dir && strcmp(entries[i].name, "vote") != 0) {
            char *path = mem_sprintf("%s/%s", dir, entries[i].name);
            file_remove(path);
            free(path);
        }
    }
    dir_list_free(entries, n);
}

/* The first replica's directory may contain later replicas, and must keep a mark that this node
 * founds no group. In a later replica's directory the vote is removed last, in a way that survives
 * a power failure, because a log without a vote counts as damage. */
static void remove_replica(struct job *job)
{
    struct meta *meta = container_of(job, struct meta, replica.removal);
    if (replica_of_raft_id(meta->replica.config.id) != RAFT_FIRST_REPLICA) {
        remove_all_but_vote(meta->replica.dir);
        if (dir_sync(meta->replica.dir) == 0) {
            dir_remove_all(meta->replica.dir);
        }
    } else if (raft_store_forbid(meta->dir) == 0) {
        /* Leftovers are harmless: the broker has recorded that this node is an observer. */
        remove_all_but_vote(meta->dir);
    }
}

static void replica_removed(struct job *job)
{
    struct meta *meta = container_of(job, struct meta, replica.removal);
    meta->replica.state = REPLICA_NONE;
    if (meta->state == META_CLOSING) {
        meta_finish_close(meta);
    } else {
        loop_defer(meta->loop, LOOP_ADVANCE, &meta->work);
    }
}

static void dismissed_store_closed(void *arg)
{
    struct meta *meta = arg;
    raft_store_free(meta->replica.store);
    meta->replica.store = NULL;
    job_start(meta->loop, &meta->replica.removal, remove_replica, replica_removed);
}

void meta_replica_drop_snapshots(struct meta *meta)
{
    struct meta_replica *r = &meta->replica;
    snapshot_encode_cancel(&r->encoding);
    snapshot_decode_cancel(&r->decoding);
    blob_unref(r->received);
    image_free(r->decoded);
    r->received = NULL;
    r->decoded = NULL;
}

void meta_replica_end(struct meta *meta)
{
    meta_replica_drop_snapshots(meta);
    meta->replica.state = REPLICA_ENDING;
    replica_close_node(&meta->replica);
    raft_store_close(meta->replica.store, dismissed_store_closed, meta);
}

static void replica_store_closed(void *arg)
{
    struct meta *meta = arg;
    meta_finish_close(meta);
}

bool meta_replica_close(struct meta *meta)
{
    if (meta->replica.state == REPLICA_NONE) {
        return false;
    }
    timer_cancel(&meta->replica.tick);
    if (meta->replica.state != REPLICA_ENDING) {
        raft_store_close(meta->replica.store, replica_store_closed, meta);
    }
    return true;
}

void meta_replica_release(struct meta *meta)
{
    if (meta->replica.store != NULL) {
        replica_close_node(&meta->replica);
        raft_store_free(meta->replica.store);
    }
    buf_release(&meta->replica.first_entry);
    free(meta->replica.dir);
}

uint64_t meta_write_pending_ns(const struct meta *meta)
{
    return meta->replica.store != NULL ? raft_store_write_pending_ns(meta->replica.store) : 0;
}
