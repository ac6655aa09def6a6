/* Opening a directory.
 *
 *     checkpoint   journal    .kafka_cleanshutdown
 *     none         none       any                   new, or Kafka's: adopt what is there
 *     clean        none       of that stop          clean: the checkpoint is all
 *     clean        older      of that stop          clean: a copy has left the chunks behind
 *     clean        none       another, or none      another program used it: adopt
 *     any          chunks     any                   compare files with it, replay the journal
 *     not clean    none       any                   damage
 *     none or bad  chunks     any                   damage
 *
 * Damage of the directory as a whole does not keep the store from opening: what verifies is served,
 * but every log is marked as damaged (rule 18). */
#include "recover.h"

#include "storage/transactions/log_txns.h"

#include <chronik/io/process.h>
#include <errno.h>

/* ---- the directory ----------------------------------------------------------------------------*/

/* Finds the directories that are to be removed, and the kept ones. */
static int find_renamed_dirs(struct recovery *r)
{
    struct dir_entry *entries;
    size_t n, cap = 0;
    int error = dir_list(r->store->path, &entries, &n);
    if (error != 0) {
        return error;
    }
    for (size_t i = 0; i < n; i++) {
        struct log_dir_name name;
        r->store->strays.outdated |= stray_name_parse(text_of(entries[i].name), &name);
        if (!entries[i].is_dir || !log_dir_parse(text_of(entries[i].name), &name)) {
            continue;
        }
        if (name.state == LOG_DIR_DELETE) {
            r->to_remove = mem_grow(r->to_remove, &cap, r->n_to_remove + 1, sizeof *r->to_remove);
            r->to_remove[r->n_to_remove++] = store_file_path(r->store, entries[i].name);
        } else if (name.state == LOG_DIR_STRAY) {
            backup_load(r->store, entries[i].name);
        }
    }
    dir_list_free(entries, n);
    return 0;
}

static int save_identity(struct recovery *r)
{
    char *path = store_file_path(r->store, FILE_META_PROPERTIES);
    struct buf content = { 0 };
    meta_properties_encode(&r->store->identity, &content);
    int error = dir_sync_parents(r->store->path);
    error = error != 0 ? error : file_replace(path, buf_bytes(&content));
    if (error != 0) {
        recovery_fail(r, error, "%s cannot be written", path);
    }
    buf_release(&content);
    free(path);
    return error;
}

/* ---- the cases --------------------------------------------------------------------------------*/

/* Earlier releases adopted logs without their messages of formats 0 and 1, which are still in the
 * files. Such logs are adopted again. */
static int recover_old_formats(struct recovery *r, bool *ret_some)
{
    map_each (node, &r->store->logs) {
        struct log *log = container_of(node, struct log, node);
        if (log->damage != NULL && recovery_has_messages(log)) {
            recovery_drop_log(r, log);
            *ret_some = true;
        }
    }
    return *ret_some ? recovery_adopt(r) : 0;
}

/* After a clean stop the files hold everything, and are only compared with the checkpoint.
 * `*ret_needs_checkpoint`: some logs were adopted. */
static int recover_clean(struct recovery *r, bool *ret_needs_checkpoint)
{
    r->store->recovery.clean = true;
    r->store->recovery.broker_epoch = r->head.broker_epoch;
    map_each (node, &r->store->logs) {
        struct log *log = container_of(node, struct log, node);
        log_load_txns(log);
        int error = recover_files(r, log, INT64_MIN, REST_COUNTS);
        if (error != 0) {
            return error;
        }
    }
    int error = recover_old_formats(r, ret_needs_checkpoint);
    return error == 0 ? recover_unknown_dirs(r, ret_needs_checkpoint) : error;
}

static int recover_by_scan(struct recovery *r)
{
    bool some = false;
    int error = recovery_has_logs(r, &some);
    if (error == 0 && some) {
        r->store->recovery.adopted = true;
        error = recovery_adopt(r);
    } else if (error == 0) {
        r->store->recovery.fresh = r->damage == NULL;
    }
    return error;
}

/* Chooses the next LSN, above every one that may have been used. */
static void choose_lsn(struct recovery *r)
{
    uint64_t lsn;
    struct bytes records;
    if (!r->reader.any) {
        journal_reader_rewind(&r->reader);
        while (journal_reader_next(&r->reader, &lsn, &records) == 1) {
        }
    }
    r->chunks.next_lsn = max_u64(r->reader.next_lsn, r->head.durable_lsn + 1);
    r->chunks.next_number = 1;
    for (size_t i = 0; i < r->reader.n_begun && r->damage != NULL; i++) {
        const struct found_chunk *chunk = &r->reader.chunks[i];
        r->chunks.next_lsn =
            max_u64(r->chunks.next_lsn, chunk->header.first_lsn + chunk->bytes / JOURNAL_BLOCK);
    }
}

static bool recover_log_is_unused(const struct log *log)
{
    return !log->has_dir && log->end == 0 && log->n_segments == 0;
}

/* An earlier release may have created the log of a twin (case_twins.c). If that log has never been
 * written, it is forgotten before it can take the other log's directory. */
static void recover_twins(struct recovery *r)
{
    struct store *store = r->store;
    for (int takes_unused = 0; takes_unused <= 1 && store->twins.ignores_case; takes_unused++) {
        map_each (node, &store->logs) {
            struct log *log = container_of(node, struct log, node);
            if (recover_log_is_unused(log) != takes_unused) {
                continue;
            }
            if (takes_unused && store_find_twin(store, log_topic(log), log->partition) != NULL) {
                recovery_drop_log(r, log);
            } else {
                case_twins_add(log);
            }
        }
    }
}

static int recover_logs(struct recovery *r)
{
    struct store *store = r->store;
    bool has_chunks = r->reader.n_begun > 0;
    bool needs_checkpoint = true; /* before the store serves */
    bool same_shutdown = false;
    int error = recovery_shutdown_matches(r, &same_shutdown);

    if (error != 0) {
        return error;
    }
    if (r->has_checkpoint && !has_chunks && r->head.clean && same_shutdown) {
        needs_checkpoint = false;
        error = recover_clean(r, &needs_checkpoint);
    } else if (r->has_checkpoint && !has_chunks && r->head.clean) {
        recovery_drop_all(r);
        error = recover_by_scan(r);
    } else if (r->has_checkpoint) {
        error = recovery_replay(r);
        if (error == 0 && r->damage != NULL) {
            error = recovery_adopt(r); /* logs that the damaged journal has lost */
        }
        needs_checkpoint = r->damage != NULL;
        store->recovery.clean = r->head.clean && !r->reader.any && r->damage == NULL;
        store->recovery.broker_epoch = store->recovery.clean ? r->head.broker_epoch : -1;
        error = error == 0 ? recover_unknown_dirs(r, &needs_checkpoint) : error;
        r->keep_chunks = !needs_checkpoint;
    } else {
        if (has_chunks && r->damage == NULL) {
            r->damage = "the checkpoint is missing";
        }
        error = recover_by_scan(r);
        if (error == 0 && has_chunks) {
            error = recovery_salvage(r);
        }
    }
    error = error != 0 ? error : r->error; /* some steps only record their error */
    choose_lsn(r);
    recover_twins(r);

    r->store->recovery.damaged = r->damage != NULL;
    map_each (node, &r->store->logs) {
        if (r->damage != NULL) {
            log_damaged(container_of(node, struct log, node), "the directory is damaged: %s",
                        r->damage);
        }
    }

    error = error != 0 ? error : recovery_find_producers(r);
    store->checkpoints.saved_lsn = needs_checkpoint ? r->chunks.next_lsn - 1 : r->head.lsn;
    return error == 0 && needs_checkpoint ? recovery_save_checkpoint(r) : error;
}

/* Creates the directory if needed, and locks it against other brokers. */
static int recovery_claim(struct recovery *r)
{
    struct store *store = r->store;
    struct buf explanation = { 0 };
    char *lock = store_file_path(store, FILE_LOCK);
    enum { LOCK_WAIT_MS = 200 }; /* chronikctl recover tests the lock */
    int error = dir_create(store->path);
    if (error != 0) {
        recovery_fail(r, error, "%s cannot be created", store->path);
    } else if ((error = file_lock(lock, LOCK_WAIT_MS, &store->lock)) == -EWOULDBLOCK) {
        recovery_fail(r, error, "%s is locked: another broker uses this directory", lock);
    } else if (error != 0) {
        process_explain_access(lock, error, &explanation);
        recovery_fail(r, error, "%s cannot be opened%.*s", lock, (int)explanation.len,
                      (char *)explanation.data);
    }
    buf_release(&explanation);
    free(lock);
    return error;
}

static int prepare(struct recovery *r)
{
    struct store *store = r->store;
    struct disk_space space;
    int error = recovery_claim(r);
    if (error != 0) {
        return error;
    }
    case_twins_probe(store);
    error = dir_sync(store->path); /* a killed process may not have synced the checkpoint's name */
    if (error != 0) {
        return recovery_fail(r, error, "%s cannot be synced", store->path);
    }
    error = dir_space(store->path, &space);
    if (error != 0) {
        recovery_fail(r, error, "the size of the file system of %s cannot be read", store->path);
        return error;
    }
    struct dir_location location;
    if (store->config.has_siblings && dir_locate(store->path, &location) == 0) {
        store->mount = mem_strdup(location.mount);
        dir_location_release(&location);
    }
    store->files.volume = volume_open(store->path);
    journal_sizes(&r->journal_config, space.total);
    room_set_measured(store, &space);
    return recovery_free_space(r);
}

void recovery_run(struct job *job)
{
    struct recovery *r = container_of(job, struct recovery, job);
    struct store *store = r->store;
    bool known = false;
    int error = prepare(r);
    if (error == 0) {
        error = recovery_inspect(r, &known);
    }
    if (error == 0) {
        recovery_load_producers(r);
        char *gone = store_file_path(store, JOURNAL_GONE_DIR); /* of an interrupted clean stop */
        error = dir_remove_all(gone);
        free(gone);
    }
    if (error == 0 && r->has_stale_journal) {
        error = dir_remove_all(r->journal_dir);
        error = error == 0 ? dir_sync(store->path) : error;
    }
    if (error == 0 && !known) {
        error = save_identity(r);
    }
    if (error == 0) {
        error = stamp_load(store);
    }
    if (error == 0) {
        error = recover_logs(r);
    }
    if (error == 0) {
        error = recovery_open_journal(r);
    }
    if (error == 0) {
        recovery_take_ballast(r);
        error = find_renamed_dirs(r);
    }
    if (file_error_is_full(error) && store->lock != NULL) {
        recovery_purge_dirs(r); /* the free space does not show a lack of inodes or of quota */
        grace_free_space(store, UINT64_MAX);
    }
    if (error != 0 && r->error == 0) {
        recovery_fail(r, error, "%s cannot be opened", store->path);
    }
}
