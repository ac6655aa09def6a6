/* kafka-producer-perf-test and kafka-consumer-perf-test: their lines are read by programs. */
#include "tools/shell/time_arg.h"
#include "tools/admin/await.h"
#include "tools/shell/records/consume.h"
#include "tools/shell/records/load.h"
#include "records.h"
#include "tools/shell/records/produce.h"

enum { PERF_WINDOW_MS = 5000, PERF_TIMEOUT_MS = 120000, PERF_IDLE_MS = 10000 };

static const struct kafka_option PRODUCER_PERF_OPTIONS[] = {
    { "topic", "NAME", KAFKA_TEXT, '\0', "The topic to write." },
    { "num-records", "N", KAFKA_NUMBER, '\0', "How many." },
    { "record-size", "BYTES", KAFKA_NUMBER, '\0', "Of each value: random letters." },
    { "throughput", "N", KAFKA_TEXT, '\0', "Records a second at most; -1: any number." },
    { "producer-props", "NAME=VALUE ...", KAFKA_TEXTS, '\0',
      "bootstrap.servers, acks, compression.type, linger.ms, batch.size" },
    { "command-property", "NAME=VALUE", KAFKA_TEXTS, '\0', "The same." },
    { "producer.config", "FILE", KAFKA_TEXT, '\0', "The old name of --command-config." },
    { "print-metrics", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { NULL, NULL, 0, '\0', NULL },
};

static const struct kafka_option CONSUMER_PERF_OPTIONS[] = {
    { "topic", "NAME", KAFKA_TEXT, '\0', "The topic to read." },
    { "messages", "N", KAFKA_NUMBER, '\0', "How many records." },
    { "num-records", "N", KAFKA_NUMBER, '\0', "The new name of --messages." },
    { "group", "GROUP", KAFKA_TEXT, '\0', "Read as a member of this group." },
    { "from-latest", NULL, KAFKA_SWITCH, '\0', "Only records that are still to come." },
    { "timeout", "MS", KAFKA_NUMBER, '\0', "End if none has come for so long (10000)." },
    { "hide-header", NULL, KAFKA_SWITCH, '\0', "Print the figures alone." },
    { "fetch-size", "BYTES", KAFKA_NUMBER, '\0', "Changes nothing." },
    { "socket-buffer-size", "BYTES", KAFKA_NUMBER, '\0', "Changes nothing." },
    { "threads", "N", KAFKA_NUMBER, '\0', "Changes nothing." },
    { "consumer.config", "FILE", KAFKA_TEXT, '\0', "The old name of --command-config." },
    { "print-metrics", NULL, KAFKA_SWITCH, '\0', "Changes nothing." },
    { NULL, NULL, 0, '\0', NULL },
};

/* ---- producer-perf-test -----------------------------------------------------------------------*/

struct perf_load {
    struct load load;
    uint64_t window_ns, window_n; /* when the window began, and records before it */
};

static double perf_mib(double bytes)
{
    return bytes / (double)MIB(1);
}

static double perf_mean_ms(const struct latencies *latencies)
{
    return (double)latencies->sum_us / 1000 / (double)max_u64(latencies->n, 1);
}

static void perf_moved(struct load *load)
{
    struct perf_load *perf = container_of(load, struct perf_load, load);
    struct shell *shell = load->shell;
    perf->window_ns = perf->window_ns != 0 ? perf->window_ns : load->begun_ns;
    uint64_t took_ns = load->ended_ns - perf->window_ns;
    if (took_ns < PERF_WINDOW_MS * NS_PER_MS) {
        return;
    }
    uint64_t n = load->n - perf->window_n;
    double rate = (double)n * 1e9 / (double)took_ns;
    buf_printf(
        &shell->out,
        "%llu records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max "
        "latency.\n",
        (unsigned long long)n, rate, perf_mib(rate * (double)load->size),
        perf_mean_ms(&load->recent), (double)load->recent.max_us / 1000);
    shell_flush(shell);
    memset(&load->recent, 0, sizeof load->recent);
    perf->window_ns = load->ended_ns;
    perf->window_n = load->n;
}

static void perf_put_total(const struct load *load, struct buf *out)
{
    static const double PARTS[] = { 0.5, 0.95, 0.99, 0.999 };
    static const char *const NAMES[] = { "50th", "95th", "99th", "99.9th" };
    double seconds = (double)max_u64(load->ended_ns - load->begun_ns, 1) / 1e9;
    double rate = (double)load->n / seconds;
    buf_printf(out,
               "%llu records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max "
               "latency",
               (unsigned long long)load->n, rate, perf_mib(rate * (double)load->size),
               perf_mean_ms(&load->latencies), (double)load->latencies.max_us / 1000);
    for (size_t i = 0; i < countof(PARTS); i++) {
        buf_printf(out, ", %llu ms %s",
                   (unsigned long long)latencies_at(&load->latencies, PARTS[i]) / 1000, NAMES[i]);
    }
    buf_printf(out, ".\n");
}

/* --producer-props may take several values: all but the first are parsed as words. */
static const char *perf_property(struct kafka *k, const char *name, const char *without)
{
    struct text found = kafka_property(k, "producer-props", name);
    found = found.data != NULL ? found : kafka_property(k, "command-property", name);
    for (size_t i = 0; i < k->n_words; i++) {
        struct text value = text_of(k->words[i]);
        if (text_is(text_cut(&value, '='), name)) {
            found = value;
        }
    }
    return found.data != NULL ? arena_printf(&k->shell.line, "%.*s", TEXT_ARG(found)).data
                              : without;
}

static void producer_perf_run(struct kafka *k)
{
    struct topics topics;
    struct perf_load *perf = arena_zalloc(&k->admin.arena, sizeof *perf);
    struct load *load = &perf->load;
    const char *given = kafka_value(k, "bootstrap-server");
    if (!kafka_needs(k, "topic") || !kafka_needs(k, "num-records") ||
        !kafka_needs(k, "record-size") || !kafka_needs(k, "throughput")) {
        return;
    }
    const char *acks = perf_property(k, "acks", "all");
    const char *codec = perf_property(k, "compression.type", "none");
    double rate = strtod(kafka_value(k, "throughput"), NULL);
    load->shell = &k->shell;
    load->most = (uint64_t)max_i64(kafka_number(k, "num-records", 0), 0);
    load->size = (size_t)min_i64(max_i64(kafka_number(k, "record-size", 0), 0), 100 << 20);
    load->rate = rate > 0 && rate < 1e9 ? (uint64_t)rate : 0;
    load->moved = perf_moved;
    load->options = (struct producer_options){
        .acks = strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0 ? -1 : 1,
        .memory = MIB(64),
        .linger_ms = 1,
        .timeout_ms = PERF_TIMEOUT_MS,
        .may_create = true,
    };
    if (!produce_find_codec(codec, &load->options.codec)) {
        kafka_failed(k, "Unknown compression name: %s", codec);
    } else if (kafka_connect_to(k,
                                given != NULL ? given : perf_property(k, "bootstrap.servers", NULL),
                                kafka_value(k, "producer.config")) &&
               await_topic(&k->admin, kafka_value(k, "topic"), &topics, NULL)) {
        load->topic = topics.items->name;
        load_run(load);
        perf_put_total(load, &k->shell.out);
    }
}

const struct kafka_tool kafka_producer_perf_test = {
    .name = "producer-perf-test",
    .text = "Measures the throughput of a producer.",
    .options = PRODUCER_PERF_OPTIONS,
    .run = producer_perf_run,
};

/* ---- consumer-perf-test -----------------------------------------------------------------------*/

struct perf_reading {
    struct loop *loop;
    uint64_t bytes, begun_ns, ended_ns;
};

static void perf_count(void *arg, struct text topic, int32_t partition, const struct batch *batch,
                       const struct record *record, struct buf *out)
{
    struct perf_reading *reading = arg;
    (void)topic, (void)partition, (void)batch, (void)out;
    reading->bytes += record->key.len + record->value.len;
    reading->ended_ns = loop_now_ns(reading->loop);
}

/* "2026-12-20 10:00:00:000" */
static void perf_put_time(int64_t ms, struct buf *out)
{
    size_t from = out->len;
    time_arg_put(ms, out);
    out->len--;
    out->data[from + 10] = ' ';
    out->data[from + 19] = ':';
}

static void perf_put_reading(const struct perf_reading *reading, uint64_t n, int64_t begun_ms,
                             struct buf *out)
{
    uint64_t took_ms = max_u64((reading->ended_ns - reading->begun_ns) / NS_PER_MS, 1);
    double seconds = (double)took_ms / 1000, mib = perf_mib((double)reading->bytes);
    perf_put_time(begun_ms, out);
    buf_printf(out, ", ");
    perf_put_time(begun_ms + (int64_t)took_ms, out);
    buf_printf(out, ", %.4f, %.4f, %llu, %.4f, 0, %llu, %.4f, %.4f\n", mib, mib / seconds,
               (unsigned long long)n, (double)n / seconds, (unsigned long long)took_ms,
               mib / seconds, (double)n / seconds);
}

static void consumer_perf_run(struct kafka *k)
{
    const char *number = kafka_has(k, "num-records") ? "num-records" : "messages";
    struct perf_reading reading = { .bytes = 0 };
    struct consume consume = {
        .shell = &k->shell,
        .span = { .from = { kafka_has(k, "from-latest") ? SPAN_FROM_END : SPAN_FROM_START, 0 } },
        .partition = -1,
        .put = perf_count,
        .arg = &reading,
        .most = kafka_number(k, number, 0),
        .group = kafka_value(k, "group"),
        .memory = MIB(64),
        .idle_ms = (unsigned)max_i64(kafka_number(k, "timeout", PERF_IDLE_MS), 1),
        .is_terse = true,
    };
    const char *config = kafka_value(k, "consumer.config");
    if (!kafka_needs(k, "bootstrap-server") || !kafka_needs(k, "topic") ||
        !kafka_needs(k, number) ||
        !kafka_connect_to(k, kafka_value(k, "bootstrap-server"), config) ||
        !await_topic(&k->admin, kafka_value(k, "topic"), &consume.topics, NULL)) {
        return;
    }
    if (!kafka_has(k, "hide-header")) {
        buf_printf(&k->shell.out,
                   "start.time, end.time, data.consumed.in.MB, MB.sec, "
                   "data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, "
                   "fetch.MB.sec, fetch.nMsg.sec\n");
    }
    int64_t begun_ms = loop_wall_ms(k->admin.loop);
    reading.loop = k->admin.loop;
    reading.begun_ns = reading.ended_ns = loop_clock_ns(k->admin.loop);
    consume_run(&consume);
    if (consume.is_idle) {
        buf_printf(&k->shell.out,
                   "WARNING: Exiting before consuming the expected number of messages: timeout (%u "
                   "ms) exceeded. You can use the --timeout option to increase the timeout.\n",
                   consume.idle_ms);
    }
    perf_put_reading(&reading, consume.n, begun_ms, &k->shell.out);
}

const struct kafka_tool kafka_consumer_perf_test = {
    .name = "consumer-perf-test",
    .text = "Measures the throughput of a consumer.",
    .options = CONSUMER_PERF_OPTIONS,
    .run = consumer_perf_run,
    .has_own_timeout = true,
};
