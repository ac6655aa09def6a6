/* Retention by time and by size (retention.c). */
#ifndef CHRONIK_SRC_STORAGE_TRUNCATE_RETENTION_H
#define CHRONIK_SRC_STORAGE_TRUNCATE_RETENTION_H

#include <chronik/storage/age.h>
#include <stdbool.h>

struct log;
struct segment;
struct store;
struct retention_run;

struct retention {
    struct retention_run *running; /* NULL: none */
    int64_t set_ms;                /* the time given to store_set_time() */
    uint64_t set_at_ns;            /* the loop's clock at that call */
    int64_t saved_ms;              /* the last such time that triggered a checkpoint */
    struct store_clocks clocks;
};

/* Returns the time last given to store_set_time(), advanced by the monotonic clock; 0: none was. */
int64_t retention_time_ms(const struct store *store);
void retention_stop(struct store *store);

/* Returns true if the next append has to begin a new segment, because `last` has only hidden
 * records. */
bool log_hidden_ends_segment(const struct log *log, const struct segment *last, int64_t now_ms);

#endif
