/* Produce (key 0): checks record batches, appends them, answers when they are safe.
 *
 * First every partition's batch is validated: on the loop as far as the request's share of it goes,
 * the others in a job (later requests of the connection are held meanwhile: batches are appended in
 * the order in which they arrived). Then all are appended; each part waits for its durable end
 * (acks=1) or the high watermark (acks=all). The answer goes when no part waits any more, or the
 * time-out has passed.
 *
 * Before the first batch of a transaction in a partition its coordinator is asked, once for all
 * parts of the request; later requests of the connection are held meanwhile.
 *
 * Versions 0 to 2 are advertised, since old librdkafka reads its codecs from that, and close the
 * connection, as with Apache Kafka 4. From 12 on a partition becomes part of the transaction with
 * its first batch (KIP-890); before, it has to be one (AddPartitionsToTxn). */
#include "handlers.h"

#include <chronik/io/offload.h>
#include <chronik/meta/features.h>
#include <chronik/wire/api.h>
#include <inttypes.h>

/* What the loop validates of one request, whatever its batches claim to be. */
enum {
    LOOP_INFLATED = 256 * 1024, /* bytes that come out of compressed batches */
    LOOP_RECORDS = 20000,
};

/* For loop_spend(): the units of one partition, and the inflated bytes that make one unit. */
enum { PART_UNITS = 3, UNIT_BYTES = 256 };

/* One partition of the request. */
struct part {
    struct produce produce;
    struct produce_state *state;
    struct produce_response_partition *reply;
    struct topic_replicas *topic;
    struct partition *partition;
    struct batch batch;
    struct batch_rules rules;
    bool recompress; /* compression.type asks for another codec: `codec` */
    enum codec codec;
    struct buf rebuilt; /* the batch in the other codec */
    enum kafka_error error;
    struct batch_verdict verdict;
    struct batch_fault *faults; /* single records that are refused; NULL: none */
    size_t n_faults;
    const char *message; /* static */
    bool in_job;         /* it is validated there */
    bool waits, asks, has_result;
};

struct produce_state {
    struct request *request;
    struct part *parts;
    size_t n_parts, next; /* parts below `next` are appended, have their error, or ask */
    size_t n_waiting;     /* parts that are appended and not safe yet */
    size_t n_inflated;    /* bytes that have come out of compressed batches on the loop */
    int32_t n_records;    /* that were validated there */
    size_t n_asking;      /* parts that need to be let into their transaction */
    struct txn_ask ask;
    bool failed; /* a part had an error */
    struct timer timer;
    struct job job;   /* validates what the loop does not */
    struct list link; /* in api->no_room, or api->yields */
};

static const struct produce_request *body(const struct produce_state *state)
{
    return state->request->body;
}

/* ---- validation -------------------------------------------------------------------------------*/

static struct batch_rules rules_of(const struct topic_config *config, int64_t now_ms)
{
    int64_t before = config->timestamp_before_max_ms, after = config->timestamp_after_max_ms;
    return (struct batch_rules){
        .max_bytes = config->max_message_bytes,
        .max_inflated = config->max_decompressed_bytes,
        .need_keys = config->log.compact,
        .timestamp_min = before >= now_ms ? INT64_MIN : now_ms - before,
        .timestamp_max = after >= INT64_MAX - now_ms ? INT64_MAX : now_ms + after,
        .log_append_time = config->log_append_time,
    };
}

/* Checks of a batch that do not look at its records. */
static enum kafka_error check_header(struct part *part, size_t records_len, int16_t version)
{
    const struct batch *b = &part->batch;
    if (b->raw.len != records_len) {
        part->message = "a Produce request carries exactly one batch for each partition";
        return KAFKA_INVALID_RECORD;
    }
    if (b->base_offset != 0) {
        part->message = "the base offset of a producer's batch must be 0";
        return KAFKA_INVALID_RECORD;
    }
    if (batch_codec(b) == CODEC_ZSTD && version < 7) {
        part->message = "zstd needs Produce version 7 or later";
        return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    }
    return KAFKA_NONE;
}

/* Finds partition and batch; what is wrong with either ends in `part->error`. */
static void open_part(struct request *request, struct part *part, int32_t index,
                      struct bytes records)
{
    part->reply->partition_index = index;
    if (part->topic == NULL) {
        return;
    }
    const struct topic_config *config = &part->topic->config;
    part->partition = api_partition(part->topic, index, &part->error);
    if (part->error != KAFKA_NONE) {
        return;
    }
    part->error = topic_kind_check(part->topic->kind, TOPIC_OP_WRITE);
    if (part->error != KAFKA_NONE) {
        part->message = topic_kind_message(part->topic->kind, TOPIC_OP_WRITE, part->topic->name,
                                           &request->arena);
        return;
    }
    if (records.data == NULL) {
        part->error = KAFKA_INVALID_RECORD;
        part->message = "no records";
        return;
    }
    part->error = batch_parse(records, &part->batch);
    if (part->error == KAFKA_NONE) {
        part->error = check_header(part, records.len, request->header.api_version);
    }
    part->rules = rules_of(config, loop_wall_ms(request->api->loop));
    part->codec = config->codec;
    part->recompress = !config->keep_codec && batch_codec(&part->batch) != config->codec;
}

static void produce_recompress(struct part *part, struct codec_scratch *scratch)
{
    int result = batch_recompress(&part->batch, part->codec, part->rules.max_inflated, scratch,
                                  &part->rebuilt);
    if (result != 0) {
        part->error = KAFKA_CORRUPT_MESSAGE;
    } else if (part->rebuilt.len > part->rules.max_bytes) {
        part->error = KAFKA_MESSAGE_TOO_LARGE;
        part->message = "The batch is larger than max.message.bytes after its conversion to the "
                        "topic's compression.type";
    } else {
        check(batch_parse(buf_bytes(&part->rebuilt), &part->batch) == KAFKA_NONE);
    }
}

/* May run in a job, with a scratch of its own: touches this part only. */
static void validate(struct part *part, struct codec_scratch *scratch)
{
    part->error = batch_validate(&part->batch, &part->rules, scratch, &part->verdict);
    part->message = part->verdict.text;
    if (part->error != KAFKA_NONE) {
        return;
    }
    if (part->verdict.max_timestamp != part->batch.max_timestamp ||
        (part->batch.attributes & BATCH_LOG_APPEND_TIME)) {
        batch_stamp_max((uint8_t *)part->batch.raw.data, part->verdict.max_timestamp);
        check(batch_parse(part->batch.raw, &part->batch) == KAFKA_NONE);
    }
    if (part->recompress) {
        produce_recompress(part, scratch);
    }
}

/* Every record that breaks a rule, for the answer. */
static void produce_find_faults(struct part *part, struct codec_scratch *scratch)
{
    enum { MAX_FAULTS = 100 };
    if (part->error != KAFKA_NONE && part->verdict.record >= 0) {
        part->faults = mem_alloc(MAX_FAULTS * sizeof *part->faults);
        part->n_faults =
            batch_faults(&part->batch, &part->rules, scratch, part->faults, MAX_FAULTS);
    }
}

/* Validates a part on the loop. False: a job has to, since that takes more than the request's share
 * of the loop, as every conversion does. A few compressed bytes may hold a million records, which
 * only opening them shows: so no more comes out than is left of the share, and the job finds out
 * why a batch is refused. */
static bool validate_on_loop(struct produce_state *state, struct part *part)
{
    struct codec_scratch *scratch = &state->request->api->scratch;
    bool compressed = batch_codec(&part->batch) != CODEC_NONE;
    size_t max = part->rules.max_inflated, left = LOOP_INFLATED - state->n_inflated;

    if (part->recompress || part->batch.count > LOOP_RECORDS - state->n_records ||
        (compressed && left == 0)) {
        return false;
    }
    state->n_records += (int32_t)max_i64(part->batch.count, 0);
    part->rules.max_inflated = min_u64(max, left);
    validate(part, scratch);
    part->rules.max_inflated = max;
    if (compressed) {
        state->n_inflated += part->error == KAFKA_NONE ? scratch->out.len : left;
        return part->error == KAFKA_NONE;
    }
    produce_find_faults(part, scratch);
    return true;
}

/* Returns true if a network thread should validate all parts. Compressed batches are not for those
 * threads, since they may take long. */
static bool produce_may_offload(const struct produce_state *state)
{
    size_t bytes = 0;
    for (const struct part *part = state->parts; part < state->parts + state->n_parts; part++) {
        if (part->error != KAFKA_NONE || part->recompress ||
            batch_codec(&part->batch) != CODEC_NONE) {
            return false;
        }
        bytes += part->batch.raw.len;
    }
    return offload_is_due(state->request->api->loop, NULL, bytes);
}

/* ---- the answer -------------------------------------------------------------------------------*/

static void fill_record_errors(struct produce_state *state, struct part *part)
{
    part->reply->record_errors =
        request_items(state->request, part->n_faults, produce_response_record_error);
    part->reply->n_record_errors = (int32_t)part->n_faults;
    for (size_t i = 0; i < part->n_faults; i++) {
        part->reply->record_errors[i].batch_index = part->faults[i].record;
        part->reply->record_errors[i].message = text_of(part->faults[i].text);
    }
}

static void produce_add_node(struct produce_state *state, int32_t node_id)
{
    struct produce_response *reply = state->request->reply;
    struct api_node at;
    for (int32_t i = 0; i < reply->n_node_endpoints; i++) {
        if (reply->node_endpoints[i].node_id == node_id) {
            return;
        }
    }
    if (!api_find_node(state->request, node_id, &at)) {
        return;
    }
    if (reply->node_endpoints == NULL) {
        reply->node_endpoints =
            request_items(state->request, state->n_parts, produce_response_node_endpoint);
    }
    reply->node_endpoints[reply->n_node_endpoints++] = (struct produce_response_node_endpoint){
        .node_id = node_id, .host = at.host, .port = at.port, .rack = at.rack
    };
}

/* Tells the client where the leader is now, so that it need not ask (KIP-951). */
static void produce_fill_leader(struct produce_state *state, struct part *part)
{
    const struct image_partition *now =
        part->topic ? image_partition(meta_image(state->request->api->meta), &part->topic->id,
                                      part->reply->partition_index)
                    : NULL;
    if (now == NULL || now->leader == state->request->api->node_id) {
        return;
    }
    part->reply->current_leader.leader_id = now->leader;
    part->reply->current_leader.leader_epoch = now->leader_epoch;
    if (now->leader >= 0) {
        produce_add_node(state, now->leader);
    }
}

/* One of two clocks is wrong; if it is this one, the producers cannot notice. */
static void say_clocks_differ(struct api *api, const struct part *part)
{
    enum { SAY_AGAIN_S = 600 };
    uint32_t left_out;
    if (diag_allow(&api->clock_limit, loop_now_ns(api->loop), SAY_AGAIN_S * NS_PER_S, &left_out)) {
        diag_warn(api->diag, DIAG_API,
                  "records are refused for their timestamps (INVALID_TIMESTAMP): check the clocks "
                  "of this machine and of the producer (message.timestamp.before.max.ms, "
                  ".after.max.ms) topic=%s partition=%" PRId32 " ahead_s=%" PRId64
                  " not_shown=%" PRIu32,
                  part->topic->name, part->reply->partition_index,
                  (part->batch.max_timestamp - loop_wall_ms(api->loop)) / 1000, left_out);
    }
}

/* Clients tell by it whether records that are missing were deleted or lost. So Apache Kafka names
 * it with errors, too, where it has looked at the log. */
static int64_t produce_log_start(const struct part *part)
{
    const struct partition *p = part->partition;
    enum kafka_error e = part->error;
    bool is_told = e != KAFKA_CORRUPT_MESSAGE && e != KAFKA_KAFKA_STORAGE_ERROR &&
                   e != KAFKA_MESSAGE_TOO_LARGE && e != KAFKA_NOT_LEADER_OR_FOLLOWER;
    return is_told && p != NULL && p->log != NULL ? log_start_offset(p->log) : -1;
}

/* The part has its result. Called once, while topic and partition are there. */
static void produce_set_result(struct produce_state *state, struct part *part)
{
    struct produce_response_partition *reply = part->reply;
    part->has_result = true;
    state->failed = state->failed || part->error != KAFKA_NONE;
    reply->error = (int16_t)part->error;
    reply->base_offset = reply->log_append_time_ms = -1;
    reply->log_start_offset = produce_log_start(part);
    if (part->error == KAFKA_NONE) {
        reply->base_offset = part->produce.base_offset;
        reply->log_append_time_ms = part->produce.log_append_ms;
        connection_note_write(state->request, &part->topic->id);
        return;
    }
    if (part->topic != NULL) {
        part->topic->traffic.failed_produce++;
        part->topic->traffic.bytes_rejected +=
            part->error == KAFKA_MESSAGE_TOO_LARGE ? part->batch.raw.len : 0;
        if (part->error == KAFKA_INVALID_TIMESTAMP) {
            say_clocks_differ(state->request->api, part);
        }
    }
    if (part->message != NULL) {
        reply->error_message = text_of(part->message);
    }
    if (part->error == KAFKA_NOT_LEADER_OR_FOLLOWER) {
        produce_fill_leader(state, part);
    }
    /* The client splits a batch that is too large, and sends the pieces. */
    if (part->error == KAFKA_MESSAGE_TOO_LARGE && part->partition != NULL) {
        part->produce.batch = &part->batch;
        partition_note_refusal(part->partition, &part->produce, KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    fill_record_errors(state, part);
}

static void produce_answer(struct produce_state *state)
{
    struct request *request = state->request;
    bool silent = body(state)->acks == 0;

    timer_cancel(&state->timer);
    for (size_t i = 0; i < state->n_parts; i++) {
        buf_release(&state->parts[i].rebuilt);
        free(state->parts[i].faults);
    }
    /* With acks=0 a closed connection is the only way to tell that something went wrong. */
    request_finish(request, !silent         ? REQUEST_REPLY
                            : state->failed ? REQUEST_CLOSE
                                            : REQUEST_SILENT);
}

/* ---- appending --------------------------------------------------------------------------------*/

static void part_done(struct produce *produce)
{
    struct part *part = container_of(produce, struct part, produce);
    struct produce_state *state = part->state;
    part->error = produce->error;
    part->message = produce->message;
    part->waits = false;
    produce_set_result(state, part);
    if (--state->n_waiting == 0 && state->next == state->n_parts && state->n_asking == 0) {
        produce_answer(state);
    }
}

/* Returns the queue in which it has to wait; NULL: it need not. */
static struct list *produce_append(struct produce_state *state, struct part *part)
{
    part->produce.batch = &part->batch;
    part->produce.acks = body(state)->acks;
    part->produce.done = part_done;
    part->produce.from_zero = state->request->header.api_version >= 12 &&
                              (part->batch.attributes & BATCH_TRANSACTIONAL) != 0;
    switch (partition_produce(part->partition, &part->produce)) {
    case PRODUCE_NO_ROOM:
        return &state->request->api->no_room;
    case PRODUCE_YIELDS:
        return &state->request->api->yields;
    case PRODUCE_NEEDS_PERMIT:
        part->asks = true;
        state->n_asking++;
        return NULL;
    case PRODUCE_WAITS:
        part->waits = true;
        state->n_waiting++;
        break;
    case PRODUCE_DONE:
        part->error = part->produce.error;
        part->message = part->produce.message;
        break;
    }
    part->topic->traffic.produce_requests++;
    if (part->waits || part->error == KAFKA_NONE) {
        part->topic->traffic.bytes_in += part->batch.raw.len;
        part->topic->traffic.records_in += (uint64_t)part->batch.count;
    }
    return NULL;
}

static void produce_ask(struct produce_state *state);

/* Appends from the part on that comes next, and returns as produce_append() does. */
static struct list *append_rest(struct produce_state *state)
{
    for (; state->next < state->n_parts; state->next++) {
        struct part *part = &state->parts[state->next];
        if (part->has_result || part->waits) {
            continue;
        }
        struct list *queue = part->error == KAFKA_NONE ? produce_append(state, part) : NULL;
        if (queue != NULL) {
            return queue;
        }
        if (!part->waits && !part->asks) {
            produce_set_result(state, part);
        }
    }
    if (state->n_asking > 0) {
        produce_ask(state);
    } else if (state->n_waiting == 0) {
        produce_answer(state);
    } else {
        timer_set_at(&state->timer, api_deadline(state->request->api, body(state)->timeout_ms));
    }
    return NULL;
}

/* Later requests queue behind those that wait, on the connection and for room. A request never
 * gives up waiting for room: the next batch of an idempotent producer could then be taken for its
 * first one. A client that gives up closes the connection. With several log directories no request
 * waits for another connection's, which may be for a disk that hangs. */
static void produce_append_all(struct produce_state *state)
{
    struct api *api = state->request->api;
    bool goes = list_empty(&api->no_room) || api->replicas->log_dirs.several;
    struct list *queue = goes ? append_rest(state) : &api->no_room;
    if (queue != NULL) {
        request_hold(state->request, true);
        list_push_back(queue, &state->link);
    }
}

/* Topics and partitions may have gone while the request waited, and the client's right to them. One
 * that has left cannot be asked about any more: its right was there when it sent the batches. */
static void produce_check_again(struct produce_state *state)
{
    const struct produce_request *request = body(state);
    struct replicas *r = state->request->api->replicas;
    bool is_there = state->request->peer != NULL;
    size_t i = 0;
    for (int32_t t = 0; t < request->n_topics; t++) {
        const struct produce_request_topic *asked = &request->topics[t];
        struct topic_replicas *topic = asked->name.data != NULL && asked->name.len > 0
                                           ? replicas_topic(r, asked->name)
                                           : replicas_topic_by_id(r, &asked->topic_id);
        enum kafka_error refused =
            topic != NULL && is_there
                ? authorize(state->request, ACL_TOPIC, text_of(topic->name), ACL_WRITE)
                : KAFKA_NONE;
        for (int32_t p = 0; p < asked->n_partitions; p++, i++) {
            struct part *part = &state->parts[i];
            if (part->has_result || part->waits) {
                continue;
            }
            enum kafka_error missing = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            part->topic = refused == KAFKA_NONE ? topic : NULL;
            part->partition =
                part->topic ? api_partition(topic, part->reply->partition_index, &missing) : NULL;
            if (part->error == KAFKA_NONE) {
                part->error = refused != KAFKA_NONE ? refused : missing;
            }
        }
    }
}

void produce_resume_waiting(struct api *api)
{
    struct list *first;
    list_splice_back(&api->yields, &api->no_room); /* what yielded has waited for longer */
    list_splice_back(&api->no_room, &api->yields);
    while ((first = list_first(&api->no_room)) != NULL) {
        struct produce_state *state = container_of(first, struct produce_state, link);
        struct request *request = state->request;
        produce_check_again(state);
        list_remove(&state->link);
        request_hold(request, false);
        struct list *queue = append_rest(state);
        if (queue == NULL) {
            continue;
        }
        request_hold(request, true);
        if (queue == &api->no_room && !api->replicas->log_dirs.several) {
            list_push_front(queue, &state->link);
            return;
        }
        list_push_back(&api->yields, &state->link);
    }
}

/* ---- transactions -----------------------------------------------------------------------------*/

static void produce_admit(struct part *part, enum kafka_error error)
{
    part->asks = false;
    if (part->error != KAFKA_NONE) {
        return; /* its topic has gone */
    }
    part->error = error;
    part->produce.permit.given = error == KAFKA_NONE;
    if (error == KAFKA_NOT_ENOUGH_REPLICAS || error == KAFKA_CONCURRENT_TRANSACTIONS) {
        partition_note_refusal(part->partition, &part->produce, error);
    } else if (error != KAFKA_NONE) {
        part->message = "the partition is not part of an open transaction of the producer";
    }
}

static void produce_admitted(struct txn_ask *ask, enum kafka_error error)
{
    struct produce_state *state = container_of(ask, struct produce_state, ask);
    size_t n = 0;
    produce_check_again(state);
    for (size_t i = 0; i < state->n_parts; i++) {
        struct part *part = &state->parts[i];
        if (part->asks) {
            enum kafka_error own = error != KAFKA_NONE ? error : (enum kafka_error)ask->errors[n];
            /* Else the client comes again, and looks for no other leader. */
            produce_admit(part,
                          txn_ask_error(state->request, own, 11, 12, KAFKA_NOT_ENOUGH_REPLICAS));
            n++;
        }
    }
    state->n_asking = 0;
    state->next = 0;
    request_hold(state->request, false);
    produce_append_all(state);
}

static void produce_ask(struct produce_state *state)
{
    struct request *request = state->request;
    struct txn_place *places = request_alloc(request, state->n_asking, sizeof *places);
    size_t n = 0;
    for (size_t i = 0; i < state->n_parts; i++) {
        const struct part *part = &state->parts[i];
        if (part->asks) {
            places[n++] = (struct txn_place){ .topic = request_text(request, part->topic->name),
                                              .topic_id = part->topic->id,
                                              .partition = part->reply->partition_index };
            state->ask.producer_id = part->batch.producer_id;
            state->ask.producer_epoch = part->batch.producer_epoch;
        }
    }
    state->ask.id = body(state)->transactional_id;
    state->ask.only_verifies = request->header.api_version < 12;
    state->ask.places = places;
    state->ask.n_places = n;
    state->ask.errors = request_alloc(request, n, sizeof(int16_t));
    state->ask.done = produce_admitted;
    request_hold(request, true);
    coord_ask_txn(request->api->coord, &state->ask);
}

/* All batches of a request that belong to a transaction are of one producer. */
static enum kafka_error check_txn(const struct produce_state *state)
{
    int64_t producer_id = -1;
    for (size_t i = 0; i < state->n_parts; i++) {
        const struct batch *b = &state->parts[i].batch;
        if ((b->attributes & BATCH_TRANSACTIONAL) == 0) {
            continue;
        }
        if (body(state)->transactional_id.data == NULL) {
            return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        }
        if (producer_id >= 0 && b->producer_id != producer_id) {
            return KAFKA_INVALID_PRODUCER_ID_MAPPING;
        }
        producer_id = b->producer_id;
    }
    return KAFKA_NONE;
}

/* ---- later ------------------------------------------------------------------------------------*/

static void produce_timed_out(struct timer *timer)
{
    struct produce_state *state = container_of(timer, struct produce_state, timer);
    for (size_t i = 0; i < state->n_parts; i++) {
        struct part *part = &state->parts[i];
        if (part->waits) {
            part->error = partition_produce_cancel(part->partition, &part->produce);
            produce_set_result(state, part);
        }
    }
    produce_answer(state);
}

static void run_job(struct job *job)
{
    struct produce_state *state = container_of(job, struct produce_state, job);
    struct codec_scratch scratch = { 0 };
    for (size_t i = 0; i < state->n_parts; i++) {
        struct part *part = &state->parts[i];
        if (part->in_job) {
            validate(part, &scratch);
            produce_find_faults(part, &scratch);
        }
    }
    codec_scratch_release(&scratch);
}

static void produce_job_done(struct job *job)
{
    struct produce_state *state = container_of(job, struct produce_state, job);
    produce_check_again(state);
    request_hold(state->request, false);
    produce_append_all(state);
}

/* ---- the request ------------------------------------------------------------------------------*/

size_t produce_count_items(const void *body)
{
    enum { ENOUGH = UINT16_MAX };
    const struct produce_request *in = body;
    size_t n = 0;
    for (int32_t t = 0; t < in->n_topics && n <= ENOUGH; t++) {
        n += (size_t)max_i64(in->topics[t].n_partitions, 1);
    }
    return n;
}

/* Mirrors the request's topics in the reply, and makes a part of each partition. */
static void open_parts(struct produce_state *state, bool by_id)
{
    struct request *request = state->request;
    const struct produce_request *in = request->body;
    struct produce_response *out = request->reply;
    struct part *part = state->parts;

    out->topics = request_items(request, (size_t)in->n_topics, produce_response_topic);
    out->n_topics = in->n_topics;
    for (int32_t t = 0; t < in->n_topics; t++) {
        const struct produce_request_topic *from = &in->topics[t];
        struct produce_response_topic *to = &out->topics[t];
        struct replicas *r = request->api->replicas;
        struct topic_replicas *topic =
            by_id ? replicas_topic_by_id(r, &from->topic_id) : replicas_topic(r, from->name);
        enum kafka_error refused =
            by_id && topic == NULL
                ? KAFKA_NONE
                : authorize(request, ACL_TOPIC, by_id ? text_of(topic->name) : from->name,
                            ACL_WRITE);
        topic = refused == KAFKA_NONE ? topic : NULL;

        to->name = from->name;
        to->topic_id = from->topic_id;
        to->n_partitions = from->n_partitions;
        to->partitions =
            request_items(request, (size_t)to->n_partitions, produce_response_partition);
        for (int32_t p = 0; p < from->n_partitions; p++, part++) {
            part->state = state;
            part->reply = &to->partitions[p];
            part->topic = topic;
            part->error = topic                   ? KAFKA_NONE
                          : refused != KAFKA_NONE ? refused
                          : by_id                 ? KAFKA_UNKNOWN_TOPIC_ID
                                                  : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            open_part(request, part, from->partitions[p].partition_index,
                      from->partitions[p].records.view);
        }
    }
}

static void refuse_all(struct produce_state *state, enum kafka_error error)
{
    for (size_t i = 0; i < state->n_parts; i++) {
        state->parts[i].error = error;
        state->parts[i].partition = NULL; /* which has not been looked at */
        produce_set_result(state, &state->parts[i]);
    }
    produce_answer(state);
}

void handle_produce(struct request *request)
{
    const struct produce_request *in = request->body;
    struct produce_state *state = request_alloc(request, 1, sizeof *state);
    bool needs_job = false;

    state->request = request;
    for (int32_t t = 0; t < in->n_topics; t++) {
        state->n_parts += (size_t)in->topics[t].n_partitions;
    }
    state->parts = request_alloc(request, state->n_parts, sizeof *state->parts);
    request->state = state;
    list_init(&state->link);
    timer_init(&state->timer, request->api->loop, produce_timed_out);
    open_parts(state, request->header.api_version >= 13);
    if (in->acks < -1 || in->acks > 1) {
        refuse_all(state, KAFKA_INVALID_REQUIRED_ACKS);
        return;
    }
    enum kafka_error refused = check_txn(state);
    if (refused == KAFKA_NONE && in->transactional_id.data != NULL) {
        refused = authorize(request, ACL_TRANSACTIONAL_ID, in->transactional_id, ACL_WRITE);
    }
    if (refused != KAFKA_NONE) {
        refuse_all(state, refused);
        return;
    }
    bool offloads = produce_may_offload(state);
    for (size_t i = 0; i < state->n_parts; i++) {
        struct part *part = &state->parts[i];
        if (part->error == KAFKA_NONE && (offloads || !validate_on_loop(state, part))) {
            part->in_job = needs_job = true;
        }
    }
    loop_spend(request->api->loop, state->n_parts * PART_UNITS + state->n_inflated / UNIT_BYTES);
    if (needs_job) {
        request_hold(request, true);
        (offloads ? offload_start : job_start)(request->api->loop, &state->job, run_job,
                                               produce_job_done);
    } else {
        produce_append_all(state);
    }
}
