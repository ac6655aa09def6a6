/* Reads mirrored partitions from both clusters, and compares their records and transaction markers,
 * one window of offsets after the other. In a compacted topic either side may lack a record that
 * a later record of its key replaces. */
#include "mirror.h"

#include "mirror_keys.h"
#include "tools/admin/fetch.h"
#include "tools/admin/offsets.h"

#include <chronik/wire/batch_compare.h>

enum { VERIFY_WINDOW = 1 << 18 }; /* records */

/* A quota or a remote read gives empty responses for a while. */
static const struct polling_rule VERIFY_POLLING = { .pause_ms = 200, .n_pauses = 50 };

struct verify_side {
    struct fetch_cursor cursor;
    struct admin *admin;
    struct topics topics;
    const struct topic *topic;
    struct verify_record *records;
    size_t n, n_markers;
};

struct verification {
    struct ctl *ctl;
    struct verify_side here, there;
    bool is_compacted;
    struct compared_keys keys;
    int64_t n_compared;
};

static enum verify_kind verify_kind_of(const struct batch *batch, const struct record *record)
{
    if (batch->attributes & BATCH_CONTROL) {
        bool commits = record->key.len >= 4 && load_be16(record->key.data + 2) == 1;
        return commits ? VERIFY_COMMIT : VERIFY_ABORT;
    }
    if (record->key.data == NULL) {
        return VERIFY_KEYLESS;
    }
    return record->value.data != NULL ? VERIFY_VALUE : VERIFY_TOMBSTONE;
}

static bool verify_visit(struct fetch_cursor *cursor, const struct record *record)
{
    struct verify_side *side = container_of(cursor, struct verify_side, cursor);
    const struct bytes parts[] = { record->key, record->value, record->headers };
    const int64_t head[] = { record->timestamp, cursor->batch->producer_id,
                             cursor->batch->attributes & (BATCH_CONTROL | BATCH_TRANSACTIONAL),
                             record->key.data != NULL, record->value.data != NULL };
    uint64_t digest = hash_bytes(0, head, sizeof head);
    if (side->n == VERIFY_WINDOW) {
        return false;
    }
    for (size_t i = 0; i < countof(parts); i++) {
        digest =
            hash_bytes(digest, parts[i].len > 0 ? (const void *)parts[i].data : "", parts[i].len);
    }
    side->n_markers += (cursor->batch->attributes & BATCH_CONTROL) != 0;
    side->records[side->n++] = (struct verify_record){
        .offset = record->offset,
        .producer_id =
            (cursor->batch->attributes & BATCH_TRANSACTIONAL) ? cursor->batch->producer_id : -1,
        .digest = digest,
        .key_hash = record->key.len > 0 ? hash_bytes(0, record->key.data, record->key.len) : 0,
        .kind = verify_kind_of(cursor->batch, record),
        .is_substitute = batch_substitute_rank(cursor->batch) > 0,
    };
    return true;
}

/* Reads until the window is full, or up to `end`. */
static enum kafka_error verify_read(struct verify_side *side, int32_t partition, int64_t from,
                                    int64_t end)
{
    struct fetch_cursor *cursor = &side->cursor;
    *cursor = (struct fetch_cursor){
        .next = from, .end = end, .visit = verify_visit, .with_markers = true
    };
    side->n = side->n_markers = 0;
    struct polling polling = polling_begin(side->admin, VERIFY_POLLING);
    do {
        int64_t before = cursor->next;
        enum kafka_error error =
            fetch_range(side->admin, fetch_source_of(side->topic, partition), cursor);
        if (error != KAFKA_NONE || cursor->is_stopped || cursor->next == end) {
            return error;
        }
        if (cursor->next > before) {
            polling_restart(&polling);
        }
    } while (polling_pause(&polling));
    return KAFKA_REQUEST_TIMED_OUT;
}

static bool verify_has_only_markers(struct verify_side *side, int32_t partition, int64_t from,
                                    int64_t end)
{
    return verify_read(side, partition, from, end) == KAFKA_NONE &&
           (int64_t)side->n_markers == end - from;
}

/* Returns the first difference below `end`, or null. */
static struct text verify_window(struct verification *v, int64_t end)
{
    for (size_t i = 0, k = 0;;) {
        int64_t here = i < v->here.n ? v->here.records[i].offset : end;
        int64_t there = k < v->there.n ? v->there.records[k].offset : end;
        int64_t offset = min_i64(here, there);
        const char *difference = NULL;
        if (offset >= end) {
            return TEXT_NULL;
        }
        if (here == there &&
            v->here.records[i].is_substitute != v->there.records[k].is_substitute) {
            there = end; /* each side has a record that the other side lacks */
        }
        if (here == there && v->here.records[i].digest != v->there.records[k].digest) {
            difference = "differs";
        } else if (here != there && !v->is_compacted) {
            difference = here < there ? "is missing at the source" : "is missing here";
        }
        if (difference != NULL) {
            return arena_printf(&v->ctl->admin.arena, "offset %lld %s", (long long)offset,
                                difference);
        }
        struct verify_record *record = here == offset ? &v->here.records[i] : &v->there.records[k];
        record->is_here = here == offset;
        record->is_there = there == offset;
        compared_keys_add(&v->keys, record);
        v->n_compared += here == there;
        i += here == offset;
        k += there == offset;
    }
}

/* Returns a key's value that only one side has, or null. A record from `end` on may have replaced
 * the value on the other side: the source may be ahead, or the topic promoted. */
static struct text verify_keys(struct verification *v, int32_t partition, int64_t end)
{
    struct verify_side *const sides[] = { &v->there, &v->here };
    bool is_here = false;
    int64_t offset = compared_keys_difference(&v->keys, &is_here);
    for (size_t i = 0; i < countof(sides) && offset >= 0; i++) {
        struct verify_side *side = sides[i];
        int64_t last = offsets_at(side->admin, &side->topics, OFFSETS_LATEST, false)[0][partition];
        for (int64_t from = end;
             from < last && verify_read(side, partition, from, last) == KAFKA_NONE;
             from = side->cursor.next) {
            for (size_t k = 0; k < side->n; k++) {
                side->records[k].is_here = side->records[k].is_there = true;
                compared_keys_add(&v->keys, &side->records[k]);
            }
        }
        offset = compared_keys_difference(&v->keys, &is_here);
    }
    if (offset < 0) {
        return TEXT_NULL;
    }
    return arena_printf(&v->ctl->admin.arena, "offset %lld is the current value of its key only %s",
                        (long long)offset, is_here ? "here" : "at the source");
}

/* Reads that range once. Returns the first finding in its records, or null. */
static struct text verify_records(struct verification *v, int32_t partition, int64_t from,
                                  int64_t end)
{
    struct text finding = TEXT_NULL;
    v->n_compared = 0;
    while (from < end && finding.data == NULL) {
        const char *side = "at the source";
        enum kafka_error error = verify_read(&v->there, partition, from, end);
        if (error == KAFKA_NONE) {
            side = "here";
            error = verify_read(&v->here, partition, from, v->there.cursor.next);
        }
        if (error != KAFKA_NONE) {
            return arena_printf(&v->ctl->admin.arena, "it cannot be read %s: %s", side,
                                kafka_error_text(error));
        }
        from = v->here.cursor.next;
        finding = verify_window(v, from);
    }
    return finding;
}

/* Returns the first finding in that range, or null. */
static struct text verify_range(struct verification *v, int32_t partition, int64_t from,
                                int64_t end)
{
    struct text finding = verify_records(v, partition, from, end);
    if (finding.data == NULL && compared_keys_rewind(&v->keys)) {
        finding = verify_records(v, partition, from, end);
    }
    return finding.data != NULL ? finding : verify_keys(v, partition, end);
}

static bool verify_partition(struct verification *v,
                             const struct describe_mirrors_response_topic *topic, int32_t index)
{
    struct ctl *ctl = v->ctl;
    int64_t mirrored_end = topic->partitions[index].mirrored_end;
    struct partition_stats here = v->here.topic->stats[index], there = { .start = 0, .end = 0 };
    if (index < v->there.topic->metadata->n_partitions) {
        there = v->there.topic->stats[index];
    }
    int64_t start = max_i64(here.start, there.start);
    int64_t end = mirrored_end >= 0 ? mirrored_end : here.end;
    struct text finding = text_of("a leader does not respond");
    v->n_compared = 0;
    if (here.start >= 0 && here.end >= 0 && there.start >= 0 && there.end >= 0) {
        compared_keys_init(&v->keys);
        finding = verify_range(v, index, start, min_i64(end, there.end));
        compared_keys_release(&v->keys);
    }
    if (there.end > end && end == topic->partitions[index].source_end && mirrored_end >= 0 &&
        verify_has_only_markers(&v->there, index, end, there.end)) {
        there.end = end;
    }
    if (finding.data == NULL && (there.end < end || (there.end > end && mirrored_end >= 0))) {
        finding =
            arena_printf(&ctl->admin.arena, "offsets %lld to %lld are only %s",
                         (long long)min_i64(end, there.end), (long long)max_i64(end, there.end) - 1,
                         there.end < end ? "here" : "at the source");
    }
    int fault = (int)max_i64(topic->fault, topic->partitions[index].fault);
    if (finding.data == NULL && topic->partitions[index].is_stale) {
        finding = text_of("it is stale, and " MIRROR_STALE_TEXT);
    } else if (finding.data == NULL && topic->partitions[index].is_partial) {
        finding = text_of("it " MIRROR_PARTIAL_TEXT ", and needs chronikctl mirror recopy");
    } else if (finding.data == NULL && fault != MIRROR_FAULT_NONE && mirrored_end < 0) {
        finding = text_of(mirror_fault_text(fault));
    }
    bool is_equal = finding.data == NULL;
    if (is_equal && there.end > end) {
        finding = arena_printf(&ctl->admin.arena, "offsets %lld to %lld are not copied yet",
                               (long long)end, (long long)there.end - 1);
    } else if (is_equal && there.start < start) {
        finding = arena_printf(&ctl->admin.arena, "offsets %lld to %lld were deleted here",
                               (long long)there.start, (long long)start - 1);
    }
    output_text(&ctl->output, topic->name);
    output_number(&ctl->output, index);
    output_text(&ctl->output, text_of(is_equal ? "ok" : "bad"));
    output_number(&ctl->output, start);
    output_number(&ctl->output, end);
    output_number(&ctl->output, v->n_compared);
    output_text(&ctl->output, finding);
    return is_equal;
}

static bool verify_measure(struct verify_side *side, const char *topic)
{
    if (!topics_read(side->admin, (struct names){ .items = &topic, .n = 1 }, &side->topics) ||
        side->topics.n != 1) {
        return false;
    }
    side->topic = side->topics.items;
    topics_measure(side->admin, &side->topics);
    return true;
}

/* Our ends are read first, so that those of an intact source are no lower. */
static bool verify_topic(struct verification *v,
                         const struct describe_mirrors_response_topic *topic)
{
    struct admin *admin = &v->ctl->admin;
    const char *name = arena_printf(&admin->arena, "%.*s", TEXT_ARG(topic->name)).data;
    if (!verify_measure(&v->here, name) || !verify_measure(&v->there, name)) {
        return false;
    }
    const struct text *policy = topics_setting(admin, &v->here.topics, "cleanup.policy");
    bool is_equal = true;
    v->is_compacted = policy != NULL && policy->len > 0 && !text_is(*policy, "delete");
    for (int32_t i = 0; i < min_i64(topic->n_partitions, v->here.topic->metadata->n_partitions);
         i++) {
        is_equal &= verify_partition(v, topic, i);
    }
    if (v->there.topic->metadata->n_partitions > topic->n_partitions) {
        ctl_note(v->ctl, "%s has more partitions at the source", name);
        is_equal = false;
    }
    return is_equal;
}

void run_mirror_verify(struct ctl *ctl)
{
    struct mirror_view view;
    if (!mirror_open(ctl, mirror_operands(ctl), &view)) {
        return;
    }
    struct mirror_source *source =
        mirror_source_open(ctl, args_value(&ctl->args, FLAG_SOURCE_CONFIG), view.mirror);
    if (source == NULL) {
        return;
    }
    struct verification v = {
        .ctl = ctl,
        .here = { .admin = &ctl->admin, .records = ctl_items(ctl, VERIFY_WINDOW, verify_record) },
        .there = { .admin = &source->admin,
                   .records = ctl_items(ctl, VERIFY_WINDOW, verify_record) },
    };
    bool is_equal = mirror_note_findings(&view);
    if (view.selected.n == 0) {
        mirror_note_omissions(&view);
    }
    for (size_t i = 0; i < view.n_topics; i++) {
        is_equal &= verify_topic(&v, &view.topics[i]);
    }
    if (!is_equal) {
        ctl_fail(ctl, CTL_CHECK_FAILED, "the copy is not shown to equal the source");
    }
    mirror_source_close(source);
}
