/* The controller writes backups of the metadata to the bucket (meta/backup.h).
 *
 * It looks at the image once in each flush interval. A change that a restore must not miss
 * (image_revision()) is written at once; any other, such as a newer manifest or leader, only after
 * many intervals, since a restore finds the newest manifests by itself. After each backup the older
 * ones are deleted, but for a few.
 *
 * A backup's number is the index of its image. That goes back when the voters are recovered from an
 * old copy; the numbers then continue above those in the bucket. */
#include "broker/internal.h"

#include <chronik/meta/features.h>
#include <chronik/replica/remote.h>

enum {
    WRITER_INTERVALS = 30,
    /* A deposed controller that finds its successor's backups steps down within this time. */
    WRITER_DEPOSED_S = 5,
};

static struct broker *writer_broker(struct bucket_request *req)
{
    return container_of(req, struct broker, backup.request);
}

static void writer_failed(struct broker *broker, const struct bucket_result *result)
{
    if (!broker->backup.is_failing) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "the backup of the metadata is not current, and is tried again: %s",
                  result->message);
    }
    broker->backup.is_failing = true;
    broker->backup.is_current = false;
}

/* ---- deleting older backups -------------------------------------------------------------------*/

static void writer_forget_obsolete(struct backup_writer *w)
{
    while (w->n_obsolete > 0) {
        free(w->obsolete[--w->n_obsolete]);
    }
}

/* What a failure leaves is listed again after the next backup. */
static void writer_delete_next(struct bucket_request *req, const struct bucket_result *result)
{
    struct broker *broker = writer_broker(req);
    struct backup_writer *w = &broker->backup;
    if (result->error != 0 || w->n_obsolete == 0 || !remote_storage_may_write(&broker->replicas)) {
        writer_forget_obsolete(w);
        return;
    }
    char *key = w->obsolete[--w->n_obsolete];
    bucket_delete(remote_storage_bucket(&broker->replicas), req, key, writer_delete_next);
    free(key);
}

static int writer_by_key(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void writer_listed(struct bucket_request *req, const struct bucket_result *result)
{
    struct broker *broker = writer_broker(req);
    struct backup_writer *w = &broker->backup;
    const char **keys = mem_zalloc_array(result->n_objects, sizeof *keys);
    uint64_t highest = 0, number;
    size_t n = 0;
    for (size_t i = 0; i < result->n_objects; i++) {
        char *id = backup_parse_key(result->objects[i].key, &number);
        if (id != NULL && number <= w->number) {
            keys[n++] = result->objects[i].key;
        } else if (id != NULL) {
            highest = max_u64(highest, number);
        }
        free(id);
    }
    if (highest != 0 && w->number_above == 0) {
        w->found_ns = loop_now_ns(broker->loop);
    }
    w->number_above = highest;
    qsort(keys, n, sizeof *keys, writer_by_key);
    for (size_t i = 0; i + BACKUPS_KEPT < n && i < BACKUPS_DELETED_MAX; i++) {
        w->obsolete[w->n_obsolete++] = mem_strdup(keys[i]);
    }
    free(keys);
    writer_delete_next(req, result);
}

/* ---- writing ----------------------------------------------------------------------------------*/

static void writer_written(struct bucket_request *req, const struct bucket_result *result)
{
    struct broker *broker = writer_broker(req);
    if (result->error != 0) {
        writer_failed(broker, result);
        return;
    }
    if (broker->backup.is_failing) {
        diag_info(broker->diag, DIAG_BROKER, "the backup of the metadata is current again");
    }
    broker->backup.is_failing = false;
    char *prefix = backup_prefix(image_cluster_id(meta_image(broker->meta)));
    bucket_list(remote_storage_bucket(&broker->replicas), req, prefix, NULL, writer_listed);
    free(prefix);
}

static void writer_write(struct broker *broker, const struct image *image, uint64_t above)
{
    struct backup_writer *w = &broker->backup;
    struct text secret = text_of(broker->ca.secret);
    char key[BACKUP_KEY_LEN + 1];
    uint8_t salt[CRYPTO_SALT];
    uint32_t mark;
    struct buf content = { 0 };
    if (secret.len == 0 && image_credential_count(image) > 0 && !w->has_warned) {
        w->has_warned = true;
        diag_warn(broker->diag, DIAG_BROKER,
                  "whoever can read the bucket can read the hashes of users' passwords: set "
                  "chronik.cluster.secret.file on every node");
    }
    loop_random(broker->loop, salt, sizeof salt);
    loop_random(broker->loop, &mark, sizeof mark);
    backup_derive_key(secret, key);
    backup_encode(image, loop_wall_ms(broker->loop), text_of(key), salt, &content);
    crypto_wipe(key, sizeof key);

    w->is_current = true;
    w->index = image_index(image);
    w->base = image_base(image);
    w->n_intervals = 0;
    w->number = max_u64(w->index, w->number + (w->number > w->index));
    w->number = max_u64(w->number, above + 1);
    char *name = backup_object_key(image_cluster_id(image), w->number, mark);
    struct slice data = { blob_adopt(content.data, content.len), buf_bytes(&content) };
    bucket_put(remote_storage_bucket(&broker->replicas), &w->request, name, data, writer_written);
    blob_unref(data.blob);
    free(name);
}

static void writer_tick(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, backup.timer);
    struct backup_writer *w = &broker->backup;
    const struct image *image = meta_image(broker->meta);
    struct config_layers config = api_config(&broker->api);
    timer_set_in(timer, ms_to_ns(config_number(&config, SETTING_CHRONIK_REMOTE_FLUSH_INTERVAL_MS)));
    w->n_intervals += w->n_intervals < WRITER_INTERVALS;
    if (!meta_is_controller(broker->meta) || image_level(image) < LEVEL_OF_REMOTE_STORAGE ||
        !config_bool(&config, SETTING_CHRONIK_REMOTE_BACKUP_ENABLE) || w->request.op != NULL ||
        !remote_storage_may_write(&broker->replicas)) {
        return;
    }
    bool is_behind = w->number_above != 0 &&
                     loop_now_ns(broker->loop) - w->found_ns > WRITER_DEPOSED_S * NS_PER_S;
    if (!w->is_current || is_behind || image_revision(image) > w->index ||
        (image_base(image) != w->base && w->n_intervals == WRITER_INTERVALS)) {
        writer_write(broker, image, is_behind ? w->number_above : 0);
    }
}

/* ---- life -------------------------------------------------------------------------------------*/

void backup_writer_start(struct broker *broker)
{
    if (remote_storage_bucket(&broker->replicas) != NULL) {
        timer_init(&broker->backup.timer, broker->loop, writer_tick);
        writer_tick(&broker->backup.timer);
    }
}

void backup_writer_controller_changed(struct broker *broker)
{
    bucket_cancel(&broker->backup.request);
    writer_forget_obsolete(&broker->backup);
    broker->backup.is_current = false;
    broker->backup.number_above = 0;
}

void backup_writer_stop(struct broker *broker)
{
    if (broker->backup.timer.loop != NULL) {
        timer_cancel(&broker->backup.timer);
    }
    backup_writer_controller_changed(broker);
}
