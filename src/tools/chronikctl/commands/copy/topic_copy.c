/* chronikctl topic copy, export and import. A copy reads its source on a second connection with a
 * loop of its own, which stands still while the target is written. */
#include "dump.h"
#include "merge.h"

#include "tools/admin/offsets.h"
#include "tools/chronikctl/commands/mirrors/mirror.h"
#include "tools/chronikctl/commands/records/flags.h"
#include "tools/chronikctl/commands/records/record_json.h"
#include "tools/shell/records/consume.h"

#include <chronik/base/map.h>

/* Checks the rights on the source. A pattern passes. */
static bool topic_copy_require(struct admin *admin, const char *name)
{
    struct rights needed = { .n = 0 };
    if (!name_is_pattern(name, false)) {
        rights_add(admin, &needed, ACL_TOPIC, text_of(name), ACL_READ);
        rights_add(admin, &needed, ACL_TOPIC, text_of(name), ACL_DESCRIBE_CONFIGS);
    }
    return rights_require(admin, &needed, &wire_fetch);
}

/* Finds the topic of an operand, its layout, and the offsets of the committed records in the span.
 * Returns false after reporting a failure. */
static bool topic_copy_locate(struct ctl *ctl, size_t operand, struct consume *c,
                              struct topic_layout *layout)
{
    struct admin *admin = c->shell->admin;
    const char *name = ctl->args.names[operand];
    if (!topic_copy_require(admin, name) ||
        !topics_read(admin, (struct names){ .items = &ctl->args.names[operand], .n = 1 },
                     &c->topics) ||
        admin->n_errors > 0) {
        return false;
    }
    if (c->topics.n != 1) {
        ctl_fail(ctl, CTL_USAGE, "%s matches %zu topics: name one topic", name, c->topics.n);
        return false;
    }
    if ((name_is_pattern(name, false) && !topic_copy_require(admin, c->topics.items->name)) ||
        !layout_read(c->shell, c->topics.items, layout)) {
        return false;
    }
    c->most = c->partition = -1;
    c->is_committed = c->is_copy = true;
    const int64_t *ends = offsets_at(admin, &c->topics, OFFSETS_LATEST, false)[0];
    c->ranges = span_locate(admin, &c->topics, &c->span, true);
    bool wants_all = c->span.end.kind == SPAN_FROM_END && c->span.end.n == 0;
    for (int32_t i = 0; wants_all && admin->n_errors == 0 && i < layout->n_partitions; i++) {
        if (c->ranges[0][i].end < ends[i]) {
            ctl_note(ctl,
                     "warning: %s-%d is read only up to offset %lld, where a transaction is open. "
                     "Repeat the command after that transaction has ended.",
                     c->topics.items->name, i, (long long)c->ranges[0][i].end);
        }
    }
    return admin->n_errors == 0;
}

/* Fetches name the topic, so only its id reveals that the records came from two topics. */
static void topic_copy_read(struct ctl *ctl, struct consume *c)
{
    struct admin *admin = c->shell->admin;
    struct client *spare = client_clone(admin->client, c->shell->timeout_ms);
    const struct topic *topic = c->topics.items;
    struct topics now;
    consume_run(c);
    check(admin->client == NULL);
    admin->client = spare;
    if (ctl->shell.code == CTL_OK && c->shell->code == CTL_OK &&
        topics_read(admin, (struct names){ .items = &topic->name, .n = 1 }, &now) && now.n == 1 &&
        !uuid_equal(&now.items->metadata->topic_id, &topic->metadata->topic_id)) {
        ctl_fail(ctl, CTL_FAILED, "%s was deleted and created again", topic->name);
    }
}

/* ---- copy -------------------------------------------------------------------------------------*/

struct topic_copy {
    struct consume consume;
    struct copy_sink sink;

    /* With --merge: */
    struct merge merge;
    struct consume *scan; /* the pass that fills `merge` */
    int64_t position;     /* of the next record that is written */
    int64_t n_keyless;    /* records that are left out, because they have no key */
};

static void topic_copy_put(void *arg, struct text topic, int32_t partition,
                           const struct batch *batch, const struct record *record, struct buf *out)
{
    struct topic_copy *copy = arg;
    const struct sink_record added = { partition, record->offset, record->offset,
                                       batch_codec(batch), *record };
    (void)topic, (void)out;
    if (!sink_add(&copy->sink, &added)) {
        copy->consume.most = 0;
    }
}

/* Moves the start of each range to where the last run has stopped. */
static bool topic_copy_resume(struct ctl *ctl, struct topic_copy *copy)
{
    const char *name = copy->consume.topics.items->name;
    for (int32_t i = 0; i < copy->sink.target.layout.n_partitions; i++) {
        const struct partition_progress *p = &copy->sink.progress.partitions[i];
        struct span_range *range = &copy->consume.ranges[0][i];
        if (range->end < max_i64(p->next, p->pending_end)) {
            ctl_fail(
                ctl, CTL_FAILED,
                "%s-%d ends at offset %lld, but an earlier run has read further. If the source "
                "has lost records, start again with a new topic",
                name, i, (long long)range->end);
            return false;
        }
        if (p->next > 0 && p->next < range->from) {
            ctl_note(ctl, "warning: offsets %lld to %lld of %s-%d were deleted since the last run",
                     (long long)p->next, (long long)range->from - 1, name, i);
        }
        range->from = max_i64(range->from, p->next);
    }
    return true;
}

static void topic_merge_add_source(void *arg, struct text topic, int32_t partition,
                                   const struct batch *batch, const struct record *record,
                                   struct buf *out)
{
    struct topic_copy *copy = arg;
    (void)batch, (void)out;
    if (!merge_add_source(&copy->merge, partition, record)) {
        ctl_fail(copy->sink.target.ctl, CTL_FAILED, "%.*s has more than %zu keys: raise --memory",
                 TEXT_ARG(topic), copy->merge.n_keys_max);
        copy->scan->most = 0;
    }
}

static void topic_merge_add_target(void *arg, struct text topic, int32_t partition,
                                   const struct batch *batch, const struct record *record,
                                   struct buf *out)
{
    struct topic_copy *copy = arg;
    (void)topic, (void)batch, (void)out;
    merge_add_target(&copy->merge, partition, record);
}

static void topic_merge_put(void *arg, struct text topic, int32_t partition,
                            const struct batch *batch, const struct record *record, struct buf *out)
{
    struct topic_copy *copy = arg;
    const struct sink_record added = { .partition = merge_choose(&copy->merge, partition, record),
                                       .position = copy->position++,
                                       .origin = record->offset,
                                       .codec = batch_codec(batch),
                                       .record = *record };
    (void)topic, (void)out;
    copy->n_keyless += record->key.data == NULL;
    if (!(added.partition >= 0 ? sink_add(&copy->sink, &added) : sink_count(&copy->sink, record))) {
        copy->consume.most = 0;
    }
}

/* Returns the number of offsets that the target has beyond the scanned range. */
static int64_t topic_merge_count_unread(const struct consume *target)
{
    const int64_t *ends =
        offsets_at(target->shell->admin, &target->topics, OFFSETS_LATEST, false)[0];
    int64_t n = 0;
    for (int32_t i = 0; i < target->topics.items->metadata->n_partitions; i++) {
        n += max_i64(ends[i] - target->ranges[0][i].end, 0);
    }
    return n;
}

/* Reads both topics. Returns false after reporting a failure. */
static bool topic_merge_scan(struct ctl *ctl, struct topic_copy *copy, struct consume *target)
{
    struct consume source = copy->consume;
    source.put = topic_merge_add_source;
    copy->scan = &source;
    topic_copy_read(ctl, &source);
    copy->scan = NULL;
    if (ctl->shell.code != CTL_OK || source.shell->code != CTL_OK) {
        return false;
    }
    topic_copy_read(ctl, target);
    if (ctl->shell.code == CTL_OK && target->shell->code == CTL_OK &&
        topic_merge_count_unread(target) > 0) {
        ctl_fail(ctl, CTL_FAILED,
                 "%s is being written to, or has an open transaction: stop its producers, and "
                 "repeat the command",
                 copy->sink.target.name);
    }
    return ctl->shell.code == CTL_OK && target->shell->code == CTL_OK;
}

/* The target itself shows what an earlier run has merged, so the positions only have to rise. */
static void topic_merge_write(struct ctl *ctl, struct topic_copy *copy,
                              const struct consume *target)
{
    for (int32_t i = 0; i < copy->merge.n_partitions; i++) {
        const struct partition_progress *p = &copy->sink.progress.partitions[i];
        copy->position = max_i64(copy->position, max_i64(p->next, p->pending_end));
    }
    copy->consume.put = topic_merge_put;
    topic_copy_read(ctl, &copy->consume);
    if (ctl->shell.code == CTL_OK) {
        ctl->shell.code = copy->consume.shell->code;
    }
    sink_close(&copy->sink);
    if (copy->n_keyless > 0) {
        ctl_note(ctl,
                 "warning: a compacted topic takes no record without a key, so the merge has left "
                 "out %lld",
                 (long long)copy->n_keyless);
    }
    if (ctl->shell.code == CTL_OK && topic_merge_count_unread(target) > copy->sink.n_written) {
        ctl_fail(ctl, CTL_FAILED,
                 "another producer has written to %s during the merge. The merge may have replaced "
                 "those values, so let that producer write them again",
                 copy->sink.target.name);
    }
}

static void topic_merge(struct ctl *ctl, struct topic_copy *copy, uint64_t source_id)
{
    const struct cluster_choice cluster = ctl_cluster(ctl);
    struct mirror_source local = { .ctl = ctl };
    struct topic_layout *layout = &copy->sink.target.layout, present = { 0 };
    struct consume target = { .shell = &local.shell,
                              .span = copy->consume.span,
                              .put = topic_merge_add_target,
                              .arg = copy,
                              .memory = copy->consume.memory };
    shell_init(&local.shell, ctl->shell.platform, &local.admin);
    shell_connect(&local.shell, &cluster, ctl->shell.timeout_ms);
    local.admin.patience_ms = ctl->admin.patience_ms;
    bool is_found = local.shell.code == CTL_OK && topic_copy_locate(ctl, 1, &target, &present);
    if (is_found && !present.is_compacted) {
        ctl_fail(ctl, CTL_FAILED, "%s is not compacted: use --force to append all records",
                 copy->sink.target.name);
    } else if (is_found) {
        merge_init(&copy->merge, layout->n_partitions, present.n_partitions, copy->sink.memory);
        layout->n_partitions = present.n_partitions;
        if (copy->merge.repartitions) {
            ctl_note(ctl,
                     "the partition counts differ, so a key that %s lacks goes to the partition "
                     "that Kafka's Java producer would choose.",
                     copy->sink.target.name);
        }
        if (topic_merge_scan(ctl, copy, &target) &&
            sink_open(&copy->sink, hash_bytes(source_id, "merge", 5))) {
            topic_merge_write(ctl, copy, &target);
        }
        merge_release(&copy->merge);
    }
    if (ctl->shell.code == CTL_OK) {
        ctl->shell.code = local.shell.code;
    }
    buf_put(&ctl->admin.offered, local.admin.offered.data, local.admin.offered.len);
    mirror_source_close(&local);
}

static void topic_copy_from(struct ctl *ctl, struct shell *source)
{
    struct topic_copy copy = {
        .consume = { .shell = source,
                     .span = { .end = { .kind = SPAN_FROM_END }, .has_end = true },
                     .put = topic_copy_put,
                     .arg = &copy },
        .sink = { .target = { .ctl = ctl, .name = ctl->args.names[1] }, .origin_unit = "offset" },
    };
    copy.consume.memory = copy.sink.memory = flags_memory(ctl);
    const struct metadata_response *here = admin_cluster_id(&ctl->admin);
    if (ctl->shell.code != CTL_OK || here == NULL ||
        !topic_copy_locate(ctl, 0, &copy.consume, &copy.sink.target.layout)) {
        return;
    }
    const struct metadata_response_topic *topic = copy.consume.topics.items->metadata;
    struct text cluster = copy.consume.topics.metadata->cluster_id;
    if (text_equal(cluster, here->cluster_id) && topic->n_partitions > 0) {
        if (text_is(topic->name, copy.sink.target.name)) {
            ctl_fail(ctl, CTL_USAGE,
                     "a topic cannot be copied to itself: name another target, or "
                     "the source's cluster with --from");
            return;
        }
        copy.sink.target.layout.n_replicas = topic->partitions->n_replica_nodes;
    }
    uint64_t id = hash_bytes(0, cluster.data, cluster.len);
    id = hash_bytes(id, topic->name.data, topic->name.len);
    id = hash_bytes(id, &topic->topic_id, sizeof topic->topic_id);
    if (args_has(&ctl->args, FLAG_MERGE)) {
        topic_merge(ctl, &copy, id);
        return;
    }
    if (!sink_open(&copy.sink, id)) {
        return;
    }
    if (topic_copy_resume(ctl, &copy)) {
        topic_copy_read(ctl, &copy.consume);
    }
    if (ctl->shell.code == CTL_OK) {
        ctl->shell.code = source->code;
    }
    sink_close(&copy.sink);
}

void run_topic_copy(struct ctl *ctl)
{
    struct mirror_source local = { .ctl = ctl }, *source = &local;
    const struct cluster_choice cluster = ctl_cluster(ctl);
    const char *file = args_value(&ctl->args, FLAG_SOURCE_CONFIG);
    if (file != NULL || args_has(&ctl->args, FLAG_FROM)) {
        source = mirror_source_open(ctl, file, NULL);
    } else {
        shell_init(&local.shell, ctl->shell.platform, &local.admin);
        shell_connect(&local.shell, &cluster, ctl->shell.timeout_ms);
    }
    if (source != NULL && source->shell.code == CTL_OK) {
        source->admin.patience_ms = ctl->admin.patience_ms;
        source->shell.on_failure = NULL; /* later failures are not those of the file */
        topic_copy_from(ctl, &source->shell);
    }
    if (source != NULL && ctl->shell.code == CTL_OK) {
        ctl->shell.code = source->shell.code;
    }
    /* Only remedies for this cluster are offered, since a command does not name its cluster. */
    buf_put(&ctl->admin.offered, local.admin.offered.data, local.admin.offered.len);
    mirror_source_close(source);
}

/* ---- export and import ------------------------------------------------------------------------*/

static void topic_export_put(void *arg, struct text topic, int32_t partition,
                             const struct batch *batch, const struct record *record,
                             struct buf *out)
{
    (void)arg, (void)batch;
    record_json_put(topic, partition, record, out);
}

void run_topic_export(struct ctl *ctl)
{
    struct consume c = { .shell = &ctl->shell,
                         .put = topic_export_put,
                         .memory = flags_memory(ctl) };
    struct topic_layout layout = { 0 };
    if (c.memory == 0 || !flags_span(ctl, &c.span)) {
        return;
    }
    if (!c.span.has_end) {
        c.span.has_end = true;
        c.span.end = (struct span_position){ .kind = SPAN_FROM_END };
    }
    if (topic_copy_locate(ctl, 0, &c, &layout)) {
        dump_put_header(c.topics.items->name, &layout, &ctl->shell.out);
        topic_copy_read(ctl, &c);
        if (ctl->shell.code == CTL_OK) {
            dump_put_trailer((int64_t)c.n, &ctl->shell.out);
        }
    }
}

/* The first pass checks the whole file, so that a wrong file changes nothing. */
void run_topic_import(struct ctl *ctl)
{
    struct copy_sink sink = {
        .target = { .ctl = ctl, .name = ctl->args.names[0] },
        .memory = flags_memory(ctl),
        .origin_unit = "line",
    };
    struct dump_pass pass = { .shell = &ctl->shell,
                              .path = ctl->args.names[1],
                              .max_line = sink.memory / 4 };
    if (sink.memory == 0 || !flags_codec(ctl, &pass.codec) || !dump_read(&pass)) {
        return;
    }
    uint64_t digest = pass.digest;
    sink.target.layout = pass.layout;
    if (sink_open(&sink, digest)) {
        pass.sink = &sink;
        if (dump_read(&pass) && pass.digest != digest) {
            ctl_fail(ctl, CTL_FAILED,
                     "%s has changed during the import: start again with a new topic", pass.path);
        }
        sink_close(&sink);
    }
}
