/* Logs that no checkpoint describes: Apache Kafka's, or those of a lost checkpoint. Every segment
 * is read once to find its end, and again to be shown. */
#include "dump_load.h"

#include "storage/segment/scan.h"

#include <errno.h>

/* Extends the segment as far as its file verifies. Returns the bytes left over, or -errno. */
static int64_t extend(struct log *log, struct segment *segment)
{
    struct file *file = NULL;
    int64_t rest = recover_open_segment(log, segment, &file);
    if (rest == 0) {
        rest = file_size(file);
    }
    if (rest > (int64_t)segment->bytes) {
        struct scan scan;
        struct batch b;
        scan_init(&scan, file, segment->bytes, (uint64_t)rest, true);
        scan.next_offset = max_i64(segment->base, log->end);
        while (scan_next(&scan, &b) == 1) {
            segment->bytes = scan.at;
            dump_advance(log, &b);
        }
        scan_release(&scan);
    }
    if (rest >= 0) {
        rest = max_i64(rest - (int64_t)segment->bytes, 0);
    }
    file_close(file);
    return rest;
}

void dump_advance(struct log *log, const struct batch *b)
{
    if (b->leader_epoch > epochs_last(&log->epochs)) {
        epochs_assign(&log->epochs, b->leader_epoch, b->base_offset);
    }
    log->end = batch_last_offset(b) + 1;
}

void dump_extend(struct log *log)
{
    if (log_last_segment(log) != NULL) {
        extend(log, log_last_segment(log));
    }
}

/* The offset of a partition in one of Kafka's offset checkpoints, or -1. */
static int64_t dump_found_offset_in(const struct dump_state *s, const char *name,
                                    const struct log *log)
{
    char *path = store_file_path(&s->store, name);
    struct buf content = { 0 };
    file_load(path, MIB(256), &content);
    int64_t offset = offset_checkpoint_find(buf_bytes(&content), log->topic, log->partition);
    buf_release(&content);
    free(path);
    return offset;
}

static bool stopped_cleanly(const struct dump_state *s)
{
    char *path = store_file_path(&s->store, FILE_CLEAN_SHUTDOWN);
    bool there = file_exists(path);
    free(path);
    return there;
}

static void inspect_segment(struct dump_state *s, struct log *log,
                            const struct found_segment *found)
{
    struct segment *segment = log_add_segment(log, found->base);
    segment->swapping = found->swapping;
    int64_t rest = extend(log, segment);
    char *name = dump_segment_name(log, found->base);
    if (rest < 0) {
        dump_remark(s, name, 0, true, strerror((int)-rest));
    } else if (rest > 0 && (stopped_cleanly(s) || s->recovery->damage != NULL ||
                            dump_found_offset_in(s, FILE_RECOVERY_POINTS, log) > log->end)) {
        dump_remark(s, name, segment->bytes, true, "it does not verify from here on");
    } else if (rest > 0) {
        dump_remark(s, name, segment->bytes, false,
                    "it does not verify from here on: what a crash leaves behind");
    }
    free(name);
}

static void inspect_log(struct dump_state *s, struct log *log)
{
    char *dir = log_dir_path(log);
    size_t n;
    struct found_segment *found;
    if (scan_directory(dir, &found, &n) != 0) {
        dump_remark(s, dir, 0, true, "it cannot be read whole");
    }
    for (size_t i = 0; i < n; i++) {
        inspect_segment(s, log, &found[i]);
    }
    int64_t start = dump_found_offset_in(s, FILE_LOG_STARTS, log);
    log->end = max_i64(log->end, n > 0 ? found[n - 1].base : 0);
    log_set_start(log, max_i64(start, n > 0 ? found[0].base : log->end));
    log->end = max_i64(log->end, log->start);
    log->high_watermark =
        max_i64(log->start, min_i64(dump_found_offset_in(s, FILE_HIGH_WATERMARKS, log), log->end));
    epochs_trim(&log->epochs, log->start);
    free(found);
    free(dir);
}

int dump_found(struct dump_state *s)
{
    const struct log_config config = LOG_CONFIG_UNKNOWN;
    struct dir_entry *entries;
    size_t n;
    int error = dir_list(s->store.path, &entries, &n);
    if (error != 0) {
        return recovery_fail(s->recovery, error, "%s cannot be read", s->store.path);
    }
    for (size_t i = 0; i < n; i++) {
        struct log_dir_name name;
        struct uuid id = { { 0 } };
        if (!recovery_is_log(&entries[i], &name) || !dump_wants(s, name.topic, name.partition)) {
            continue;
        }
        char *dir = store_file_path(&s->store, entries[i].name);
        if (log_dir_id(dir, &id) != 0) {
            memcpy(id.bytes, &i, sizeof i); /* unknown; it only has to be unique */
        }
        free(dir);
        struct dumped *d = dump_entry(s, &id, name.partition);
        if (d->log == NULL && d->summary.deletion == 0) {
            d->log = log_new(&s->store, &id, name.topic, name.partition, &config);
            free(d->topic);
            d->topic = text_dup(name.topic);
            inspect_log(s, d->log);
        }
    }
    dir_list_free(entries, n);
    return 0;
}
