/* Dead-letter queues (KIP-1191).
 *
 * The happy path: records whose ARCHIVING is committed become one batch, with the originals' keys
 * and values if the group wants them. The leader of the dead-letter partition, which may be this
 * node, appends the batch; when that is committed, the records are archived.
 *
 * What can go wrong: while that leader cannot be reached or cannot append, the records stay
 * ARCHIVING and are sent again, also by a new leader; so a record may arrive twice. If the topic is
 * missing or is no dead-letter queue, they are archived with a warning, as by Apache Kafka. So
 * are those whose letter has no key or no value, if the queue is compacted. An original that is
 * gone, unreadable or too large leaves only the headers. */
#include "manager.h"

#include <chronik/coord/dead_letter.h> /* generated from dead_letter.api */
#include <chronik/io/job.h>
#include <errno.h>
#include <inttypes.h>

enum {
    LETTERS_MAX = 200,            /* records of a batch */
    LETTERS_BYTES = 256 * 1024,   /* read at a time; no record is added to a larger batch */
    LETTER_BYTES_MAX = 128 << 20, /* of a batch with one record: links carry that */
    LETTER_OVERHEAD = 32,         /* a record's lengths and deltas, at most */
    LETTERS_RETRY_MS = 200,
    LETTERS_CREATE_S = 15,
    LETTERS_WARN_S = 60,
};

/* One batch on its way. */
struct dead_letters {
    struct share_partition *sp; /* NULL: cancelled while the job runs */
    struct timer retry;
    struct meta_request *creating;
    struct log_read read;
    struct coord_call call;
    struct uuid topic_id; /* of the queue */
    int32_t partition;

    /* The job's, while it runs. */
    struct job job;
    bool in_job;
    struct runs runs;
    char *source;
    struct buf group_id;
    char source_id[UUID_TEXT_LEN + 1];
    int32_t source_partition;
    int32_t epochs[LETTERS_MAX]; /* the leader epoch of each record of `runs`; -1: unknown */
    bool is_compacted;           /* the queue */
    int32_t n_omitted;           /* letters that compaction would delete */
    int64_t now_ms;
    size_t max_bytes, max_inflated;
    int64_t end; /* the records below are in the batch */
    struct batch_builder builder;
};

static void dead_letters_free(struct dead_letters *letters)
{
    chain_release(&letters->read.batches);
    runs_release(&letters->runs);
    buf_release(&letters->group_id);
    batch_builder_release(&letters->builder);
    free(letters->source);
    free(letters);
}

void dead_letters_cancel(struct share_partition *sp)
{
    struct dead_letters *letters = sp->dead_letters;
    if (letters == NULL) {
        return;
    }
    sp->dead_letters = NULL;
    letters->sp = NULL;
    timer_cancel(&letters->retry);
    log_read_cancel(&letters->read);
    coord_call_cancel(&letters->call);
    if (letters->creating != NULL) {
        meta_cancel(sp->manager->coord->meta, letters->creating);
    }
    if (!letters->in_job) {
        dead_letters_free(letters);
    }
}

/* Ends this attempt; the share partition's task begins the next one. */
static void dead_letters_end(struct share_partition *sp)
{
    dead_letters_cancel(sp);
    share_partition_changed(sp);
}

static void dead_letters_retry(struct timer *timer)
{
    dead_letters_end(container_of(timer, struct dead_letters, retry)->sp);
}

static void dead_letters_warn(const struct dead_letters *letters, const char *why)
{
    struct share_partition *sp = letters->sp;
    struct share_manager *manager = sp->manager;
    uint32_t suppressed;
    if (diag_allow(&manager->dead_letter_log, loop_now_ns(manager->loop), LETTERS_WARN_S * NS_PER_S,
                   &suppressed)) {
        diag_warn(manager->coord->diag, DIAG_COORD,
                  "records are archived without a dead letter: %s group=%.*s topic=%s "
                  "partition=%" PRId32 " offset=%" PRId64 " not_shown=%" PRIu32,
                  why, TEXT_ARG(text_head(sp->key.group_id, 200)), letters->source,
                  sp->key.partition, letters->runs.items[0].first, suppressed);
    }
}

/* Archives the records without a copy. */
static void dead_letters_drop(struct dead_letters *letters, const char *why)
{
    dead_letters_warn(letters, why);
    in_flight_archive(&letters->sp->records, &letters->runs);
    dead_letters_end(letters->sp);
}

/* ---- building the batch -----------------------------------------------------------------------*/

/* The originals, in the order of their offsets. */
struct originals {
    const struct dead_letters *letters;
    size_t slice, at; /* the next batch in letters->read.batches */
    struct batch batch;
    struct record_iter records;
    struct record record; /* the last one that was taken */
    struct codec_scratch scratch;
};

/* Returns the record at the offset, which is higher with each call; NULL if there is none. */
static const struct record *originals_find(struct originals *o, int64_t offset)
{
    const struct chain *batches = &o->letters->read.batches;
    while (o->record.offset < offset) {
        if (o->records.next < o->records.n && record_iter_next(&o->records, &o->record)) {
            continue;
        }
        if (o->slice == batches->n) {
            return NULL;
        }
        struct bytes slice = batches->slices[o->slice].bytes;
        check(batch_parse(bytes_part(slice, o->at, slice.len - o->at), &o->batch) == KAFKA_NONE);
        o->at = (o->at + o->batch.raw.len) % slice.len;
        o->slice += o->at == 0;
        if (batch_last_offset(&o->batch) < offset ||
            record_iter_init(&o->records, &o->batch, o->letters->max_inflated, &o->scratch) != 0) {
            o->records.n = 0;
        }
    }
    return o->record.offset == offset ? &o->record : NULL;
}

static void letter_put_text(struct buf *headers, const char *name, const char *value)
{
    record_header_put(headers, bytes_of(name, strlen(name)), bytes_of(value, strlen(value)));
}

static void letter_put_number(struct buf *headers, const char *name, int64_t n)
{
    char *value = mem_sprintf("%" PRId64, n);
    letter_put_text(headers, name, value);
    free(value);
}

/* Adds the letter for one offset. Returns false if the batch is full. */
static bool dead_letters_add(struct dead_letters *letters, const struct run *run, int64_t offset,
                             const struct record *original)
{
    static const char GROUP[] = "__dlq.errors.group";
    enum { OWN_HEADERS = 8 };
    struct batch_builder *builder = &letters->builder;
    struct record copy = original != NULL ? *original : (struct record){ 0 };
    struct buf headers = { 0 };
    buf_put(&headers, copy.headers.data, copy.headers.len);
    letter_put_text(&headers, "__dlq.errors.topic", letters->source);
    letter_put_number(&headers, "__dlq.errors.partition", letters->source_partition);
    letter_put_number(&headers, "__dlq.errors.offset", offset);
    record_header_put(&headers, bytes_of(GROUP, strlen(GROUP)), buf_bytes(&letters->group_id));
    letter_put_number(&headers, "__dlq.errors.delivery.count", run->count);
    letter_put_text(&headers, "__dlq.errors.message",
                    run->rejected ? "Offset rejected by client."
                                  : "Offset delivery count exceeded the threshold.");
    letter_put_text(&headers, "__dlq.errors.topic.id", letters->source_id);
    letter_put_number(&headers, "__dlq.errors.leader.epoch",
                      letters->epochs[builder->count + letters->n_omitted]);
    size_t len = BATCH_HEADER + builder->payload.len + LETTER_OVERHEAD + copy.key.len +
                 copy.value.len + headers.len;
    bool fits = builder->count == 0 || len <= min_u64(letters->max_bytes, LETTERS_BYTES);
    size_t skipped = len > letters->max_bytes ? copy.headers.len : 0;
    copy = len > letters->max_bytes ? (struct record){ 0 } : copy;
    if (fits && letters->is_compacted && (copy.key.data == NULL || copy.value.data == NULL)) {
        letters->n_omitted++;
    } else if (fits) {
        batch_builder_add(builder, letters->now_ms, copy.key, copy.value,
                          bytes_of(headers.data + skipped, headers.len - skipped),
                          copy.n_headers + OWN_HEADERS);
    }
    buf_release(&headers);
    return fits;
}

/* Runs on a pool thread, since the originals may be large and compressed. Lowers `end` if not all
 * records fit. */
static void dead_letters_build(struct job *job)
{
    struct dead_letters *letters = container_of(job, struct dead_letters, job);
    struct originals originals = { .letters = letters, .record.offset = -1 };
    for (size_t i = 0; i < letters->runs.n; i++) {
        const struct run *run = &letters->runs.items[i];
        for (int64_t offset = run->first; offset <= run->last && offset < letters->end; offset++) {
            if (!dead_letters_add(letters, run, offset, originals_find(&originals, offset))) {
                letters->end = offset;
            }
        }
    }
    if (letters->builder.count > 0) {
        batch_builder_finish(&letters->builder);
    }
    codec_scratch_release(&originals.scratch);
}

/* ---- sending ----------------------------------------------------------------------------------*/

static void dead_letters_answered(struct coord_call *call, const void *answer)
{
    struct dead_letters *letters = container_of(call, struct dead_letters, call);
    const struct dlq_append_response *response = answer;
    struct share_partition *sp = letters->sp;
    if (response != NULL && response->error == KAFKA_NONE) {
        sp->dead_letters_total += (uint64_t)letters->builder.count;
        in_flight_archive(&sp->records, &letters->runs);
        dead_letters_end(sp);
    } else if (response != NULL && response->error == KAFKA_MESSAGE_TOO_LARGE) {
        dead_letters_drop(letters, "they are larger than the journal can hold");
    } else {
        timer_set_in(&letters->retry, LETTERS_RETRY_MS * NS_PER_MS);
    }
}

static bool dead_letters_have_moved(const struct coord_call *call)
{
    const struct dead_letters *letters = container_of(call, struct dead_letters, call);
    const struct image_partition *queue = image_partition(
        meta_image(letters->sp->manager->coord->meta), &letters->topic_id, letters->partition);
    return queue == NULL || queue->leader != call->node;
}

static void dead_letters_built(struct job *job)
{
    static const char COMPACTED[] = "a compacted queue keeps no letter without key and value; use "
                                    "one with cleanup.policy=delete";
    struct dead_letters *letters = container_of(job, struct dead_letters, job);
    struct runs *runs = &letters->runs;
    letters->in_job = false;
    if (letters->sp == NULL) {
        dead_letters_free(letters);
        return;
    }
    while (runs->items[runs->n - 1].first >= letters->end) {
        runs->n--;
    }
    runs->items[runs->n - 1].last = min_i64(runs->items[runs->n - 1].last, letters->end - 1);
    if (letters->builder.count == 0) {
        dead_letters_drop(letters, COMPACTED);
        return;
    }
    if (letters->n_omitted > 0) {
        dead_letters_warn(letters, COMPACTED);
    }

    struct coord *coord = letters->sp->manager->coord;
    const struct image_partition *queue =
        image_partition(meta_image(coord->meta), &letters->topic_id, letters->partition);
    if (queue == NULL || queue->leader < 0) {
        dead_letters_answered(&letters->call, NULL);
        return;
    }
    const struct dlq_append_request request = { .topic_id = letters->topic_id,
                                                .partition = letters->partition,
                                                .batch = buf_bytes(&letters->builder.out) };
    letters->call.done = dead_letters_answered;
    coord_call_leader(&coord->calls, &letters->call, queue->leader, &coord_dlq_append, &request,
                      dead_letters_have_moved);
}

static void dead_letters_read(struct log_read *read, int error)
{
    struct dead_letters *letters = container_of(read, struct dead_letters, read);
    if (error == -EAGAIN) { /* the records are still on their way from the bucket */
        timer_set_in(&letters->retry, LETTERS_RETRY_MS * NS_PER_MS);
        return;
    }
    if (error == 0 && read->batches.len > 0) {
        letters->end = read->next;
    }
    letters->in_job = true;
    job_start(letters->retry.loop, &letters->job, dead_letters_build, dead_letters_built);
}

/* Goes on with a queue that takes dead letters. */
static void dead_letters_start(struct dead_letters *letters, const struct topic_replicas *queue)
{
    struct share_partition *sp = letters->sp;
    const struct partition *p = sp->watch.partition;
    letters->topic_id = queue->id;
    letters->partition = sp->key.partition % queue->n_partitions;
    letters->is_compacted = queue->config.log.compact;
    letters->source_partition = sp->key.partition;
    uuid_format(&sp->key.topic_id, letters->source_id);
    for (size_t i = 0, n = 0; i < letters->runs.n; i++) {
        const struct run *run = &letters->runs.items[i];
        for (int64_t offset = run->first; offset <= run->last; offset++) {
            check(n < LETTERS_MAX);
            letters->epochs[n++] =
                p->topic->kind == TOPIC_KIND_MOUNTED ? -1 : log_epoch_at(p->log, offset);
        }
    }
    buf_put(&letters->group_id, sp->key.group_id.data, sp->key.group_id.len);
    letters->now_ms = loop_wall_ms(sp->manager->loop);
    letters->max_bytes = min_u64(queue->config.max_message_bytes, LETTER_BYTES_MAX);
    /* The nodes of a cluster mostly have journals of one size. */
    letters->max_bytes =
        min_u64(letters->max_bytes, store_append_max(log_store(share_partition_log(sp))));
    letters->max_inflated = p->topic->config.max_decompressed_bytes;
    letters->end = INT64_MAX;
    letters->read = (struct log_read){
        .offset = max_i64(letters->runs.items[0].first, log_visible_start(p->log)),
        .below = p->high_watermark,
        .max_bytes = LETTERS_BYTES,
        .at_least_one = true,
        .done = dead_letters_read,
    };
    int error = sp->settings.config.dlq_copies_record ? log_read(p->log, &letters->read) : 0;
    if (error != -EINPROGRESS) {
        dead_letters_read(&letters->read, error);
    }
}

static void dead_letters_created(void *arg, enum kafka_error error, const void *response)
{
    struct dead_letters *letters = arg;
    const struct meta_create_topics_response *created = response;
    letters->creating = NULL;
    error = error == KAFKA_NONE ? (enum kafka_error)created->topics[0].error : KAFKA_NONE;
    if (error == KAFKA_NONE || error == KAFKA_TOPIC_ALREADY_EXISTS ||
        kafka_error_retriable(error)) {
        timer_set_in(&letters->retry, LETTERS_RETRY_MS * NS_PER_MS);
    } else if (error == KAFKA_POLICY_VIOLATION) {
        dead_letters_drop(letters, "the queue would exceed a budget or a limit of the cluster; "
                                   "make room for it, or give the group another one");
    } else {
        dead_letters_drop(letters, "the queue cannot be created; create it yourself");
    }
}

static void dead_letters_create_topic(struct dead_letters *letters, struct text name)
{
    struct coord *coord = letters->sp->manager->coord;
    struct meta_create_topics_request_config enable = {
        .name = text_of("errors.deadletterqueue.group.enable"), .value = text_of("true")
    };
    struct meta_create_topics_request_topic topic = {
        .name = name,
        .partitions = -1,
        .replication = -1,
        .configs = &enable,
        .n_configs = 1,
        .skips_policy = true, /* a refusal would drop the dead letters */
        .is_queue = true,
    };
    letters->creating = meta_create_topics(
        coord->meta, &(const struct meta_create_topics_request){ .topics = &topic, .n_topics = 1 },
        loop_now_ns(coord->loop) + LETTERS_CREATE_S * NS_PER_S, dead_letters_created, letters);
}

void dead_letters_send(struct share_partition *sp)
{
    const struct coord *coord = sp->manager->coord;
    struct runs runs = { 0 };
    if (sp->dead_letters == NULL) {
        in_flight_archiving(&sp->records, LETTERS_MAX, &runs);
    }
    if (runs.n == 0) {
        return;
    }
    struct dead_letters *letters = sp->dead_letters = mem_zalloc(sizeof *letters);
    letters->sp = sp;
    letters->runs = runs;
    letters->source = mem_strdup(sp->watch.partition->topic->name);
    list_init(&letters->call.link);
    timer_init(&letters->retry, coord->loop, dead_letters_retry);
    batch_builder_init(&letters->builder);

    struct text name = share_partition_config(sp)->dlq_topic;
    struct config_layers layers =
        config_layers_of(meta_image(coord->meta), coord->replicas->node_id, coord->file);
    struct text prefix = config_text(&layers, SETTING_ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    const struct topic_replicas *queue = replicas_topic(coord->replicas, name);
    if (name.len == 0) {
        dead_letters_drop(letters, "the group no longer has a queue");
    } else if (prefix.len > 0 && !text_equal(text_head(name, prefix.len), prefix)) {
        dead_letters_drop(letters,
                          "the queue's name lacks errors.deadletterqueue.topic.name.prefix");
    } else if (queue != NULL && !topic_kind_allows(queue->kind, TOPIC_OP_WRITE)) {
        dead_letters_drop(letters, "the queue is read-only; give the group another one");
    } else if (queue != NULL && queue->config.dlq_enabled) {
        dead_letters_start(letters, queue);
    } else if (queue != NULL) {
        dead_letters_drop(letters, "set errors.deadletterqueue.group.enable=true on the queue");
    } else if (config_bool(&layers, SETTING_ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE)) {
        dead_letters_create_topic(letters, name);
    } else {
        dead_letters_drop(letters, "create the topic in errors.deadletterqueue.topic.name");
    }
}

/* ---- at the leader of the queue ---------------------------------------------------------------*/

struct letters_append {
    struct produce produce;
    struct batch batch;
};

static void dead_letters_appended(struct produce *produce)
{
    coord_answer(produce->arg,
                 &(const struct dlq_append_response){ .error = (int16_t)produce->error });
}

void dead_letters_asked(struct coord *coord, struct coord_asked *asked)
{
    const struct dlq_append_request *in = asked->question;
    struct letters_append *append = arena_zalloc(&asked->arena, sizeof *append);
    struct produce *produce = &append->produce;
    struct partition *p = replicas_partition(coord->replicas, &in->topic_id, in->partition);
    *produce = (struct produce){
        .batch = &append->batch, .acks = -1, .done = dead_letters_appended, .arg = asked
    };
    if (p == NULL || p->log == NULL) {
        produce->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else if (batch_parse(in->batch, &append->batch) != KAFKA_NONE ||
               !batch_crc_ok(&append->batch)) {
        produce->error = KAFKA_CORRUPT_MESSAGE;
    } else {
        enum produce_outcome outcome = coord_produce(coord, p, produce, NULL);
        if (outcome == PRODUCE_WAITS) {
            return;
        }
        produce->error = outcome == PRODUCE_DONE ? produce->error : KAFKA_THROTTLING_QUOTA_EXCEEDED;
    }
    dead_letters_appended(produce);
}
