/* The table of replicas: topics by name and id, partitions by index, in step with the image. */
#include <chronik/replica/replicas.h>

#include <chronik/meta/adoption.h>
#include <chronik/meta/meta.h>
#include <chronik/replica/feed.h>
#include <chronik/replica/refusals.h>
#include <inttypes.h>

/* ---- finding ----------------------------------------------------------------------------------*/

static bool replicas_name_is(const struct map_node *node, const void *arg)
{
    const struct text *name = arg;
    return text_is(*name, container_of(node, struct topic_replicas, by_name)->name);
}

static bool replicas_id_is(const struct map_node *node, const void *arg)
{
    return uuid_equal(&container_of(node, struct topic_replicas, by_id)->id, arg);
}

static uint64_t hash_name(const struct replicas *r, struct text name)
{
    return hash_bytes(r->seed, name.data, name.len);
}

static uint64_t hash_id(const struct replicas *r, const struct uuid *id)
{
    return hash_bytes(r->seed, id->bytes, sizeof id->bytes);
}

const struct image_broker *replicas_self(const struct replicas *r)
{
    return image_broker(meta_image(r->meta), r->node_id);
}

struct topic_replicas *replicas_topic(const struct replicas *r, struct text name)
{
    struct map_node *node = map_find(&r->by_name, hash_name(r, name), replicas_name_is, &name);
    return node ? container_of(node, struct topic_replicas, by_name) : NULL;
}

struct topic_replicas *replicas_topic_by_id(const struct replicas *r, const struct uuid *id)
{
    struct map_node *node = map_find(&r->by_id, hash_id(r, id), replicas_id_is, id);
    return node ? container_of(node, struct topic_replicas, by_id) : NULL;
}

struct partition *replicas_partition(const struct replicas *r, const struct uuid *topic_id,
                                     int32_t index)
{
    struct topic_replicas *topic = replicas_topic_by_id(r, topic_id);
    return topic ? topic_partition(topic, index) : NULL;
}

struct partition *replicas_partition_of(const struct replicas *r, const struct log *log)
{
    struct partition *p = replicas_partition(r, log_topic_id(log), log_partition(log));
    return p != NULL && p->log == log ? p : NULL;
}

/* ---- following the metadata -------------------------------------------------------------------*/

static void resolve_config(struct replicas *r, const struct image_topic *from,
                           struct topic_config *ret_config)
{
    struct config_layers layers = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    layers.topic = image_topic_configs(from);
    topic_config_resolve(&layers, ret_config);
    if (topic_kind_of(from) == TOPIC_KIND_RESTORING) {
        ret_config->log.retention_ms = ret_config->log.retention_bytes = -1;
    }
}

static struct topic_replicas *topic_new(struct replicas *r, const struct image_topic *from)
{
    struct topic_replicas *topic = mem_zalloc(sizeof *topic);
    topic->id = from->id;
    topic->traffic.since_ns = loop_now_ns(r->loop);
    topic->has_inherited_objects = !uuid_is_zero(&from->remote_id);
    topic->name = mem_strdup(from->name);
    resolve_config(r, from, &topic->config);
    map_insert(&r->by_name, &topic->by_name, hash_name(r, text_of(topic->name)));
    map_insert(&r->by_id, &topic->by_id, hash_id(r, &topic->id));
    return topic;
}

static void topic_free(struct replicas *r, struct topic_replicas *topic, enum partition_end end)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i] != NULL) {
            partition_free(topic->partitions[i], end);
        }
    }
    replicas_forget_topic(r, topic);
    map_remove(&r->by_name, &topic->by_name);
    map_remove(&r->by_id, &topic->by_id);
    free(topic->partitions);
    free(topic->name);
    free(topic);
}

static void follow_partition(struct replicas *r, struct topic_replicas *topic, int32_t index,
                             const struct image_partition *state)
{
    struct partition *p = topic->partitions[index];
    bool ours = image_has(state->replicas, state->n_replicas, r->node_id);
    if (ours && r->loading.is_discarding) {
        /* The replica waits for replicas_load(): a deleted topic's log may still have its name. */
        for (size_t i = 0; i < r->stores->n; i++) {
            stray_claim(r, r->stores->items[i], &topic->id, index);
        }
        return;
    }
    if (ours) {
        if (p == NULL) {
            p = topic->partitions[index] = partition_new(r, topic, index);
        }
        partition_apply_metadata(p, state);
        return;
    }
    bool may_have_log = p != NULL || r->loading.is_running;
    const struct log *in_isr = p != NULL && p->status.in_sync ? p->log : NULL;
    int32_t epoch = p != NULL ? p->leader_epoch : -1;
    if (p != NULL) {
        topic->partitions[index] = NULL;
        partition_free(p, PARTITION_MOVED);
    }
    for (size_t i = 0; may_have_log && i < r->stores->n; i++) {
        const struct log *log = store_find(r->stores->items[i], &topic->id, index);
        if (log != NULL) {
            stray_add_moved(r, log, log == in_isr ? epoch : -1);
        }
    }
}

/* Returns the topic's table, which is created or extended as needed. */
static struct topic_replicas *replicas_get_topic(struct replicas *r, const struct image_topic *from)
{
    struct topic_replicas *topic = replicas_topic_by_id(r, &from->id);
    if (topic == NULL) {
        topic = topic_new(r, from);
    }
    topic->kind = topic_kind_of(from);
    if (topic->n_partitions < from->n_partitions) {
        size_t n = (size_t)from->n_partitions, had = (size_t)topic->n_partitions;
        topic->partitions = mem_realloc_array(topic->partitions, n, sizeof *topic->partitions);
        memset(topic->partitions + had, 0, (n - had) * sizeof *topic->partitions);
        topic->n_partitions = from->n_partitions;
    }
    return topic;
}

void replicas_topic_changed(struct replicas *r, const struct image_topic *from)
{
    struct topic_replicas *topic = replicas_get_topic(r, from);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        follow_partition(r, topic, i, &from->partitions[i]);
    }
}

void replicas_partition_changed(struct replicas *r, const struct image_topic *from, int32_t index)
{
    follow_partition(r, replicas_get_topic(r, from), index, &from->partitions[index]);
}

static void replicas_take_roles(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, take_roles);
    struct list *it;
    while (!loop_is_spent(r->loop) && (it = list_pop_front(&r->pending)) != NULL) {
        struct partition *p = container_of(it, struct partition, pending);
        const struct image_partition *state = partition_metadata(p);
        if (state != NULL) {
            partition_apply_metadata(p, state);
        }
    }
    if (!list_empty(&r->pending)) {
        loop_defer(r->loop, LOOP_NEXT, task);
    }
}

static void delete_log_of_topic(struct log *log, void *topic_id)
{
    if (uuid_equal(log_topic_id(log), topic_id)) {
        log_delete(log);
    }
}

void replicas_topic_deleted(struct replicas *r, const struct uuid *id)
{
    struct topic_replicas *topic = replicas_topic_by_id(r, id);
    if (topic != NULL) {
        topic_free(r, topic, PARTITION_DELETED);
    }
    strays_delete(r, id);
    if (r->loading.is_running) { /* some logs have no replica yet */
        stores_each(r->stores, delete_log_of_topic, (void *)id);
    }
}

/* ---- settings ---------------------------------------------------------------------------------*/

/* A lower min.insync.replicas may release a leader's watermarks, and no write may come to do so. */
static void replica_configure(struct partition *p)
{
    const struct image_partition *state = partition_metadata(p);
    if (p->log != NULL && state != NULL) {
        remote_follow(p, state);
        partition_configure_log(p);
        replica_status_recount(p);
    }
    if (p->log != NULL && p->role == PARTITION_LEADER &&
        (p->high_watermark < log_end(p->log) || p->low_watermark < log_start_offset(p->log))) {
        isr_consider(p);
        loop_defer(p->replicas->loop, LOOP_ADVANCE, &p->advance);
    }
}

/* A negative limit is no limit. */
static bool retention_limit_fell(int64_t was, int64_t now)
{
    return now >= 0 && (was < 0 || now < was);
}

static bool retention_is_lower(const struct topic_config *was, const struct topic_config *now)
{
    return (now->log.delete_old && !was->log.delete_old) ||
           retention_limit_fell(was->log.retention_ms, now->log.retention_ms) ||
           retention_limit_fell(was->log.retention_bytes, now->log.retention_bytes) ||
           retention_limit_fell(was->tiering.local_retention_ms, now->tiering.local_retention_ms) ||
           retention_limit_fell(was->tiering.local_retention_bytes,
                                now->tiering.local_retention_bytes);
}

static void replica_take_defaults(struct replica_scan *scan, struct partition *p)
{
    (void)scan;
    replica_configure(p);
}

/* `defaults`, unless NULL, is the configuration of a topic without settings of its own. New
 * defaults reach the logs by a scan, but tiering must never disagree with its topic's settings. */
static void replicas_configure(struct replicas *r, struct topic_replicas *topic,
                               const struct topic_config *defaults)
{
    const struct image_topic *from = image_topic_by_id(meta_image(r->meta), &topic->id);
    if (from == NULL) {
        return;
    }
    const struct topic_config was = topic->config;
    bool was_restoring = topic->kind == TOPIC_KIND_RESTORING; /* which suspends retention */
    topic->kind = topic_kind_of(from);
    if (defaults != NULL && image_topic_configs(from)->n == 0 &&
        topic->kind != TOPIC_KIND_RESTORING) {
        topic->config = *defaults;
    } else {
        resolve_config(r, from, &topic->config);
    }
    r->has_lowered_retention |= !was_restoring && retention_is_lower(&was, &topic->config);
    bool at_once = defaults == NULL || r->remote != NULL;
    for (int32_t i = 0; at_once && i < topic->n_partitions; i++) {
        if (topic->partitions[i] != NULL) {
            replica_configure(topic->partitions[i]);
        }
    }
}

void replicas_config_changed(struct replicas *r)
{
    struct config_layers layers = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    struct topic_config defaults;
    topic_config_resolve(&layers, &defaults);
    throttles_configure(r);
    map_each (node, &r->by_id) {
        replicas_configure(r, container_of(node, struct topic_replicas, by_id), &defaults);
    }
    if (r->remote == NULL) {
        replica_scan_start(&r->configure);
    }
}

void replicas_topic_config_changed(struct replicas *r, struct text name)
{
    struct topic_replicas *topic = replicas_topic(r, name);
    if (topic != NULL) {
        replicas_configure(r, topic, NULL);
        throttles_configure(r);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

static void discard_if_unassigned(struct log *log, void *arg)
{
    struct replicas *r = arg;
    const struct image *image = meta_image(r->meta);
    if (!image_places(image, log_topic_id(log), log_partition(log), r->node_id)) {
        stray_add(r, log, stray_reason(image, log), true);
    }
}

/* A partition that changes before the cursor reaches it gets its replica then. */
static void replicas_load(struct loop_task *task)
{
    struct replicas *r = container_of(task, struct replicas, loading.task);
    struct replicas_loading *loading = &r->loading;
    if (!stores_scan(r->stores, &loading->logs, loop_budget(r->loop), discard_if_unassigned, r)) {
        loop_defer(r->loop, LOOP_NEXT, task);
        return;
    }
    loading->is_discarding = false;

    const struct image_topic *from;
    while ((from = topic_cursor_get(&loading->cursor, meta_image(r->meta))) != NULL) {
        struct topic_replicas *topic = replicas_get_topic(r, from);
        while (loading->cursor.index < from->n_partitions) {
            int32_t i = loading->cursor.index++;
            const struct image_partition *state = &from->partitions[i];
            if (topic->partitions[i] == NULL &&
                image_has(state->replicas, state->n_replicas, r->node_id)) {
                follow_partition(r, topic, i, state);
            }
            if (!loop_spend(r->loop, 1)) {
                loop_defer(r->loop, LOOP_NEXT, task);
                return;
            }
        }
    }
    loading->is_running = false;
    if (loading->done != NULL) {
        loading->done(loading->arg);
    }
}

void replicas_init(struct replicas *r, struct loop *loop, struct diag *diag, int32_t node_id,
                   const struct image_configs *file)
{
    *r = (struct replicas){
        .loop = loop, .diag = diag, .node_id = node_id, .file = file, .lease_until_ns = UINT64_MAX
    };
    loop_random(loop, &r->seed, sizeof r->seed);
    fingerprints_init(&r->refusals, REFUSALS_BYTES);
    map_init(&r->by_name);
    map_init(&r->by_id);
    list_init(&r->fetchers);
    list_init(&r->closed_feeds);
    list_init(&r->partitions);
    list_init(&r->scans);
    list_init(&r->pending);
    list_init(&r->uncommitted);
    response_memory_init(&r->responses, loop);
    r->memory_bytes = UINT64_MAX;
    loop_task_init(&r->take_roles, replicas_take_roles);
    loop_task_init(&r->loading.task, replicas_load);
    replica_scan_init(&r->configure, r, replica_take_defaults, NULL);
    isr_proposer_init(r);
    throttles_init(r);
    strays_init(r);
    kept_logs_init(r);
    hidden_logs_init(r);
    log_dirs_init(r);
    replica_stats_init(r);
    catch_up_init(r);
    full_disk_init(r);
}

void replicas_release(struct replicas *r)
{
    log_dirs_stop(r);
    remote_storage_stop(r);
    feeds_release(r);
    map_each (node, &r->by_id) {
        topic_free(r, container_of(node, struct topic_replicas, by_id), PARTITION_STOPS);
    }
    fingerprints_release(&r->refusals);
    map_release(&r->by_name);
    map_release(&r->by_id);
    remote_storage_free(r);
    fetchers_release(r);
    throttles_release(r);
    loop_task_cancel(&r->take_roles);
    loop_task_cancel(&r->loading.task);
    topic_cursor_release(&r->loading.cursor);
    replica_scan_stop(&r->configure);
    isr_proposer_stop(r);
    replica_stats_release(r);
    catch_up_stop(r);
    full_disk_stop(r);
    strays_release(r);
    kept_logs_stop(r);
    hidden_logs_release(r);
    response_memory_release(&r->responses);
}

/* Only Kafka's rack-aware selector is built in; with any other class, consumers read from
 * leaders. */
static bool selects_by_rack(const struct replicas *r)
{
    static const char NAME[] = "RackAwareReplicaSelector";
    struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
    struct text class = config_text(&config, SETTING_REPLICA_SELECTOR_CLASS);
    size_t len = sizeof NAME - 1;
    return class.len >= len && memcmp(class.data + class.len - len, NAME, len) == 0;
}

void replicas_start(struct replicas *r, const struct stores *stores, struct meta *meta,
                    void (*done)(void *arg), void *arg)
{
    r->stores = stores;
    r->meta = meta;
    r->started = true;
    r->rack_aware = selects_by_rack(r);
    throttles_configure(r);
    kept_logs_start(r);
    log_dirs_start(r);
    remote_storage_start(r);
    if (r->transport != NULL) {
        isr_check_lag(r);
    }
    r->loading.is_running = r->loading.is_discarding = true;
    r->loading.done = done;
    r->loading.arg = arg;
    replicas_load(&r->loading.task);
}

void replicas_each(const struct replicas *r, void (*visit)(struct partition *p, void *arg),
                   void *arg)
{
    map_each (node, &r->by_id) {
        struct topic_replicas *topic = container_of(node, struct topic_replicas, by_id);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            if (topic->partitions[i] != NULL) {
                visit(topic->partitions[i], arg);
            }
        }
    }
}

bool replicas_may_delete(const struct replicas *r)
{
    return replicas_hold_lease(r) && !replica_scan_is_running(&r->configure);
}

void replicas_log_damaged(struct replicas *r, const struct log *log)
{
    struct partition *p = replicas_partition_of(r, log);
    if (p == NULL) {
        return;
    }
    diag_error(r->diag, DIAG_REPLICA,
               "%s: the disk may be failing; other replicas repair it, if there are any; else "
               "see chronikctl status topic=%s partition=%" PRId32,
               log_damage(log), p->topic->name, p->index);
    const struct image_partition *state = partition_metadata(p);
    if (state != NULL) {
        partition_report_damage(p, state);
    }
}

static void fail_partition(struct partition *p, void *store)
{
    if (p->dir.store == store) {
        partition_fail(p);
    }
}

void replicas_fail(struct replicas *r, const struct store *store)
{
    replicas_each(r, fail_partition, (void *)store);
    log_dirs_changed(r);
}

/* ---- metrics ----------------------------------------------------------------------------------*/

void replicas_metrics(struct replicas *r, struct metrics *metrics)
{
    replica_stats_metrics(r, metrics);
    metrics_counter(metrics, "kafka_server_brokertopicmetrics_replicationbytesin_total",
                    "Bytes of record batches from leaders.", "", &r->replicated_in);
    metrics_counter(metrics, "kafka_server_brokertopicmetrics_replicationbytesout_total",
                    "Bytes of record batches to followers.", "", &r->replicated_out);
}
