/* A log of small segments, for the tests that remove parts of it. */
#ifndef CHRONIK_TESTS_UNIT_STORAGE_TRUNCATE_FIXTURE_H
#define CHRONIK_TESTS_UNIT_STORAGE_TRUNCATE_FIXTURE_H

#include "store_fixture.h"

#include "storage/internal.h"

static const struct log_config SMALL = {
    .segment_bytes = 3000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 300,
    .retention_ms = -1,
    .retention_bytes = -1,
};

/* `n` batches of 5 records, ids from `first` on; durable. */
static inline void fill(struct fixture *fx, uint64_t first, unsigned n)
{
    log_configure(fx->log, &SMALL);
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(fixture_append(fx, fx->log, first + i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
}

static inline void truncate_to(struct fixture *fx, int64_t offset)
{
    assert_int_equal(log_truncate(fx->log, offset, fixture_done, fx), 0);
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
}

enum { AN_HOUR_MS = 3600 * 1000 };

static inline void drop_later(struct fixture *fx, int64_t delay_ms)
{
    struct log_config config = SMALL;
    config.file_delete_delay_ms = delay_ms;
    log_configure(fx->log, &config);
}

#endif
