/* What the tests of the store share. */
#include "store_fixture.h"

#include "dump_fixture.h"
#include "storage/internal.h"

/* ---- events -----------------------------------------------------------------------------------*/

static bool always(struct fixture *fx)
{
    (void)fx;
    return true;
}

/* What happened may be what is waited for: the next tick is due at once. */
static void look_now(struct fixture *fx)
{
    if (timer_is_set(&fx->tick) && fx->until != always) {
        timer_set_at(&fx->tick, 0);
    }
}

static void opened(void *arg, int error, const char *message)
{
    struct fixture *fx = arg;
    fx->opened = true;
    fx->error = error;
    snprintf(fx->message, sizeof fx->message, "%s", message);
    look_now(fx);
}

static void failed(void *arg, int error, const char *message)
{
    struct fixture *fx = arg;
    assert_false(fx->failed);
    fx->failed = true;
    fx->error = error;
    snprintf(fx->message, sizeof fx->message, "%s", message);
    print_message("%s\n", message);
}

static void room(void *arg)
{
    struct fixture *fx = arg;
    fx->room = true;
}

static void damaged(void *arg, const struct log *log)
{
    struct fixture *fx = arg;
    fx->damaged = log;
}

static bool retains(void *arg, const struct log *log)
{
    struct fixture *fx = arg;
    (void)log;
    return !fx->follows;
}

static void retired(void *arg, const struct log *log, const struct log_retired *segment)
{
    struct fixture *fx = arg;
    assert_int_equal(segment->base, fx->retired.end);
    assert_true(log_start_offset(log) >= segment->end);
    fx->retired = *segment;
}

static const struct store_events EVENTS = { .opened = opened,
                                            .failed = failed,
                                            .room = room,
                                            .damaged = damaged,
                                            .retains = retains,
                                            .retired = retired };

static void closed(void *arg, int error)
{
    struct fixture *fx = arg;
    fx->closed = true;
    fx->error = error;
    look_now(fx);
}

/* ---- running ----------------------------------------------------------------------------------*/

static void ticked(struct timer *timer)
{
    struct fixture *fx = container_of(timer, struct fixture, tick);
    if (fx->until(fx)) {
        loop_stop(fx->loop);
    } else {
        timer_set_in(timer, NS_PER_MS / 2);
    }
}

void fixture_run(struct fixture *fx, bool (*until)(struct fixture *fx))
{
    fx->until = until;
    timer_set_at(&fx->tick, 0);
    loop_run(fx->loop);
}

void fixture_run_ms(struct fixture *fx, uint64_t ms)
{
    fx->until = always;
    timer_set_in(&fx->tick, ms * NS_PER_MS);
    loop_run(fx->loop);
}

static bool is_durable(struct fixture *fx)
{
    return log_durable_end(fx->watched) >= fx->want || fx->failed;
}

bool checkpoint_is_over(struct fixture *fx)
{
    return fx->store->checkpoints.running == NULL;
}

void fixture_run_durable(struct fixture *fx, struct log *log)
{
    fx->watched = log;
    fx->want = log_end(log);
    fixture_run(fx, is_durable);
}

void fixture_done(void *arg, int error)
{
    struct fixture *fx = arg;
    fx->done = true;
    fx->done_error = error;
    look_now(fx);
}

static bool is_done(struct fixture *fx)
{
    return fx->done;
}

void fixture_run_done(struct fixture *fx)
{
    fixture_run(fx, is_done);
    fx->done = false;
}

static bool is_opened(struct fixture *fx)
{
    return fx->opened;
}

static bool is_closed(struct fixture *fx)
{
    return fx->closed;
}

/* ---- life -------------------------------------------------------------------------------------*/

void fixture_init(struct fixture *fx, enum loop_backend backend)
{
    *fx = (struct fixture){ .backend = backend, .now_ms = INT64_C(1700000000000) };
    fx->config.tail_bytes = MIB(8);
    fx->config.journal_bytes_max = MIB(16);
    fx->config.reserve_bytes = 0;
    memset(fx->topic.bytes, 1, sizeof fx->topic.bytes);
    assert_int_equal(loop_new(backend, &fx->loop), 0);
    timer_init(&fx->tick, fx->loop, ticked);
    fx->dir = mem_sprintf("%s/chronik-store.XXXXXX", test_root());
    assert_non_null(mkdtemp(fx->dir));
}

void fixture_release(struct fixture *fx)
{
    assert_null(fx->store);
    loop_free(fx->loop);
    if (!test_keeps(fx->dir)) {
        assert_int_equal(dir_remove_all(fx->dir), 0);
    }
    free(fx->dir);
}

int fixture_set_up_uring(void **state)
{
    struct fixture *fx = mem_zalloc(sizeof *fx);
    fixture_init(fx, LOOP_AUTO);
    *state = fx;
    return 0;
}

int fixture_set_up_threads(void **state)
{
    struct fixture *fx = mem_zalloc(sizeof *fx);
    fixture_init(fx, LOOP_THREADS);
    *state = fx;
    return 0;
}

int fixture_tear_down(void **state)
{
    fixture_release(*state);
    free(*state);
    return 0;
}

int fixture_just_open(struct fixture *fx)
{
    fx->opened = fx->closed = fx->failed = fx->room = false;
    fx->store = store_open(fx->loop, fx->dir, &fx->config, &EVENTS, fx);
    fixture_run(fx, is_opened);
    if (fx->error != 0) {
        store_free(fx->store);
        fx->store = NULL;
    }
    return fx->error;
}

/* Before a store is opened, a dump tells what will be found. */
int fixture_try_open(struct fixture *fx)
{
    struct dumped_dir dumped;
    int error = dir_dump(&dumped, fx->dir, NULL, 0);
    if (fixture_just_open(fx) == 0) {
        assert_int_equal(error, 0);
        dir_dump_compare(&dumped, fx->store);
    }
    dir_dump_release(&dumped);
    return fx->error;
}

void fixture_open(struct fixture *fx)
{
    if (fixture_try_open(fx) != 0) {
        fail_msg("%s", fx->message);
    }
    fx->log = store_find(fx->store, &fx->topic, 0);
    if (fx->log == NULL) {
        fx->log = fixture_create(fx, "t", 1, 0, &LOG_CONFIG_DEFAULT);
    }
}

void fixture_begin_close(struct fixture *fx)
{
    store_close(fx->store, 7, closed, fx);
}

void fixture_close(struct fixture *fx)
{
    fixture_begin_close(fx);
    fixture_end_close(fx);
}

void fixture_end_close(struct fixture *fx)
{
    fixture_run(fx, is_closed);
    assert_int_equal(fx->error, 0);
    store_free(fx->store);
    fx->store = NULL;
}

void fixture_crash(struct fixture *fx)
{
    store_abandon(fx->store, closed, fx);
    fixture_run(fx, is_closed);
    store_free(fx->store);
    fx->store = NULL;
}

struct log *fixture_create(struct fixture *fx, const char *topic, uint8_t id, int32_t partition,
                           const struct log_config *config)
{
    struct uuid topic_id;
    memset(topic_id.bytes, id, sizeof topic_id.bytes);
    return store_create(fx->store, &topic_id, text_of(topic), partition, config);
}

static void commit(struct log *log, void *arg)
{
    (void)arg;
    log_set_high_watermark(log, log_durable_end(log));
}

void fixture_compact(struct fixture *fx)
{
    const struct store_cleaning config = {
        .keys_bytes = MIB(1), .keys_load = 0.9, .buffer_bytes = 10000, .bytes_per_s = 1e15
    };
    store_each(fx->store, commit, NULL);
    store_clean(fx->store, &config);
}

/* ---- appending --------------------------------------------------------------------------------*/

uint64_t fixture_key(uint64_t id, bool first_of_batch)
{
    enum { SHARED = 32 };
    return !first_of_batch && id % 3 == 0 ? id % SHARED : id + SHARED;
}

struct buf fixture_batch_producer(struct fixture *fx, uint64_t first, unsigned n, size_t len,
                                  int64_t producer, int32_t sequence)
{
    struct batch_builder b;
    struct buf out;
    uint8_t *value = mem_zalloc(len < 8 ? 8 : len);
    batch_builder_init(&b);
    b.producer_id = producer;
    b.producer_epoch = producer >= 0 ? 0 : -1;
    b.base_sequence = sequence;
    for (unsigned i = 0; i < n; i++) {
        store_be64(value, first + i);
        uint64_t key = fixture_key(first + i, i == 0);
        batch_builder_add(&b, fx->now_ms++,
                          fx->keyed ? bytes_of(&key, sizeof key) : bytes_of(NULL, 0),
                          bytes_of(value, len < 8 ? 8 : len), bytes_of(NULL, 0), 0);
    }
    batch_builder_finish(&b);
    out = b.out;
    b.out = (struct buf){ 0 };
    batch_builder_release(&b);
    free(value);
    return out;
}

struct buf fixture_batch(struct fixture *fx, uint64_t first, unsigned n, size_t len)
{
    return fixture_batch_producer(fx, first, n, len, -1, -1);
}

static bool has_room(struct fixture *fx)
{
    return fx->room || fx->failed;
}

/* Appends; waits while there is no room. */
static int append(struct fixture *fx, struct log *log, struct buf *batch)
{
    struct log_append append = {
        .batches = buf_bytes(batch), .leader_epoch = 1, .mode = APPEND_ASSIGN, .log_append_ms = -1
    };
    int64_t end = log_end(log);
    fx->room = false;
    int error = log_append(log, &append);
    while (error == -EAGAIN) {
        fixture_run(fx, has_room);
        fx->room = false;
        error = log_append(log, &append);
    }
    if (error == 0) {
        assert_int_equal(append.base_offset, end);
        assert_int_equal(append.last_offset, log_end(log) - 1);
    }
    buf_release(batch);
    return error;
}

int fixture_append(struct fixture *fx, struct log *log, uint64_t first, unsigned n, size_t len)
{
    struct buf batch = fixture_batch_producer(fx, first, n, len, -1, -1);
    return append(fx, log, &batch);
}

int fixture_follow(struct fixture *fx, struct log *log, int64_t base, int32_t epoch, uint64_t first,
                   unsigned n, size_t len)
{
    struct buf batch = fixture_batch_producer(fx, first, n, len, -1, -1);
    struct log_append append = { .batches = buf_bytes(&batch), .log_append_ms = -1 };
    batch_stamp(batch.data, base, epoch);
    int error = log_append(log, &append);
    buf_release(&batch);
    return error;
}

int fixture_append_producer(struct fixture *fx, struct log *log, uint64_t first, unsigned n,
                            size_t len, int64_t producer, int32_t sequence)
{
    struct buf batch = fixture_batch_producer(fx, first, n, len, producer, sequence);
    return append(fx, log, &batch);
}

/* ---- reading ----------------------------------------------------------------------------------*/

static void read_done(struct log_read *read, int error)
{
    fixture_done(read->arg, error);
}

int fixture_read_once(struct fixture *fx, struct log *log, struct log_read *read)
{
    read->done = read_done;
    read->arg = fx;
    int error = log_read(log, read);
    if (error == -EINPROGRESS) {
        fixture_run_done(fx);
        error = fx->done_error;
    }
    return error;
}

static void add_id(struct ids *ids, const struct record *record)
{
    size_t cap = ids->cap;
    ids->id = mem_grow(ids->id, &cap, ids->n + 1, sizeof *ids->id);
    ids->offset = mem_realloc_array(ids->offset, cap, sizeof *ids->offset);
    ids->cap = cap;
    assert_true(record->value.len >= 8);
    ids->id[ids->n] = load_be64(record->value.data);
    ids->offset[ids->n++] = record->offset;
}

/* Adds the records at or above `offset` of whole batches. */
static void add_batches(struct ids *ids, struct bytes batches, int64_t offset)
{
    struct codec_scratch scratch = { 0 };
    while (batches.len > 0) {
        struct batch b;
        struct record_iter it;
        struct record record;
        assert_int_equal(batch_parse(batches, &b), KAFKA_NONE);
        assert_true(batch_crc_ok(&b));
        assert_int_equal(record_iter_init(&it, &b, MIB(64), &scratch), 0);
        while (record_iter_next(&it, &record)) {
            if (record.offset >= offset) {
                add_id(ids, &record);
            }
        }
        assert_int_equal(it.next, it.n);
        batches = bytes_part(batches, b.raw.len, batches.len - b.raw.len);
    }
    codec_scratch_release(&scratch);
}

struct ids fixture_read(struct fixture *fx, struct log *log, int64_t offset, uint64_t max_bytes)
{
    struct ids ids = { 0 };
    while (offset < log_end(log)) {
        struct log_read read = {
            .offset = offset, .below = INT64_MAX, .max_bytes = max_bytes, .at_least_one = true
        };
        ids.error = fixture_read_once(fx, log, &read);
        if (ids.error != 0) {
            chain_release(&read.batches);
            return ids;
        }
        uint8_t *bytes = mem_alloc(read.batches.len);
        chain_copy(&read.batches, bytes);
        add_batches(&ids, bytes_of(bytes, read.batches.len), offset);
        free(bytes);
        chain_release(&read.batches);
        assert_true(read.next > offset);
        offset = read.next;
    }
    return ids;
}

void ids_release(struct ids *ids)
{
    free(ids->id);
    free(ids->offset);
}

void fixture_expect(struct fixture *fx, struct log *log, int64_t offset, uint64_t first, size_t n)
{
    struct ids ids = fixture_read(fx, log, offset, 100000);
    assert_int_equal(ids.error, 0);
    assert_int_equal(ids.n, n);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(ids.id[i], first + i);
        assert_int_equal(ids.offset[i], offset + (int64_t)i);
    }
    ids_release(&ids);
}

/* ---- files ------------------------------------------------------------------------------------*/

static void save(const char *path, const struct buf *content)
{
    struct file *file;
    assert_int_equal(file_open(path, FILE_WRITE | FILE_CREATE | FILE_TRUNCATE, &file), 0);
    assert_int_equal(file_write_at(file, content->data, content->len, 0), 0);
    file_close(file);
}

void copy_tree(const char *from, const char *to)
{
    struct dir_entry *entries;
    size_t n;
    assert_int_equal(dir_make(to), 0);
    assert_int_equal(dir_list(from, &entries, &n), 0);
    for (size_t i = 0; i < n; i++) {
        char *source = mem_sprintf("%s/%s", from, entries[i].name);
        char *target = mem_sprintf("%s/%s", to, entries[i].name);
        if (entries[i].is_dir) {
            copy_tree(source, target);
        } else {
            struct buf content = { 0 };
            assert_int_equal(file_load(source, GIB(1), &content), 0);
            save(target, &content);
            buf_release(&content);
        }
        free(source);
        free(target);
    }
    dir_list_free(entries, n);
}

struct buf fixture_load(const struct fixture *fx, const char *name)
{
    char *path = mem_sprintf("%s/%s", fx->dir, name);
    struct buf content = { 0 };
    if (file_load(path, GIB(1), &content) != 0) {
        fail_msg("%s cannot be loaded", path);
    }
    free(path);
    return content;
}

void fixture_save(const struct fixture *fx, const char *name, const struct buf *content)
{
    char *path = mem_sprintf("%s/%s", fx->dir, name);
    save(path, content);
    free(path);
}

char *fixture_find_stray(const struct fixture *fx)
{
    struct dir_entry *entries;
    size_t n;
    char *found = NULL;
    assert_int_equal(dir_list(fx->dir, &entries, &n), 0);
    for (size_t i = 0; i < n && found == NULL; i++) {
        if (strstr(entries[i].name, "-stray") != NULL) {
            found = mem_strdup(entries[i].name);
        }
    }
    dir_list_free(entries, n);
    return found;
}
