/* Background check of cold segments (rule 24).
 *
 * Old files rot too, and other replicas can repair them only while they still have the records. So
 * every closed segment is read once a week, a piece at a time and at `scrub_bytes` a second.
 * With `scrub_keeps_up`, the rate rises with the stored bytes. log_read() verifies the batches and
 * reports damage. After an adoption, the last segments are read too, since nothing has verified
 * them yet.
 *
 * After a start the scrubber begins at a random place and wraps around, so that every part of a
 * large store is checked even if the broker restarts often. Batches still in memory and damaged
 * logs are skipped. */
#include "internal.h"

#include <chronik/storage/stats.h>
#include <errno.h>

enum {
    PIECE = 1 << 20,
    FIRST_PAUSE = 64 * PIECE, /* a start has more urgent I/O */
    LOG_COST = 4096,          /* bytes charged for a step that reads nothing */
    LOGS_A_TURN = 256,
    READING_S = 6 * 86400, /* the part of a round that is planned for reading */
};

static const uint64_t ROUND_NS = UINT64_C(7) * 86400 * NS_PER_S;
static const uint64_t RATE_AGE_MAX_NS = 600 * NS_PER_S;

static struct store *store_of(struct scrub *scrub)
{
    return container_of(scrub, struct store, scrub);
}

static uint64_t scrub_rate(const struct store_config *config, uint64_t stored_bytes)
{
    return max_u64(config->scrub_bytes, config->scrub_keeps_up ? stored_bytes / READING_S : 0);
}

double scrub_round_s(const struct store *store)
{
    uint64_t bytes = store_log_bytes(store);
    return store->config.scrub_bytes > 0 ? (double)bytes / (double)scrub_rate(&store->config, bytes)
                                         : 0;
}

/* Schedules the next step, so that the last step takes as long as `bytes` take at the rate. */
static void scrub_pause(struct scrub *scrub, uint64_t bytes)
{
    struct store *store = store_of(scrub);
    uint64_t now_ns = loop_now_ns(store->loop);
    if (scrub->rate == 0 || now_ns > scrub->rate_ns + RATE_AGE_MAX_NS) {
        scrub->rate = scrub_rate(&store->config, store_log_bytes(store));
        scrub->rate_ns = now_ns;
    }
    timer_set_at(&scrub->timer, scrub->step_ns + bytes * (NS_PER_S / 1000) / scrub->rate * 1000);
}

static struct log *scrub_seek(struct scrub *scrub, struct list *link, uint32_t segment)
{
    if (link == &store_of(scrub)->used_logs) {
        return NULL;
    }
    struct log *log = container_of(link, struct log, used_link);
    scrub->topic_id = log->topic_id;
    scrub->partition = log->partition;
    scrub->offset = log->n_segments > 0 ? log->segments[segment % log->n_segments]->base : 0;
    scrub->end = log->end; /* a log may grow faster than the scrubber reads */
    return log;
}

static struct log *scrub_seek_random(struct scrub *scrub)
{
    struct store *store = store_of(scrub);
    struct list *chosen = store->used_logs.next;
    uint32_t random[2], n_logs = 0;
    loop_random(store->loop, random, sizeof random);
    list_each (link, &store->used_logs) {
        n_logs++;
    }
    for (uint32_t n = n_logs > 0 ? random[0] % n_logs : 0; n > 0; n--) {
        chosen = chosen->next;
    }
    return scrub_seek(scrub, chosen, random[1]);
}

/* Returns the log to continue with; a random one if the current log was deleted. */
static struct log *scrub_current_log(struct scrub *scrub)
{
    struct store *store = store_of(scrub);
    if (scrub->round_due) {
        scrub->round_due = false;
        return scrub_seek(scrub, store->used_logs.next, 0);
    }
    struct log *log = store_find(store, &scrub->topic_id, scrub->partition);
    return log != NULL && !list_empty(&log->used_link) ? log : scrub_seek_random(scrub);
}

static void end_round(struct scrub *scrub)
{
    if (!scrub->whole) {
        scrub->whole = true;
        scrub_seek(scrub, store_of(scrub)->used_logs.next, 0);
        scrub_pause(scrub, LOG_COST);
        return;
    }
    scrub->began_ns = max_u64(scrub->began_ns + ROUND_NS, loop_now_ns(store_of(scrub)->loop));
    scrub->round_due = true;
    timer_set_at(&scrub->timer, scrub->began_ns);
}

static void piece_read(struct log_read *read, int error)
{
    struct scrub *scrub = container_of(read, struct scrub, read);
    uint64_t bytes = read->batches.len;
    chain_release(&read->batches);
    scrub->bytes += bytes;
    scrub->offset = error == 0 && read->next > read->offset ? read->next : INT64_MAX;
    scrub_pause(scrub, bytes + LOG_COST);
}

/* Returns false if the log has nothing more to read. */
static bool read_piece(struct scrub *scrub, struct log *log)
{
    const struct segment *last = log_last_segment(log);
    int64_t adopted_end = log->store->recovery.adopted ? log->recovered_end : 0;
    int64_t below = last != NULL ? min_i64(max_i64(last->base, adopted_end), scrub->end) : 0;
    scrub->read = (struct log_read){
        .offset = max_i64(scrub->offset, log->start),
        .below = min_i64(below, log_memory_start(log)),
        .max_bytes = PIECE,
        .at_least_one = true,
        .is_check = true,
        .done = piece_read,
    };
    if (log->damage != NULL || scrub->read.offset >= scrub->read.below) {
        return false;
    }
    int error = log_read(log, &scrub->read);
    if (error != -EINPROGRESS) {
        piece_read(&scrub->read, error);
    }
    return true;
}

static void scrub_step(struct timer *timer)
{
    struct scrub *scrub = container_of(timer, struct scrub, timer);
    struct log *log = scrub_current_log(scrub);
    scrub->step_ns = loop_now_ns(timer->loop);
    for (unsigned n = 0; log != NULL && n < LOGS_A_TURN; n++) {
        if (read_piece(scrub, log)) {
            return;
        }
        log = scrub_seek(scrub, log->used_link.next, 0);
    }
    if (log == NULL) {
        end_round(scrub);
    } else {
        scrub_pause(scrub, LOG_COST);
    }
}

void scrub_init(struct store *store)
{
    timer_init(&store->scrub.timer, store->loop, scrub_step);
}

void scrub_start(struct store *store)
{
    if (store->config.scrub_bytes > 0) {
        store->scrub.began_ns = store->scrub.step_ns = loop_now_ns(store->loop);
        scrub_pause(&store->scrub, FIRST_PAUSE);
    }
}

void scrub_stop(struct store *store)
{
    timer_cancel(&store->scrub.timer);
    log_read_cancel(&store->scrub.read);
}
