/* Topic metrics: one pass over the partitions writes all metric families side by side.
 *
 * The pass may pause after each topic, and after each METRICS_SLICE partitions of a large one. */
#include <chronik/replica/topic_metrics.h>

#include <chronik/meta/meta.h>
#include <chronik/replica/replicas.h>
#include <chronik/storage/stats.h>

enum { EACH_MAX = 1000, LATE_MS = 300000, METRICS_SLICE = 1000 };

/* ---- topics -----------------------------------------------------------------------------------*/

/* Kafka's BrokerTopicMetrics, under the names that jmx_exporter gives them. */
static const struct traffic_family {
    const char *name, *help;
    size_t offset; /* in struct topic_traffic */
} TRAFFIC[] = {
#define COUNTED(name, field, help)                                                                 \
    {                                                                                              \
        "kafka_server_brokertopicmetrics_" name "_total", help,                                    \
            offsetof(struct topic_traffic, field)                                                  \
    }
    COUNTED("messagesin", records_in, "Records appended."),
    COUNTED("bytesin", bytes_in, "Bytes of record batches appended."),
    COUNTED("bytesout", bytes_out, "Bytes of record batches fetched by clients."),
    COUNTED("bytesrejected", bytes_rejected, "Bytes of batches above max.message.bytes."),
    COUNTED("totalproducerequests", produce_requests,
            "Produce requests, counted for each partition in them."),
    COUNTED("totalfetchrequests", fetch_requests,
            "Fetch requests that brought records, counted for each partition in them."),
    COUNTED("failedproducerequests", failed_produce,
            "Partitions of Produce requests that were refused."),
    COUNTED("failedfetchrequests", failed_fetch, "Partitions of Fetch requests that were refused."),
#undef COUNTED
};

enum { N_TRAFFIC = countof(TRAFFIC) };

static uint64_t traffic_read(const struct topic_traffic *traffic, const struct traffic_family *f)
{
    uint64_t value;
    memcpy(&value, (const uint8_t *)traffic + f->offset, sizeof value);
    return value;
}

static void traffic_add(struct topic_traffic *to, const struct topic_traffic *from)
{
    for (size_t i = 0; i < N_TRAFFIC; i++) {
        uint64_t sum = traffic_read(to, &TRAFFIC[i]) + traffic_read(from, &TRAFFIC[i]);
        memcpy((uint8_t *)to + TRAFFIC[i].offset, &sum, sizeof sum);
    }
}

/* ---- partitions -------------------------------------------------------------------------------*/

#define READ(name, expression)                                                                     \
    static uint64_t name(const struct partition *p)                                                \
    {                                                                                              \
        return (uint64_t)(expression);                                                             \
    }

/* A setting can change the preferred leader without a change of the partition. */
static uint64_t read_preferred(const struct partition *p)
{
    const struct image_partition *state =
        image_partition(meta_image(p->replicas->meta), &p->topic->id, p->index);
    return state != NULL && state->leader == image_preferred_leader(state);
}

READ(read_under_replicated, p->status.conditions >> REPLICA_UNDER_REPLICATED & 1)
READ(read_under_min_isr, p->status.conditions >> REPLICA_UNDER_MIN_ISR & 1)
READ(read_at_min_isr, p->status.conditions >> REPLICA_AT_MIN_ISR & 1)
READ(read_replicas, p->status.n_replicas)
READ(read_in_sync, p->status.n_isr)
READ(read_not_stable, log_end(p->log) - partition_stable_offset(p))
READ(read_leader, p->leader)
READ(read_committed, p->high_watermark)
READ(read_size, log_visible_size(p->log))
READ(read_start, log_visible_start(p->log))
READ(read_end, log_end(p->log))
READ(read_segments, log_segments(p->log))

enum series_owner {
    OF_LEADER,        /* exported by the leader */
    OF_LEADER_SINGLY, /* exported by the leader, and never summed over a topic */
    OF_REPLICA,       /* exported by every replica */
};

static const struct partition_family {
    const char *name;
    enum series_owner owner;
    uint64_t (*read)(const struct partition *p);
    const char *help;
} PARTITIONS[] = {
    { "kafka_cluster_partition_underreplicated", OF_LEADER, read_under_replicated,
      "1 if a replica is outside the ISR." },
    { "kafka_cluster_partition_underminisr", OF_LEADER, read_under_min_isr,
      "1 if the ISR size is below min.insync.replicas." },
    { "kafka_cluster_partition_atminisr", OF_LEADER, read_at_min_isr,
      "1 if the ISR size equals min.insync.replicas." },
    { "kafka_cluster_partition_replicascount", OF_LEADER, read_replicas, "Replicas." },
    { "kafka_cluster_partition_insyncreplicascount", OF_LEADER, read_in_sync, "Replicas in sync." },
    { "kafka_cluster_partition_laststableoffsetlag", OF_LEADER, read_not_stable,
      "Records that consumers may not see yet." },
    { "kafka_topic_partition_current_offset", OF_LEADER, read_committed,
      "Offset after the last record that consumers see." },
    { "kafka_topic_partition_oldest_offset", OF_LEADER, read_start, "First offset." },
    { "kafka_topic_partition_leader", OF_LEADER_SINGLY, read_leader, "Node id of the leader." },
    { "kafka_topic_partition_leader_is_preferred", OF_LEADER, read_preferred,
      "1 if the preferred replica is the leader." },
    { "kafka_topic_partition_replicas", OF_LEADER, read_replicas, "Replicas." },
    { "kafka_topic_partition_in_sync_replica", OF_LEADER, read_in_sync, "Replicas in sync." },
    { "kafka_topic_partition_under_replicated_partition", OF_LEADER, read_under_replicated,
      "1 if a replica is outside the ISR." },
    { "kafka_log_log_size", OF_REPLICA, read_size, "Bytes of the log." },
    { "kafka_log_log_logstartoffset", OF_REPLICA, read_start, "First offset." },
    { "kafka_log_log_logendoffset", OF_REPLICA, read_end, "Offset after the last record." },
    { "kafka_log_log_numlogsegments", OF_REPLICA, read_segments, "Segments." },
};

enum { N_PARTITIONS = countof(PARTITIONS), N_FAMILIES = N_TRAFFIC + N_PARTITIONS };

static bool topic_metrics_leads(const struct partition *p)
{
    return p->role == PARTITION_LEADER || p->role == PARTITION_BECOMING;
}

static bool is_healthy(const struct partition *p)
{
    enum { UNHEALTHY = 1 << REPLICA_UNDER_REPLICATED | 1 << REPLICA_UNDER_MIN_ISR };
    return (p->status.conditions & UNHEALTHY) == 0 &&
           (!topic_metrics_leads(p) || read_preferred(p) != 0);
}

/* ---- writing ----------------------------------------------------------------------------------*/

/* `partition` -1: of the whole topic. */
static void topic_metrics_line(struct buf *to, const char *name, const char *topic,
                               int32_t partition, uint64_t value)
{
    buf_put(to, name, strlen(name));
    buf_put(to, "{topic=\"", 8);
    buf_put(to, topic, strlen(topic));
    if (partition >= 0) {
        buf_put(to, "\",partition=\"", 13);
        metrics_put_number(to, (uint64_t)partition);
    }
    buf_put(to, "\"} ", 3);
    metrics_put_number(to, value);
    buf_put_u8(to, '\n');
}

struct topic_sums {
    uint64_t values[N_PARTITIONS];
    bool is_summed[N_PARTITIONS];
    bool has_replicas;
};

/* Adds the next slice of the topic's partitions. */
static void topic_metrics_add(struct topic_metrics *page, const struct topic_replicas *topic)
{
    struct topic_sums *sums = page->sums;
    if (page->cursor.index == 0) {
        *sums = (struct topic_sums){ .has_replicas = false };
    }
    for (int n = 0; n < METRICS_SLICE && page->cursor.index < topic->n_partitions; n++) {
        int32_t i = page->cursor.index++;
        const struct partition *p = topic->partitions[i];
        if (p == NULL || p->log == NULL) {
            continue;
        }
        sums->has_replicas = true;
        int64_t lag = p->role == PARTITION_FOLLOWER
                          ? p->following.leader_high_watermark - log_end(p->log)
                          : 0;
        page->lag_max = max_u64(page->lag_max, (uint64_t)max_i64(lag, 0));
        page->n_producers += log_producer_count(p->log);
        page->n_late += topic_metrics_leads(p) && p->unstable_since_ns != 0 &&
                        p->unstable_since_ns <= page->late_ns;
        /* The transactions of mirrored and mounted topics have no coordinator in this cluster. */
        if (topic_metrics_leads(p) && p->unstable_since_ns != 0 &&
            (topic->kind == TOPIC_KIND_ORDINARY || topic->kind == TOPIC_KIND_INTERNAL)) {
            page->stalled_ns =
                max_u64(page->stalled_ns, loop_now_ns(page->replicas->loop) - p->unstable_since_ns);
        }
        bool single = page->each || (!is_healthy(p) && page->singles++ < EACH_MAX);
        for (unsigned s = 0; s < N_PARTITIONS; s++) {
            const struct partition_family *f = &PARTITIONS[s];
            if (f->owner != OF_REPLICA && !topic_metrics_leads(p)) {
                continue;
            }
            uint64_t value = f->read(p);
            if (single) {
                topic_metrics_line(&page->families[N_TRAFFIC + s], f->name, topic->name, i, value);
            } else if (f->owner != OF_LEADER_SINGLY) {
                sums->values[s] += value;
                sums->is_summed[s] = true;
            }
        }
    }
}

static void topic_metrics_put_sums(struct topic_metrics *page, const struct topic_replicas *topic)
{
    const struct topic_sums *sums = page->sums;
    for (unsigned s = 0; s < N_PARTITIONS; s++) {
        if (sums->is_summed[s]) {
            topic_metrics_line(&page->families[N_TRAFFIC + s], PARTITIONS[s].name, topic->name, -1,
                               sums->values[s]);
        }
    }
    for (unsigned s = 0; s < N_TRAFFIC && sums->has_replicas; s++) {
        topic_metrics_line(&page->families[s], TRAFFIC[s].name, topic->name, -1,
                           traffic_read(&topic->traffic, &TRAFFIC[s]));
    }
}

bool topic_metrics_write(struct topic_metrics *page, uint64_t limit_ns)
{
    const struct replicas *r = page->replicas;
    uint64_t begun_ns = loop_clock_ns(r->loop);
    if (!r->started || page->is_complete) {
        return true;
    }
    const struct image *image = meta_image(r->meta);
    const struct image_topic *from;
    while ((from = topic_cursor_get(&page->cursor, image)) != NULL) {
        const struct topic_replicas *topic = replicas_topic_by_id(r, &from->id);
        if (topic == NULL) {
            page->cursor.index = INT32_MAX;
            continue;
        }
        topic_metrics_add(page, topic);
        if (page->cursor.index >= topic->n_partitions) {
            topic_metrics_put_sums(page, topic);
            page->cursor.index = INT32_MAX; /* even if the topic grows */
        }
        if (loop_clock_ns(r->loop) - begun_ns >= limit_ns) {
            return false;
        }
    }
    page->is_complete = true;
    return true;
}

static void topic_metrics_put_number(struct buf *out, const char *name, const char *help,
                                     const char *labels, uint64_t value)
{
    metrics_write_head(out, name, "gauge", help);
    metrics_write_value(out, name, labels, (double)value);
}

void topic_metrics_append(const struct topic_metrics *page, struct buf *out)
{
    for (unsigned s = 0; s < N_TRAFFIC; s++) {
        metrics_write_head(out, TRAFFIC[s].name, "counter", TRAFFIC[s].help);
        metrics_write_value(out, TRAFFIC[s].name, "",
                            (double)traffic_read(&page->traffic, &TRAFFIC[s]));
        buf_put(out, page->families[s].data, page->families[s].len);
    }
    for (unsigned s = 0; s < N_PARTITIONS; s++) {
        const struct buf *lines = &page->families[N_TRAFFIC + s];
        metrics_write_head(out, PARTITIONS[s].name, "gauge", PARTITIONS[s].help);
        buf_put(out, lines->data, lines->len);
    }
    topic_metrics_put_number(out, "kafka_server_replicafetchermanager_maxlag",
                             "Largest lag of a follower on this node, in records.",
                             "clientId=\"Replica\"", page->lag_max);
    topic_metrics_put_number(out, "kafka_server_replicamanager_produceridcount",
                             "Producers that the logs here remember.", "", page->n_producers);
    topic_metrics_put_number(
        out, "kafka_server_replicamanager_partitionswithlatetransactionscount",
        "Partitions led here with a transaction that should have ended by now.", "", page->n_late);
    topic_metrics_put_number(
        out, "chronikd_last_stable_offset_stalled_seconds",
        "The longest time for which an open transaction has blocked a partition led here.", "",
        page->stalled_ns / NS_PER_S);
}

/* ---- life cycle -------------------------------------------------------------------------------*/

void topic_metrics_init(struct topic_metrics *page, const struct replicas *r, bool each)
{
    *page = (struct topic_metrics){ .replicas = r,
                                    .each = each || r->n_partitions <= EACH_MAX,
                                    .families = mem_zalloc_array(N_FAMILIES, sizeof(struct buf)),
                                    .sums = mem_zalloc(sizeof(struct topic_sums)),
                                    .traffic = r->gone };
    map_each (node, &r->by_id) { /* in one go: a total must not fall as topics change */
        traffic_add(&page->traffic, &container_of(node, struct topic_replicas, by_id)->traffic);
    }
    if (r->started) {
        struct config_layers config = config_layers_of(meta_image(r->meta), r->node_id, r->file);
        int64_t late_ms = config_number(&config, SETTING_TRANSACTION_MAX_TIMEOUT_MS) + LATE_MS;
        uint64_t now_ns = loop_now_ns(r->loop), late_ns = (uint64_t)late_ms * NS_PER_MS;
        page->late_ns = now_ns > late_ns ? now_ns - late_ns : 0;
    }
}

void topic_metrics_release(struct topic_metrics *page)
{
    for (unsigned s = 0; s < N_FAMILIES && page->families != NULL; s++) {
        buf_release(&page->families[s]);
    }
    free(page->families);
    free(page->sums);
    topic_cursor_release(&page->cursor);
    *page = (struct topic_metrics){ .replicas = NULL };
}

void replicas_forget_topic(struct replicas *r, const struct topic_replicas *topic)
{
    traffic_add(&r->gone, &topic->traffic);
}
