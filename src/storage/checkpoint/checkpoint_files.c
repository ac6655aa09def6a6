/* The small files that a checkpoint writes. */
#include "checkpoint.h"

#include <errno.h>

/* ---- for Kafka --------------------------------------------------------------------------------*/

/* Kafka must not bring hidden records back. */
static int64_t kafka_log_start(const struct log *log)
{
    return max_i64(log->start, log_hidden_end(log));
}

static int64_t kafka_compacted(const struct log *log)
{
    return log->compacted;
}

static void add_offsets(struct checkpoint *c, const char *name,
                        int64_t (*offset_of)(const struct log *log))
{
    struct store *store = c->store;
    c->files = mem_grow(c->files, &c->cap_files, c->n_files + 1, sizeof *c->files);
    struct small_file *file = &c->files[c->n_files++];
    *file =
        (struct small_file){ .path = store_file_path(store, name), .sync = true, .snapshot = -1 };
    checkpoint_begin(&file->content, store->logs.n);
    map_each (node, &store->logs) {
        const struct log *log = container_of(node, struct log, node);
        const struct offset_entry entry = { .topic = text_of(log->topic),
                                            .partition = log->partition,
                                            .offset = offset_of(log) };
        offset_checkpoint_put(&file->content, &entry);
    }
}

void checkpoint_kafka_files(struct checkpoint *c)
{
    add_offsets(c, FILE_RECOVERY_POINTS, log_end);
    add_offsets(c, FILE_LOG_STARTS, kafka_log_start);
    add_offsets(c, FILE_HIGH_WATERMARKS, log_high_watermark);
    add_offsets(c, FILE_COMPACTED, kafka_compacted);
}

/* ---- in the job -------------------------------------------------------------------------------*/

/* A larger sync would delay the journal. */
enum { SYNC_BYTES = 2 * 1024 * 1024 };

static int write_small_file(struct small_file *small, struct file *file)
{
    size_t most = small->sync ? SYNC_BYTES : SIZE_MAX;
    int error = 0;
    do {
        size_t n = min_u64(small->content.len - small->written, most);
        if (n > 0) { /* `content.data` of an empty file is NULL */
            error = file_write_at(file, small->content.data + small->written, n,
                                  small->at + small->written);
        }
        if (error == 0 && small->sync) {
            error = file_sync(file);
        }
        small->written += n;
    } while (error == 0 && small->written < small->content.len);
    buf_release(&small->content); /* here, since freeing a large buffer is slow */
    return error;
}

int checkpoint_save_file(struct small_file *small, const struct volume *volume)
{
    struct file *file = NULL;
    unsigned flags = FILE_WRITE | FILE_CREATE | (small->at == 0 ? FILE_TRUNCATE : 0);
    int error;
    if (small->skip) {
        return 0;
    }
    if (small->remove) {
        error = file_remove(small->path);
        return error == -ENOENT ? 0 : error;
    }
    error = file_open(small->path, flags, &file);
    if (error == 0 && volume != NULL && volume_holds(volume, file)) {
        small->sync = small->sync_dir = false;
    }
    if (error == 0) {
        error = write_small_file(small, file);
    }
    file_close(file);
    if (error == -ENOENT) {
        return 0; /* the log was emptied or deleted meanwhile, as the journal records */
    }
    if (error == 0 && small->sync_dir) {
        char *dir = mem_strdup(small->path);
        *strrchr(dir, '/') = '\0';
        error = dir_sync(dir);
        free(dir);
    }
    return error;
}
