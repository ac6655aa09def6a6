/* Kept logs and kept records on a disk that is short of space (chronik/storage/grace.h). */
#include "store_fixture.h"

#include "storage/internal.h"

static const struct log_config SMALL = {
    .segment_bytes = 3000,
    .segment_ms = INT64_MAX,
    .segment_index_bytes = 10000,
    .index_interval_bytes = 500,
    .retention_ms = -1,
    .retention_bytes = -1,
    .file_delete_delay_ms = 3600000,
};

/* Keeps everything for a long time, and moves no log start. */
struct policy {
    struct grace_policy base;
    struct fixture *fx;
    int64_t since_ms;
    bool spares;
};

static bool policy_applies(struct grace_policy *base, const struct log *log,
                           struct stray_terms *terms)
{
    (void)log;
    terms->since_ms = container_of(base, struct policy, base)->since_ms;
    terms->delay_ms = -1;
    return true;
}

static int64_t policy_ends_ms(struct grace_policy *base, const struct stray_dir *dir)
{
    (void)base;
    return dir->terms.since_ms > 0 ? INT64_MAX / 2 : GRACE_HELD;
}

static bool policy_prefix_kept(struct grace_policy *base, const struct log *log, int64_t offset,
                               int error)
{
    (void)log, (void)offset;
    fixture_done(container_of(base, struct policy, base)->fx, error);
    return true;
}

/* The log has 500 committed records in several segments. */
static void open_with_policy(struct fixture *fx, struct policy *policy, int64_t since_ms)
{
    *policy = (struct policy){
        .base = { .applies = policy_applies,
                  .ends_ms = policy_ends_ms,
                  .prefix_kept = policy_prefix_kept },
        .fx = fx,
        .since_ms = since_ms,
    };
    fx->config.reserve_bytes = 0;
    fixture_open(fx);
    store_set_grace_policy(fx->store, &policy->base);
    log_configure(fx->log, &SMALL);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fixture_append(fx, fx->log, i * 5, 5, 20), 0);
    }
    fixture_run_durable(fx, fx->log);
    log_set_high_watermark(fx->log, 500);
}

static bool strays_are_settled(struct fixture *fx)
{
    return stray_dirs_are_settled(fx->store);
}

static const struct stray_dir *only_stray(struct fixture *fx)
{
    size_t n;
    stray_dirs_scan(fx->store);
    fixture_run(fx, strays_are_settled);
    const struct stray_dir *dir = stray_dirs(fx->store, &n);
    assert_int_equal(n, 1);
    return dir;
}

static const struct stray_dir *keep(struct fixture *fx, int64_t end)
{
    assert_true(log_keep_prefix(fx->log, 0, end, "trimmed"));
    fixture_run_done(fx);
    assert_int_equal(fx->done_error, 0);
    return only_stray(fx);
}

/* A crash or a change of the leader abandons a deletion after its records were kept. */
static void records_that_are_kept_again_count_once(void **state)
{
    struct fixture *fx = *state;
    struct policy policy;
    open_with_policy(fx, &policy, 1);
    struct segment *const *segments = fx->log->segments;
    assert_int_equal(keep(fx, segments[1]->base)->bytes, segments[0]->bytes);
    assert_int_equal(keep(fx, segments[1]->base)->bytes, segments[0]->bytes);
    const struct stray_dir *dir = keep(fx, segments[2]->base);
    assert_int_equal(dir->bytes, segments[0]->bytes + segments[1]->bytes);
    assert_int_equal(grace_bytes(fx->store), dir->bytes);
    fixture_close(fx);
}

static bool removals_wait(struct fixture *fx)
{
    return !list_empty(&fx->store->removals.waiting);
}

static bool removals_are_done(struct fixture *fx)
{
    return !removals_wait(fx) && fx->store->reclaim.n_files == 0;
}

/* While a deleted segment waits for its delay, the removal of its kept link frees nothing. The
 * store would be left with a full disk and nothing to give, and would refuse appends. */
static void delayed_segments_go_before_their_kept_links(void **state)
{
    const struct disk_space full = { .total = GIB(1) };
    struct fixture *fx = *state;
    struct policy policy;
    open_with_policy(fx, &policy, 1);
    int64_t end = keep(fx, fx->log->segments[2]->base)->end;
    assert_int_equal(log_move_start(fx->log, end, NULL, NULL), 0);
    fixture_run(fx, removals_wait);

    grace_make_room(fx->store, &full);
    assert_null(fx->store->strays.grace.job);
    assert_true(grace_has_room_to_give(fx->store));
    fixture_run(fx, removals_are_done);
    grace_make_room(fx->store, &full);
    assert_non_null(fx->store->strays.grace.job);
    assert_false(store_room_is_settled(fx->store)); /* a scan may miss what the job has not freed */
    fixture_close(fx);
}

static void discarded(struct discard *discard, int error)
{
    (void)discard;
    assert_int_equal(error, 0);
}

static void a_range_frees_no_segment_that_its_log_still_uses(void **state)
{
    struct fixture *fx = *state;
    struct policy policy;
    struct discard discard = { .has_grace = true, .done = discarded };
    open_with_policy(fx, &policy, 1);
    struct segment *const *segments = fx->log->segments;
    assert_int_equal(log_keep_range(fx->log, 0, segments[1]->base + 5, &discard), -EINPROGRESS);
    assert_int_equal(only_stray(fx)->bytes, segments[0]->bytes + segments[1]->bytes);
    assert_int_equal(grace_bytes(fx->store), segments[0]->bytes);
    fixture_close(fx);
}

static void a_held_log_stays_on_a_full_disk(void **state)
{
    const struct disk_space full = { .total = GIB(1) };
    struct fixture *fx = *state;
    struct policy policy;
    open_with_policy(fx, &policy, 0);
    fx->store->space.full = true;
    assert_int_equal(store_writable(fx->store), -ENOSPC);
    assert_int_equal(log_delete(fx->log), 0);
    grace_make_room(fx->store, &full);
    assert_int_equal(only_stray(fx)->terms.kind, STRAY_KIND_DELETED);
    grace_make_room(fx->store, &full);
    assert_null(fx->store->strays.grace.job);
    grace_free_space(fx->store, UINT64_MAX); /* as at a start */
    assert_int_equal(only_stray(fx)->end, 500);
    fixture_close(fx);
}

static bool policy_is_spared(struct grace_policy *base, const struct stray_dir *dir)
{
    (void)dir;
    return container_of(base, struct policy, base)->spares;
}

/* Reports a disk that lacks that many bytes for its limit. Returns true if a log gives way. */
static bool gives_way(struct fixture *fx, uint64_t excess)
{
    const struct disk_space space = { .total = KIB(100), .available = KIB(100) - excess };
    fixture_run(fx, strays_are_settled);
    room_set_measured(fx->store, &space);
    fx->store->strays.grace.policy->has_limit = true;
    grace_keep_limit(fx->store);
    fx->store->strays.grace.policy->has_limit = false;
    return fx->store->strays.grace.job != NULL;
}

static void a_log_gives_way_for_the_limit_unless_it_is_spared(void **state)
{
    struct fixture *fx = *state;
    struct policy policy;
    open_with_policy(fx, &policy, 10);
    policy.base.is_spared = policy_is_spared;
    policy.base.fresh_from_ms = 10;
    uint64_t bytes = keep(fx, fx->log->segments[2]->base)->own_bytes;
    assert_false(gives_way(fx, bytes));
    policy.base.fresh_from_ms = 11;
    assert_false(gives_way(fx, bytes / 5));
    policy.spares = true;
    assert_false(gives_way(fx, bytes));
    policy.spares = false;
    fx->store->strays.grace.awaited.bytes = bytes; /* as if the file system were late */
    fx->store->strays.grace.awaited.level = fx->store->strays.grace.awaited.until_ns = UINT64_MAX;
    assert_false(gives_way(fx, bytes));
    fx->store->strays.grace.awaited.until_ns = 0;
    assert_true(gives_way(fx, bytes));
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH_BACKENDS(records_that_are_kept_again_count_once),
        BOTH_BACKENDS(delayed_segments_go_before_their_kept_links),
        BOTH_BACKENDS(a_range_frees_no_segment_that_its_log_still_uses),
        BOTH_BACKENDS(a_held_log_stays_on_a_full_disk),
        BOTH_BACKENDS(a_log_gives_way_for_the_limit_unless_it_is_spared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
