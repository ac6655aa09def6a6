/* Plans of offsets, as tools and spreadsheets write them. */
#include "../../support/test.h"

#include "tools/admin/seek.h"
#include "tools/chronikctl/cli/position.h"

static struct metadata_response_topic four = { .n_partitions = 4 };
static struct topic items[] = {
    { .name = "a.long.name", .metadata = &four },
    { .name = "t", .metadata = &four },
};
static const struct topics topics = { .items = items, .n = 2 };

static const char *read_line(const char *line, struct seek_line *ret_line, struct arena *arena)
{
    return seek_read_line(text_of(line), &topics, text_of("g,1 \"x\""), arena, ret_line);
}

static void lines_are_read_as_they_are_written(void **state)
{
    (void)state;
    static const char *const SAME[] = {
        "t,3,70",
        " t , 3 , 70 \r",
        "\"t\",3,70",
        "t;3;70",
        "t\t3\t70",
        "\"g,1 \"\"x\"\"\",t,3,70",
        "\"g,1 \"\"x\"\"\" , \"t\" , \"3\" , \"70\"",
    };
    static const char *const NOTHING[] = { "", "  \r", "other,t,3,70", "\"other\",gone,3,70" };
    struct seek_line line;
    struct arena arena;
    arena_init(&arena, 0);
    for (unsigned i = 0; i < countof(SAME); i++) {
        assert_null(read_line(SAME[i], &line, &arena));
        assert_ptr_equal(line.topic, &items[1]);
        assert_int_equal(line.partition, 3);
        assert_int_equal(line.to.n, 70);
    }
    for (unsigned i = 0; i < countof(NOTHING); i++) {
        assert_null(read_line(NOTHING[i], &line, &arena));
        assert_null(line.topic);
    }
    arena_release(&arena);
}

static void an_invalid_line_is_explained(void **state)
{
    (void)state;
    static const char *const WRONG[] = { "t", "t,3", "t,x,70", "t,3,", "g,t,3,70,1", "\"t,3,70" };
    static const char *const MISSING[] = { "t,4,70", "t,-1,70", "gone,0,70" };
    struct seek_line line;
    struct arena arena;
    arena_init(&arena, 0);
    for (unsigned i = 0; i < countof(WRONG); i++) {
        assert_string_equal(read_line(WRONG[i], &line, &arena),
                            "it has to be TOPIC,PARTITION,OFFSET");
    }
    for (unsigned i = 0; i < countof(MISSING); i++) {
        assert_string_equal(read_line(MISSING[i], &line, &arena), "there is no such partition");
    }
    arena_release(&arena);
}

static void ten_digits_are_milliseconds_where_records_are_deleted_or_skipped(void **state)
{
    static const struct {
        const char *text;
        int64_t ms;
    } CASES[] = { { "@1797760800", 1797760800 },
                  { "@1797760800000", 1797760800000 },
                  { "@1797760800000000000", 1797760800000 } };
    struct seek_target to;
    (void)state;
    for (size_t i = 0; i < countof(CASES); i++) {
        assert_true(seek_read_target(text_of(CASES[i].text), 0, &to));
        assert_int_equal(to.kind, SEEK_TIME);
        assert_int_equal(to.n, CASES[i].ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_read_as_they_are_written),
        cmocka_unit_test(an_invalid_line_is_explained),
        cmocka_unit_test(ten_digits_are_milliseconds_where_records_are_deleted_or_skipped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
