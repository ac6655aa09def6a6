/* What the tests of the store share: a directory with a store in it, appends of records with known
 * ids, and reading them back. */
#ifndef CHRONIK_TESTS_UNIT_STORAGE_STORE_FIXTURE_H
#define CHRONIK_TESTS_UNIT_STORAGE_STORE_FIXTURE_H

#include "../../support/test.h"

#include <chronik/base/random.h>
#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <chronik/storage/discard.h>
#include <chronik/storage/producers.h>
#include <chronik/storage/store.h>
#include <errno.h>
#include <unistd.h>

struct fixture {
    enum loop_backend backend;
    struct loop *loop;
    char *dir;
    struct store *store;
    struct store_config config;
    bool opened, closed, failed, room;
    int error;
    char message[512];
    struct timer tick;
    bool (*until)(struct fixture *fx);
    struct log *log; /* the first partition of the topic "t" */
    struct uuid topic;
    struct log *watched;
    const struct log *damaged;  /* the last one that was told of */
    bool follows;               /* retention deletes nothing */
    struct log_retired retired; /* the last segment that it has deleted */
    int64_t want;
    bool done;
    int done_error;
    int64_t now_ms; /* time stamps of appended records */
    bool keyed;     /* they have keys: fixture_key() */
};

/* Of every three records of a batch, but never of the first, one shares its key with others: of
 * those a compaction keeps the last one. */
uint64_t fixture_key(uint64_t id, bool first_of_batch);

/* Creates a loop and an empty directory; the store is not open. */
void fixture_init(struct fixture *fx, enum loop_backend backend);
void fixture_release(struct fixture *fx);

/* A fixture as the test's state, for each backend. */
int fixture_set_up_uring(void **state);
int fixture_set_up_threads(void **state);
int fixture_tear_down(void **state);

#define BOTH_BACKENDS(test)                                                                        \
    cmocka_unit_test_setup_teardown(test, fixture_set_up_uring, fixture_tear_down),                \
        cmocka_unit_test_setup_teardown(test, fixture_set_up_threads, fixture_tear_down)

/* Opens the store; fails the test if it does not open. `fx->log` is found, or created. */
void fixture_open(struct fixture *fx);

/* Opens, and returns the error. */
int fixture_try_open(struct fixture *fx);

/* The same, without a dump of the directory before it. */
int fixture_just_open(struct fixture *fx);

/* Stops cleanly (which may be looked at while it goes on), or as a kill would, and frees the
 * store. */
void fixture_close(struct fixture *fx);
void fixture_begin_close(struct fixture *fx);
void fixture_end_close(struct fixture *fx);
void fixture_crash(struct fixture *fx);

/* Compacts whatever can be, all that is durable being committed; returns while it is at work. */
void fixture_compact(struct fixture *fx);

/* Runs the loop until the condition holds. */
void fixture_run(struct fixture *fx, bool (*until)(struct fixture *fx));
void fixture_run_ms(struct fixture *fx, uint64_t ms);
void fixture_run_durable(struct fixture *fx, struct log *log);
bool checkpoint_is_over(struct fixture *fx);

/* For `done` callbacks: sets fx->done. */
void fixture_done(void *arg, int error);
void fixture_run_done(struct fixture *fx);

struct log *fixture_create(struct fixture *fx, const char *topic, uint8_t id, int32_t partition,
                           const struct log_config *config);

/* A batch of `n` records whose values are the ids from `first` on, each padded to `len` bytes. The
 * caller frees it. */
struct buf fixture_batch(struct fixture *fx, uint64_t first, unsigned n, size_t len);

struct buf fixture_batch_producer(struct fixture *fx, uint64_t first, unsigned n, size_t len,
                                  int64_t producer, int32_t sequence);

/* Appends such a batch as a leader of epoch 1; returns what log_append() does. */
int fixture_append(struct fixture *fx, struct log *log, uint64_t first, unsigned n, size_t len);

/* Batches as they come from a leader: offsets, epoch and all. */
int fixture_follow(struct fixture *fx, struct log *log, int64_t base, int32_t epoch, uint64_t first,
                   unsigned n, size_t len);

/* The same, with a producer. */
int fixture_append_producer(struct fixture *fx, struct log *log, uint64_t first, unsigned n,
                            size_t len, int64_t producer, int32_t sequence);

/* Ids of all records from `offset` on, in order; the caller frees them. Offsets must rise by one
 * from record to record when `dense`. */
struct ids {
    uint64_t *id;
    int64_t *offset;
    size_t n, cap;
    int error;
};

struct ids fixture_read(struct fixture *fx, struct log *log, int64_t offset, uint64_t max_bytes);
void ids_release(struct ids *ids);

/* Fails unless the log holds exactly the ids first, …, first + n - 1, at offsets offset, … */
void fixture_expect(struct fixture *fx, struct log *log, int64_t offset, uint64_t first, size_t n);

/* Copies a directory with all that is in it; `to` must not exist. */
void copy_tree(const char *from, const char *to);

/* A file in the directory of the store, as it is; and back. */
struct buf fixture_load(const struct fixture *fx, const char *name);
void fixture_save(const struct fixture *fx, const char *name, const struct buf *content);

/* The name of a directory that keeps what was set aside, which the caller frees; NULL: there is
 * none. */
char *fixture_find_stray(const struct fixture *fx);

/* One read; the caller releases read->batches. */
int fixture_read_once(struct fixture *fx, struct log *log, struct log_read *read);

#endif
