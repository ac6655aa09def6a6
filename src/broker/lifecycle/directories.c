/* The broker's log directories (chronik/broker/directories.h). */
#include "broker/internal.h"

#include <chronik/io/file.h>
#include <chronik/meta/features.h>
#include <errno.h>
#include <inttypes.h>

/* ---- identity ---------------------------------------------------------------------------------*/

struct store_identity directories_identity(const struct broker *broker)
{
    struct store_identity all = *store_identity(broker->store);
    for (size_t i = 1; i < broker->stores.n; i++) {
        const struct store_identity *own = store_identity(broker->stores.items[i]);
        all.node_id = all.node_id >= 0 ? all.node_id : own->node_id;
        if (all.cluster_id[0] == '\0') {
            memcpy(all.cluster_id, own->cluster_id, sizeof all.cluster_id);
        }
    }
    return all;
}

/* Adds a problem unless the directory fits the settings, and the directories before it. */
static void identity_examine(const struct broker *broker, const struct store *store,
                             struct node_plan *plan)
{
    const struct options *options = broker->options;
    const struct store_identity *own = store_identity(store), all = directories_identity(broker);
    const char *cluster_id = options->cluster_id[0] != '\0' ? options->cluster_id : all.cluster_id;
    const struct store *twin = stores_by_id(&broker->stores, &own->directory_id);
    struct text detail;
    if (own->node_id >= 0 && own->node_id != broker->node_id) {
        detail = arena_printf(&plan->arena,
                              "It belongs to another node than node %" PRId32
                              ": use --node-id %" PRId32 " or another --data-dir.",
                              broker->node_id, own->node_id);
    } else if (own->cluster_id[0] != '\0' && strcmp(cluster_id, own->cluster_id) != 0) {
        detail = arena_printf(
            &plan->arena, "It belongs to another cluster (%s) than %s (%s).", own->cluster_id,
            options->cluster_id[0] != '\0' ? "cluster.id names" : "the directories before it",
            cluster_id);
    } else if (twin != store) {
        detail =
            arena_printf(&plan->arena, "It has the same directory.id as %s.", store_path(twin));
    } else {
        return;
    }
    node_plan_add(plan, PROBLEM_DIRECTORY_MISMATCH, text_of(store_path(store)), detail, TEXT_NULL);
}

struct identity_write {
    struct broker *broker;
    char *cluster_id;
    size_t n_done;
    void (*done)(void *arg, int error);
};

/* The first directory gets an identity first and loses it last, so that a crash in between does not
 * make it look like a replaced disk. A node that leaves its cluster keeps only a configured id. */
static void identity_write_next(void *arg, int error)
{
    struct identity_write *w = arg;
    struct broker *broker = w->broker;
    const struct stores *stores = &broker->stores;
    int32_t id = w->cluster_id[0] != '\0' ? broker->node_id : broker->options->node_id;
    while (error == 0 && w->n_done < stores->n && broker->state != BROKER_STOPPING) {
        size_t i = w->cluster_id[0] != '\0' ? w->n_done : stores->n - 1 - w->n_done;
        const struct store_identity *own = store_identity(stores->items[i]);
        w->n_done++;
        if (strcmp(own->cluster_id, w->cluster_id) != 0 || own->node_id != id) {
            store_set_identity(stores->items[i], w->cluster_id, id, identity_write_next, w);
            return;
        }
    }
    w->done(broker, error);
    free(w->cluster_id);
    free(w);
}

void directories_set_identity(struct broker *broker, const char *cluster_id,
                              void (*done)(void *arg, int error))
{
    struct identity_write *w = mem_zalloc(sizeof *w);
    *w = (struct identity_write){ broker, mem_strdup(cluster_id), .done = done };
    identity_write_next(w, 0);
}

int64_t directories_clean_epoch(const struct broker *broker)
{
    const struct store_recovery *first = store_recovery(broker->store);
    int64_t epoch = first->clean ? first->broker_epoch : -1;
    for (size_t i = 1; i < broker->stores.n; i++) {
        const struct store_recovery *own = store_recovery(broker->stores.items[i]);
        epoch = own->fresh || (own->clean && own->broker_epoch == epoch) ? epoch : -1;
    }
    return epoch;
}

uint64_t directories_count_logs(const struct broker *broker)
{
    uint64_t n = 0;
    for (size_t i = 0; i < broker->stores.n; i++) {
        n += store_recovery(broker->stores.items[i])->logs;
    }
    return n;
}

bool directories_registered(struct broker *broker)
{
    const struct image_broker *self = broker_self(broker);
    struct stores *stores = &broker->stores;
    if (broker->options->n_data_dirs > 1 &&
        image_level(meta_image(broker->meta)) < LEVEL_OF_DIRECTORIES) {
        diag_error(broker->diag, DIAG_BROKER, SEVERAL_DIRECTORIES_NEED_LEVEL);
        return false;
    }
    size_t n = 1;
    for (size_t i = 1; i < stores->n; i++) {
        struct store *store = stores->items[i];
        const struct image_directory *known =
            self != NULL ? image_directory(self, &store_identity(store)->directory_id) : NULL;
        if (self == NULL || (known != NULL && !known->offline)) {
            stores->items[n++] = store;
            continue;
        }
        diag_error(
            broker->diag, DIAG_STORE,
            "this is %s the directory that the node had at this path, and it stays offline data=%s",
            known != NULL ? "possibly an older copy of" : "not", store_path(store));
        store_set_offline(store); /* its paths lead to the right disk once that is mounted */
    }
    broker->directories.n_rejected = stores->n - n;
    stores->n_missing += stores->n - n;
    stores->n = n;
    return true;
}

/* ---- opening ----------------------------------------------------------------------------------*/

enum { LOG_LINES_MAX = 20 }; /* about the logs of one directory, of each kind */

struct damage_list {
    struct diag *diag;
    unsigned n;
};

static void log_damaged_partition(struct log *log, void *arg)
{
    struct damage_list *list = arg;
    if (log_damage(log) != NULL && list->n++ < LOG_LINES_MAX) {
        diag_error(list->diag, DIAG_STORE, "damaged: %s topic=%.*s partition=%" PRId32,
                   log_damage(log), TEXT_ARG(log_topic(log)), log_partition(log));
    }
}

struct index_list {
    struct diag *diag;
    enum diag_level level;
    unsigned n;
};

static void log_rejected_txn_index(struct log *log, void *arg)
{
    struct index_list *list = arg;
    if (log_txn_index_was_rejected(log) && list->n++ < LOG_LINES_MAX) {
        diag_log(list->diag, DIAG_STORE, list->level,
                 "a transaction index is damaged or outdated: the first read_committed consumer "
                 "waits until the index is rebuilt from the log topic=%.*s partition=%" PRId32,
                 TEXT_ARG(log_topic(log)), log_partition(log));
    }
}

static void log_recovery(struct broker *broker, size_t i)
{
    struct store *store = broker->stores.items[i];
    const struct store *sibling = stores_same_disk(&broker->stores, i);
    const struct store_recovery *r = store_recovery(store);
    struct damage_list damaged = { .diag = broker->diag };
    diag_info(broker->diag, DIAG_STORE,
              "directory open data=%s state=%s logs=%" PRIu64 " replayed_bytes=%" PRIu64
              " damaged=%" PRIu64,
              store_path(store),
              r->fresh     ? "new"
              : r->adopted ? "adopted"
              : r->clean   ? "clean"
                           : "recovered",
              r->logs, r->replayed_bytes, r->damaged_logs);
    /* A crash may leave an index newer than the checkpoint; a clean stop does not. */
    struct index_list indexes = { broker->diag, r->clean ? DIAG_WARN : DIAG_INFO, 0 };
    store_each(store, log_rejected_txn_index, &indexes);
    store_each(store, log_damaged_partition, &damaged);
    if (damaged.n > 0) {
        diag_error(broker->diag, DIAG_STORE,
                   "acknowledged records may be missing: they are restored from other replicas; a "
                   "partition without another replica waits for an unclean election "
                   "(docs/operate/troubleshooting.md) partitions=%u",
                   damaged.n);
    }
    if (sibling != NULL) {
        diag_warn(broker->diag, DIAG_STORE,
                  "%s and %s are on one file system, so they fill and fail together: give each a "
                  "disk of its own",
                  store_path(sibling), store_path(store));
    }
}

static void directories_opened(struct broker *broker)
{
    struct broker_directories *all = &broker->directories;
    struct stores *stores = &broker->stores;
    *stores = (struct stores){ .items = all->usable };
    for (unsigned i = 0; i < broker->options->n_data_dirs; i++) {
        if (all->items[i].is_open && !all->items[i].is_late) {
            stores->items[stores->n++] = all->items[i].store;
        }
    }
    stores->n_missing = broker->options->n_data_dirs - stores->n;
    stores_metrics(stores, &broker->metrics);
    check(stores->n > 0 && stores->items[0] == broker->store);
    consent_load(broker);
    startup_next(broker);
}

void directories_check_identity(struct broker *broker)
{
    const struct stores *stores = &broker->stores;
    int32_t id = broker->options->node_id;
    id = id >= 0 ? id : directories_identity(broker).node_id;
    broker->node_id = id >= 0 ? id : 1;
    struct node_plan *plan = node_plan_new(broker->node_id);
    for (size_t i = 0; i < stores->n; i++) {
        identity_examine(broker, stores->items[i], plan);
    }
    if (plan->n_problems > 0) {
        consent_refuse(broker, plan, EXIT_CONFIG);
        return;
    }
    node_plan_free(plan);
    size_t n_moved = stores_accept_moves(stores);
    if (n_moved > 0) {
        diag_info(broker->diag, DIAG_STORE, "logs were moved between directories logs=%zu",
                  n_moved);
    }
    for (size_t i = 0; i < stores->n; i++) {
        log_recovery(broker, i);
    }
    broker->api.node_id = broker->replicas.node_id = broker->node_id;
    startup_next(broker);
}

static void directories_opened_one(struct broker *broker)
{
    check(broker->directories.n_opening > 0);
    if (--broker->directories.n_opening > 0 || broker->state != BROKER_RECOVERING) {
        return;
    }
    if (broker->exit_code != 0) {
        broker_stop(broker);
    } else if (!broker->directories.items[0].is_open) {
        consent_refuse_for(broker, PROBLEM_DIRECTORY_UNREADABLE, broker->options->data_dir,
                           TEXT_NULL, EXIT_STORAGE);
    } else {
        directories_opened(broker);
    }
}

static void directory_opened(void *arg, int error, const char *message)
{
    struct broker_directory *directory = arg;
    struct broker *broker = directory->broker;
    directory->is_open = error == 0;
    directory->is_done = error != 0;
    if (error != 0) {
        diag_error(broker->diag, DIAG_STORE, "cannot open the log directory: %s%s", message,
                   error == -EWOULDBLOCK ? ". Stop that broker. If there is none, one disk is in "
                                           "two places: is the right one mounted?"
                                         : "");
    }
    if (directory->is_late) {
        if (directory->is_open) {
            diag_warn(broker->diag, DIAG_STORE,
                      "the log directory responds again, but the node has started without it; "
                      "restart the node to use it data=%s",
                      store_path(directory->store));
        }
        return;
    }
    /* Another broker's directory, or a newer release's, is a mistake and no fault of the disk. */
    if (error == -EWOULDBLOCK || error == -ENOTSUP) {
        broker->exit_code = EXIT_STORAGE;
    }
    directories_opened_one(broker);
}

void directory_skip(struct broker_directory *directory)
{
    diag_error(
        directory->broker->diag, DIAG_STORE,
        "the disk hangs, and the node starts without it; repair it, then restart the node data=%s",
        store_path(directory->store));
    check(!directory->is_late && directory->store != directory->broker->store);
    directory->is_late = true;
    directories_opened_one(directory->broker);
}

/* ---- failures ---------------------------------------------------------------------------------*/

bool directory_is_vital(const struct broker *broker, const struct store *store)
{
    const char *raft = broker->options->raft_dir, *path = store_path(store);
    bool has_other = false;
    for (size_t i = 0; i < broker->stores.n; i++) {
        has_other |= broker->stores.items[i] != store && !store_is_offline(broker->stores.items[i]);
    }
    return !has_other || (text_starts_with(text_of(raft), path) && raft[strlen(path)] == '/');
}

static void directory_failure_timed_out(struct timer *timer)
{
    struct broker_directory *directory = container_of(timer, struct broker_directory, timeout);
    struct broker *broker = directory->broker;
    const struct image_broker *self = broker_self(broker);
    const struct image_directory *known =
        self ? image_directory(self, &store_identity(directory->store)->directory_id) : NULL;
    if (broker->state == BROKER_SERVING && known != NULL && !known->offline) {
        diag_error(broker->diag, DIAG_STORE,
                   "the controller was not told of the offline log directory within "
                   "log.dir.failure.timeout.ms; stopping, so that other nodes take over data=%s",
                   store_path(directory->store));
        broker_fail(broker, EXIT_STORAGE);
    }
}

/* Waiting requests fail; a restart recovers. */
static void directory_failed(void *arg, int error, const char *message)
{
    struct broker_directory *directory = arg;
    struct broker *broker = directory->broker;
    diag_error(broker->diag, DIAG_STORE,
               "the log directory is offline: %s (%s); check the disk, then start again", message,
               strerror(-error));
    replicas_fail(&broker->replicas, directory->store);
    if (broker->state < BROKER_SERVING || directory_is_vital(broker, directory->store)) {
        broker_fail(broker, EXIT_STORAGE);
    } else if (broker->state == BROKER_SERVING) {
        produce_resume_waiting(&broker->api);
        timer_set_in(&directory->timeout,
                     ms_to_ns(broker_setting(broker, SETTING_LOG_DIR_FAILURE_TIMEOUT_MS)));
    }
}

/* ---- other events of the stores ---------------------------------------------------------------*/

static struct broker *broker_of(void *arg)
{
    const struct broker_directory *directory = arg;
    return directory->broker;
}

static void directory_has_room(void *arg)
{
    struct broker_directory *directory = arg;
    struct broker *broker = directory->broker;
    full_disk_changed(&broker->replicas);
    broker_retention_consider(broker);

    /* Either producers or followers could take all the room, so they take turns at being first. */
    directory->followers_are_first = !directory->followers_are_first;
    if (directory->followers_are_first) {
        fetchers_resume(&broker->replicas);
        produce_resume_waiting(&broker->api);
    } else {
        produce_resume_waiting(&broker->api);
        fetchers_resume(&broker->replicas);
    }
}

static void directory_log_damaged(void *arg, const struct log *log)
{
    replicas_log_damaged(&broker_of(arg)->replicas, log);
}

static void directory_log_uncleanable(void *arg, const struct log *log, const char *why)
{
    broker_log_uncleanable(broker_of(arg), log, why);
}

static bool directory_retains(void *arg, const struct log *log)
{
    return broker_retention_may_delete(broker_of(arg), log);
}

static void directory_retired(void *arg, const struct log *log, const struct log_retired *segment)
{
    broker_retention_deleted(broker_of(arg), log, segment);
}

static void directory_adopting(void *arg, const struct store_progress *progress)
{
    const struct broker_directory *directory = arg;
    diag_info(directory->broker->diag, DIAG_STORE,
              "adopting data=%s logs=%" PRIu64 "/%" PRIu64 " bytes=%" PRIu64 "/%" PRIu64
              " scanned_logs=%" PRIu64,
              store_path(directory->store), progress->n_adopted, progress->n_logs,
              progress->adopted_bytes, progress->bytes, progress->n_scanned);
}

static const struct store_events STORE_EVENTS = {
    .opened = directory_opened,
    .adopting = directory_adopting,
    .failed = directory_failed,
    .room = directory_has_room,
    .damaged = directory_log_damaged,
    .uncleanable = directory_log_uncleanable,
    .retains = directory_retains,
    .retired = directory_retired,
};

/* ---- life cycle -------------------------------------------------------------------------------*/

/* The shares are fixed, so that a disk which hangs cannot take the memory of the others. */
void directories_open(struct broker *broker, const struct store_config *config)
{
    enum { OPEN_FILES_MIN = 16 };
    unsigned n = broker->directories.n_opening = broker->options->n_data_dirs;
    struct store_config share = *config;
    share.tail_bytes = max_u64(config->tail_bytes / n, 1);
    uint64_t files = min_u64(config->open_files_max, store_open_files_limit());
    share.open_files_max = (unsigned)max_u64(files / n, OPEN_FILES_MIN);
    share.has_siblings = n > 1;
    for (unsigned i = 0; i < n; i++) {
        struct broker_directory *directory = &broker->directories.items[i];
        directory->broker = broker;
        timer_init(&directory->timeout, broker->loop, directory_failure_timed_out);
        directory->store = store_open(broker->loop, broker->options->data_dirs[i], &share,
                                      &STORE_EVENTS, directory);
    }
    broker->store = broker->directories.items[0].store;
}

static void directories_closed_one(struct broker *broker)
{
    check(broker->directories.n_closing > 0);
    if (--broker->directories.n_closing == 0) {
        broker->directories.are_closed = true;
        shutdown_cluster(broker);
    }
}

static void directory_closed(void *arg, int error)
{
    struct broker_directory *directory = arg;
    struct broker *broker = directory->broker;
    directory->is_done = true;
    if (error != 0 && directory->is_open) {
        diag_error(broker->diag, DIAG_STORE,
                   "the log directory could not be closed cleanly: %s; the next start recovers it "
                   "data=%s",
                   strerror(-error), store_path(directory->store));
        broker->exit_code = EXIT_STORAGE;
    }
    directories_closed_one(broker);
}

void directories_close(struct broker *broker)
{
    struct broker_directories *all = &broker->directories;
    int64_t epoch = broker->meta != NULL ? meta_broker_epoch(broker->meta) : -1;
    all->n_closing = 1;
    /* Recovery is not awaited: the next start repeats it. */
    for (unsigned i = 0; i < broker->options->n_data_dirs && all->n_opening == 0; i++) {
        struct broker_directory *directory = &all->items[i];
        if (!directory->is_open) {
            continue;
        }
        /* A clean shutdown records a broker epoch: the current one or, before the registration, the
         * previous one if that ended cleanly. */
        struct store *store = directory->store;
        timer_cancel(&directory->timeout);
        directory->is_open = !store_is_offline(store); /* a failure is logged once */
        all->n_closing++;
        store_close(store, epoch >= 0 ? epoch : store_recovery(store)->broker_epoch,
                    directory_closed, directory);
    }
    directories_closed_one(broker);
}

void directories_free(struct broker *broker)
{
    for (unsigned i = 0; i < broker->options->n_data_dirs; i++) {
        if (broker->directories.items[i].is_done) {
            store_free(broker->directories.items[i].store);
        }
    }
}
