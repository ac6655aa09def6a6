/* chronikctl bench: how much a cluster writes and reads, and how long a record takes from a
 * producer to a consumer. */
#include "tools/shell/records/consume.h"
#include "flags.h"
#include "tools/shell/records/load.h"

enum {
    BENCH_RECORDS = 1000000,
    BENCH_ROUNDS = 1000, /* of `latency` */
    BENCH_SIZE = 100,    /* bytes */
    BENCH_SIZE_MOST = 100 << 20,
    BENCH_TIMEOUT_MS = 30000,
};

static void bench_put(struct ctl *ctl, uint64_t n, uint64_t bytes, uint64_t took_ns,
                      const struct latencies *latencies)
{
    static const double PARTS[] = { 0.5, 0.99, 0.999, 1 };
    double seconds = (double)max_u64(took_ns, 1) / 1e9;
    output_number(&ctl->output, (int64_t)n);
    output_number(&ctl->output, (int64_t)((double)n / seconds));
    output_number(&ctl->output, (int64_t)((double)bytes / seconds));
    for (size_t i = 0; latencies != NULL && i < countof(PARTS); i++) {
        output_number(&ctl->output, (int64_t)latencies_at(latencies, PARTS[i]));
    }
}

/* Reads the flags and finds the topic. Returns false after reporting a failure. */
static bool bench_options(struct ctl *ctl, struct producer_options *options, size_t *ret_size,
                          struct topics *ret_topics)
{
    int32_t size = args_number(&ctl->args, FLAG_SIZE, BENCH_SIZE);
    *options =
        (struct producer_options){ .memory = flags_memory(ctl),
                                   .timeout_ms = shell_retry_ms(&ctl->shell, BENCH_TIMEOUT_MS) };
    *ret_size = (size_t)size;
    if (size > BENCH_SIZE_MOST) {
        ctl_fail(ctl, CTL_USAGE, "--size %d: records of up to %d bytes can be made", size,
                 BENCH_SIZE_MOST);
        return false;
    }
    return options->memory > 0 && flags_codec(ctl, &options->codec) &&
           flags_acks(ctl, &options->acks) && flags_topic(ctl, ret_topics, NULL);
}

/* Records a second; 0: as many as there can be. */
static bool bench_read_rate(struct ctl *ctl, uint64_t *ret_rate)
{
    const char *rate = args_value(&ctl->args, FLAG_RATE);
    int64_t n = 0;
    if (rate != NULL && (!text_to_i64(text_of(rate), &n) || n < 0)) {
        ctl_fail(ctl, CTL_USAGE, "--rate %s: not a number of records", rate);
        return false;
    }
    *ret_rate = (uint64_t)n;
    return true;
}

void run_bench_produce(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct topics topics;
    struct load *load = arena_zalloc(&ctl->admin.arena, sizeof *load);
    load->shell = &ctl->shell;
    load->most = (uint64_t)args_number(args, FLAG_NUMBER, BENCH_RECORDS);
    if (bench_read_rate(ctl, &load->rate) &&
        bench_options(ctl, &load->options, &load->size, &topics)) {
        load->topic = topics.items->name;
        load->options.linger_ms = 1;
        load_run(load);
    }
    if (load->n > 0) {
        bench_put(ctl, load->n, load->n * load->size, load->ended_ns - load->begun_ns,
                  &load->latencies);
    }
}

/* ---- consume ----------------------------------------------------------------------------------*/

struct bench_reading {
    struct loop *loop;
    uint64_t bytes, begun_ns, ended_ns;
};

static void bench_count(void *arg, struct text topic, int32_t partition, const struct batch *batch,
                        const struct record *record, struct buf *out)
{
    struct bench_reading *reading = arg;
    (void)topic, (void)partition, (void)batch, (void)out;
    reading->bytes += record->key.len + record->value.len;
}

void run_bench_consume(struct ctl *ctl)
{
    struct bench_reading reading = { .loop = ctl->admin.loop };
    struct consume consume = {
        .shell = &ctl->shell,
        .span = { .from = { SPAN_FROM_START, 0 }, .end = { SPAN_FROM_END, 0 }, .has_end = true },
        .partition = -1,
        .put = bench_count,
        .arg = &reading,
        .most = args_number(&ctl->args, FLAG_NUMBER, -1),
        .memory = flags_memory(ctl),
    };
    if (consume.memory > 0 && topics_read(&ctl->admin, ctl_names(ctl), &consume.topics)) {
        reading.begun_ns = loop_clock_ns(ctl->admin.loop);
        consume_run(&consume);
        reading.ended_ns = loop_clock_ns(ctl->admin.loop);
    }
    if (consume.n > 0) {
        bench_put(ctl, consume.n, reading.bytes, reading.ended_ns - reading.begun_ns, NULL);
    }
}

/* ---- latency ----------------------------------------------------------------------------------*/

/* One record is in flight at a time; its value begins with the time at which it was added. */
struct bench_rounds {
    struct consume consume;
    struct producer_options options;
    struct client *client; /* of the producer, so that it does not queue behind fetches */
    struct producer *producer;
    uint8_t *value;
    size_t size;
    uint64_t most, n, begun_ns, added_ns;
    struct latencies latencies;
};

static void bench_add(struct bench_rounds *rounds)
{
    struct loop *loop = rounds->consume.shell->admin->loop;
    rounds->added_ns = loop_clock_ns(loop);
    rounds->begun_ns = rounds->begun_ns != 0 ? rounds->begun_ns : rounds->added_ns;
    memcpy(rounds->value, &rounds->added_ns, sizeof rounds->added_ns);
    const struct producer_record record = {
        .partition = -1,
        .timestamp = loop_wall_ms(loop),
        .value = bytes_of(rounds->value, rounds->size),
    };
    producer_add(rounds->producer, &record);
}

static void bench_arrived(void *arg, struct text topic, int32_t partition,
                          const struct batch *batch, const struct record *record, struct buf *out)
{
    struct bench_rounds *rounds = arg;
    struct loop *loop = rounds->consume.shell->admin->loop;
    (void)topic, (void)partition, (void)batch, (void)out;
    if (record->value.len != rounds->size ||
        memcmp(record->value.data, &rounds->added_ns, sizeof rounds->added_ns) != 0) {
        return; /* a record of another producer */
    }
    latencies_add(&rounds->latencies, (loop_clock_ns(loop) - rounds->added_ns) / 1000);
    if (++rounds->n < rounds->most) {
        bench_add(rounds);
    } else {
        rounds->consume.most = 0;
    }
}

static void bench_has_room(void *owner)
{
    bench_add(owner);
}

static void bench_ignore(void *owner)
{
    (void)owner;
}

static void bench_written(void *owner, const uint64_t *tags, size_t n)
{
    (void)owner, (void)tags, (void)n;
}

static void bench_failed(void *owner, int32_t partition, enum kafka_error error, int problem)
{
    struct bench_rounds *rounds = owner;
    struct ctl *ctl = container_of(rounds->consume.shell, struct ctl, shell);
    const struct client_call call = { .node = CLIENT_ANY, .error = problem };
    (void)partition;
    if (error != KAFKA_NONE) {
        ctl_refused(ctl, "topic", text_of(ctl->args.names[0]), error, TEXT_NULL);
    } else {
        admin_response(&ctl->admin, &call);
    }
    loop_stop(ctl->admin.loop);
}

static void bench_refused(void *owner, uint64_t tag, enum kafka_error error, struct text message)
{
    (void)tag, (void)message;
    bench_failed(owner, -1, error, 0);
}

static void bench_begin(void *arg)
{
    static const struct producer_handler HANDLER = {
        .written = bench_written,
        .refused = bench_refused,
        .room = bench_has_room,
        .done = bench_ignore,
        .failed = bench_failed,
    };
    struct bench_rounds *rounds = arg;
    rounds->client = client_clone(rounds->consume.shell->admin->client, BENCH_TIMEOUT_MS);
    rounds->producer = producer_new(rounds->client, rounds->consume.topics.items->name,
                                    &rounds->options, &HANDLER, rounds);
}

void run_bench_latency(struct ctl *ctl)
{
    struct bench_rounds *rounds = arena_zalloc(&ctl->admin.arena, sizeof *rounds);
    rounds->most = (uint64_t)args_number(&ctl->args, FLAG_NUMBER, BENCH_ROUNDS);
    rounds->consume = (struct consume){
        .shell = &ctl->shell,
        .span = { .from = { SPAN_FROM_END, 0 } },
        .partition = -1,
        .put = bench_arrived,
        .begun = bench_begin,
        .arg = rounds,
        .most = -1,
        .memory = flags_memory(ctl),
    };
    if (!bench_options(ctl, &rounds->options, &rounds->size, &rounds->consume.topics) ||
        rounds->most == 0 || !admin_may_change(&ctl->admin)) {
        return;
    }
    rounds->size = max_u64(rounds->size, sizeof rounds->added_ns);
    rounds->value = arena_zalloc(&ctl->admin.arena, rounds->size);
    consume_run(&rounds->consume);
    if (rounds->client != NULL) {
        client_free(rounds->client);
    }
    producer_free(rounds->producer);
    if (rounds->n > 0) {
        bench_put(ctl, rounds->n, rounds->n * rounds->size,
                  loop_clock_ns(ctl->admin.loop) - rounds->begun_ns, &rounds->latencies);
    }
}
