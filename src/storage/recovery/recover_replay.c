/* Replay: the files are compared with the checkpoint, and the journal's later records are applied
 * again.
 *
 * The journal is read twice. The first pass notes for each log what may have changed its files:
 * deletions, truncations, new log starts and compacted segments. Only these explain files that
 * differ from the checkpoint. Then the chunks are synced, since what follows relies on them;
 * deletions are carried out; and every log is reset to the checkpoint, or to the lowest truncation
 * below it. The second pass appends the records. Direct appends are in their segment already: they
 * are read from there and then treated like the others. Files are overwritten in place, and
 * truncated only at the very end: freeing their blocks may take milliseconds for each.
 *
 * Segment files that are newer than the checkpoint are overwritten in place too, because a full
 * disk may not give freed blocks back. Their old content is never read. Only a log that was
 * truncated or deleted since the checkpoint frees such files first.
 *
 * Replay may be interrupted and repeated: it changes files only as the records say, and leaves the
 * checkpoint as it is. */
#include "recover.h"

#include "storage/transactions/log_txns.h"
#include "storage/segment/scan.h"
#include "storage/truncate/log_op_job.h"
#include "storage/truncate/restart_records.h"

#include <chronik/io/page_cache.h>
#include <errno.h>

enum {
    PENDING_BYTES = 128 * 1024, /* buffered per log before a write */
};

/* The replay state of one log. */
struct replay_log {
    struct map_node node;
    struct uuid topic_id;
    int32_t partition;
    char *topic;                /* NULL: not known yet */
    struct log_summary summary; /* from the first pass */
    uint64_t skip;      /* appends, epochs and truncations up to this record number are void */
    struct log *log;    /* NULL: deleted, or not created yet */
    struct buf parts;   /* of a batch or of producers that came in pieces */
    struct buf pending; /* bytes of `writing` that are not written yet */
    struct segment *writing;
    struct file *file; /* of `writing`; NULL: not open */
    uint64_t unsynced;
    uint64_t journalled; /* bytes in the records after the last deletion */
    struct list open;
    bool trims;      /* its files may be too long until the end of replay */
    bool keeps_rest; /* it was damaged before: bytes past a segment's end may be records */
    bool has_spared; /* see recover_spare_segments() */
    int64_t spared_from;
};

/* ---- replay state -----------------------------------------------------------------------------*/

static bool replay_has_key(const struct map_node *node, const void *key)
{
    const struct replay_log *rl = container_of(node, struct replay_log, node);
    return log_key_is(key, &rl->topic_id, rl->partition);
}

static struct replay_log *replay_find(const struct recovery *r, const struct uuid *topic_id,
                                      int32_t partition)
{
    struct log_key key = { topic_id, partition };
    struct map_node *node =
        map_find(&r->replay_logs, log_hash(r->store, topic_id, partition), replay_has_key, &key);
    return node != NULL ? container_of(node, struct replay_log, node) : NULL;
}

/* Returns the state of the record's log; a new one starts from the checkpointed or adopted log. */
static struct replay_log *replay_log_of(struct recovery *r, const struct journal_record *record)
{
    struct replay_log *rl = replay_find(r, &record->topic_id, record->partition);
    if (rl == NULL) {
        struct log *log = store_find(r->store, &record->topic_id, record->partition);
        rl = mem_zalloc(sizeof *rl);
        rl->topic_id = record->topic_id;
        rl->partition = record->partition;
        log_summary_init(&rl->summary);
        list_init(&rl->open);
        map_insert(&r->replay_logs, &rl->node, log_hash(r->store, &rl->topic_id, rl->partition));
        if (log != NULL) {
            rl->log = log;
            rl->topic = mem_strdup(log->topic);
        }
    }
    return rl;
}

void recovery_release_replay_logs(struct recovery *r)
{
    map_each (node, &r->replay_logs) {
        struct replay_log *rl = container_of(node, struct replay_log, node);
        map_remove(&r->replay_logs, node);
        file_close(rl->file);
        segment_unref(rl->writing);
        buf_release(&rl->parts);
        buf_release(&rl->pending);
        free(rl->topic);
        free(rl);
    }
    map_release(&r->replay_logs);
}

/* ---- the first pass ---------------------------------------------------------------------------*/

static bool summarize_record(void *arg, const struct journal_record *record, uint64_t number)
{
    struct recovery *r = arg;
    struct replay_log *rl = replay_log_of(r, record);
    log_summary_add(&rl->summary, record, number);
    if (record->kind == JOURNAL_DELETE) {
        rl->journalled = 0;
    } else {
        rl->journalled += record->kind == JOURNAL_DIRECT ? record->run.len : record->payload.len;
    }
    if (record->kind == JOURNAL_CREATE) {
        free(rl->topic);
        rl->topic = text_dup(text_part((const char *)record->payload.data, record->payload.len));
    }
    /* The checkpoint has no producers after a reset, and a truncation may bring them back. */
    if (record->kind == JOURNAL_TRUNCATE && rl->log != NULL &&
        epochs_last(&rl->log->epochs) >= RESET_EPOCH_MIN) {
        log_producers(rl->log);
    }
    if (record->kind == JOURNAL_REPLACE && r->has_checkpoint && rl->log != NULL) {
        recover_replace(rl->log, record);
        r->replayed = true;
    }
    return true;
}

/* ---- before the second pass -------------------------------------------------------------------*/

/* Returns true if the log's directory may hold records that replay does not write again: a damaged
 * journal has lost them, or an operator has moved the directory here from a sibling. One that a
 * crash has left behind a deletion looks the same. */
static bool replay_keeps_dir(const struct recovery *r, const struct replay_log *rl)
{
    const struct log_dir_name name = { .topic = text_of(rl->topic), .partition = rl->partition };
    char dir[LOG_DIR_NAME_SIZE];
    if (r->damage != NULL) {
        return true;
    }
    bool had_siblings = r->store->config.has_siblings ||
                        strstr(store_inventory(r->store), STORE_HAD_SIBLINGS) != NULL;
    if (!had_siblings || !log_dir_format(&name, NULL, dir)) {
        return false;
    }
    char *path = store_file_path(r->store, dir);
    int64_t bytes = stray_measure(path);
    free(path);
    return bytes > (int64_t)rl->journalled;
}

/* Carries out a journalled deletion. The directory may be gone already, and another log may have
 * taken its name. */
static int delete_log(struct recovery *r, struct replay_log *rl)
{
    bool foreign = false;
    int error = 0;
    if (rl->log != NULL) {
        recovery_drop_log(r, rl->log);
        rl->log = NULL;
    }
    rl->skip = rl->summary.deletion;
    if (rl->topic != NULL) {
        error = recovery_is_foreign(r, rl->topic, rl->partition, &rl->topic_id, &foreign);
    }
    if (rl->topic == NULL || foreign || error != 0) {
        return error;
    }
    bool keeps = rl->summary.keeps_dir || replay_keeps_dir(r, rl);
    error = recovery_rename(r, rl->topic, rl->partition, keeps ? LOG_DIR_STRAY : LOG_DIR_DELETE);
    return error == 0 ? 0
                      : recovery_fail(r, error,
                                      "the directory of a deleted partition of %s "
                                      "cannot be renamed",
                                      rl->topic);
}

/* A truncation reads and removes files, so it must not meet bytes that replay has not written. */
static int replay_remove_leftovers(struct replay_log *rl)
{
    if (rl->log->damage != NULL || rl->summary.truncation_number > 0) {
        return recover_remove_leftovers(rl->log);
    }
    int n_spared = recover_spare_segments(rl->log);
    rl->has_spared = n_spared > 0;
    rl->spared_from = rl->log->end;
    return n_spared < 0 ? n_spared : 0;
}

/* Resets the files of a log with journal records to their state at the checkpoint, as far as later
 * operations have left it. */
static int restore(struct recovery *r, struct log *log, struct replay_log *rl)
{
    int error = recover_swap_files(log);
    if (error != 0) {
        return recovery_fail(r, error, "a compacted segment of %s-%d cannot be renamed", log->topic,
                             (int)log->partition);
    }
    if (r->damage != NULL) {
        return recover_files(r, log, rl->summary.start,
                             REST_COUNTS | (rl->summary.last_direct > 0 ? REST_STAYS : 0));
    }
    /* The files of segments below a later log start may be gone already. */
    log_take_segments(log, 0, log_segments_below(log, rl->summary.start));
    if (rl->summary.truncated_to <= log->end) {
        /* Above the truncation the files may be shorter or hold other batches. No segment is valid
         * if the log starts at or above it. */
        rl->skip = max_u64(rl->skip, rl->summary.truncation_number);
        epochs_truncate(&log->epochs,
                        rl->summary.truncated_to); /* an epoch may begin at the very end */
        if (max_i64(rl->summary.start, log->start) >= rl->summary.truncated_to) {
            log_take_segments(log, 0, log->n_segments);
        }
    }
    if (rl->summary.truncated_to < log->end) {
        error = recover_truncate(r, log, max_i64(rl->summary.truncated_to, log->start));
    }
    if (error == 0) {
        rl->keeps_rest = log->damage != NULL && rl->summary.truncation_number == 0;
        rl->trims = rl->summary.last_direct > rl->skip || rl->summary.truncation_number == 0;
        error = recover_files(r, log, rl->summary.start, rl->trims ? REST_STAYS : 0);
    }
    return error == 0 && log->has_dir ? replay_remove_leftovers(rl) : error;
}

static int prepare_log(struct recovery *r, struct log *log)
{
    struct replay_log *rl = replay_find(r, &log->topic_id, log->partition);
    if (rl == NULL) {
        log_load_txns(log);
        bool damaged = r->damage != NULL || log->damage != NULL;
        int error = recover_files(r, log, INT64_MIN, damaged ? REST_COUNTS : 0);
        return error == 0 && !damaged && log->damage == NULL ? recover_remove_swaps(log) : error;
    }
    bool was_synced = log->has_dir, foreign = false;
    if (!was_synced &&
        recovery_is_foreign(r, log->topic, log->partition, &log->topic_id, &foreign) != 0) {
        return r->error;
    }
    char *dir = log_dir_path(log);
    log->has_dir = !foreign && file_exists(dir); /* it may have been created or removed since */
    int error = log->has_dir && !was_synced ? log_dir_restore_id(dir, &log->topic_id) : 0;
    if (error != 0) {
        recovery_fail(r, error, "the topic id in %s cannot be restored", dir);
    }
    free(dir);
    error = error == 0 ? restore(r, log, rl) : error;
    log->vanished &= rl->summary.last_direct == 0; /* direct appends went with the directory */
    recover_swap_indexes(log);
    log_load_txns(log);
    return error;
}

static int prepare_logs(struct recovery *r)
{
    int error = 0;
    map_each (node, &r->replay_logs) {
        struct replay_log *rl = container_of(node, struct replay_log, node);
        if (error == 0 && rl->summary.deletion > 0) {
            error = delete_log(r, rl);
        }
    }
    map_each (node, &r->store->logs) {
        error = error == 0 ? prepare_log(r, container_of(node, struct log, node)) : error;
    }
    return error;
}

/* ---- writing ----------------------------------------------------------------------------------*/

static int replay_close_file(struct recovery *r, struct replay_log *rl)
{
    int error = recovery_keep(r, rl->writing, rl->file, rl->unsynced);
    rl->file = NULL;
    rl->unsynced = 0;
    list_remove(&rl->open);
    r->n_open--;
    return error;
}

static void replay_close_segment(struct recovery *r, struct replay_log *rl)
{
    int error = rl->file != NULL ? replay_close_file(r, rl) : 0;
    if (error != 0) {
        recovery_fail(r, error, "a segment of %s cannot be synced", rl->topic);
    }
    segment_unref(rl->writing);
    rl->writing = NULL;
}

static int open_file(struct recovery *r, struct replay_log *rl)
{
    struct segment *segment = rl->writing;
    char *path = log_file_path(rl->log, LOG_FILE_SEGMENT, segment->base);
    unsigned flags = FILE_READ | FILE_WRITE;
    int error = 0;
    if (r->n_open > 0 && r->n_open >= recovery_files_max(r)) {
        error = replay_close_file(r, container_of(list_first(&r->open), struct replay_log, open));
    }
    if (!segment->has_file) {
        flags |= FILE_CREATE | (rl->has_spared ? 0 : FILE_TRUNCATE);
    }
    if (error == 0) {
        error = file_open(path, flags, &rl->file);
    }
    if (error == 0) {
        segment->has_file = true;
        r->n_open++;
        list_push_back(&r->open, &rl->open);
        error = page_cache_drop_failed(rl->file, segment->written); /* rule 19 */
    }
    free(path);
    return error;
}

static int replay_flush(struct recovery *r, struct replay_log *rl)
{
    int error = 0;
    if (rl->pending.len == 0) {
        return 0;
    }
    if (rl->file == NULL) {
        error = open_file(r, rl);
    }
    if (error == 0) {
        error = file_write_at(rl->file, rl->pending.data, rl->pending.len, rl->writing->written);
    }
    if (error != 0) {
        return recovery_fail(r, error, "a segment of %s-%d cannot be written", rl->topic,
                             (int)rl->partition);
    }
    rl->writing->written += rl->pending.len;
    rl->unsynced += rl->pending.len;
    buf_clear(&rl->pending);
    checkpoint_note_names(rl->log);
    r->replayed = true;
    return 0;
}

/* ---- the second pass --------------------------------------------------------------------------*/

static int make_directory(struct recovery *r, struct log *log)
{
    char *dir = log_dir_path(log);
    char *stray = recovery_renamed_path(r, log->topic, log->partition, LOG_DIR_STRAY);
    int error = log_dir_make(dir, &log->topic_id, stray);
    if (error != 0) {
        recovery_fail(r, error, "%s cannot be created", dir);
    }
    log->has_dir = true;
    r->store->checkpoints.new_dirs = true;
    free(dir);
    free(stray);
    return error;
}

/* Creates a log. What the previous process wrote of it is written again. */
static void replay_create(struct recovery *r, struct replay_log *rl,
                          const struct journal_record *record)
{
    const struct log_config config = LOG_CONFIG_UNKNOWN;
    struct text topic = text_part((const char *)record->payload.data, record->payload.len);
    if (rl->log != NULL) {
        return;
    }
    if (!topic_name_ok(topic) || record->partition < 0) {
        r->damage = "a record of the journal is invalid";
        return;
    }
    rl->log = log_new(r->store, &rl->topic_id, topic, rl->partition, &config);
    check(recovery_add_log(r, rl->log));
    char *dir = log_dir_path(rl->log);
    bool keeps = replay_keeps_dir(r, rl);
    struct uuid id;
    int error = keeps ? -ENOENT : log_dir_id(dir, &id);
    if (error == 0 && uuid_equal(&id, &rl->topic_id)) {
        error = replay_remove_leftovers(rl);
    }
    if (rl->has_spared) {
        error = log_dir_write_id(dir, &rl->topic_id); /* its write-back may have failed (rule 19) */
    } else if (error == 0 || error == -ENOENT) {
        error = recovery_clear_dir(r, rl->log, keeps);
    }
    if (error != 0) {
        recovery_fail(r, error, "%s cannot be prepared for the replay", dir);
    }
    free(dir);
}

static void replay_append(struct recovery *r, struct replay_log *rl, bool begins_segment,
                          struct bytes batches)
{
    struct log *log = rl->log;
    struct batch b;
    int error = 0;

    if (r->damage != NULL && batches.len >= 8 && (int64_t)load_be64(batches.data) < log->end) {
        return; /* already in the files */
    }
    if (batches.len == 0 || !batches_continue(batches, log->end, log_is_blank(log))) {
        log_damaged(log, "the journal holds a batch that does not continue the log at offset %lld",
                    (long long)log->end);
        return;
    }
    if (!log->has_dir) {
        error = make_directory(r, log);
    }
    check(batch_parse(batches, &b) == KAFKA_NONE);
    struct segment *last = log_last_segment(log);
    /* The last segment is closed only if the later ones were dropped for a new log start. */
    if (error == 0 &&
        (last == NULL || last->closed || (begins_segment && last->base < b.base_offset) ||
         batch_last_offset(&b) - last->base > INT32_MAX || last->bytes + batches.len > INT32_MAX)) {
        error = replay_flush(r, rl);
        replay_close_segment(r, rl);
        log_add_segment(log, b.base_offset);
    }
    last = log_last_segment(log);
    if (error == 0 && rl->writing != last) {
        error = replay_flush(r, rl);
        replay_close_segment(r, rl);
        rl->writing = segment_ref(last);
    }
    if (error != 0) {
        return;
    }
    buf_put(&rl->pending, batches.data, batches.len);
    while (batches.len > 0) {
        check(batch_parse(batches, &b) == KAFKA_NONE);
        recovery_add_batch(r, log, &b);
        batches = bytes_part(batches, b.raw.len, batches.len - b.raw.len);
    }
    if (rl->pending.len >= PENDING_BYTES) {
        replay_flush(r, rl);
    }
}

/* `truncated`: a later truncation has been applied already, so the log was longer at the time. */
static void replay_start(struct recovery *r, struct replay_log *rl, int64_t offset, bool truncated)
{
    struct log *log = rl->log;
    uint32_t n = 0;
    if (offset <= log->start || replay_flush(r, rl) != 0) {
        return;
    }
    if (truncated) {
        log->end = log->durable_end = max_i64(log->end, offset);
    }
    if (offset >= log->end && !truncated) {
        replay_close_segment(r, rl);
        n = log->n_segments;
        if (offset > log->end) {
            epochs_truncate(&log->epochs, 0);
            if (log->producers != NULL) {
                producers_clear(log->producers);
            }
        }
        log->end = log->durable_end = offset;
        log_reopen_txns(log);
    } else {
        n = log_segments_below(log, offset);
    }
    for (uint32_t i = 0; i < n; i++) {
        struct image_removal removal = { log->topic_id, log->partition, log->segments[i]->base };
        r->removals =
            mem_grow(r->removals, &r->cap_removals, r->n_removals + 1, sizeof *r->removals);
        r->removals[r->n_removals++] = removal;
    }
    log_take_segments(log, 0, n);
    log_set_start(log, offset);
    log->high_watermark = max_i64(log->high_watermark, offset);
    epochs_trim(&log->epochs, offset);
}

/* A log start with a payload: see log_move_start_with(). */
static void replay_restart(struct recovery *r, struct log *log, const struct journal_record *record,
                           struct bytes packed)
{
    char *dir = log_dir_path(log);
    if (log->start == record->offset && (log->has_dir || make_directory(r, log) == 0)) {
        int error = producers_save_packed(dir, record->offset, packed);
        if (error != 0 && !file_error_is_full(error)) {
            recovery_fail(r, error, "%s cannot be written", dir);
        }
    }
    struct producers *seed = mem_alloc(sizeof *seed);
    producers_init(seed, r->store->seed);
    producers_unpack(seed, packed);
    if (log->start == record->offset && log->end == record->offset) {
        log_install_producers(log, seed);
        log->producers_in_file = false;
    } else { /* direct appends below the offset were not replayed if their files are gone */
        producers_fill_below(log_producers(log), seed, record->offset);
        producers_free(seed);
        log->producers_new = true;
    }
    free(dir);
}

static void replay_truncate(struct recovery *r, struct replay_log *rl, int64_t offset)
{
    struct log *log = rl->log;
    epochs_truncate(&log->epochs, offset); /* an epoch may begin at the very end */
    if (offset >= log->end || replay_flush(r, rl) != 0) {
        return;
    }
    replay_close_segment(r, rl);
    recover_truncate(r, log, max_i64(offset, log->start));
}

static void replay_direct(struct recovery *r, struct replay_log *rl,
                          const struct journal_record *record, uint64_t number)
{
    struct log *log = rl->log;
    const struct segment *last = log_last_segment(log);
    struct buf run = { 0 };
    int error = recover_direct(log, &rl->summary, record, number, &run);
    bool at_position =
        last != NULL && last->base == record->run.segment && last->bytes == record->run.position;
    struct bytes batches = buf_bytes(&run);
    if (r->damage != NULL) {
        /* Skips the batches that were already adopted from the file. */
        struct batch b;
        while (batches.len > 0 && batch_parse(batches, &b) == KAFKA_NONE &&
               b.base_offset < log->end) {
            batches = bytes_part(batches, b.raw.len, batches.len - b.raw.len);
        }

        at_position = true;
    }
    if (error != 0 || (batches.len > 0 && !at_position)) {
        log_damaged(log, "segment %020lld does not hold what was written at byte %llu",
                    (long long)record->run.segment, (unsigned long long)record->run.position);
    } else if (batches.len > 0) {
        replay_append(r, rl, false, batches);
    }
    if (r->damage == NULL && run.len < record->run.len &&
        record->run.last >= rl->summary.truncated_to) {
        /* A later truncation removes the rest, and all records up to it: apply it now. */
        rl->skip = max_u64(rl->skip, rl->summary.truncation_number);
        replay_truncate(r, rl, rl->summary.truncated_to);
    }
    buf_release(&run);
}

static void replay(struct recovery *r, const struct journal_record *record, uint64_t number)
{
    struct replay_log *rl = replay_log_of(r, record);
    if (number <= rl->summary.deletion) {
        return;
    }
    if (record->kind == JOURNAL_CREATE) {
        replay_create(r, rl, record);
        return;
    }
    if (rl->log == NULL) {
        return;
    }
    if (record->kind == JOURNAL_LOG_START) {
        replay_start(r, rl, record->offset, number <= rl->skip);
        if (restart_is_whole(&rl->parts, record)) {
            replay_restart(r, rl->log, record, buf_bytes(&rl->parts));
        }
        buf_release(&rl->parts);
        return;
    }
    if (record->kind == JOURNAL_PRODUCERS) {
        restart_add_piece(&rl->parts, record);
        return;
    }
    if (record->kind == JOURNAL_EPOCH && record->epoch == JOURNAL_NO_EPOCH) {
        int64_t committed = min_i64(record->offset, rl->log->end);
        rl->log->high_watermark = max_i64(rl->log->high_watermark, committed);
        return;
    }
    if (number <= rl->skip) {
        return;
    }
    switch (record->kind) {
    case JOURNAL_APPEND:
        replay_append(r, rl, record->begins_segment, record->payload);
        break;
    case JOURNAL_PART:
        if (journal_part_add(&rl->parts, record)) {
            replay_append(r, rl, record->begins_segment, buf_bytes(&rl->parts));
            buf_release(&rl->parts);
        }
        break;
    case JOURNAL_DIRECT:
        replay_direct(r, rl, record, number);
        break;
    case JOURNAL_EPOCH:
        if (record->epoch > epochs_last(&rl->log->epochs) && record->offset >= 0) {
            epochs_assign(&rl->log->epochs, record->epoch, record->offset);
        }
        break;
    case JOURNAL_TRUNCATE:
        if (r->damage == NULL) {
            replay_truncate(r, rl, record->offset);
        }
        break;
    default:
        break;
    }
}

static bool replay_next(void *arg, const struct journal_record *record, uint64_t number)
{
    struct recovery *r = arg;
    replay(r, record, number);
    return r->error == 0;
}

/* ---- entry points -----------------------------------------------------------------------------*/

/* Removes the spared files that replay has not used. The used files may still be too long. */
static int replay_finish_spared(struct recovery *r, struct replay_log *rl)
{
    struct log *log = rl->log;
    bool foreign;
    if (!log->has_dir) { /* the journal has no batch of this new log */
        return recovery_clear_dir(r, log, false);
    }
    int error = recovery_is_foreign(r, log->topic, log->partition, &log->topic_id, &foreign);
    if (error != 0 || foreign) {
        return error;
    }
    rl->trims = true;
    return recover_remove_spared(log, rl->spared_from);
}

static int replay_finish(struct recovery *r)
{
    int error = 0;
    map_each (node, &r->replay_logs) {
        struct replay_log *rl = container_of(node, struct replay_log, node);
        if (rl->log != NULL && error == 0) {
            error = replay_flush(r, rl);
            replay_close_segment(r, rl);
            if (error == 0 && rl->has_spared) {
                error = replay_finish_spared(r, rl);
            }
            if (error == 0 && (rl->trims || rl->summary.last_direct > 0)) {
                error = rl->keeps_rest ? recover_files(r, rl->log, INT64_MIN, REST_COUNTS)
                                       : recover_trim(r, rl->log);
            }
            rl->log->start_lsn = r->reader.next_lsn - 1;
            for (uint32_t i = 0; i < rl->log->n_segments; i++) {
                rl->log->segments[i]->lsn = rl->log->segments[i]->begun_lsn =
                    r->reader.next_lsn - 1;
            }
        }
    }
    return error;
}

static int sync_journal(struct recovery *r)
{
    int error = journal_reader_sync(&r->reader);
    return error == 0
               ? 0
               : recovery_fail(r, error, "the journal in %s cannot be synced", r->journal_dir);
}

/* The second pass must end where the first did. If not, recovery fails without declaring damage:
 * the next start finds the same files, and judges the journal again. */
static int replay_all(struct recovery *r, uint64_t end)
{
    journal_each(&r->reader, replay_next, r);
    if (r->error == 0 && !r->reader.salvage &&
        (r->reader.damage != NULL || r->reader.next_lsn != end)) {
        const char *why = r->reader.damage != NULL ? r->reader.damage : "it ends too early";
        recovery_fail(r, -EIO, "the journal in %s cannot be read again: %s", r->journal_dir, why);
    }
    return r->error;
}

int recovery_replay(struct recovery *r)
{
    journal_each(&r->reader, summarize_record, r);
    uint64_t end = r->reader.next_lsn;
    if (r->damage == NULL) {
        r->damage = journal_reader_verdict(&r->reader, r->head.durable_lsn);
    }
    if (r->damage == NULL && !r->head.clean && r->reader.n_begun == 0) {
        r->damage = "the journal is missing";
    }
    r->reader.salvage = r->damage != NULL;
    int error = sync_journal(r);
    if (error == 0) {
        error = recovery_trim_journal(r);
    }
    if (error == 0) {
        error = prepare_logs(r);
    }
    if (error == 0) {
        error = replay_all(r, end);
    }
    r->store->recovery.replayed_bytes = r->reader.bytes;
    return error == 0 ? replay_finish(r) : error;
}

int recovery_salvage(struct recovery *r)
{
    check(r->damage != NULL);
    r->reader.salvage = true;
    journal_each(&r->reader, summarize_record, r);
    int error = sync_journal(r);
    if (error == 0) {
        error = replay_all(r, 0);
    }
    return error == 0 ? replay_finish(r) : error;
}
