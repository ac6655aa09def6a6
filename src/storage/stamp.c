/* A directory's stamp: one line of text, by which the broker knows which metadata used it last.
 *
 *     chronik-history    CRC TEXT \n CRC TEXT \n        CRC: of TEXT, in eight hex digits
 *
 * The line stands twice, so that one damaged copy does not make the directory look like an old one.
 * Releases before level 9, and Apache Kafka, ignore the file. */
#include "internal.h"

#include <chronik/base/crc32c.h>
#include <errno.h>
#include <inttypes.h>

enum { STAMP_HEAD = 9, STAMP_COPIES = 2, STAMP_BYTES_MAX = 64 << 10 };

static void stamp_put_line(struct text text, struct buf *to)
{
    buf_printf(to, "%08" PRIx32 " %.*s\n", crc32c(0, text.data, text.len), TEXT_ARG(text));
}

/* Returns the text of the first copy that verifies, or NULL. */
static char *stamp_decode(struct bytes file)
{
    size_t len = file.len / STAMP_COPIES;
    struct buf expected = { 0 };
    char *stamp = NULL;
    for (size_t i = 0; i < STAMP_COPIES && len > STAMP_HEAD && stamp == NULL; i++) {
        struct bytes line = bytes_part(file, i * len, len);
        struct text text = text_part((const char *)line.data + STAMP_HEAD, len - STAMP_HEAD - 1);
        buf_clear(&expected);
        stamp_put_line(text, &expected);
        if (bytes_equal(line, buf_bytes(&expected))) {
            stamp = text_dup(text);
        }
    }
    buf_release(&expected);
    return stamp;
}

int stamp_load(struct store *store)
{
    char *path = store_file_path(store, STAMP_FILE);
    struct buf content = { 0 };
    int error;
    if (store->identity.cluster_id[0] == '\0') {
        /* The directory has left its cluster. Its next identity syncs the removal. */
        error = file_remove(path);
    } else {
        error = file_load(path, STAMP_BYTES_MAX, &content);
        store->stamp = error == 0 ? stamp_decode(buf_bytes(&content)) : NULL;
    }
    buf_release(&content);
    free(path);
    return error == -ENOENT ? 0 : error;
}

const char *store_stamp(const struct store *store)
{
    return store->stamp;
}

struct stamp_write {
    struct job job;
    struct store *store;
    char *path;
    struct buf content;
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static void stamp_write_run(struct job *job)
{
    struct stamp_write *w = container_of(job, struct stamp_write, job);
    w->error = file_replace(w->path, buf_bytes(&w->content));
}

static void stamp_write_done(struct job *job)
{
    struct stamp_write *w = container_of(job, struct stamp_write, job);
    if (w->error != 0 && !file_error_is_full(w->error)) {
        store_fail(w->store, w->error, "write " STAMP_FILE);
    }
    store_job_end(w->store);
    w->done(w->arg, w->error);
    buf_release(&w->content);
    free(w->path);
    free(w);
}

int store_set_stamp(struct store *store, const char *text, void (*done)(void *arg, int error),
                    void *arg)
{
    if (!store_takes_changes(store)) {
        return -EIO;
    }
    struct stamp_write *w = mem_zalloc(sizeof *w);
    *w = (struct stamp_write){
        .store = store, .path = store_file_path(store, STAMP_FILE), .done = done, .arg = arg
    };
    for (int i = 0; i < STAMP_COPIES; i++) {
        stamp_put_line(text_of(text), &w->content);
    }
    store_job_start(store, &w->job, stamp_write_run, stamp_write_done);
    return -EINPROGRESS;
}
