/* A directory's stamp: one line of text, by which the broker knows which metadata used it last.
 *
 *     chronik-history    CRC TEXT \n CRC TEXT \n        CRC: of TEXT, in eight hex digits
 *     chronik-inventory  the same; optional, and written only when it changes
 *
 * The line stands twice, so that one damaged copy does not make the directory look like an old one.
 * Releases before level 9, and Apache Kafka, ignore the files. */
#include "internal.h"

#include <chronik/base/crc32c.h>
#include <errno.h>
#include <inttypes.h>

#define INVENTORY_FILE "chronik-inventory"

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

static int stamp_load_file(const struct store *store, const char *name, char **ret_text)
{
    char *path = store_file_path(store, name);
    struct buf content = { 0 };
    int error;
    if (store->identity.cluster_id[0] == '\0') {
        /* The directory has left its cluster. Its next identity syncs the removal. */
        error = file_remove(path);
    } else {
        error = file_load(path, STAMP_BYTES_MAX, &content);
        *ret_text = error == 0 ? stamp_decode(buf_bytes(&content)) : NULL;
    }
    buf_release(&content);
    free(path);
    return error == -ENOENT ? 0 : error;
}

int stamp_load(struct store *store)
{
    int error = stamp_load_file(store, STAMP_FILE, &store->stamp);
    return error != 0 ? error : stamp_load_file(store, INVENTORY_FILE, &store->inventory);
}

const char *store_stamp(const struct store *store)
{
    return store->stamp;
}

const char *store_inventory(const struct store *store)
{
    return store->inventory != NULL ? store->inventory : "";
}

struct stamp_write {
    struct job job;
    struct store *store;
    char *stamp;
    char *inventory; /* NULL: it is unchanged */
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

static int stamp_save_file(const struct store *store, const char *name, const char *text)
{
    char *path = store_file_path(store, name);
    struct buf content = { 0 };
    for (int i = 0; i < STAMP_COPIES; i++) {
        stamp_put_line(text_of(text), &content);
    }
    int error = file_replace(path, buf_bytes(&content));
    buf_release(&content);
    free(path);
    return error;
}

static void stamp_write_run(struct job *job)
{
    struct stamp_write *w = container_of(job, struct stamp_write, job);
    if (w->inventory != NULL) {
        w->error = stamp_save_file(w->store, INVENTORY_FILE, w->inventory);
    }
    if (w->error == 0) {
        w->error = stamp_save_file(w->store, STAMP_FILE, w->stamp);
    }
}

static void stamp_write_done(struct job *job)
{
    struct stamp_write *w = container_of(job, struct stamp_write, job);
    if (w->error != 0 && !file_error_is_full(w->error)) {
        store_fail(w->store, w->error, "write " STAMP_FILE);
    } else if (w->error == 0 && w->inventory != NULL) {
        free(w->store->inventory);
        w->store->inventory = w->inventory;
        w->inventory = NULL;
    }
    store_job_end(w->store);
    w->done(w->arg, w->error);
    free(w->inventory);
    free(w->stamp);
    free(w);
}

int store_set_stamp(struct store *store, const char *text, const char *inventory,
                    void (*done)(void *arg, int error), void *arg)
{
    if (!store_takes_changes(store)) {
        return -EIO;
    }
    struct stamp_write *w = mem_alloc(sizeof *w);
    *w =
        (struct stamp_write){ .store = store, .stamp = mem_strdup(text), .done = done, .arg = arg };
    if (strcmp(inventory, store_inventory(store)) != 0) {
        w->inventory = mem_strdup(inventory);
    }
    store_job_start(store, &w->job, stamp_write_run, stamp_write_done);
    return -EINPROGRESS;
}
