/* Rows for people, and for programs. */
#include "../../support/test.h"

#include "tools/chronikctl/output/output.h"

static const struct column COLUMNS[] = {
    { "topic", "", COLUMN_KIND_TEXT, false },      { "size", "", COLUMN_KIND_BYTES, false },
    { "leader_id", "", COLUMN_KIND_NUMBER, true }, { "isr", "", COLUMN_KIND_IDS, false },
    { "heard", "", COLUMN_KIND_TIME, false },      { NULL, NULL, 0, false },
};

struct printed {
    struct output output;
    struct arena arena;
    struct buf out;
};

static void begin(struct printed *p, const struct column *columns, bool json)
{
    *p = (struct printed){ .output = { 0 } };
    arena_init(&p->arena, 0);
    output_init(&p->output, columns, json, &p->arena, &p->out);
}

static void expect(struct printed *p, const char *expected)
{
    output_flush(&p->output);
    buf_put_u8(&p->out, '\0');
    assert_string_equal((char *)p->out.data, expected);
    output_release(&p->output);
    buf_release(&p->out);
    arena_release(&p->arena);
}

static void put_some(struct output *output)
{
    static const int32_t ISR[] = { 3, 1 };
    output_text(output, text_of("b\303\274cher \"1\""));
    output_number(output, 1536);
    output_number(output, 7);
    output_ids(output, ISR, countof(ISR));
    output_number(output, 90000);
    output_text(output, TEXT_NULL);
    output_number(output, -1);
    output_number(output, -1);
    output_ids(output, NULL, 0);
    output_number(output, 0);
}

static void people_get_columns(void **state)
{
    (void)state;
    struct printed p;
    begin(&p, COLUMNS, false);
    put_some(&p.output);
    expect(&p, "TOPIC       SIZE  ISR  HEARD\n"
               "b\303\274cher \"1\"  1.5K  3,1   1.5m\n"
               "-              -  -      0ms\n");
}

static void programs_get_an_object_in_each_line(void **state)
{
    (void)state;
    struct printed p;
    begin(&p, COLUMNS, true);
    put_some(&p.output);
    output_failure(&p.output, "topic", text_of("x"), "INVALID_CONFIG", text_of("no"));
    expect(&p, "{\"topic\":\"b\303\274cher \\\"1\\\"\",\"size_bytes\":1536,\"leader_id\":7,"
               "\"isr\":[3,1],\"heard_ms\":90000}\n"
               "{\"topic\":null,\"size_bytes\":null,\"leader_id\":null,\"isr\":[],\"heard_ms\":0}\n"
               "{\"topic\":\"x\",\"error\":\"INVALID_CONFIG\",\"message\":\"no\"}\n");
}

static void control_characters_in_names_are_hidden(void **state)
{
    (void)state;
    static const struct column ONE[] = { { "id", "", COLUMN_KIND_TEXT, false },
                                         { NULL, NULL, 0, false } };
    struct printed p;
    begin(&p, ONE, false);
    output_text(&p.output, text_of("a\033[2Jb\nc\302\2332J"));
    expect(&p, "a?[2Jb?c??2J\n");
}

static void a_narrow_screen_is_enough(void **state)
{
    (void)state;
    static const struct column FINDINGS[] = { { "size", "", COLUMN_KIND_BYTES, false },
                                              { "what", "", COLUMN_KIND_TEXT, false },
                                              { NULL, NULL, 0, false } };
    struct printed p;
    begin(&p, FINDINGS, false);
    p.output.width = 25;
    output_number(&p.output, 12);
    output_text(&p.output, text_of("b\303\274cher go from here to there"));
    expect(&p, "SIZE  WHAT\n"
               "  12  b\303\274cher go from here\n"
               "      to there\n");
    begin(&p, COLUMNS, false);
    p.output.width = 25;
    put_some(&p.output);
    expect(&p, "TOPIC  b\303\274cher \"1\"\n"
               "SIZE   1.5K\n"
               "ISR    3,1\n"
               "HEARD  1.5m\n"
               "\n"
               "TOPIC  -\n"
               "SIZE   -\n"
               "ISR    -\n"
               "HEARD  0ms\n");
}

static void states_have_colours_on_a_terminal(void **state)
{
    (void)state;
    static const struct column NODES[] = { { "id", "", COLUMN_KIND_NUMBER, false },
                                           { "state", "", COLUMN_KIND_TEXT, false },
                                           { "rack", "", COLUMN_KIND_TEXT, false },
                                           { NULL, NULL, 0, false } };
    struct printed p;
    begin(&p, NODES, false);
    p.output.has_colour = true;
    output_number(&p.output, 1);
    output_text(&p.output, text_of("offline"));
    output_text(&p.output, text_of("ok"));
    output_number(&p.output, 2);
    output_text(&p.output, text_of("new"));
    output_text(&p.output, text_of("b"));
    expect(&p, "\033[1mID  STATE    RACK\033[0m\n"
               " 1  \033[31moffline\033[0m  ok\n"
               " 2  new      b\n");
}

static void another_table_may_follow(void **state)
{
    (void)state;
    static const struct column SETTINGS[] = { { "setting", "", COLUMN_KIND_TEXT, false },
                                              { "value", "", COLUMN_KIND_NUMBER, false },
                                              { NULL, NULL, 0, false } };
    struct printed p;
    begin(&p, SETTINGS, false);
    output_change(&p.output, COLUMNS); /* an empty one leaves no trace */
    put_some(&p.output);
    output_change(&p.output, SETTINGS);
    output_text(&p.output, text_of("a"));
    output_number(&p.output, 1);
    expect(&p, "TOPIC       SIZE  ISR  HEARD\n"
               "b\303\274cher \"1\"  1.5K  3,1   1.5m\n"
               "-              -  -      0ms\n"
               "\n"
               "SETTING  VALUE\n"
               "a            1\n");
}

static void put_topics(struct printed *p, const char *first)
{
    const char *const names[] = { first, "b", "c" };
    static const int64_t SIZES[] = { 1024, 3072, 2048 };
    for (int32_t i = 0; i < 3; i++) {
        output_text(&p->output, text_of(names[i]));
        output_number(&p->output, SIZES[i]);
        output_number(&p->output, i);
        output_ids(&p->output, (int32_t[]){ i, 7 }, 2);
        output_number(&p->output, 0);
    }
}

static void expect_query(struct args_flag first, struct args_flag second, const char *expected)
{
    struct args_flag given[] = { first, second };
    struct printed p;
    begin(&p, COLUMNS, false);
    p.output.json = p.output.yaml = first.key == FLAG_YAML; /* as ctl.c does for every command */
    if (output_configure(&p.output, &(struct args){ .flags = given, .n_flags = 2 }, &p.out)) {
        put_topics(&p, "a");
    }
    expect(&p, expected);
}

static void lists_are_sorted_and_filtered(void **state)
{
    const struct args_flag quiet = { FLAG_QUIET, "" };
    (void)state;
    expect_query(quiet, (struct args_flag){ FLAG_SORT, "size" }, "b\nc\na\n");
    expect_query(quiet, (struct args_flag){ FLAG_SORT, "size_bytes:asc" }, "a\nc\nb\n");
    expect_query(quiet, (struct args_flag){ FLAG_SORT, "-name" }, "c\nb\na\n");
    expect_query(quiet, (struct args_flag){ FLAG_LIMIT, "2" }, "a\nb\n");
    expect_query(quiet, (struct args_flag){ FLAG_FILTER, "size>=2K" }, "b\nc\n");
    expect_query(quiet, (struct args_flag){ FLAG_FILTER, "topic!=B*" }, "a\nc\n");
    expect_query(quiet, (struct args_flag){ FLAG_FILTER, "isr=1" }, "b\n");
    expect_query(quiet, (struct args_flag){ FLAG_FILTER, "c" }, "c\n");
    expect_query(quiet, (struct args_flag){ FLAG_SORT, "age" },
                 "there is no column 'age': topic, size, leader_id, isr, heard");
    expect_query(
        (struct args_flag){ FLAG_YAML, "" }, (struct args_flag){ FLAG_FILTER, "a" },
        "- topic: \"a\"\n  size_bytes: 1024\n  leader_id: 0\n  isr: [0,7]\n  heard_ms: 0\n");
}

static void a_long_name_does_not_upset_the_table(void **state)
{
    static const char NAME[] = "com.example.payments.settlement-events.v2";
    struct printed p;
    (void)state;
    begin(&p, COLUMNS, false);
    p.output.width = 36;
    p.output.may_abridge = true;
    put_topics(&p, NAME);
    expect(&p, "TOPIC                      SIZE  ISR\n"
               "com.example.…nt-events.v2    1K  0,7\n"
               "b                            3K  1,7\n"
               "c                            2K  2,7\n");
    begin(&p, COLUMNS, false);
    p.output.width = 36;
    put_topics(&p, NAME);
    expect(&p, "TOPIC               SIZE  ISR  HEARD\n"
               "com.example.payments.settlement-events.v2\n"
               "                      1K  0,7    0ms\n"
               "b                     3K  1,7    0ms\n"
               "c                     2K  2,7    0ms\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(people_get_columns),
        cmocka_unit_test(programs_get_an_object_in_each_line),
        cmocka_unit_test(control_characters_in_names_are_hidden),
        cmocka_unit_test(a_narrow_screen_is_enough),
        cmocka_unit_test(states_have_colours_on_a_terminal),
        cmocka_unit_test(another_table_may_follow),
        cmocka_unit_test(lists_are_sorted_and_filtered),
        cmocka_unit_test(a_long_name_does_not_upset_the_table),
    };
    return cmocka_run_group_tests_name("rows", tests, NULL, NULL);
}
