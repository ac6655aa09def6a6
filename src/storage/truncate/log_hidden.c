/* The hidden records of a log (chronik/storage/log_hidden.h). */
#include "storage/internal.h"

void log_hide(struct log *log, int64_t end, int32_t epoch)
{
    log->hidden.end = end;
    log->hidden.epoch = epoch;
}

int64_t log_hidden_end(const struct log *log)
{
    if (log->hidden.end <= log->first) {
        return log->hidden.end;
    }
    int32_t epoch;
    int64_t end;
    log_epoch_end(log, log->hidden.epoch, &epoch, &end);
    return min_i64(log->hidden.end, end >= 0 ? end : log->end);
}

int64_t log_visible_start(const struct log *log)
{
    return max_i64(log->first, log_hidden_end(log));
}

uint64_t log_hidden_size(const struct log *log)
{
    return log->hidden.end > log->start ? log_size_below(log, log_hidden_end(log)) : 0;
}

uint64_t log_visible_size(const struct log *log)
{
    return log_size(log) - log_hidden_size(log);
}

int64_t log_start_freeing(const struct log *log, uint64_t bytes)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < log->n_segments; i++) {
        sum += log->segments[i]->bytes;
        if (sum >= bytes) {
            return log_segment_end(log, i);
        }
    }
    return log->end;
}

/* A visible record in the segment would keep the hidden records from giving up their space, and
 * would make the segment young again. Frequent trims must not cause many small segments. */
bool log_hidden_ends_segment(const struct log *log, const struct segment *last, int64_t now_ms)
{
    enum { SHARE = 16 };
    if (last->bytes == 0 || log_hidden_end(log) < log->end) {
        return false;
    }
    const struct log_config *config = &log->config;
    uint64_t large = min_u64(config->segment_bytes, store_grace_margin(log->store)) / SHARE;
    return last->bytes >= large || config->retention_bytes == 0 ||
           (config->retention_ms >= 0 && last->max_timestamp < now_ms - config->retention_ms);
}

void store_count_hidden(struct store *store, struct hidden_bytes before, struct hidden_bytes after)
{
    struct grace *grace = &store->strays.grace;
    check(grace->hidden.all >= before.all && grace->hidden.unheld >= before.unheld);
    grace->hidden.all += after.all - before.all;
    grace->hidden.unheld += after.unheld - before.unheld;
    if (after.all != before.all && store_is_short_of_space(store)) {
        if (after.all < before.all) {
            grace_expect_room(store);
        }
        grace->hidden_is_stuck &= after.unheld <= before.unheld;
        room_return(store, 0); /* the measurement releases records, or removes their files */
    }
}
