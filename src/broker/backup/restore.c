/* Restores a new cluster from a backup, between its forming and the first serving broker.
 *
 * Every node looks for the backup, so that each of them reports a mistake. The controller then
 * writes the owners (--take), finds the remote range of each partition, and has all of it added to
 * the metadata in one step. Until that step nothing counts: after a crash, or under another
 * controller, it all begins again. */
#include "source.h"

#include "broker/internal.h"

#include <chronik/replica/remote.h>
#include <chronik/replica/remote_restore.h>
#include <chronik/storage/remote_format.h>

#include <errno.h>
#include <inttypes.h>

enum {
    RESTORE_POLL_MS = 10,
    RESTORE_VOTERS_S = 2, /* for all voters to register, so that they get replicas in sync */
    RESTORE_ASK_S = 3600,
};

struct restore {
    struct broker *broker;
    struct timer poll;
    uint64_t started_ns;
    struct backup_search *search;
    struct backup backup; /* `image` is NULL until it is found */
    int32_t epoch;
    bool has_begun;      /* this node does the controller's part: */
    const char **owners; /* the clusters that are yet to be taken over; borrowed from `backup` */
    size_t n_owners, owners_cap;
    struct bucket_request request;
    struct remote_restore *ranges;
    struct meta_request *asked;
};

static enum image_restore_stage restore_stage(const struct broker *broker)
{
    return image_restore_stage(meta_image(broker->meta));
}

void restore_stop(struct broker *broker)
{
    struct restore *r = broker->restore;
    if (r == NULL) {
        return;
    }
    timer_cancel(&r->poll);
    backup_search_cancel(r->search);
    bucket_cancel(&r->request);
    remote_restore_free(r->ranges);
    if (r->asked != NULL) {
        meta_cancel(broker->meta, r->asked);
    }
    image_free(r->backup.image);
    free(r->owners);
    free(r);
    broker->restore = NULL;
}

/* Frees `r`, unless another node has finished the restore meanwhile. */
static void restore_give_up(struct restore *r, int exit_code, struct text why)
{
    if (restore_stage(r->broker) == IMAGE_RESTORING) {
        diag_error(r->broker->diag, DIAG_BROKER,
                   "cannot restore: %.*s. The next start with --restore tries again",
                   TEXT_ARG(why));
        broker_fail(r->broker, exit_code);
    }
}

static int restore_exit_code(int error)
{
    return error == -EAGAIN ? EXIT_UNAVAILABLE : EXIT_CONFIG;
}

/* ---- into the metadata ------------------------------------------------------------------------*/

static void restore_was_decided(void *arg, enum kafka_error error, const void *response)
{
    struct restore *r = arg;
    const struct meta_restore_response *answer = response;
    r->asked = NULL;
    if (error != KAFKA_NONE || answer->error != KAFKA_NONE) {
        restore_give_up(r, EXIT_FATAL,
                        error != KAFKA_NONE ? text_of(kafka_error_name(error)) : answer->message);
    }
}

#define RANGE_FIELD(m) to->m = from->m;

/* A deleted topic no longer changes, so the backup has its last ranges. */
static void restore_add_ranges(const struct restore *r, const struct image_topic *topic,
                               bool is_deleted, struct meta_restore_request *request, size_t *cap)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct image_remote *from = is_deleted
                                              ? topic->partitions[i].remote
                                              : remote_restore_range(r->ranges, &topic->id, i);
        if (from != NULL) {
            request->ranges = mem_grow(request->ranges, cap, (size_t)request->n_ranges + 1,
                                       sizeof *request->ranges);
            struct meta_restore_request_range *to = &request->ranges[request->n_ranges++];
            to->topic_id = topic->id;
            to->partition = i;
            REMOTE_FIELDS(RANGE_FIELD, NO_ARRAY)
        }
    }
}

static void restore_ask(struct restore *r)
{
    struct broker *broker = r->broker;
    const struct image *backup = r->backup.image;
    struct buf image = { 0 };
    size_t cap = 0;
    image_encode(backup, &image);
    struct meta_restore_request request = { .image = buf_bytes(&image),
                                            .epoch = r->epoch,
                                            .takes = broker->options->restore.takes,
                                            .keeps_authorities = cluster_ca_opens(broker, backup) };
    for (size_t i = 0; request.takes && i < image_deleted_count(backup); i++) {
        restore_add_ranges(r, image_deleted_at(backup, i), true, &request, &cap);
    }
    for (size_t i = 0; i < image_topic_count(backup); i++) {
        if (image_topic_is_restored(image_topic_at(backup, i))) {
            restore_add_ranges(r, image_topic_at(backup, i), false, &request, &cap);
        }
    }
    r->asked = meta_restore_cluster(broker->meta, &request,
                                    loop_now_ns(broker->loop) + RESTORE_ASK_S * NS_PER_S,
                                    restore_was_decided, r);
    free(request.ranges);
    buf_release(&image);
}

static void restore_has_ranges(void *arg, const struct remote_restore_report *report)
{
    struct restore *r = arg;
    struct broker *broker = r->broker;
    if (report->error != 0) {
        restore_give_up(r, restore_exit_code(report->error), text_of(report->message));
        return;
    }
    for (struct text lines = text_of(report->warnings); lines.len > 0;) {
        struct text line = text_cut(&lines, '\n');
        diag_warn(broker->diag, DIAG_BROKER, "%.*s", TEXT_ARG(line));
    }
    diag_info(broker->diag, DIAG_BROKER,
              "found the records in the bucket partitions=%zu newer_than_backup=%zu "
              "from_bundles=%zu damaged=%zu",
              report->n_partitions, report->n_newer, report->n_bundled, report->n_warnings);
    if (report->newest_ms > r->backup.time_ms) {
        diag_info(broker->diag, DIAG_BROKER,
                  "the newest record is younger than the backup age_s=%" PRId64,
                  max_i64(loop_wall_ms(broker->loop) - report->newest_ms, 0) / 1000);
    }
    restore_ask(r);
}

/* ---- taking over ------------------------------------------------------------------------------*/

/* The owners come first, so that an old cluster that still runs stops deleting. */
static void restore_write_owner(struct bucket_request *req, const struct bucket_result *result)
{
    struct restore *r = container_of(req, struct restore, request);
    struct broker *broker = r->broker;
    struct bucket *bucket = remote_storage_bucket(&broker->replicas);
    const char *id = image_cluster_id(meta_image(broker->meta));
    if (result->error != 0) {
        restore_give_up(r, restore_exit_code(result->error), text_of(result->message));
    } else if (r->n_owners == 0) {
        r->ranges = remote_restore_start(broker->loop, bucket, r->backup.image, id, r->epoch,
                                         restore_has_ranges, r);
    } else {
        char *key = remote_owner_key(r->owners[--r->n_owners]), *line = mem_sprintf("%s\n", id);
        struct slice data = { blob_adopt(line, strlen(line)), bytes_of(line, strlen(line)) };
        bucket_put(bucket, req, key, data, restore_write_owner);
        blob_unref(data.blob);
        free(key);
    }
}

static void restore_add_owner(struct restore *r, const char *id)
{
    for (size_t i = 0; i < r->n_owners; i++) {
        if (strcmp(r->owners[i], id) == 0) {
            return;
        }
    }
    r->owners = mem_grow(r->owners, &r->owners_cap, r->n_owners + 1, sizeof *r->owners);
    r->owners[r->n_owners++] = id;
}

static void restore_lead(struct restore *r)
{
    const struct image *backup = r->backup.image;
    size_t n_live = image_topic_count(backup), n = n_live + image_deleted_count(backup);
    r->has_begun = true;
    for (size_t i = 0; r->broker->options->restore.takes && i < n; i++) {
        const struct image_topic *topic =
            i < n_live ? image_topic_at(backup, i) : image_deleted_at(backup, i - n_live);
        for (int32_t k = 0; k < topic->n_origins; k++) {
            if (topic->origins[k].is_owned) {
                restore_add_owner(r, topic->origins[k].cluster_id);
            }
        }
    }
    if (r->broker->options->restore.takes) {
        restore_add_owner(r, image_cluster_id(backup));
    }
    restore_write_owner(&r->request, &(struct bucket_result){ 0 });
}

/* ---- on every node ----------------------------------------------------------------------------*/

static void restore_found(void *arg, const struct backup_result *result)
{
    struct restore *r = arg;
    struct broker *broker = r->broker;
    struct buf text = { 0 };
    int exit_code = source_check(broker->options, result, &text);
    r->search = NULL;
    if (exit_code != 0) {
        image_free(result->backup.image);
        restore_give_up(r, exit_code, text_part((char *)text.data, text.len));
    } else {
        r->backup = result->backup;
        r->epoch = (int32_t)source_next_epoch(r->backup.image);
        if (result->message != NULL) {
            diag_warn(broker->diag, DIAG_BROKER, "%s", result->message);
        }
        source_describe(&r->backup, loop_wall_ms(broker->loop), &text);
        diag_info(broker->diag, DIAG_BROKER, "restoring %.*s", (int)text.len, (char *)text.data);
    }
    buf_release(&text);
}

static void restore_log_done(const struct broker *broker)
{
    diag_info(broker->diag, DIAG_BROKER,
              "the cluster is restored; put chronik.remote=%s into the settings of every node, and "
              "then remove --restore cluster=%s",
              broker->options->restore.url, image_cluster_id(meta_image(broker->meta)));
}

static void restore_poll(struct timer *timer)
{
    struct restore *r = container_of(timer, struct restore, poll);
    struct broker *broker = r->broker;
    struct buf missing = { 0 };
    if (restore_stage(broker) == IMAGE_RESTORED) {
        restore_stop(broker);
        broker_serve(broker);
        return;
    }
    timer_set_in(timer, RESTORE_POLL_MS * NS_PER_MS);
    report_name_missing(broker, &missing);
    bool waits =
        missing.len > 0 && loop_now_ns(broker->loop) - r->started_ns < RESTORE_VOTERS_S * NS_PER_S;
    buf_release(&missing);
    if (!waits && !r->has_begun && r->backup.image != NULL && meta_is_controller(broker->meta)) {
        restore_lead(r);
    }
}

bool restore_start(struct broker *broker)
{
    if (restore_stage(broker) != IMAGE_RESTORING) {
        if (broker->options->restore.url != NULL) {
            restore_log_done(broker);
        }
        return false;
    }
    struct restore *r = broker->restore = mem_zalloc(sizeof *r);
    r->broker = broker;
    r->started_ns = loop_now_ns(broker->loop);
    timer_init(&r->poll, broker->loop, restore_poll);
    timer_set_in(&r->poll, RESTORE_POLL_MS * NS_PER_MS);
    r->search =
        source_search(broker->options, broker->diag, remote_storage_bucket(&broker->replicas),
                      image_cluster_id(meta_image(broker->meta)), restore_found, r);
    if (r->search == NULL) {
        broker_fail(broker, EXIT_CONFIG);
    }
    return true;
}

bool restore_is_consistent(const struct broker *broker)
{
    const char *id = image_cluster_id(meta_image(broker->meta));
    bool restores = broker->options->restore.url != NULL;
    if (restores && restore_stage(broker) == IMAGE_NOT_RESTORED) {
        diag_error(broker->diag, DIAG_BROKER,
                   "cannot restore: this node belongs to cluster %s, which was not begun with "
                   "--restore; remove the flag, or start new nodes with empty directories data=%s",
                   id, broker->options->data_dir);
        return false;
    }
    if (!restores && restore_stage(broker) == IMAGE_RESTORING) {
        diag_error(broker->diag, DIAG_BROKER,
                   "the restore of cluster %s is not finished: start this node with --restore and "
                   "its flags, like the first time and like the other nodes",
                   id);
        return false;
    }
    return true;
}
