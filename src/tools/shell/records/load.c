/* Writes records of random letters, as many as there is room for, or at a rate. How long one takes
 * is measured from when it is added, so waiting for room in front of a full cluster counts, too. */
#include "load.h"

enum {
    LOAD_AT_ONCE = 128 << 10, /* bytes generated in one turn of the loop */
    LOAD_TICK_NS = 1000000,
};

static void load_add(struct load *load)
{
    struct producer_record record = {
        .partition = -1,
        .timestamp = loop_wall_ms(load->shell->admin->loop),
        .value = bytes_of(load->value, load->size),
        .tag = loop_clock_ns(load->shell->admin->loop),
    };
    load->begun_ns = load->begun_ns != 0 ? load->begun_ns : record.tag;
    for (size_t i = 0; i < load->size;) {
        uint64_t bits = prng_u64(&load->prng);
        for (unsigned k = 0; k < sizeof bits && i < load->size; k++, bits >>= 8) {
            load->value[i++] = (uint8_t)('A' + ((bits & 0xff) * 26 >> 8));
        }
    }
    load->n_added++;
    producer_add(load->producer, &record);
}

/* How many may have been added by now. */
static uint64_t load_due(const struct load *load)
{
    if (load->rate == 0) {
        return load->most;
    }
    uint64_t since_ns = load->begun_ns != 0
                            ? loop_clock_ns(load->shell->admin->loop) - load->begun_ns
                            : LOAD_TICK_NS;
    double due = (double)since_ns / 1e9 * (double)load->rate + 1;
    return min_u64((uint64_t)due, load->most);
}

static void load_continues(struct timer *timer)
{
    struct load *load = container_of(timer, struct load, next);
    uint64_t due = load_due(load);
    for (size_t bytes = 0;
         load->n_added < due && bytes < LOAD_AT_ONCE && producer_has_room(load->producer);
         bytes += load->size + 1) {
        load_add(load);
    }
    if (load->n_added >= load->most) {
        producer_finish(load->producer);
    } else if (producer_has_room(load->producer)) {
        timer_set_in(timer, load->n_added < due ? 0 : LOAD_TICK_NS);
    }
}

/* ---- callbacks of the producer ----------------------------------------------------------------*/

static void load_room(void *owner)
{
    struct load *load = owner;
    timer_set_in(&load->next, 0);
}

static void load_written(void *owner, const uint64_t *tags, size_t n)
{
    struct load *load = owner;
    load->ended_ns = loop_clock_ns(load->shell->admin->loop);
    for (size_t i = 0; i < n; i++) {
        uint64_t since_ns;
        memcpy(&since_ns, &tags[i], sizeof since_ns);
        latencies_add(&load->latencies, (load->ended_ns - since_ns) / 1000);
        latencies_add(&load->recent, (load->ended_ns - since_ns) / 1000);
    }
    load->n += n;
    if (load->moved != NULL) {
        load->moved(load);
    }
}

static void load_end(struct load *load)
{
    timer_cancel(&load->next);
    loop_stop(load->shell->admin->loop);
}

static void load_done(void *owner)
{
    load_end(owner);
}

static void load_failed(void *owner, int32_t partition, enum kafka_error error, int problem)
{
    struct load *load = owner;
    const struct client_call call = { .node = CLIENT_ANY, .error = problem };
    (void)partition;
    if (error != KAFKA_NONE) {
        shell_refused(load->shell, "topic", text_of(load->topic), error, TEXT_NULL);
    } else {
        admin_response(load->shell->admin, &call);
    }
    load_end(load);
}

static void load_refused(void *owner, uint64_t tag, enum kafka_error error, struct text message)
{
    struct load *load = owner;
    (void)tag;
    shell_refused(load->shell, "topic", text_of(load->topic), error, message);
    load_end(load);
}

static void load_interrupted(void *arg)
{
    struct load *load = arg;
    timer_cancel(&load->next);
    load->most = load->n_added;
    producer_finish(load->producer);
}

void load_run(struct load *load)
{
    static const struct producer_handler HANDLER = {
        .written = load_written,
        .refused = load_refused,
        .room = load_room,
        .done = load_done,
        .failed = load_failed,
    };
    struct shell *shell = load->shell;
    uint64_t seed;
    if (!admin_may_change(shell->admin)) {
        return;
    }
    loop_random(shell->admin->loop, &seed, sizeof seed);
    prng_init(&load->prng, seed);
    load->value = mem_alloc(load->size);
    timer_init(&load->next, shell->admin->loop, load_continues);
    load->producer =
        producer_new(shell->admin->client, load->topic, &load->options, &HANDLER, load);
    shell_on_interrupt(shell, load_interrupted, load, "some records have not been acknowledged");
    loop_run(shell->admin->loop);
    shell_on_interrupt(shell, NULL, NULL, "the connections were being closed");
    timer_cancel(&load->next);
    admin_disconnect(shell->admin);
    producer_free(load->producer);
    free(load->value);
}
