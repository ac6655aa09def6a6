/* The commands of remedies, and the codes that are derived for older nodes. */
#include "../../support/test.h"

#include "tools/admin/older_nodes.h"
#include "tools/admin/rights.h"

#include <chronik/base/problem.h>

static void assert_commands(struct remedy remedy, const char *expected)
{
    char *found = mem_sprintf("%.*s", TEXT_ARG(remedy.commands));
    assert_string_equal(found, expected);
    free(found);
}

static void a_name_stays_one_word_of_one_command(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    static const char *const CASES[][2] = {
        { "plain", "seek plain --yes" },
        { "", "seek '' --yes" },
        { "a b; c", "seek 'a b; c' --yes" },
        { "it's", "seek 'it'\\''s' --yes" },
        { "`x` {end} $y", "seek '`x` {end} $y' --yes" },
        { "a\nb\xff", "seek $'a\\012b\\377' --yes" },
        { "--all", "seek --yes -- --all" },
        { "g[1]*", "seek 'g[1]*' --yes" },
        { "a\\b", "seek 'a\\b' --yes" },
    };
    for (size_t i = 0; i < countof(CASES); i++) {
        struct remedy remedy =
            REMEDY("run: `seek {value} --yes`", &arena, .value = text_of(CASES[i][0]));
        assert_commands(remedy, CASES[i][1]);
        assert_string_equal(remedy.text.data + strlen("run: "), CASES[i][1]);
    }
    assert_commands(REMEDY("put {path} back", &arena, .path = text_of("`x`")), "");
    arena_release(&arena);
}

static void operands_keep_their_order_behind_the_flags(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    assert_commands(REMEDY("`a {value} {topics} --x {path}`, or `b {topics}`", &arena,
                           .value = text_of("-m"), .topic = text_of("t"), .path = text_of("-p")),
                    "a --x -p -- -m t\nb t");
    const struct right right = { .type = ACL_GROUP, .name = text_of("-g"), .operation = ACL_READ };
    assert_commands(right_remedy(&arena, text_of("u"), &right),
                    "chronikctl acl allow User:u read group -- '-g'");
    arena_release(&arena);
}

static void an_incomplete_command_is_not_offered(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    struct remedy remedy = REMEDY("`a {topics}` or `b {value}`", &arena, .node = -1);
    assert_string_equal(remedy.text.data, "a TOPIC or b NAME");
    assert_commands(remedy, "");
    assert_commands(REMEDY("`a {value}`", &arena, .value = text_part("x\0y", 3)), "");
    const struct right right = { .type = ACL_GROUP, .name = text_of("*"), .operation = ACL_READ };
    assert_commands(right_remedy(&arena, text_of("u"), &right), "");
    arena_release(&arena);
}

static void every_entry_of_the_tables_expands(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    const struct problem_subject subject = { 1, text_of("t"), text_of("p"), text_of("v"), 2 };
    for (enum problem problem = PROBLEM_NONE + 1; problem < PROBLEM_COUNT; problem++) {
        assert_null(strpbrk(problem_advice(problem, &subject, 1, true, &arena).text.data, "`{}"));
        if (problem <
            PROBLEM_NODE_OFFLINE) { /* a starting node prints these remedies as they are */
            assert_null(strpbrk(problem_info(problem)->remedy, "`{}"));
        }
    }
    for (enum advice advice = 0; advice < ADVICE_COUNT; advice++) {
        assert_null(strpbrk(advice_for(advice, &subject, 1, &arena).text.data, "`{}"));
    }
    arena_release(&arena);
}

static void a_text_counts_only_without_a_code(void **state)
{
    (void)state;
    struct arena arena = { 0 };
    struct describe_health_response report = { .waiting_for = text_of("a majority of the voters") };
    assert_int_equal(older_nodes_wait(&report), NODE_WAIT_MAJORITY);
    report.waiting_for = text_of("its admission to a cluster, since it is empty. Node 2 calls it.");
    assert_int_equal(older_nodes_wait(&report), NODE_WAIT_EMPTY);
    report.wait = NODE_WAIT_RECOVERY;
    assert_int_equal(older_nodes_wait(&report), NODE_WAIT_RECOVERY);

    struct describe_health_response_fact fact = { .problem = text_of("object-lost"),
                                                  .path = text_of("k") };
    struct describe_health_response_warning warning = { .remedy = text_of("put the object k back"),
                                                        .facts = &fact,
                                                        .n_facts = 1 };
    older_nodes_complete(&warning, &arena);
    assert_int_equal(warning.remedy_kind, REMEDY_STANDARD);
    warning.remedy = text_of("first free space, then apply the plan trim of chronikctl recover");
    older_nodes_complete(&warning, &arena);
    assert_int_equal(warning.remedy_kind, REMEDY_STANDARD);
    warning.remedy_kind = REMEDY_UNSTATED;
    older_nodes_complete(&warning, &arena);
    assert_int_equal(warning.remedy_kind, REMEDY_SPECIFIC);
    assert_true(text_is(warning.commands, "chronikctl recover"));
    arena_release(&arena);
}

static void an_older_registrys_denial_is_understood(void **state)
{
    (void)state;
    struct registry_denial denial =
        older_nodes_denial(text_of("User a b is denied operation write on topic c d"));
    assert_true(text_is(denial.user, "a b") && text_is(denial.operation, "write"));
    assert_true(text_is(denial.type, "topic") && text_is(denial.name, "c d"));
    assert_null(older_nodes_denial(text_of("User")).operation.data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_stays_one_word_of_one_command),
        cmocka_unit_test(operands_keep_their_order_behind_the_flags),
        cmocka_unit_test(an_incomplete_command_is_not_offered),
        cmocka_unit_test(every_entry_of_the_tables_expands),
        cmocka_unit_test(a_text_counts_only_without_a_code),
        cmocka_unit_test(an_older_registrys_denial_is_understood),
    };
    return cmocka_run_group_tests_name("remedy", tests, NULL, NULL);
}
