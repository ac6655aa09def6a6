/* Helpers shared by the parts of recovery: its state, the logs found, and their directories. */
#include "recover.h"
#include "storage/transactions/log_txns.h"

#include <chronik/wire/batch_compare.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- life cycle -------------------------------------------------------------------------------*/

struct recovery *recovery_blank(struct store *store)
{
    struct recovery *r = mem_zalloc(sizeof *r);
    r->store = store;
    r->journal_dir = store_file_path(store, JOURNAL_DIR);
    r->head.broker_epoch = -1;
    map_init(&r->replay_logs);
    list_init(&r->open);
    list_init(&r->chunks.used);
    list_init(&r->chunks.free);
    return r;
}

struct recovery *recovery_new(struct store *store)
{
    struct recovery *r = recovery_blank(store);
    r->now_ms = loop_wall_ms(store->loop);
    r->began_ns = loop_clock_ns(store->loop);
    loop_random(store->loop, r->random, sizeof r->random);
    return r;
}

void recovery_free(struct recovery *r)
{
    recovery_release_replay_logs(r);
    journal_reader_close(&r->reader);
    journal_free_chunks(&r->chunks.used);
    journal_free_chunks(&r->chunks.free);
    for (size_t i = 0; i < r->n_kept; i++) {
        file_close(r->kept[i].file);
        segment_unref(r->kept[i].segment);
    }
    for (size_t i = 0; i < r->n_to_remove; i++) {
        free(r->to_remove[i]);
    }
    free(r->kept);
    free(r->to_remove);
    free(r->removals);
    free(r->journal_dir);
    free(r->message);
    free(r);
}

/* ---- errors -----------------------------------------------------------------------------------*/

int recovery_fail(struct recovery *r, int error, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    free(r->message);
    r->message = mem_strdup(text);
    r->error = error;
    return error;
}

void log_damaged(struct log *log, const char *fmt, ...)
{
    char text[512];
    va_list args;
    if (log->damage == NULL) {
        va_start(args, fmt);
        vsnprintf(text, sizeof text, fmt, args);
        va_end(args);
        log->damage = mem_strdup(text);
        log->damage_persists = true;
    }
}

bool recovery_add_log(struct recovery *r, struct log *log)
{
    if (store_find(r->store, &log->topic_id, log->partition) != NULL) {
        return false;
    }
    map_insert(&r->store->logs, &log->node, log_hash(r->store, &log->topic_id, log->partition));
    return true;
}

void recovery_add_batch(const struct recovery *r, struct log *log, const struct batch *b)
{
    if (batch_leaves_hole(b, log->end) || (log->reach > 0 && log->reach == log->end)) {
        log->reach = batch_last_offset(b) + 1;
    }
    segment_add(log_last_segment(log), &log->config, b, batch_last_offset(b), r->now_ms);
    log_apply_txn(log, b);
    log_apply_batch(log, b, BATCH_FRESH, r->now_ms);
    log->end = log->durable_end = batch_last_offset(b) + 1;
}

void recovery_drop_log(struct recovery *r, struct log *log)
{
    map_remove(&r->store->logs, &log->node);
    log_unref(log);
}

int recovery_keep(struct recovery *r, struct segment *segment, struct file *file, uint64_t unsynced)
{
    struct files *files = &r->store->files;
    r->replayed = true;
    files_locate(files, file);
    if (r->n_kept >= recovery_files_max(r)) {
        int error = files_on_volume(files) ? 0 : file_sync(file);
        files->closed_unsynced |= files_on_volume(files);
        file_close(file);
        return error;
    }
    for (size_t i = 0; i < r->n_kept; i++) {
        if (r->kept[i].segment == segment) {
            r->kept[i].unsynced += unsynced; /* a sync of either descriptor covers both */
            file_close(file);
            return 0;
        }
    }
    r->kept = mem_grow(r->kept, &r->cap_kept, r->n_kept + 1, sizeof *r->kept);
    r->kept[r->n_kept++] = (struct open_segment){ segment_ref(segment), file, unsynced };
    return 0;
}

/* Returns true if the directory of that name belongs to a log of another topic id. */
static bool recovery_has_namesake(const struct recovery *r, const char *topic, int32_t partition,
                                  const struct uuid *topic_id)
{
    map_each (node, &r->store->logs) {
        const struct log *log = container_of(node, struct log, node);
        if (log->partition == partition && log->has_dir &&
            store_names_match(r->store, log_topic(log), text_of(topic)) &&
            !uuid_equal(&log->topic_id, topic_id)) {
            return true;
        }
    }
    return false;
}

int recovery_is_foreign(struct recovery *r, const char *topic, int32_t partition,
                        const struct uuid *topic_id, bool *ret_foreign)
{
    struct log_dir_name name = { .topic = text_of(topic), .partition = partition };
    char dir[LOG_DIR_NAME_SIZE];
    struct uuid id;
    *ret_foreign = false;
    if (!log_dir_format(&name, NULL, dir)) {
        return 0;
    }
    char *path = store_file_path(r->store, dir);
    int error = log_dir_id(path, &id);
    if (error == 0) {
        *ret_foreign = !uuid_equal(&id, topic_id);
    } else if (error == -ENOENT) { /* the id was never written, or is damaged */
        *ret_foreign = file_exists(path) && recovery_has_namesake(r, topic, partition, topic_id);
        error = 0;
    } else {
        recovery_fail(r, error, "the topic id of %s cannot be read", path);
    }
    free(path);
    return error;
}

char *recovery_renamed_path(struct recovery *r, const char *topic, int32_t partition,
                            enum log_dir_state state)
{
    struct log_dir_name name = { .topic = text_of(topic), .partition = partition, .state = state };
    char dir[LOG_DIR_NAME_SIZE];
    struct uuid unique;
    memcpy(unique.bytes, r->random + 32, sizeof unique.bytes);
    store_be64(unique.bytes, load_be64(unique.bytes) + r->n_renamed++);
    check(log_dir_format(&name, &unique, dir));
    return store_file_path(r->store, dir);
}

int recovery_rename(struct recovery *r, const char *topic, int32_t partition,
                    enum log_dir_state state)
{
    struct log_dir_name name = { .topic = text_of(topic), .partition = partition };
    char dir[LOG_DIR_NAME_SIZE];
    if (!log_dir_format(&name, NULL, dir)) {
        return 0;
    }
    char *from = store_file_path(r->store, dir);
    char *to = recovery_renamed_path(r, topic, partition, state);
    int error = file_rename(from, to);
    if (error == 0) {
        r->store->checkpoints.new_dirs = true;
        r->replayed = true;
    }
    if (error == 0 && state == LOG_DIR_DELETE && r->lacks_space) {
        error = recovery_purge_dir(r, to);
    }
    free(from);
    free(to);
    return error == -ENOENT ? 0 : error;
}

int recovery_clear_dir(struct recovery *r, const struct log *log, bool keeps)
{
    bool foreign;
    int error = recovery_is_foreign(r, log->topic, log->partition, &log->topic_id, &foreign);
    if (error != 0 || foreign) {
        return error;
    }
    return recovery_rename(r, log->topic, log->partition, keeps ? LOG_DIR_STRAY : LOG_DIR_DELETE);
}
