/* The kinds of topics, and the internal topics. */
#include "../../support/test.h"

#include <chronik/meta/topic_kind.h>

static void ordinary_topic_allows_every_operation(void **state)
{
    enum topic_kind kind = topic_kind_of(&(struct image_topic){ .adopted = true });
    (void)state;
    for (enum topic_op op = 0; op < TOPIC_OPS; op++) {
        assert_true(topic_kind_allows(kind, op));
        assert_null(topic_kind_message(kind, op, "orders", NULL));
    }
}

static void mounted_topic_can_only_be_deleted(void **state)
{
    enum topic_kind kind = topic_kind_of(&(struct image_topic){ .is_mounted = true });
    (void)state;
    for (enum topic_op op = 0; op < TOPIC_OPS; op++) {
        assert_int_equal(topic_kind_check(kind, op),
                         op == TOPIC_OP_DELETE ? KAFKA_NONE : KAFKA_POLICY_VIOLATION);
    }
}

static void internal_topic_refuses_changes_to_records_and_partitions(void **state)
{
    enum topic_kind kind = topic_kind_of(&(struct image_topic){ .internal = true });
    (void)state;
    assert_int_equal(topic_kind_check(kind, TOPIC_OP_WRITE), KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(topic_kind_check(kind, TOPIC_OP_TRIM), KAFKA_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(topic_kind_check(kind, TOPIC_OP_GROW), KAFKA_INVALID_PARTITIONS);
    assert_true(topic_kind_allows(kind, TOPIC_OP_ADD_TO_TXN));
    assert_true(topic_kind_allows(kind, TOPIC_OP_CONFIGURE));
    assert_true(topic_kind_allows(kind, TOPIC_OP_DELETE));
}

static void message_names_the_topic(void **state)
{
    struct arena arena;
    (void)state;
    arena_init(&arena, 0);
    assert_string_equal(
        topic_kind_message(TOPIC_KIND_MOUNTED, TOPIC_OP_GROW, "orders", &arena),
        "orders is mounted from another cluster, and has the partitions that it had there.");
    arena_release(&arena);
}

static void only_transaction_state_is_left_out_of_backups(void **state)
{
    (void)state;
    assert_false(topic_may_be_backed_up("__transaction_state"));
    assert_true(topic_may_be_backed_up("__consumer_offsets"));
    assert_true(topic_may_be_backed_up("__share_group_state"));
    assert_true(topic_may_be_backed_up("orders"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_topic_allows_every_operation),
        cmocka_unit_test(mounted_topic_can_only_be_deleted),
        cmocka_unit_test(internal_topic_refuses_changes_to_records_and_partitions),
        cmocka_unit_test(message_names_the_topic),
        cmocka_unit_test(only_transaction_state_is_left_out_of_backups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
