/* Consumer lag in time: the age of the first record that a consumer would receive from the
 * committed offset. Markers and aborted records at a partition's end do not count.
 *
 * Each scrape samples where the records of partitions end (log_records_end()), and a record's age
 * is interpolated between the two samples around its offset. Older samples are thinned out, so that
 * a few of them reach far back. */
#ifndef CHRONIK_COORD_LAG_TIMES_H
#define CHRONIK_COORD_LAG_TIMES_H

#include <chronik/base/map.h>
#include <chronik/base/uuid.h>

struct lag_times {
    struct map topics; /* struct past_topic, by id */
    uint64_t round;    /* of samples */
};

void lag_times_init(struct lag_times *times);
void lag_times_release(struct lag_times *times);

/* Samples the end offsets of a topic's `n` partitions; -1: unknown. Ending the round drops the
 * topics that were not sampled in it. Times are loop times in ms. */
void lag_times_note(struct lag_times *times, const struct uuid *topic, const int64_t *ends,
                    int32_t n, int64_t now_ms);
void lag_times_end_round(struct lag_times *times);

/* A lower bound for the age of the record at that offset; 0: not written yet, or unknown. */
int64_t lag_times_age(const struct lag_times *times, const struct uuid *topic, int32_t partition,
                      int64_t offset, int64_t now_ms);

#endif
