/* The metrics of a store. */
#include "internal.h"

#include <chronik/storage/stores.h>
#include <errno.h>

static double logs(const void *arg)
{
    const struct store *store = arg;
    return (double)store->logs.n;
}

static double store_metrics_damaged(const void *arg)
{
    const struct store *store = arg;
    return (double)store->n_damaged;
}

static double offline(const void *arg)
{
    return store_offline(arg);
}

static double tail_bytes(const void *arg)
{
    const struct store *store = arg;
    return (double)store->slabs.bytes;
}

static double unwritten_bytes(const void *arg)
{
    const struct store *store = arg;
    return (double)store->slabs.unwritten_bytes;
}

static double store_metrics_open_files(const void *arg)
{
    const struct store *store = arg;
    return store->files.n;
}

uint32_t log_segments(const struct log *log)
{
    return log->n_segments;
}

size_t log_producer_count(const struct log *log)
{
    return log->producers != NULL ? producers_count(log->producers) : 0;
}

void store_space(struct store *store, struct store_space *ret_space)
{
    room_appended(store); /* triggers a measurement if one is due */
    *ret_space =
        (struct store_space){ .total = store->space.total,
                              .reserved = store->journal != NULL ? room_kept(store) : 0,
                              .available = min_u64(store->space.total,
                                                   store->space.available + grace_bytes(store)) };
}

uint64_t store_log_bytes(const struct store *store)
{
    uint64_t bytes = 0;
    list_each (link, &store->used_logs) {
        bytes += log_size(container_of(link, struct log, used_link));
    }
    return bytes;
}

uint64_t store_appended_bytes(const struct store *store)
{
    return store->stats.append_bytes;
}

bool store_has_records(const struct store *store)
{
    return !list_empty(&store->used_logs);
}

/* A label with the directory's path. */
static char *directory_label(const struct store *store, const char *name)
{
    struct buf label = { 0 };
    metrics_put_label(&label, name, text_of(store->path));
    buf_put_u8(&label, '\0');
    return (char *)label.data;
}

static double disk_free_bytes(const void *arg)
{
    struct store_space space;
    store_space((struct store *)arg, &space);
    return (double)space.available;
}

static double disk_total_bytes(const void *arg)
{
    const struct store *store = arg;
    return (double)store->space.total;
}

static double store_metrics_full(const void *arg)
{
    return store_writable(arg) == -ENOSPC;
}

static double count_offline(const void *arg)
{
    const struct stores *stores = arg;
    size_t n = stores->n_missing;
    for (size_t i = 0; i < stores->n; i++) {
        n += store_offline(stores->items[i]);
    }
    return (double)n;
}

/* These series have a label even if there is one directory. */
static void store_metrics_disk(const struct store *store, struct metrics *m)
{
    char *ours = directory_label(store, "directory");
    char *kafka = directory_label(store, "logdirectory");
    metrics_gauge(m, "chronikd_disk_free_bytes", "Disk space available to the node.", ours,
                  disk_free_bytes, store);
    metrics_gauge(m, "chronikd_disk_total_bytes", "Size of the file system.", ours,
                  disk_total_bytes, store);
    metrics_gauge(m, "chronikd_disk_full",
                  "1 while the log directory refuses records for lack of space or inodes.", ours,
                  store_metrics_full, store);
    metrics_gauge(m, "kafka_log_logmanager_logdirectoryoffline",
                  "1 if a journal write or sync has failed.", kafka, offline, store);
    free(ours);
    free(kafka);
}

static double journal_bytes(const void *arg)
{
    const struct store *store = arg;
    return store->journal ? (double)journal_stats(store->journal)->chunk_bytes : 0;
}

static double journal_depth_now(const void *arg)
{
    const struct store *store = arg;
    return journal_depth(store->journal);
}

static double store_metrics_window(const void *arg)
{
    const struct store *store = arg;
    return (double)store->governor.window.bytes;
}

void store_memory(const struct store *store, struct store_memory *ret_memory)
{
    *ret_memory = (struct store_memory){
        .tail = store->slabs.bytes,
        .tail_max = slabs_limit(&store->slabs),
        .unwritten = store->slabs.unwritten_bytes,
        .journal = store->journal ? journal_stats(store->journal)->chunk_bytes : 0,
    };
}

/* Kafka's flush metrics correspond to the journal's writes. */
static void collect_writes(struct buf *out, void *arg)
{
    const struct stores *stores = arg;
    struct metric_histogram lately = { .sum_ns = 0 };
    uint64_t n = 0;
    for (size_t i = 0; i < stores->n; i++) {
        struct store *store = stores->items[i];
        const struct metric_histogram *all = &journal_stats(store->journal)->write_ns;
        struct metric_histogram own =
            metric_recently(&store->writes, loop_now_ns(store->loop), all);
        for (unsigned k = 0; k < METRIC_BUCKETS; k++) {
            lately.count[k] += own.count[k];
        }
        lately.sum_ns += own.sum_ns;
        n += metric_count(all);
    }
    const char *name = "kafka_log_logflushstats_logflushrateandtimems";
    const char *count = "kafka_log_logflushstats_logflushrateandtimems_count";
    metrics_write_head(out, name, "gauge", "Duration of the journal's writes lately, ms.");
    metrics_write_quantiles(out, name, "", &lately);
    metrics_write_head(out, count, "counter", "Writes to the journal.");
    metrics_write_value(out, count, "", (double)n);
}

/* Bytes written by cause, which shows the write amplification. */
static void store_metrics_written(const struct store *store, const char *labels, struct metrics *m)
{
    const struct journal_stats *journal = journal_stats(store->journal);
    const struct {
        const char *label;
        const uint64_t *value;
    } causes[] = {
        { "cause=\"journal\"", &journal->bytes },
        { "cause=\"new journal chunks\"", &journal->zero_bytes },
        { "cause=\"segments\"", &store->stats.segment_bytes },
        { "cause=\"checkpoints\"", &store->stats.checkpoint_bytes },
        { "cause=\"compaction\"", &store->stats.kept_bytes },
    };
    for (size_t i = 0; i < countof(causes); i++) {
        char *all = mem_sprintf("%s%s%s", causes[i].label, labels[0] ? "," : "", labels);
        metrics_counter(m, "chronikd_written_bytes_total", "Bytes written to the log directory",
                        all, causes[i].value);
        free(all);
    }
}

static double store_metrics_strays(const void *store)
{
    return (double)store_permanent_strays(store).n;
}

static double store_stray_bytes(const void *store)
{
    return (double)store_permanent_strays(store).bytes;
}

static double store_metrics_kept_bytes(const void *arg)
{
    const struct store *store = arg;
    return (double)(store->strays.known.grace_bytes + store->strays.grace.hidden.all);
}

static double store_metrics_scrub_round(const void *store)
{
    return scrub_round_s(store);
}

static const struct {
    const char *name, *help;
    double (*read)(const void *arg);
} STORE_GAUGES[] = {
    { "chronikd_logs", "Partitions in the log directory", logs },
    { "chronikd_damaged_logs", "Partitions that must not lead until they are fetched again",
      store_metrics_damaged },
    { "chronikd_stray_logs", "Stray logs awaiting a restore or drop", store_metrics_strays },
    { "chronikd_stray_bytes", "Bytes of the segments of stray logs", store_stray_bytes },
    { "chronikd_kept_bytes", "Bytes of logs in their grace period", store_metrics_kept_bytes },
    { "chronikd_log_directory_offline", "1 if a journal write or sync has failed", offline },
    { "chronikd_tail_bytes", "Memory for the newest batches of all partitions", tail_bytes },
    { "chronikd_unwritten_bytes", "Journalled bytes not yet written to segments", unwritten_bytes },
    { "chronikd_open_segment_files", "Segment files that are open", store_metrics_open_files },
    { "chronikd_journal_file_bytes", "Bytes of the journal's chunk files", journal_bytes },
    { "chronikd_journal_depth", "Journal writes that may be in flight", journal_depth_now },
    { "chronikd_disk_window_bytes", "Bytes of segment writes and reads that may be at the disk",
      store_metrics_window },
};

static void store_metrics(struct store *store, const char *labels, struct metrics *m)
{
    const struct journal_stats *journal = journal_stats(store->journal);
    const struct {
        const char *name, *help;
        const uint64_t *value;
    } counters[] = {
        { "chronikd_appends_total", "Appends to partitions", &store->stats.appends },
        { "chronikd_append_bytes_total", "Bytes of batches appended", &store->stats.append_bytes },
        { "chronikd_appends_refused_total", "Appends that found no room", &store->stats.refused },
        { "chronikd_segment_writes_total", "Writes to segments", &store->stats.segment_writes },
        { "chronikd_segment_bytes_total", "Bytes written to segments",
          &store->stats.segment_bytes },
        { "chronikd_placed_bytes_total", "Bytes of batches that bypassed the journal",
          &store->stats.direct_bytes },
        { "chronikd_segment_syncs_total", "Syncs of segments", &store->files.syncs },
        { "chronikd_volume_syncs_total", "Syncs of all segments", &store->stats.volume_syncs },
        { "chronikd_segment_rolls_total", "Segments rolled", &store->stats.rolls },
        { "chronikd_segments_deleted_total", "Segments deleted from the front of partitions",
          &store->stats.deleted_segments },
        { "chronikd_truncations_total", "Truncations of partitions", &store->stats.truncations },
        { "chronikd_tail_reads_total", "Reads answered from memory", &store->stats.tail_reads },
        { "chronikd_tail_read_bytes_total", "Bytes read from memory",
          &store->stats.tail_read_bytes },
        { "chronikd_segment_reads_total", "Reads from segments", &store->stats.segment_reads },
        { "chronikd_segment_read_bytes_total", "Bytes read from segments",
          &store->stats.segment_read_bytes },
        { "chronikd_scrubbed_bytes_total", "Bytes read to look for damage", &store->scrub.bytes },
        { "chronikd_checkpoints_total", "Checkpoints written", &store->stats.checkpoints },
        { "chronikd_compactions_total", "Compactions of partitions", &store->stats.compactions },
        { "chronikd_compaction_io_bytes_total", "Bytes that compactions have read and written",
          &store->stats.cleaner_bytes },
        { "chronikd_compacted_bytes_total", "Bytes of segments that compaction has replaced",
          &store->stats.cleaned_bytes },
        { "chronikd_compaction_kept_bytes_total", "Bytes of segments that compaction has made",
          &store->stats.kept_bytes },
        { "chronikd_journal_groups_total", "Writes to the journal", &journal->groups },
        { "chronikd_journal_bytes_total", "Bytes written to the journal", &journal->bytes },
    };
    for (size_t i = 0; i < countof(STORE_GAUGES); i++) {
        metrics_gauge(m, STORE_GAUGES[i].name, STORE_GAUGES[i].help, labels, STORE_GAUGES[i].read,
                      store);
    }
    for (size_t i = 0; i < countof(counters); i++) {
        metrics_counter(m, counters[i].name, counters[i].help, labels, counters[i].value);
    }
    store_metrics_disk(store, m);
    cleaner_metrics(store, labels, m);
    metrics_histogram(m, "chronikd_checkpoint_seconds", "Duration of checkpoints", labels,
                      &store->stats.checkpoint_ns);
    metrics_histogram(m, "chronikd_journal_write_seconds", "Duration of the journal's writes",
                      labels, &journal->write_ns);
    store_metrics_written(store, labels, m);
}

void stores_metrics(const struct stores *stores, struct metrics *m)
{
    for (size_t i = 0; i < stores->n; i++) {
        char *label = directory_label(stores->items[i], "directory");
        const char *labels = stores->n + stores->n_missing > 1 ? label : "";
        store_metrics(stores->items[i], labels, m);
        metrics_gauge(m, "chronikd_scrub_round_seconds",
                      "Time that the scrubber needs to read all segments once", labels,
                      store_metrics_scrub_round, stores->items[i]);
        free(label);
    }
    metrics_gauge(m, "kafka_log_logmanager_offlinelogdirectorycount",
                  "Log directories that have failed", "", count_offline, stores);
    metrics_collector(m, collect_writes, (void *)stores);
}
