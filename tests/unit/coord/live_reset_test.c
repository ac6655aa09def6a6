/* The reset of a running group: no old commit replaces the new offset. The group "g" reads
 * partition 0 of the topic "t". */
#include "consumer_case.h"

#include "coord/groups/classic/classic.h"

#include <chronik/coord/live_reset.h>
#include <chronik/meta/features.h>

#define G text_of("g")

struct sender {
    struct text id;
    int32_t generation;
};

#define OUTSIDER ((struct sender){ text_of(""), -1 })

static const char *refusal;

static enum kafka_error send_offsets(struct sender from, const struct group_offset *to, size_t n,
                                     bool in_txn, int16_t *errors)
{
    const struct group_commit c = { .group_id = G,
                                    .member_id = from.id,
                                    .generation = from.generation,
                                    .in_txn = in_txn,
                                    .producer_id = 7,
                                    .version = in_txn ? 3 : 9,
                                    .retention_ms = -1,
                                    .offsets = to,
                                    .errors = errors,
                                    .n = n };
    return groups_commit(fx.groups, &c);
}

static enum kafka_error send_commit(struct sender from, int64_t offset, bool in_txn)
{
    const struct group_offset to = { text_of("t"), topic_id(0), 0, offset, -1, TEXT_NULL };
    int16_t error;
    enum kafka_error result = send_offsets(from, &to, 1, in_txn, &error);
    return result != KAFKA_NONE ? result : error;
}

static enum kafka_error send_reset(int64_t offset, bool may_rewind)
{
    const struct group_offset to = { text_of("t"), topic_id(0), 0, offset, -1, text_of("") };
    int16_t error;
    struct live_reset reset = {
        .commit = { .group_id = G, .offsets = &to, .errors = &error, .n = 1 },
        .may_rewind = &may_rewind,
    };
    enum kafka_error result = groups_reset_live(fx.groups, &reset);
    refusal = reset.refusal;
    return result;
}

static enum kafka_error reset_to(int64_t offset)
{
    return send_reset(offset, true);
}

static void fetch(void)
{
    assert_error(groups_note_fetch(fx.groups, G, text_of("t"), 0), KAFKA_NONE);
}

static int64_t committed(void)
{
    return fixture_offset(&fx, "g", "t");
}

static struct sender join_classic(const char *instance, const char *protocol)
{
    struct fixture_join *join =
        fixture_prepare_join(&fx, "g", text_of(""), instance, instance ? 5 : 3);
    join->protocols[0].name = text_of(protocol);
    fixture_send_join(&fx, join);
    assert_error(fixture_joined(&fx, join)->out.error, KAFKA_NONE);
    assert_true(fixture_sync(&fx, "g", &join->out, true)->done);
    return (struct sender){ join->out.member_id, join->out.generation };
}

static struct sender join_dynamic(void)
{
    return join_classic(NULL, "range");
}

static struct sender join_static(void)
{
    return join_classic("instance", "range");
}

/* Such a member keeps its id when it joins again. */
static struct sender join_consumer(void)
{
    struct beat *join = prepare("a", 0, 0);
    join->call.base.rejoins = true;
    return (struct sender){ text_of("a"), ask(join)->out.member_epoch };
}

static struct sender (*const JOINS[])(void) = { join_dynamic, join_static, join_consumer };

static struct sender open_at_60(struct sender (*join)(void), const char *setting)
{
    open_with(4, setting);
    image_put_feature(fx.image, text_of(LEVEL_FEATURE), LEVEL_OF_LIVE_RESETS);
    struct sender member = join();
    assert_error(send_commit(member, 60, false), KAFKA_NONE);
    return member;
}

/* Asserts that the offset is refused in a transaction and outside of transactions. */
static void assert_refused(struct sender from, int64_t offset)
{
    size_t n_records = fx.n_records;
    assert_int_not_equal(send_commit(from, offset, false), KAFKA_NONE);
    assert_int_not_equal(send_commit(from, offset, true), KAFKA_NONE);
    assert_int_equal(fx.n_records, n_records);
}

static void check_guard(struct sender (*join)(void), int64_t target, bool fails_over)
{
    struct sender old = open_at_60(join, "chronik.offsets.record.version=3");
    assert_error(reset_to(target), KAFKA_NONE);
    struct sender new = OUTSIDER;
    for (int step = 0; step < 4; step++) {
        if (step == 1) {
            new = join();
        } else if (step == 2) {
            fetch();
        } else if (step == 3) {
            assert_error(send_commit(new, target, false), KAFKA_NONE); /* the guard stays */
        }
        if (fails_over) {
            fixture_reload(&fx);
        }
        const struct sender senders[] = { old, { old.id, -1 }, OUTSIDER, new };
        for (size_t i = 0; i < countof(senders); i++) {
            bool may_advance = step >= 2 && (i == 3 || (i == 2 && target > 60));
            assert_refused(senders[i], target - 1);
            if (!may_advance) {
                assert_refused(senders[i], 70);
            }
        }
        if (step == 0) {
            fetch(); /* a group without members has no consumer */
        }
        assert_int_equal(committed(), target);
        assert_int_equal(fixture_replay_hash(&fx, true), groups_hash(fx.groups));
    }
    assert_error(send_commit(new, 70, false), KAFKA_NONE);
    assert_error(send_commit(new, 5, false), KAFKA_NONE); /* the guard has ended */
    close_fixture();
}

static void no_old_commit_replaces_the_new_offset(void **state)
{
    (void)state;
    for (size_t i = 0; i < countof(JOINS) * 4; i++) {
        check_guard(JOINS[i / 4], i % 2 == 0 ? 61 : 10, i / 2 % 2 == 0);
    }
}

static void a_pending_transaction_does_not_replace_the_new_offset(void **state)
{
    static const uint8_t COMMITS[] = { 0, 0, 0, 1 };
    (void)state;
    for (size_t i = 0; i < countof(JOINS) * 2; i++) {
        assert_error(send_commit(open_at_60(JOINS[i / 2], NULL), 70, true), KAFKA_NONE);
        assert_error(reset_to(10), KAFKA_NONE);
        if (i % 2 == 0) {
            fixture_reload(&fx);
        }
        assert_true(groups_offset_is_pending(fx.groups, G, text_of("t"), 0));
        groups_apply(fx.groups, &(struct coord_record){ .offset = (int64_t)fx.n_records,
                                                        .producer_id = 7,
                                                        .transactional = true,
                                                        .control = true,
                                                        .key = bytes_of(COMMITS, sizeof COMMITS) });
        assert_false(groups_offset_is_pending(fx.groups, G, text_of("t"), 0));
        assert_int_equal(committed(), 10);
        fixture_close(&fx);
    }
}

static void a_skip_takes_back_no_commit_and_no_transaction(void **state)
{
    (void)state;
    for (int in_txn = 0; in_txn <= 1; in_txn++) {
        assert_error(send_commit(open_at_60(join_dynamic, NULL), 70, in_txn), KAFKA_NONE);
        size_t n_records = fx.n_records;
        assert_error(send_reset(61, false), KAFKA_OFFSET_OUT_OF_RANGE);
        assert_int_equal(fx.n_records, n_records);
        assert_error(send_reset(70, false), KAFKA_NONE);
        fixture_close(&fx);
    }
}

/* A new coordinator may have any prefix of the reset's records. */
static void no_log_has_the_new_offset_and_an_old_member(void **state)
{
    (void)state;
    for (size_t i = 0; i < countof(JOINS); i++) {
        open_at_60(JOINS[i], NULL);
        size_t before = fx.n_records;
        assert_error(reset_to(61), KAFKA_NONE);
        size_t after = fx.n_records;
        for (size_t n = before; n <= after; n++) {
            fx.n_records = n;
            fixture_reload(&fx);
            assert_int_equal(committed(), n == after ? 61 : 60);
            assert_true(n == after ? strcmp(group_state(), "Empty") == 0
                                   : n > before || strcmp(group_state(), "Stable") == 0);
        }
        close_fixture();
    }
}

static void a_failed_append_changes_no_offset(void **state)
{
    (void)state;
    for (size_t i = 0; i < countof(JOINS); i++) {
        struct sender old = open_at_60(JOINS[i], NULL);
        fx.refuse = KAFKA_COORDINATOR_NOT_AVAILABLE;
        assert_error(reset_to(61), KAFKA_COORDINATOR_NOT_AVAILABLE);
        assert_int_equal(committed(), 60);
        fx.refuse = KAFKA_NONE;
        assert_error(reset_to(61), KAFKA_NONE); /* the log still had the member */
        fixture_reload(&fx);
        assert_error(send_commit(old, 61, false), KAFKA_UNKNOWN_MEMBER_ID);
        close_fixture();
    }
}

static void waiting_joins_are_refused(void **state)
{
    (void)state;
    open_at_60(join_dynamic, NULL);
    struct fixture_join *waiting = fixture_join(&fx, "g", text_of(""), "instance", 5);
    assert_false(waiting->done);
    assert_error(reset_to(61), KAFKA_NONE);
    assert_true(waiting->done);
    assert_error(waiting->out.error, KAFKA_UNKNOWN_MEMBER_ID);
    close_fixture();
}

/* Commits the offset for the partitions 0 and 2, and returns the mask of those that have it. */
static int commit_two(struct sender from, int64_t offset, bool in_txn)
{
    const struct group_offset to[] = { { text_of("t"), topic_id(0), 0, offset, -1, TEXT_NULL },
                                       { text_of("t"), topic_id(0), 2, offset, -1, TEXT_NULL } };
    int16_t errors[2];
    size_t n_records = fx.n_records;
    int mask = 0;
    if (send_offsets(from, to, countof(to), in_txn, errors) == KAFKA_NONE) {
        mask = (errors[0] == KAFKA_NONE ? 1 : 0) | (errors[1] == KAFKA_NONE ? 4 : 0);
    }
    assert_int_equal(fx.n_records - n_records, __builtin_popcount((unsigned)mask));
    return mask;
}

/* Many applications commit a map of offsets that they never clear. */
static void an_old_position_does_not_block_other_partitions(void **state)
{
    (void)state;
    for (size_t i = 0; i < countof(JOINS); i++) {
        open_at_60(JOINS[i], NULL);
        assert_error(reset_to(61), KAFKA_NONE);
        assert_int_equal(commit_two(OUTSIDER, 60, false), 0);
        struct sender member = JOINS[i]();
        fetch();
        assert_int_equal(commit_two(member, 60, true), 0);
        assert_int_equal(commit_two(member, 60, false), 4);
        assert_int_equal(committed(), 61);
        close_fixture();
    }
}

/* The record of the first fetch would take precedence over the transaction's record. */
static void no_transaction_commits_before_the_first_fetch(void **state)
{
    (void)state;
    open_at_60(join_dynamic, NULL);
    assert_error(reset_to(61), KAFKA_NONE);
    struct sender member = join_dynamic();
    assert_error(send_commit(member, 61, true), KAFKA_ILLEGAL_GENERATION);
    fetch();
    assert_error(send_commit(member, 61, true), KAFKA_NONE);
    fixture_close(&fx);
}

static void a_rejoined_member_commits_only_its_own_partitions(void **state)
{
    (void)state;
    open_at_60(join_consumer, NULL);
    assert_error(reset_to(61), KAFKA_NONE);
    const struct beat *first = beat("b", 0, 0);
    assert_int_equal(told(first), ALL);
    struct sender rejoined = join_consumer();
    assert_error(commit("a", rejoined.generation, 3, true, 2), KAFKA_ILLEGAL_GENERATION);
    fetch();
    assert_int_equal(commit_two(rejoined, 61, false), 0);
    int64_t kept = told(beat("b", first->out.member_epoch, ALL));
    int32_t epoch = beat("b", first->out.member_epoch, kept)->out.member_epoch;
    assert_int_equal(kept, 3);
    assert_int_equal(commit_two((struct sender){ text_of("b"), epoch }, 61, false), 1);
    close_fixture();
}

static void the_guard_expires(void **state)
{
    (void)state;
    open_at_60(join_dynamic, NULL);
    assert_error(reset_to(61), KAFKA_NONE);
    struct committed *c = offsets_find(groups_find(fx.groups, G), text_of("t"), 0);
    assert_in_range(c->guarded_until_s - loop_wall_ms(fx.loop) / 1000, 240, 300);
    c->guarded_until_s -= 300;
    assert_error(send_commit(OUTSIDER, 5, false), KAFKA_NONE);
    close_fixture();
}

static void assert_unsupported(int64_t target, const char *reason)
{
    size_t n_records = fx.n_records;
    assert_int_not_equal(reset_to(target), KAFKA_NONE);
    assert_non_null(strstr(refusal, reason));
    assert_int_equal(fx.n_records, n_records);
}

static struct sender join_streams(void)
{
    return join_classic(NULL, "stream");
}

static struct sender join_cooperative(void)
{
    return join_classic(NULL, "cooperative-sticky");
}

static struct sender join_no_member(void)
{
    return OUTSIDER;
}

static void unsupported_groups_are_refused(void **state)
{
    (void)state;
    open_at_60(join_streams, NULL);
    assert_unsupported(61, "Kafka Streams");
    close_fixture();

    open_at_60(join_no_member, NULL);
    assert_unsupported(61, "no consumer has joined");
    close_fixture();

    open_at_60(join_consumer, NULL);
    beat("b", 0, 0);
    assert_unsupported(61, "known to rejoin");
    close_fixture();

    open_at_60(join_consumer, NULL);
    fixture_join(&fx, "g", text_of(""), NULL, 3);
    assert_unsupported(61, "both group protocols");
    close_fixture();

    struct sender member = open_at_60(join_cooperative, NULL);
    assert_unsupported(61, "cooperative");
    groups_note_library(fx.groups, G, member.id);
    assert_error(reset_to(61), KAFKA_NONE);
    close_fixture();

    open_at_60(join_dynamic, NULL);
    assert_error(send_commit(OUTSIDER, 60, true), KAFKA_NONE);
    assert_unsupported(10, "without a member id");
    assert_error(reset_to(61), KAFKA_NONE);
    image_put_feature(fx.image, text_of(LEVEL_FEATURE), LEVEL_OF_LIVE_RESETS - 1);
    assert_unsupported(62, "format level");
    fixture_close(&fx);
}

/* Otherwise the guard would refuse all further transactions of such an application. */
static void a_new_coordinator_rewinds_only_after_a_transaction_of_a_member(void **state)
{
    (void)state;
    struct sender member = open_at_60(join_dynamic, NULL);
    assert_error(send_commit(OUTSIDER, 60, true), KAFKA_NONE);
    fixture_reload(&fx);
    assert_unsupported(10, "without a member id");
    assert_error(send_commit(member, 60, true), KAFKA_NONE);
    assert_error(reset_to(10), KAFKA_NONE);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_old_commit_replaces_the_new_offset),
        cmocka_unit_test(a_pending_transaction_does_not_replace_the_new_offset),
        cmocka_unit_test(a_skip_takes_back_no_commit_and_no_transaction),
        cmocka_unit_test(no_log_has_the_new_offset_and_an_old_member),
        cmocka_unit_test(a_failed_append_changes_no_offset),
        cmocka_unit_test(waiting_joins_are_refused),
        cmocka_unit_test(an_old_position_does_not_block_other_partitions),
        cmocka_unit_test(no_transaction_commits_before_the_first_fetch),
        cmocka_unit_test(a_rejoined_member_commits_only_its_own_partitions),
        cmocka_unit_test(the_guard_expires),
        cmocka_unit_test(unsupported_groups_are_refused),
        cmocka_unit_test(a_new_coordinator_rewinds_only_after_a_transaction_of_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
