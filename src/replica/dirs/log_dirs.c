/* Keeps the metadata in step with the node's log directories: which are offline, and where each
 * replica is.
 *
 * One request is in flight at a time, and its response is ignored. An assignment is conditional on
 * the partition epoch and raises it, so the result shows in the metadata; whatever still differs is
 * requested again. */
#include "internal.h"

#include <chronik/wire/topic_name.h>
#include <inttypes.h>

enum { ASSIGNMENTS_MAX = 1000, UPDATE_TIMEOUT_S = 5, TICK_MS = 1000 };
enum { PREFERRED_MAX = 50000 }; /* beyond that, the oldest request is forgotten */

/* ---- directories ------------------------------------------------------------------------------*/

static const struct image_directory *directory_of(const struct replicas *r,
                                                  const struct store *store)
{
    const struct image_broker *self = replicas_self(r);
    return self != NULL ? image_directory(self, &store_identity(store)->directory_id) : NULL;
}

static bool store_has_path(const struct replicas *r, const struct store *store, struct text path)
{
    const struct image_directory *directory = directory_of(r, store);
    while (path.len > 1 && path.data[path.len - 1] == '/') {
        path.len--;
    }
    return path.len > 0 && (text_is(path, store_path(store)) ||
                            (directory != NULL && text_is(path, directory->path)));
}

struct store *log_dirs_by_path(const struct replicas *r, struct text path)
{
    for (size_t i = 0; i < r->stores->n; i++) {
        if (store_has_path(r, r->stores->items[i], path)) {
            return r->stores->items[i];
        }
    }
    return NULL;
}

bool log_dirs_has_path(const struct replicas *r, struct text path)
{
    const struct image_broker *self = replicas_self(r);
    for (unsigned i = 0; self != NULL && i < self->n_directories; i++) {
        if (text_equal(path, text_of(self->directories[i].path))) {
            return true;
        }
    }
    return log_dirs_by_path(r, path) != NULL;
}

bool log_dirs_is_listed(const struct replicas *r, enum broker_setting list,
                        const struct store *store)
{
    struct config_layers config = log_dirs_config(r);
    for (struct text rest = config_text(&config, list); rest.len > 0;) {
        struct text path = text_trim(text_cut(&rest, ','));
        if (text_is(path, "*") || store_has_path(r, store, path)) {
            return true;
        }
    }
    return false;
}

bool log_dirs_is_cordoned(const struct replicas *r, const struct store *store)
{
    return log_dirs_is_listed(r, SETTING_CORDONED_LOG_DIRS, store) ||
           log_dirs_is_listed(r, SETTING_CHRONIK_DRAINED_LOG_DIRS, store);
}

bool log_dirs_is_offline(const struct replicas *r, const struct store *store)
{
    for (size_t i = 0; i < r->stores->n; i++) {
        if (r->stores->items[i] == store) {
            return store_is_offline(store) || (r->log_dirs.hanging >> i & 1) != 0;
        }
    }
    return true;
}

bool log_dirs_may_count_as_offline(const struct replicas *r, const struct store *store)
{
    uint64_t mask = r->log_dirs.hanging | r->log_dirs.reported;
    for (size_t i = 0; mask != 0; i++, mask >>= 1) {
        if ((mask & 1) != 0 && r->stores->items[i] == store) {
            return true;
        }
    }
    return false;
}

struct store *log_dirs_choose(struct replicas *r)
{
    uint64_t excluded = r->log_dirs.hanging;
    for (size_t i = 0; i < r->stores->n; i++) {
        excluded |= (uint64_t)log_dirs_is_cordoned(r, r->stores->items[i]) << i;
    }
    return stores_choose(r->stores, excluded, &r->log_dirs.turn);
}

/* ---- the log of a replica ---------------------------------------------------------------------*/

/* The assigned directory may lack the log: it was moved by hand, or the metadata is an older
 * copy. */
struct log *log_dirs_find(const struct stores *stores, const struct image_broker *self,
                          const struct image_partition *state, const struct uuid *topic_id,
                          int32_t index)
{
    const struct image_directory *assigned =
        self != NULL && self->n_directories > 1 && state != NULL
            ? image_replica_directory(self, state)
            : NULL;
    struct store *store = assigned != NULL ? stores_by_id(stores, &assigned->id) : NULL;
    if (assigned != NULL && store == NULL) {
        return NULL;
    }
    struct log *log = store != NULL ? store_find(store, topic_id, index) : NULL;
    return log != NULL ? log : stores_find(stores, topic_id, index);
}

struct store *replica_assigned_store(const struct partition *p, const struct image_partition *state)
{
    const struct image_broker *self = replicas_self(p->replicas);
    const struct image_directory *assigned = self ? image_replica_directory(self, state) : NULL;
    return assigned != NULL ? stores_by_id(p->replicas->stores, &assigned->id) : NULL;
}

struct preferred_dir {
    struct map_node node;
    struct text topic;
    int32_t index;
    struct store *store;
};

static bool preferred_dir_is(const struct map_node *node, const void *key)
{
    const struct preferred_dir *a = container_of(node, struct preferred_dir, node), *b = key;
    return a->index == b->index && text_equal(a->topic, b->topic);
}

static uint64_t preferred_dir_hash(const struct preferred_dir *dir)
{
    return hash_bytes((uint64_t)dir->index, dir->topic.data, dir->topic.len);
}

/* Frees the entry, if there is one, and returns its store. */
static struct store *preferred_dir_remove(struct map *preferred, struct map_node *node)
{
    if (node == NULL) {
        return NULL;
    }
    struct preferred_dir *dir = container_of(node, struct preferred_dir, node);
    struct store *store = dir->store;
    map_remove(preferred, node);
    free((char *)dir->topic.data);
    free(dir);
    return store;
}

enum kafka_error log_dirs_prefer(struct replicas *r, struct text topic, int32_t index,
                                 struct store *store)
{
    if (log_dirs_is_offline(r, store)) {
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
    if (log_dirs_is_cordoned(r, store)) {
        return KAFKA_INVALID_REPLICA_ASSIGNMENT;
    }
    if (r->log_dirs.running && topic_name_fault(topic) == NULL) {
        struct map *preferred = &r->log_dirs.preferred;
        struct preferred_dir *dir = mem_zalloc(sizeof *dir);
        *dir = (struct preferred_dir){ .topic = text_of(text_dup(topic)),
                                       .index = index,
                                       .store = store };
        uint64_t hash = preferred_dir_hash(dir);
        preferred_dir_remove(preferred, map_find(preferred, hash, preferred_dir_is, dir));
        if (preferred->n == PREFERRED_MAX) {
            preferred_dir_remove(preferred, map_first(preferred));
        }
        map_insert(preferred, &dir->node, hash);
    }
    return KAFKA_NONE;
}

/* Forgets the store that was requested for a new replica, and returns it if it is still usable. */
static struct store *take_preferred(const struct partition *p)
{
    struct map *preferred = &p->replicas->log_dirs.preferred;
    const struct preferred_dir key = { .topic = text_of(p->topic->name), .index = p->index };
    struct store *store = preferred_dir_remove(
        preferred, map_find(preferred, preferred_dir_hash(&key), preferred_dir_is, &key));
    if (store == NULL) {
        return NULL;
    }
    return log_dirs_is_offline(p->replicas, store) || log_dirs_is_cordoned(p->replicas, store)
               ? NULL
               : store;
}

struct store *replica_choose_store(const struct partition *p)
{
    struct replicas *r = p->replicas;
    if (!r->log_dirs.several) {
        return r->stores->items[0];
    }
    const struct image_broker *self = replicas_self(r);
    const struct image_partition *state = partition_metadata(p);
    if (self == NULL || state == NULL) {
        return NULL;
    }
    const struct log *log = log_dirs_find(r->stores, self, state, &p->topic->id, p->index);
    if (log != NULL) {
        return log_store(log);
    }
    if (image_replica_directory(self, state) != NULL) {
        return replica_assigned_store(p, state);
    }
    if (!image_replica_is_online(self, state) &&
        (state->leader < 0 || image_has(state->elr, state->n_elr, self->id))) {
        r->log_dirs.has_unplaced = true;
        return NULL; /* an offline directory may have its log */
    }
    struct store *store = take_preferred(p);
    store = store != NULL ? store : log_dirs_choose(r);
    return store != NULL ? store : stores_choose(r->stores, 0, &r->log_dirs.turn);
}

/* A duplicate is kept for the operator unless it is a prefix of the replica's log. The files of a
 * damaged one may hold more than its offsets say. */
static void discard_duplicates(struct partition *p)
{
    const struct stores *stores = p->replicas->stores;
    const struct log *own = replica_log_in(p, p->dir.store), *copy;
    const struct store *target = log_move_target(p, &copy);
    for (size_t i = 0; i < stores->n && own != NULL; i++) {
        const struct log *log = replica_log_in(p, stores->items[i]);
        if (log != NULL && log != own && !(log_store(log) == target && copy != NULL)) {
            bool is_covered = log_damage(log) == NULL && log_is_prefix_of(log, own);
            stray_add(p->replicas, log, is_covered ? DISCARD_DUPLICATE : DISCARD_UNASSIGNED, true);
        }
    }
}

void replica_request_assignment(struct partition *p, bool urgent)
{
    struct list *unassigned = &p->replicas->log_dirs.unassigned;
    list_remove(&p->dir.link);
    (urgent ? list_push_front : list_push_back)(unassigned, &p->dir.link);
    log_dirs_changed(p->replicas);
}

void replica_check_assignment(struct partition *p, const struct image_partition *state)
{
    struct replicas *r = p->replicas;
    p->dir.replacement = NULL;
    list_remove(&p->dir.link);
    if (log_move_destination(p) != NULL) {
        replica_request_assignment(p, true);
    } else if (p->dir.store != NULL && p->dir.store != replica_assigned_store(p, state)) {
        replica_request_assignment(p, false);
    } else if (p->dir.store != NULL && !log_dirs_is_offline(r, p->dir.store)) {
        discard_duplicates(p);
    }
    if (!list_empty(&r->log_dirs.unassigned)) {
        log_dirs_changed(r); /* the last request may have been too short for all */
    }
}

/* ---- requests ---------------------------------------------------------------------------------*/

static void log_dirs_answered(void *arg, enum kafka_error error, const void *response)
{
    struct replicas *r = arg;
    (void)response;
    r->log_dirs.asking = false;
    if (error == KAFKA_NONE) {
        r->log_dirs.reported = 0; /* the image shows the result of this and all earlier requests */
    }
    if (r->log_dirs.outdated || r->log_dirs.reported != 0) {
        log_dirs_changed(r);
    }
}

static struct meta_update_directories_request_assignment assignment_of(const struct partition *p)
{
    const struct store *store = log_move_destination(p);
    store = store != NULL ? store : p->dir.replacement != NULL ? p->dir.replacement : p->dir.store;
    return (struct meta_update_directories_request_assignment){
        .topic_id = p->topic->id,
        .partition = p->index,
        .partition_epoch = p->partition_epoch,
        .directory = store_identity(store)->directory_id,
        .is_empty = store == p->dir.replacement,
    };
}

static void log_dirs_update(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, log_dirs.update);
    const struct image_broker *self = replicas_self(r);
    if (r->log_dirs.asking || self == NULL) {
        return;
    }
    struct meta_update_directories_request request = {
        .epoch = self->epoch,
        .offline = mem_zalloc_array(self->n_directories, sizeof *request.offline),
        .assignments = mem_zalloc_array(ASSIGNMENTS_MAX, sizeof *request.assignments),
    };
    bool differs = false;
    for (unsigned i = 0; i < self->n_directories; i++) {
        const struct image_directory *directory = &self->directories[i];
        bool offline = log_dirs_is_offline(r, stores_by_id(r->stores, &directory->id));
        differs |= offline != directory->offline;
        if (offline) {
            request.offline[request.n_offline++] = directory->id;
        }
    }
    list_each (it, &r->log_dirs.unassigned) {
        if (differs || request.n_assignments == ASSIGNMENTS_MAX) {
            break;
        }
        request.assignments[request.n_assignments++] =
            assignment_of(container_of(it, struct partition, dir.link));
    }
    r->log_dirs.outdated = false;
    if (differs || request.n_assignments > 0 || r->log_dirs.reported != 0) {
        r->log_dirs.reported |= r->log_dirs.hanging;
        r->log_dirs.asking = true;
        meta_update_directories(r->meta, &request,
                                loop_now_ns(r->loop) + UPDATE_TIMEOUT_S * NS_PER_S,
                                log_dirs_answered, r);
    }
    free(request.offline);
    free(request.assignments);
}

void log_dirs_changed(struct replicas *r)
{
    r->log_dirs.outdated = true;
    if (r->log_dirs.running) {
        loop_defer(r->loop, LOOP_FLUSH, &r->log_dirs.update);
    }
}

void log_dirs_set_hanging(struct replicas *r, size_t i, bool hangs)
{
    if ((r->log_dirs.hanging >> i & 1) != hangs) {
        r->log_dirs.hanging ^= UINT64_C(1) << i;
        diag_warn(r->diag, DIAG_STORE,
                  hangs ? "a disk write is stalled: the directory is offline until it completes; "
                          "check the disk data=%s"
                        : "the disk works again data=%s",
                  store_path(r->stores->items[i]));
        log_dirs_changed(r);
    }
}

/* ---- replacing the replicas of an offline directory -------------------------------------------*/

/* The log is made before the assignment, so that a replica only ever changes to a log that
 * exists. */
static void replace_replica(struct replica_scan *scan, struct partition *p)
{
    struct replicas *r = scan->replicas;
    const struct image_broker *self = replicas_self(r);
    const struct image_partition *state = partition_metadata(p);
    if (self == NULL || state == NULL) {
        return;
    }
    const struct image_directory *assigned = image_replica_directory(self, state);
    if (assigned == NULL || !assigned->offline || state->leader < 0 || state->leader == self->id ||
        !list_empty(&p->dir.link) || !log_move_cancel(p)) {
        return;
    }
    struct store *store = log_dirs_choose(r);
    if (store == NULL || uuid_equal(&store_identity(store)->directory_id, &assigned->id) ||
        stray_is_pending(r, store, &p->topic->id, p->index)) {
        return;
    }
    if (replica_log_in(p, store) == NULL &&
        store_create(store, &p->topic->id, text_of(p->topic->name), p->index,
                     &p->topic->config.log) == NULL) {
        return;
    }
    p->dir.replacement = store;
    replica_request_assignment(p, false);
}

static void replace_overdue(struct replicas *r, const struct image_broker *self)
{
    struct log_dirs *dirs = &r->log_dirs;
    struct config_layers config = log_dirs_config(r);
    uint64_t now_ns = loop_now_ns(r->loop);
    uint64_t limit_ns = ms_to_ns(config_number(&config, SETTING_CHRONIK_REPLICA_REPLACE_MS));
    unsigned n_offline = 0;
    for (unsigned i = 0; i < self->n_directories; i++) {
        n_offline += self->directories[i].offline;
    }
    dirs->offline_since_ns = n_offline > dirs->n_offline ? now_ns : dirs->offline_since_ns;
    dirs->n_offline = n_offline;
    if (n_offline > 0 && limit_ns > 0 && now_ns - dirs->offline_since_ns >= limit_ns) {
        replica_scan_start(&dirs->replace);
    }
}

/* The return of a directory need not change the metadata of a partition that has waited for it. */
static void place_replica(struct replica_scan *scan, struct partition *p)
{
    const struct image_partition *state = p->dir.store == NULL ? partition_metadata(p) : NULL;
    (void)scan;
    if (state != NULL) {
        partition_apply_metadata(p, state);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void log_dirs_tick(struct timer *timer)
{
    struct replicas *r = container_of(timer, struct replicas, log_dirs.tick);
    const struct image_broker *self = replicas_self(r);
    if (self != NULL) {
        replace_overdue(r, self);
        if (r->log_dirs.has_unplaced && r->log_dirs.n_offline == 0) {
            r->log_dirs.has_unplaced = false;
            replica_scan_start(&r->log_dirs.place);
        }
        log_dirs_balance(r);
        log_dirs_changed(r);
    }
    timer_set_in(timer, TICK_MS * NS_PER_MS);
}

void log_dirs_init(struct replicas *r)
{
    map_init(&r->log_dirs.preferred);
    list_init(&r->log_dirs.unassigned);
    list_init(&r->log_dirs.moves);
    loop_task_init(&r->log_dirs.update, log_dirs_update);
    timer_init(&r->log_dirs.tick, r->loop, log_dirs_tick);
    replica_scan_init(&r->log_dirs.replace, r, replace_replica, NULL);
    replica_scan_init(&r->log_dirs.place, r, place_replica, NULL);
    log_dirs_init_balance(r);
    log_dirs_init_twins(r);
}

void log_dirs_start(struct replicas *r)
{
    if (r->stores->n + r->stores->n_missing > 1) {
        r->log_dirs.several = r->log_dirs.running = true;
        log_dirs_start_balance(r);
        timer_set_in(&r->log_dirs.tick, TICK_MS * NS_PER_MS);
    }
}

void log_dirs_stop(struct replicas *r)
{
    r->log_dirs.running = false;
    map_each (node, &r->log_dirs.preferred) {
        preferred_dir_remove(&r->log_dirs.preferred, node);
    }
    map_release(&r->log_dirs.preferred);
    log_moves_stop(r);
    replica_scan_stop(&r->log_dirs.replace);
    replica_scan_stop(&r->log_dirs.place);
    replica_scan_stop(&r->log_dirs.drain);
    replica_scan_stop(&r->log_dirs.balance.scan);
    timer_cancel(&r->log_dirs.tick);
    timer_cancel(&r->log_dirs.twins.retry);
    loop_task_cancel(&r->log_dirs.update);
}
