/* The metrics of tiered storage. Only a node with a bucket has them. */
#include "internal.h"

#define KAFKA_REMOTE "kafka_server_brokertopicmetrics_remote"

static void remote_write_metric(struct buf *out, const char *name, const char *type,
                                const char *help, double value)
{
    metrics_write_head(out, name, type, help);
    metrics_write_value(out, name, "", value);
}

/* Each partition counts on its leader. */
static void remote_collect(struct buf *out, void *arg)
{
    const struct remote_storage *storage = arg;
    uint64_t bytes = 0, segments = 0, lag_bytes = 0, lag_ns = 0, held = 0;
    list_each (it, (struct list *)&storage->partitions) {
        const struct remote_partition *rp = container_of(it, struct remote_partition, link);
        const struct tiering_config *config = &rp->partition->topic->config.tiering;
        if (rp->leader == NULL || rp->partition->log == NULL || !config->enabled) {
            continue;
        }
        bytes += (uint64_t)rp->range.bytes;
        segments += (uint64_t)rp->range.n_segments;
        held += rp->range.on_hold;
        if (!config->copy_disabled && rp->range.end < rp->partition->high_watermark) {
            lag_bytes += log_bytes_from(rp->partition->log, rp->range.end);
            lag_ns = max_u64(lag_ns, remote_now(storage) - rp->leader->copied_ns);
        }
    }
    remote_write_metric(out, KAFKA_REMOTE "logsizebytes", "gauge",
                        "Bytes that the bucket has of the partitions that this node leads.",
                        (double)bytes);
    remote_write_metric(out, KAFKA_REMOTE "logmetadatacount", "gauge",
                        "Remote segments of the partitions that this node leads.",
                        (double)segments);
    remote_write_metric(out, KAFKA_REMOTE "copylagbytes", "gauge",
                        "Bytes of those partitions that the bucket lacks.", (double)lag_bytes);
    remote_write_metric(out, "chronikd_remote_copy_lag_seconds", "gauge",
                        "The longest time for which a committed record has waited for the bucket.",
                        (double)lag_ns / NS_PER_S);
    remote_write_metric(out, "chronikd_remote_partitions_on_hold", "gauge",
                        "Partitions whose manifest is missing or damaged.", (double)held);
    remote_write_metric(
        out, "chronikd_remote_memory_bytes", "gauge", "Memory of uploads, downloads and manifests.",
        (double)(storage->upload_bytes + storage->block_bytes + storage->manifest_bytes));
}

void remote_register_metrics(struct remote_storage *storage, struct metrics *metrics)
{
#define COUNTER(name, help, member) metrics_counter(metrics, name, help, "", &storage->stats.member)
    COUNTER(KAFKA_REMOTE "copyrequests_total", "Writes to the bucket.", of[REMOTE_COPY].requests);
    COUNTER(KAFKA_REMOTE "copybytes_total", "Bytes of records uploaded.", of[REMOTE_COPY].bytes);
    COUNTER(KAFKA_REMOTE "copyerrors_total", "Writes that failed.", of[REMOTE_COPY].errors);
    COUNTER(KAFKA_REMOTE "fetchrequests_total", "Reads from the bucket.",
            of[REMOTE_FETCH].requests);
    COUNTER(KAFKA_REMOTE "fetchbytes_total", "Bytes downloaded.", of[REMOTE_FETCH].bytes);
    COUNTER(KAFKA_REMOTE "fetcherrors_total", "Reads that failed.", of[REMOTE_FETCH].errors);
    COUNTER(KAFKA_REMOTE "deleterequests_total", "Deletions of objects.",
            of[REMOTE_DELETE].requests);
    COUNTER(KAFKA_REMOTE "deleteerrors_total", "Deletions that failed.", of[REMOTE_DELETE].errors);
    COUNTER("chronikd_remote_list_requests_total", "Pages of lists.", of[REMOTE_LIST].requests);
    COUNTER("chronikd_remote_list_errors_total", "Lists that failed.", of[REMOTE_LIST].errors);
    COUNTER("chronikd_remote_missing_total", "Times that an object was missing or damaged.",
            missing);
    COUNTER("chronikd_remote_repaired_total", "Remote segments that were uploaded again.",
            repaired);
    COUNTER("chronikd_remote_skips_total", "Replicas that skipped what the bucket has.", restarts);
    COUNTER("chronikd_remote_bundles_total", "Bundles written for restores.", bundles);
    COUNTER("chronikd_remote_bundle_bytes_total", "Bytes of those bundles.", bundle_bytes);
#undef COUNTER
    metrics_collector(metrics, remote_collect, storage);
}
