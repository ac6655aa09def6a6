/* Reads a directory that another process may own.
 *
 * The checkpoint is loaded and the journal is read to its end, as in recovery, into a list of
 * records for each log. A running broker frees chunks only after it has written another checkpoint,
 * so checkpoint and journal match if the checkpoint is unchanged afterwards. If it has changed, or
 * the journal looks damaged (a group that is being written looks torn), loading is repeated a few
 * times.
 *
 * The lists are then applied to the logs as in replay, but nothing is written. */
#include "dump_load.h"

#include "storage/segment/scan.h"

#include <errno.h>
#include <stdio.h>

enum { ATTEMPTS = 5 };

/* ---- entries ----------------------------------------------------------------------------------*/

static bool dump_load_has_key(const struct map_node *node, const void *key)
{
    const struct dumped *d = container_of(node, struct dumped, node);
    return log_key_is(key, &d->topic_id, d->partition);
}

struct dumped *dump_entry(struct dump_state *s, const struct uuid *topic_id, int32_t partition)
{
    struct log_key key = { topic_id, partition };
    uint64_t hash = log_hash(&s->store, topic_id, partition);
    struct map_node *node = map_find(&s->logs, hash, dump_load_has_key, &key);
    if (node != NULL) {
        return container_of(node, struct dumped, node);
    }
    struct dumped *d = mem_zalloc(sizeof *d);
    d->topic_id = *topic_id;
    d->partition = partition;
    log_summary_init(&d->summary);
    map_insert(&s->logs, &d->node, hash);
    return d;
}

struct dumped *dump_find(const struct dump_state *s, const char *topic, int32_t partition)
{
    map_each (node, &s->logs) {
        struct dumped *d = container_of(node, struct dumped, node);
        if (d->log != NULL && d->partition == partition && strcmp(d->log->topic, topic) == 0) {
            return d;
        }
    }
    return NULL;
}

bool dump_wants(const struct dump_state *s, struct text topic, int32_t partition)
{
    return s->topic.data == NULL || (partition == s->partition && text_equal(topic, s->topic));
}

static void free_items(struct dumped *d)
{
    for (size_t i = 0; i < d->n; i++) {
        free(d->items[i].bytes);
    }
    d->n = 0;
}

static void free_dumped(struct dump_state *s, struct dumped *d)
{
    map_remove(&s->logs, &d->node);
    free_items(d);
    free(d->items);
    buf_release(&d->parts);
    free(d->topic);
    if (d->log != NULL) {
        log_unref(d->log);
    }
    free(d);
}

void dump_remark(struct dump_state *s, const char *file, uint64_t at, bool damage, const char *what)
{
    s->remarks = mem_grow(s->remarks, &s->cap_remarks, s->n_remarks + 1, sizeof *s->remarks);
    s->remarks[s->n_remarks++] =
        (struct dump_remark){ mem_strdup(file), at, mem_strdup(what), damage };
}

char *dump_segment_name(const struct log *log, int64_t base)
{
    char name[LOG_FILE_NAME_SIZE];
    struct log_file_name parsed = { .kind = LOG_FILE_SEGMENT, .offset = base };
    return mem_sprintf("%s-%d/%s", log->topic, (int)log->partition, log_file_format(&parsed, name));
}

/* ---- the journal ------------------------------------------------------------------------------*/

static void remark_journal(struct dump_state *s, unsigned slot, uint64_t at, const char *what)
{
    char name[32];
    snprintf(name, sizeof name, "%s/%04u", JOURNAL_DIR, slot);
    dump_remark(s, name, at, true, what);
}

static struct dump_item *add_item(struct dumped *d, const struct dump_item *item)
{
    d->items = mem_grow(d->items, &d->cap, d->n + 1, sizeof *d->items);
    d->items[d->n] = *item;
    return &d->items[d->n++];
}

/* Adds one item per batch, each a copy of `record`. */
static void add_batches(struct dump_state *s, struct dumped *d, const struct dump_item *record,
                        struct bytes batches)
{
    while (batches.len > 0) {
        struct dump_item *item = add_item(d, record);
        struct batch *b = &item->batch;
        item->kind = JOURNAL_APPEND;
        if (batch_parse(batches, b) != KAFKA_NONE || b->base_offset < 0 ||
            b->last_offset_delta < 0 || b->base_offset > INT64_MAX - 1 - b->last_offset_delta) {
            remark_journal(s, item->slot, item->at, "the group holds an invalid batch");
            d->n--;
            return;
        }
        item->crc_ok = batch_crc_ok(b);
        item->bytes = s->keep_bytes ? mem_dup(b->raw.data, b->raw.len) : NULL;
        batches = bytes_part(batches, b->raw.len, batches.len - b->raw.len);
        b->raw.data = item->bytes;
    }
}

static bool take_record(void *arg, const struct journal_record *record, uint64_t number)
{
    struct dump_state *s = arg;
    const struct journal_reader *reader = &s->recovery->reader;
    struct dumped *d = dump_entry(s, &record->topic_id, record->partition);
    struct dump_item item = { .kind = record->kind,
                              .epoch = record->epoch,
                              .offset = record->offset,
                              .number = number,
                              .run = record->run,
                              .slot = reader->chunks[reader->chunk].slot,
                              .at = reader->group_at,
                              .lsn = reader->lsn };
    log_summary_add(&d->summary, record, number);
    if (record->kind == JOURNAL_CREATE && d->topic == NULL) {
        d->topic = text_dup(text_part((const char *)record->payload.data, record->payload.len));
    }
    if (d->topic == NULL || !dump_wants(s, text_of(d->topic), d->partition) ||
        record->kind == JOURNAL_PRODUCERS) {
        return true;
    }
    if (record->kind == JOURNAL_APPEND) {
        add_batches(s, d, &item, record->payload);
    } else if (record->kind == JOURNAL_REPLACE && d->log != NULL) {
        recover_replace(d->log, record);
    } else if (record->kind == JOURNAL_DIRECT) {
        item.bytes = mem_dup(record->payload.data, record->payload.len);
        item.rest = record->payload.len;
        add_item(d, &item);
    } else if (record->kind != JOURNAL_PART) {
        add_item(d, &item);
    } else if (journal_part_add(&d->parts, record)) {
        add_batches(s, d, &item, buf_bytes(&d->parts));
        buf_release(&d->parts);
    }
    return true;
}

/* Reads the journal; if it is damaged, a second time, for everything that verifies. */
static void read_journal(struct dump_state *s)
{
    struct recovery *r = s->recovery;
    struct journal_reader *reader = &r->reader;
    journal_each(reader, take_record, s);
    unsigned slot = reader->n_begun > 0 ? reader->chunks[reader->chunk].slot : 0;
    uint64_t at = reader->at;
    const char *damage =
        journal_reader_verdict(reader, r->has_checkpoint ? r->head.durable_lsn : 0);
    if (damage == NULL && r->has_checkpoint && !r->head.clean && reader->n_begun == 0) {
        damage = "the journal is missing";
    }
    if (damage != NULL) {
        remark_journal(s, slot, at, damage);
        r->damage = r->damage != NULL ? r->damage : damage;
    }
    if (r->damage != NULL && reader->n_begun > 0) {
        map_each (node, &s->logs) {
            free_items(container_of(node, struct dumped, node));
        }
        reader->salvage = true;
        journal_each(reader, take_record, s);
    }
}

/* ---- applying the records ---------------------------------------------------------------------*/

static int64_t last_of(const struct dump_item *item)
{
    return batch_last_offset(&item->batch);
}

static void set_end(struct log *log, int64_t end)
{
    log->end = max_i64(end, log->start);
    log->high_watermark = min_i64(log->high_watermark, log->end);
    epochs_truncate(&log->epochs, log->end);
}

/* Returns the log's end after a truncation at `offset` in this segment: `offset`, or the start of
 * the batch that straddles it. The file may have been truncated and rewritten already; see
 * find_truncation_point() in log_op_job.c. */
static int64_t end_below(const struct log *log, const struct segment *segment, int64_t offset)
{
    char *path = log_file_path(log, LOG_FILE_SEGMENT, segment->base);
    struct file *file = NULL;
    int64_t end = offset;
    struct scan scan;
    struct batch b;
    if (file_open(path, FILE_READ, &file) == 0) {
        uint64_t len = (uint64_t)max_i64(file_size(file), 0);
        scan_init(&scan, file, 0, len, false);
        while (scan.next_offset < offset && scan_next(&scan, &b) == 1) {
            end = batch_last_offset(&b) < offset ? offset : min_i64(offset, b.base_offset);
        }
        if (len < segment->written && scan.next_offset < end) {
            end = max_i64(scan.next_offset, segment->base);
        }
        scan_release(&scan);
        file_close(file);
    }
    free(path);
    return end;
}

/* Applies the lowest truncation to the segments, before any later record. */
static void truncate_segments(struct dumped *d)
{
    struct log *log = d->log;
    struct segment *last;
    int64_t truncated_to = d->summary.truncated_to;
    d->truncated = truncated_to < log->end;
    if (max_i64(d->summary.start, log->start) >= truncated_to) {
        log_take_segments(log, 0, log->n_segments);
    }
    while ((last = log_last_segment(log)) != NULL && last->base >= truncated_to) {
        log_take_segments(log, log->n_segments - 1, 1);
    }
    set_end(log, d->truncated && last != NULL ? end_below(log, last, truncated_to) : truncated_to);
}

static void dump_load_append(struct dump_state *s, struct dumped *d, struct dump_item *item)
{
    bool begins = d->log->start == d->log->end; /* log_is_blank() */
    if ((begins ? last_of(item) : item->batch.base_offset) >= d->log->end) {
        dump_advance(d->log, &item->batch);
        return;
    }
    if (s->recovery->damage == NULL) {
        remark_journal(s, item->slot, item->at, "a batch of the group does not continue the log");
    }
    item->kind = JOURNAL_PAD; /* with a damaged journal, the segments have the batch already */
}

/* Voids the first `n` items' appends at and above the offset. */
static void truncate_items(struct dumped *d, size_t n, int64_t offset)
{
    int64_t end = offset;
    for (size_t i = n; i > 0; i--) {
        struct dump_item *item = &d->items[i - 1];
        if (item->kind == JOURNAL_APPEND && last_of(item) < offset) {
            break;
        }
        if (item->kind == JOURNAL_APPEND) {
            end = min_i64(end, item->batch.base_offset);
            item->kind = JOURNAL_PAD;
        }
    }
    set_end(d->log, end);
}

static void start_log(struct dumped *d, int64_t offset, bool truncated)
{
    struct log *log = d->log;
    if (offset <= log->start) {
        return;
    }
    if (offset > log->end && !truncated) {
        epochs_truncate(&log->epochs, 0);
    }
    log_set_start(log, offset);
    log->end = max_i64(log->end, offset);
    log->high_watermark = max_i64(log->high_watermark, offset);
    epochs_trim(&log->epochs, offset);
}

static void apply_item(struct dump_state *s, struct dumped *d, size_t i, uint64_t skip)
{
    const struct log_config config = LOG_CONFIG_UNKNOWN;
    struct dump_item *item = &d->items[i];
    if (item->kind == JOURNAL_CREATE && d->log == NULL && topic_name_ok(text_of(d->topic))) {
        d->log = log_new(&s->store, &d->topic_id, text_of(d->topic), d->partition, &config);
    } else if (item->kind == JOURNAL_LOG_START && d->log != NULL) {
        start_log(d, item->offset, item->number <= skip || item->truncated);
    } else if (item->kind == JOURNAL_EPOCH && item->epoch == JOURNAL_NO_EPOCH && d->log != NULL) {
        int64_t committed = min_i64(item->offset, d->log->end);
        d->log->high_watermark = max_i64(d->log->high_watermark, committed);
    } else if (item->number <= skip || d->log == NULL) {
        item->kind = JOURNAL_PAD;
    } else if (item->kind == JOURNAL_APPEND) {
        dump_load_append(s, d, item);
    } else if (item->kind == JOURNAL_EPOCH && item->offset >= 0 &&
               item->epoch > epochs_last(&d->log->epochs)) {
        epochs_assign(&d->log->epochs, item->epoch, item->offset);
    } else if (item->kind == JOURNAL_TRUNCATE && item->offset < d->log->end &&
               s->recovery->damage == NULL) {
        truncate_items(d, i, item->offset);
    }
}

/* Adds the batches of a direct append. Returns false if a later truncation has removed some of
 * them. */
static bool add_direct(struct dump_state *s, struct dumped *d, const struct dump_item *item)
{
    struct journal_record record = {
        .kind = JOURNAL_DIRECT,
        .offset = item->offset,
        .run = item->run,
        .payload = bytes_of(item->bytes, item->rest),
    };
    struct buf batches = { 0 };
    struct dump_item like = *item;
    like.bytes = NULL;
    if (recover_direct(d->log, &d->summary, &record, item->number, &batches) == 0) {
        add_batches(s, d, &like, buf_bytes(&batches));
    } else {
        char *name = dump_segment_name(d->log, item->run.segment);
        dump_remark(s, name, item->run.position, true, "it does not hold what the journal says");
        free(name);
    }
    bool whole = batches.len == item->run.len || item->run.last < d->summary.truncated_to;
    buf_release(&batches);
    return whole;
}

/* Returns true if the item applies regardless of later truncations. */
static bool survives_truncation(const struct dump_item *item)
{
    return item->kind == JOURNAL_CREATE || item->kind == JOURNAL_LOG_START ||
           (item->kind == JOURNAL_EPOCH && item->epoch == JOURNAL_NO_EPOCH);
}

/* Replaces direct appends by their batches, and drops what is void up to `skip`. As in recovery, a
 * later truncation into direct batches is applied at their place, and voids what follows them. */
static void find_direct(struct dump_state *s, struct dumped *d, uint64_t skip)
{
    struct dump_item *items = d->items;
    size_t n = d->n;
    if (d->summary.last_direct == 0 || d->log == NULL) {
        return;
    }
    d->items = NULL;
    d->n = d->cap = 0;
    for (size_t i = 0; i < n; i++) {
        bool counts = items[i].number > skip || survives_truncation(&items[i]);
        if (items[i].kind != JOURNAL_DIRECT && counts) {
            add_item(d, &items[i])->truncated = items[i].number <= skip;
            continue;
        }
        if (counts && !add_direct(s, d, &items[i]) && s->recovery->damage == NULL) {
            struct dump_item truncation = { .kind = JOURNAL_TRUNCATE,
                                            .offset = d->summary.truncated_to,
                                            .number = items[i].number };
            add_item(d, &truncation);
            skip = d->summary.truncation_number;
        }
        free(items[i].bytes);
    }
    free(items);
}

static void apply(struct dump_state *s, struct dumped *d)
{
    uint64_t skip = d->summary.deletion;
    if (d->log != NULL && skip > 0) {
        log_unref(d->log);
        d->log = NULL;
    }
    if (d->log != NULL && s->recovery->damage == NULL && d->summary.truncated_to <= d->log->end) {
        skip = max_u64(skip, d->summary.truncation_number);
        truncate_segments(d);
    } else if (d->log != NULL && s->recovery->damage != NULL && s->recovery->has_checkpoint) {
        dump_extend(d->log);
    }
    find_direct(s, d, skip);
    d->segments_end = d->log != NULL ? d->log->end : 0;
    for (size_t i = 0; i < d->n; i++) {
        if (d->items[i].number > d->summary.deletion) {
            apply_item(s, d, i, skip);
        } else {
            d->items[i].kind = JOURNAL_PAD;
        }
    }
    if (d->log != NULL) {
        bool is_empty = d->log->start >= d->segments_end;
        log_take_segments(
            d->log, 0, is_empty ? d->log->n_segments : log_segments_below(d->log, d->log->start));
    }
}

/* ---- loading ----------------------------------------------------------------------------------*/

/* Returns true if the checkpoint on disk is still the one that was loaded. */
static bool same_checkpoint(const struct dump_state *s)
{
    const struct recovery *r = s->recovery;
    struct image_head head;
    struct buf content = { 0 };
    char *path = store_file_path(&s->store, CHECKPOINT_FILE);
    bool there = file_load(path, SIZE_MAX / 2, &content) == 0 && image_open(&content, &head) == 0;
    free(path);
    buf_release(&content);
    return there == (r->has_checkpoint || !uuid_is_zero(&r->head.base.id)) &&
           (!there || (head.lsn == r->head.lsn && head.durable_lsn == r->head.durable_lsn &&
                       uuid_equal(&head.stop_id, &r->head.stop_id)));
}

static void dump_load_begin(struct dump_state *s, const char *dir, struct text topic,
                            int32_t partition, bool keep_bytes)
{
    *s = (struct dump_state){ .topic = topic, .partition = partition, .keep_bytes = keep_bytes };
    s->store.path = mem_strdup(dir);
    map_init(&s->store.logs);
    list_init(&s->store.cache.segments);
    map_init(&s->logs);
    s->recovery = recovery_blank(&s->store);
}

static int dump_load_check(struct dump_state *s)
{
    struct recovery *r = s->recovery;
    bool known;
    s->error = recovery_inspect(r, &known);
    if (s->error != 0) {
        return s->error;
    }
    bool has_chunks = r->reader.n_begun > 0;
    if (r->damage == NULL && has_chunks && !r->has_checkpoint) {
        r->damage = "the checkpoint is missing";
    }
    if (r->damage != NULL) {
        dump_remark(s, CHECKPOINT_FILE, 0, true, r->damage);
    }
    bool same_shutdown;
    s->error = recovery_shutdown_matches(r, &same_shutdown);
    if (s->error != 0) {
        return s->error;
    }
    if (r->has_checkpoint && !has_chunks && r->head.clean && !same_shutdown) {
        recovery_drop_all(r); /* another broker has used the directory since */
        r->has_checkpoint = false;
    }

    map_each (node, &s->store.logs) {
        struct log *log = container_of(node, struct log, node);
        map_remove(&s->store.logs, &log->node);
        struct dumped *d = dump_entry(s, &log->topic_id, log->partition);
        d->log = log;
        d->topic = mem_strdup(log->topic);
        if (log->damage != NULL) {
            char *name = mem_sprintf("%s-%d", log->topic, (int)log->partition);
            dump_remark(s, name, 0, true, log->damage);
            free(name);
        }
    }

    read_journal(s);
    if (!r->has_checkpoint || r->damage != NULL) {
        s->error = dump_found(s);
    }
    return s->error;
}

int dump_load(struct dump_state *s, const char *dir, struct text topic, int32_t partition,
              bool keep_bytes)
{
    dump_load_begin(s, dir, topic, partition, keep_bytes);
    for (unsigned attempt = 1; dump_load_check(s) == 0 && attempt < ATTEMPTS; attempt++) {
        if (same_checkpoint(s) && s->recovery->damage == NULL) {
            break;
        }
        dump_release(s);
        dump_load_begin(s, dir, topic, partition, keep_bytes);
    }
    map_each (node, &s->logs) {
        struct dumped *d = container_of(node, struct dumped, node);
        if (s->error == 0 && d->topic != NULL && dump_wants(s, text_of(d->topic), d->partition)) {
            apply(s, d);
        }
    }
    return s->error;
}

void dump_release(struct dump_state *s)
{
    map_each (node, &s->logs) {
        free_dumped(s, container_of(node, struct dumped, node));
    }
    map_release(&s->logs);
    recovery_drop_all(s->recovery);
    map_release(&s->store.logs);
    recovery_free(s->recovery);
    for (size_t i = 0; i < s->n_remarks; i++) {
        free(s->remarks[i].file);
        free(s->remarks[i].what);
    }
    free(s->remarks);
    free(s->store.path);
}
