/* Command lines, and the table behind them. */
#include "../../support/test.h"

#include "tools/chronikctl/cli/args.h"
#include "tools/shell/units.h"
#include "tools/kafka/tool.h"

#include <chronik/meta/features.h>

enum { ARGS_MAX = 12 };

struct line {
    struct args args;
    struct arena arena;
    struct buf why;
    char *text, *argv[ARGS_MAX];
    size_t n;
    bool ok;
};

/* Reads a line whose arguments are separated by single spaces. */
static struct line *read_line(const char *text)
{
    struct line *line = mem_zalloc(sizeof *line);
    char *rest = line->text = mem_strdup(text);
    arena_init(&line->arena, 0);
    while (rest != NULL && *rest != '\0') {
        assert_true(line->n < ARGS_MAX);
        line->argv[line->n++] = rest;
        rest = strchr(rest, ' ');
        if (rest != NULL) {
            *rest++ = '\0';
        }
    }
    line->ok =
        args_parse(&line->args, &kafka_scripts, line->n, line->argv, &line->arena, &line->why);
    buf_put_u8(&line->why, '\0');
    return line;
}

static void free_line(struct line *line)
{
    arena_release(&line->arena);
    buf_release(&line->why);
    free(line->text);
    free(line);
}

static void flags_may_stand_anywhere(void **state)
{
    (void)state;
    static const char *const LINES[] = {
        "topic create orders payments -p 12 --setting a=b=c",
        "topic create -p12 --setting=a=b=c orders payments",
        "--partitions=12 -s a=b=c topic create orders payments",
        "-p 3 topic -sa=b=c create -p 12 -- orders payments",
    };
    for (unsigned i = 0; i < countof(LINES); i++) {
        struct line *line = read_line(LINES[i]);
        assert_true(line->ok);
        assert_string_equal(line->args.command->verb, "create");
        assert_int_equal(line->args.n_names, 2);
        assert_string_equal(line->args.names[1], "payments");
        assert_int_equal(args_number(&line->args, FLAG_PARTITIONS, -1), 12);
        assert_string_equal(args_value(&line->args, FLAG_SETTING), "a=b=c");
        assert_false(args_has(&line->args, FLAG_JSON));
        free_line(line);
    }
}

static void invalid_lines_are_explained(void **state)
{
    (void)state;
    static const char *const LINES[][2] = {
        { "topic list --colour", "unknown flag --colour" },
        { "topic list -x", "unknown flag -x" },
        { "topic list --json=yes", "--json takes no value" },
        { "topic create a -p", "--partitions needs a value: N" },
        { "topic create a -p many", "not a number" },
        { "topic create a -p -2", "not a number" },
        { "topic create a -s retention", "not NAME=VALUE" },
        { "status --timeout 10", "not a time" },
        { "topic create", "TOPIC is missing\nusage: chronikctl topic create TOPIC... [flags]" },
        { "topic list --unclean", "--unclean does not belong here" },
        { "status now", "unexpected 'now'" },
        { "drain two", "'two' is not a node id" },
        { "quux", "unknown command 'quux'" },
    };
    for (unsigned i = 0; i < countof(LINES); i++) {
        struct line *line = read_line(LINES[i][0]);
        assert_false(line->ok);
        if (strstr((char *)line->why.data, LINES[i][1]) == NULL) {
            fail_msg("%s: %s", LINES[i][0], (char *)line->why.data);
        }
        free_line(line);
    }
}

static void the_table_is_in_order(void **state)
{
    (void)state;
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        assert_true((flags[i].argument == NULL) == (flags[i].kind == FLAG_KIND_SWITCH));
        for (unsigned k = 0; k < i; k++) {
            assert_string_not_equal(flags[i].name, flags[k].name);
            assert_true(flags[i].letter == '\0' || flags[i].letter != flags[k].letter);
        }
    }
    for (size_t i = 0; i < n_commands; i++) {
        const struct command *c = &commands[i];
        assert_ptr_equal(command_find(c->noun, c->verb), c);
        assert_non_null(c->examples[0]);
        for (const char *const *example = c->examples; *example != NULL; example++) {
            assert_int_equal(strncmp(*example, "chronikctl ", 11), 0);
        }
    }
}

static void every_level_says_what_it_adds(void **state)
{
    (void)state;
    for (int16_t level = 1; level <= LEVEL_MAX; level++) {
        const char *adds = meta_level_adds(level);
        assert_true(adds != NULL && adds[0] != '\0');
    }
    assert_null(meta_level_adds(LEVEL_MAX + 1));
}

/* ---- values -----------------------------------------------------------------------------------*/

static void expect_setting(const char *name, const char *value, const char *expected)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct text got = setting_value(text_of(name), text_of(value), &arena);
    assert_true(text_is(got, expected));
    arena_release(&arena);
}

static void values_may_have_units(void **state)
{
    (void)state;
    expect_setting("retention.ms", "7d", "604800000");
    expect_setting("retention.ms", "1.5h", "5400000");
    expect_setting("retention.ms", "250ms", "250");
    expect_setting("retention.ms", "-1", "-1");
    expect_setting("retention.ms", "1h30m", "5400000");
    expect_setting("retention.ms", "P1DT1M", "86460000");
    expect_setting("retention.ms", "P1M", "P1M");
    expect_setting("retention.ms", "7 d", "604800000");
    expect_setting("segment.bytes", "512M", "536870912");
    expect_setting("segment.bytes", "1GiB", "1073741824");
    expect_setting("segment.bytes", "1.5K", "1536");
    expect_setting("segment.bytes", "9999999P", "9999999P");
    expect_setting("segment.bytes", "7d", "7d");
    expect_setting("compression.type", "1G", "1G");
}

static void the_unit_selects_the_setting(void **state)
{
    (void)state;
    static const char *const NAMES[][3] = {
        { "retention", "7d", "retention.ms" },   { "retention", "10G", "retention.bytes" },
        { "retention", "7", "retention" },       { "retention.ms", "7d", "retention.ms" },
        { "segment", "512M", "segment.bytes" },  { "colour", "7d", "colour" },
        { "retention", "soon", "retention.ms" },
    };
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < countof(NAMES); i++) {
        struct text name = setting_name(text_of(NAMES[i][0]), text_of(NAMES[i][1]), &arena);
        assert_true(text_is(name, NAMES[i][2]));
    }
    arena_release(&arena);
}

static void expect_shown(void (*put)(int64_t n, struct buf *out), int64_t n, const char *expected)
{
    struct buf out = { 0 };
    put(n, &out);
    assert_true(text_is(text_part((char *)out.data, out.len), expected));
    buf_release(&out);
}

static void values_are_shown_short(void **state)
{
    (void)state;
    expect_shown(units_put_time, 0, "0ms");
    expect_shown(units_put_time, 999, "999ms");
    expect_shown(units_put_time, 1500, "1.5s");
    expect_shown(units_put_time, 59999, "59s");
    expect_shown(units_put_time, 30LL * 86400000, "30d");
    expect_shown(units_put_bytes, 1023, "1023");
    expect_shown(units_put_bytes, 1024, "1K");
    expect_shown(units_put_bytes, 1600, "1.5K");
    expect_shown(units_put_bytes, 5LL << 40, "5T");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_may_stand_anywhere), cmocka_unit_test(invalid_lines_are_explained),
        cmocka_unit_test(the_table_is_in_order),    cmocka_unit_test(every_level_says_what_it_adds),
        cmocka_unit_test(values_may_have_units),    cmocka_unit_test(the_unit_selects_the_setting),
        cmocka_unit_test(values_are_shown_short),
    };
    return cmocka_run_group_tests_name("line", tests, NULL, NULL);
}
