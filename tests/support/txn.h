/* Transactions as they lie in a log: batches of a producer that takes part in one, and the markers
 * that end it. Appended as a leader does, without any check of producers. */
#ifndef CHRONIK_TESTS_SUPPORT_TXN_H
#define CHRONIK_TESTS_SUPPORT_TXN_H

#include "test.h"

#include <chronik/storage/log.h>
#include <chronik/wire/records.h>

static inline int64_t txn_append(struct log *log, struct batch_builder *b)
{
    struct log_append append = { .batches = batch_builder_finish(b),
                                 .leader_epoch = 1,
                                 .mode = APPEND_ASSIGN,
                                 .log_append_ms = -1 };
    assert_int_equal(log_append(log, &append), 0);
    batch_builder_release(b);
    return append.base_offset;
}

/* One batch of `n` records with the key and the value; returns its first offset. Sequences do not
 * count here. */
static inline int64_t txn_put(struct log *log, int64_t producer, int n, const char *key,
                              const char *value)
{
    struct batch_builder b;
    batch_builder_init(&b);
    b.producer_id = producer;
    b.producer_epoch = 0;
    b.base_sequence = 0;
    b.attributes = producer >= 0 ? BATCH_TRANSACTIONAL : 0;
    for (int i = 0; i < n; i++) {
        batch_builder_add(&b, 1000, bytes_of(key, strlen(key)), bytes_of(value, strlen(value)),
                          bytes_of(NULL, 0), 0);
    }
    return txn_append(log, &b);
}

/* The marker; returns its offset. */
static inline int64_t txn_end(struct log *log, int64_t producer, bool committed)
{
    const uint8_t key[4] = { 0, 0, 0, committed }, value[6] = { 0 };
    struct batch_builder b;
    batch_builder_init(&b);
    b.producer_id = producer;
    b.producer_epoch = 0;
    b.base_sequence = -1;
    b.attributes = BATCH_CONTROL | BATCH_TRANSACTIONAL;
    batch_builder_add(&b, 1000, bytes_of(key, sizeof key), bytes_of(value, sizeof value),
                      bytes_of(NULL, 0), 0);
    return txn_append(log, &b);
}

#endif
