/* What follows from a topology: partitions of internal topics, tasks, and what is wrong with it. */
#include "../../support/test.h"

#include "coord/groups/streams/task_report.h"
#include "streams_topology.h"

#include <chronik/wire/codec.h>

/* A topic whose name ends with a digit exists, with that many partitions. */
static const char *outcome(const char *written, struct arena *arena)
{
    struct text said = TEXT_NULL;
    struct topology *topology =
        topology_parse(topology_encode(write_topology(written, arena), arena), arena, &said);
    for (size_t i = 0; topology != NULL && i < topology->n_topics; i++) {
        struct text name = topology->topics[i].name;
        char last = name.data[name.len - 1];
        topology->topics[i].n_partitions = last >= '1' && last <= '9' ? last - '0' : 0;
    }
    if (topology != NULL) {
        topology_configure(topology);
        said = text_of(topology->detail);
    }
    if (topology && (topology->is_ready || topology->status == STREAMS_MISSING_INTERNAL_TOPICS)) {
        said = arena_printf(arena, "%zu tasks", topology->n_tasks);
        for (size_t i = 0; i < topology->n_topics; i++) {
            const struct topology_topic *topic = &topology->topics[i];
            if (topology_topic_is_missing(topic)) {
                said = arena_printf(arena, "%.*s %.*s=%d", TEXT_ARG(said), TEXT_ARG(topic->name),
                                    topic->n_wanted);
            }
        }
    }
    return arena_printf(arena, "%.*s%c", TEXT_ARG(said), '\0').data;
}

static void each_topology_has_its_outcome(void **state)
{
    static const char *const CASES[][2] = {
        { "<in4 >r; (r $c", "8 tasks c=4 r=4" },
        { "<in4 >r4; (r4 $c4", "8 tasks" },
        { "<a2 <b5 $c", "5 tasks c=5" },
        { "<in4 >r; (r:7 $c", "11 tasks c=7 r=7" },
        { "(q $c; (r >q; <in3 >r", "9 tasks c=3 q=3 r=3" },
        { "<a2 >r; <b6 (r = $c", "8 tasks c=6 r=6" },
        { "<a2 >q; <b3 >r; (q (r =", "8 tasks q=3 r=3" },
        { "<a2 >q; <b3 >r; (q:5 (r =", "10 tasks q=5 r=5" },
        { "<a2 (r >r", "2 tasks r=2" },
        { "<d <c <b <a <e2", "Source topics a, b, c and 1 additional topics are missing." },
        { "<a2 <b3 =",
          "Following topics do not have the same number of partitions: [{a2=2, b3=3}]" },
        { "<a2 >r; <b6 (r:4 =", "Number of partitions [4] of repartition topic [r] doesn't match "
                                "number of partitions [6] "
                                "of the source topic." },
        { "<in4 $c3", "Existing topic c3 has different number of partitions: expected 4, found 3" },
        { "<in4 >r; (r:60000",
          "The topology reads 60004 partitions, more than 50000: split it up." },
        { "<in4 $c:4",
          "Changelog topic c must have an undefined partition count, but it is set to 4." },
        { "<a? <b! <ok", "Topic names a?,b! are not valid topic names." },
        { "<in4 >r; (r:-1", "Topic r has a negative partition count, or more than 100 configs." },
        { "(q >r; (r >q", "Failed to compute number of partitions for all repartition topics. "
                          "There may be loops in "
                          "the topology that cannot be resolved." },
        { "<in4; (r", "Failed to compute number of partitions for all repartition topics, because "
                      "a repartition "
                      "source topic is never used as a sink topic." },
    };
    struct arena arena = { 0 };
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        assert_string_equal(outcome(CASES[i][0], &arena), CASES[i][1]);
    }
    arena_release(&arena);
}

static void the_order_of_subtopologies_makes_no_other_topology(void **state)
{
    struct arena arena = { 0 };
    struct text message;
    struct streams_group_heartbeat_request_topology *in = write_topology("<a >r; (r $c", &arena);
    const struct topology *first = topology_parse(topology_encode(in, &arena), &arena, &message);
    (void)state;
    in->subtopologies[2] = in->subtopologies[0];
    in->subtopologies++;
    assert_true(
        topology_equal(first, topology_parse(topology_encode(in, &arena), &arena, &message)));
    in->subtopologies[0].state_changelog_topics->replication_factor = 3;
    assert_false(
        topology_equal(first, topology_parse(topology_encode(in, &arena), &arena, &message)));
    in->subtopologies[0].subtopology_id = text_of("0");
    assert_null(topology_parse(topology_encode(in, &arena), &arena, &message));
    arena_release(&arena);
}

/* Bytes of a valid topology are changed at random, as a client might send them. */
static void whatever_is_parsed_can_be_configured(void **state)
{
    struct arena arena = { 0 };
    struct prng prng;
    unsigned n_parsed = 0;
    (void)state;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 20000; i += test_share()) {
        struct text message;
        struct bytes value =
            topology_encode(write_topology("<a <b >q =; <b >r; (q:2 (r <a = $c", &arena), &arena);
        for (int k = 0; k < 2; k++) {
            ((uint8_t *)value.data)[prng_below(&prng, value.len)] =
                (uint8_t) "\0\1\2\377abqrc"[prng_below(&prng, 9)];
        }
        struct topology *topology = topology_parse(value, &arena, &message);
        for (size_t k = 0; topology != NULL && k < topology->n_topics; k++) {
            topology->topics[k].n_partitions = (int32_t)prng_below(&prng, 3);
        }
        if (topology != NULL) {
            n_parsed++;
            topology_configure(topology);
            assert_true(topology->is_ready == (topology->detail[0] == '\0'));
        }
        arena_reset(&arena);
    }
    assert_true(n_parsed > 0);
    arena_release(&arena);
}

static void reported_tasks_get_the_numbers_of_the_topology(void **state)
{
    int32_t partitions[] = { 3, 1 };
    struct streams_group_heartbeat_request_task_set active[] = {
        { text_of("2"), partitions, 2 },
        { text_of("-"), partitions, 1 },
    };
    struct streams_group_heartbeat_request_task_set standby = { text_of("1"), partitions, 1 };
    struct streams_group_heartbeat_request_task_offset offsets[] = { { text_of("old"), 0, 5 },
                                                                     { text_of("2"), 1, 6 },
                                                                     { text_of("+"), 0, 7 },
                                                                     { text_of("1"), 3, 8 } };
    struct streams_group_heartbeat_request in = streams_group_heartbeat_request_default;
    struct arena arena = { 0 };
    struct text fault;
    (void)state;
    in.active_tasks = active;
    in.n_active_tasks = countof(active);
    in.standby_tasks = &standby;
    in.n_standby_tasks = 1;
    in.task_offsets = offsets;
    in.n_task_offsets = countof(offsets);
    struct bytes value = topology_encode(write_topology("<a; <b; <c", &arena), &arena);
    struct task_report *report = task_report_parse(&in, &arena);
    task_report_resolve(report, topology_parse(value, &arena, &fault));

    struct task owned[] = { { 1, TASK_STANDBY, 3, 0 },
                            { 2, TASK_ACTIVE, 1, 0 },
                            { 2, TASK_ACTIVE, 3, 0 } };
    assert_true(tasks_equal(&report->owned, &(struct tasks){ owned, countof(owned) }));
    assert_true(text_is(report->unknown_id, "-"));
    assert_int_equal(report->offsets.n, 2);
    assert_int_equal(task_offsets_get(&report->offsets, &owned[0]), 8);
    assert_int_equal(task_offsets_get(&report->offsets, &owned[1]), 6);

    in.n_task_offsets = TASK_REPORT_IDS_MAX;
    in.task_offsets = arena_zalloc_array(&arena, TASK_REPORT_IDS_MAX, sizeof *offsets);
    for (int32_t i = 0; i < in.n_task_offsets; i++) {
        in.task_offsets[i].subtopology_id = arena_printf(&arena, "%d", i);
    }
    assert_null(task_report_parse(&in, &arena)); /* with "-", one too many */
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_topology_has_its_outcome),
        cmocka_unit_test(the_order_of_subtopologies_makes_no_other_topology),
        cmocka_unit_test(whatever_is_parsed_can_be_configured),
        cmocka_unit_test(reported_tasks_get_the_numbers_of_the_topology),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
