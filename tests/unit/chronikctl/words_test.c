/* The words of other tools: what they resolve to, and what is only suggested. */
#include "../../support/test.h"

#include "tools/chronikctl/cli/args.h"
#include "tools/kafka/tool.h"

#include <chronik/io/file.h>

enum { WORDS_MAX = 24, FOREIGN_COMMANDS = 253 };

/* Parses a line that may have single quotes. The result is the line in chronikctl's own words, with
 * its flags in the table's order; or "! " and the message, or the script that is run instead. */
static char *resolve(struct text line)
{
    char *argv[WORDS_MAX];
    size_t argc = 0;
    struct arena arena;
    struct args args;
    struct buf out = { 0 };
    arena_init(&arena, 0);
    for (line = text_trim(line); line.len > 0; line = text_trim(line)) {
        bool is_quoted = line.data[0] == '\'';
        line = text_part(line.data + is_quoted, line.len - is_quoted);
        struct text word = text_cut(&line, is_quoted ? '\'' : ' ');
        assert_true(argc < WORDS_MAX);
        argv[argc] = arena_zalloc(&arena, word.len + 1);
        memcpy(argv[argc++], word.data, word.len);
    }
    buf_printf(&out, "! ");
    if (args_parse(&args, &kafka_scripts, argc, argv, &arena, &out) && args.command != NULL) {
        struct args sorted = args;
        sorted.flags = arena_zalloc_array(&arena, args.n_flags + 1, sizeof *args.flags);
        sorted.n_flags = 0;
        for (enum flag_key key = 0; key < FLAG_COUNT; key++) {
            for (size_t i = 0; i < args.n_flags; i++) {
                sorted.flags[sorted.n_flags] = args.flags[i];
                sorted.n_flags += args.flags[i].key == key;
            }
        }
        buf_clear(&out);
        args_put_line(&sorted, &out);
    } else if (args.script != NULL) {
        buf_clear(&out);
        buf_printf(&out, "! runs kafka-%s", args.script);
    }
    char *result = text_dup(text_part((char *)out.data, out.len));
    buf_release(&out);
    arena_release(&arena);
    return result;
}

/* Returns true if the line does what `meant` does, or gets the advice behind a "!". */
static bool is_understood(struct text typed, struct text meant)
{
    bool is_advice = text_starts_with(meant, "! ");
    char *got = resolve(typed), *expected = is_advice ? text_dup(meant) : resolve(meant);
    bool is = is_advice ? got[0] == '!' && strstr(got, expected + 2) != NULL
                        : got[0] != '!' && strcmp(got, expected) == 0;
    if (!is) {
        print_error("%.*s\n  gives %s\n  not   %s\n", TEXT_ARG(typed), got, expected);
    }
    free(got);
    free(expected);
    return is;
}

static void commands_of_other_tools_do_what_is_meant(void **state)
{
    struct buf file = { 0 };
    unsigned n = 0, n_understood = 0, n_advised = 0;
    (void)state;
    assert_int_equal(file_load(FOREIGN_COMMANDS_FILE, MIB(1), &file), 0);
    for (struct text rest = text_part((char *)file.data, file.len); rest.len > 0;) {
        struct text meant = text_cut(&rest, '\n');
        if (meant.len > 0 && meant.data[0] != '#') {
            struct text typed = text_cut(&meant, '|');
            n_understood += is_understood(typed, text_trim(meant));
            n_advised += text_starts_with(meant, " !");
            n++;
        }
    }
    buf_release(&file);
    assert_int_equal(n, FOREIGN_COMMANDS);
    assert_int_equal(n_understood, n);
    assert_in_range(n_advised, 0, n / 10);
}

static void expect_same(const char *const (*lines)[2], size_t n)
{
    for (size_t i = 0; i < n; i++) {
        assert_true(is_understood(text_of(lines[i][0]), text_of(lines[i][1])));
    }
}

static void rules_cover_words_without_a_row(void **state)
{
    static const char *const LINES[][2] = {
        { "topics", "topic list" },
        { "brokers --json", "node list --json" },
        { "list-topics", "topic list" },
        { "Show Topics", "topic list" },
        { "show topic a", "topic describe a" },
        { "rm topics a b -y", "topic delete a b --yes" },
        { "new topic a partitions=3 retention=1d", "topic create a -p 3 -s retention=1d" },
        { "drain node 3", "drain 3" },
        { "seek a --to -1h", "group seek a --to -1h" },
        { "group reset a --to-latest", "group seek a --to latest" },
        { "topic list -qi", "topic list --quiet --internal" },
        { "status --wait=false", "status" },
        { "topic alter -r a.* retention=1d", "topic alter a.* --regex -s retention=1d" },
        { "topic alter a.* retention=1d -r", "topic alter a.* -s retention=1d --regex" },
        { "topic alter a partitions=6", "topic grow a --partitions 6" },
        { "topic alter-config a --set replication.factor=3", "topic alter a --replicas 3" },
        { "topic set a retention.ms 1000", "topic alter a -s retention.ms=1000" },
        { "config set retention.ms=1d --topic a", "topic alter a -s retention.ms=1d" },
        { "partition describe a", "topic describe a" },
        { "head a -n 3", "consume a --until end --number 3" },
        { "dlq replay a", "queue replay a" },
        { "token create --max-life-time-period 5000", "token create --lifetime 5000ms" },
        { "topic alter a --add-config cleanup.policy=[compact,delete],x=1",
          "topic alter a -s cleanup.policy=compact,delete -s x=1" },
    };
    (void)state;
    expect_same(LINES, countof(LINES));
}

static void values_of_other_tools_are_translated(void **state)
{
    static const char *const LINES[][2] = {
        { "logs a --since 2026-01-02T10:00:00Z", "consume a --until end -o 2026-01-02T10:00:00Z" },
        { "logs a --since 1797760800", "consume a --until end -o @1797760800" },
        { "logs a --since 20m --until 5m", "consume a --until -5m -o -20m" },
        { "logs a --tail all", "consume a --until end -o earliest" },
        { "topic consume a -n 0 -f json -b range", "consume a --json" },
        { "topic create a -p -1 -r -1 --retention 1d", "topic create a retention=1d" },
        { "get topics -o jsonpath={.items[*].spec.size}",
          "topic list --columns size --no-headers" },
        { "topics --list --topic a.*", "topic list a.* --regex" },
        { "group list -s stable,empty", "group list --filter state=stable|empty" },
        { "group ls -s stable", "group list --filter state=stable" },
        { "groups --list --share", "group list --filter type=share" },
        { "cluster info -t", "topic list" },
        { "acl user create a", "user create a" },
        { "redpanda admin partitions list 1", "partition list --all --filter replicas=1" },
        { "leader-election --topic a --partition 0", "partition elect a-0" },
        { "logdirs describe -b 1", "! topic describe '*' --filter replicas=1" },
    };
    (void)state;
    expect_same(LINES, countof(LINES));
}

static void a_synonym_deletes_no_more_than_was_meant(void **state)
{
    static const char *const LINES[][2] = {
        { "topic remove config a retention.ms -y", "! 'config' may be a name" },
        { "rm topic users a -y", "topic delete users a --yes" },
        { "topic delete config a -y", "topic delete config a --yes" },
        { "group remove member a b -y", "! 'member' may be a name" },
        { "topic rm -f json a.json", "topic delete json a.json --yes" },
        { "acl rm user a read topic b -y", "acl delete user a read topic b --yes" },
        { "acl delete --allow-principal a -f", "acl delete --permission allow --user a" },
        { "delete topic a -f a.yaml", "! chronikctl apply -f" },
        { "delete topics --all -l x=y", "! changes need names" },
        { "topics --delete --topic a.*", "topic delete a.*" },
    };
    (void)state;
    expect_same(LINES, countof(LINES));
}

static void only_harmless_lines_go_to_kafkas_scripts(void **state)
{
    static const char *const LINES[][2] = {
        { "topics --describe --topics-with-overrides", "! runs kafka-topics" },
        { "get-offsets --topic a --time -2", "! runs kafka-get-offsets" },
        { "log-dirs --describe --broker-list 1,2", "! runs kafka-log-dirs" },
        { "broker-api-versions", "! runs kafka-broker-api-versions" },
        { "get-offsets --time -2 --profile other", "! unknown flag --time" },
        { "delete-records --offset-json-file a", "! chronikctl kafka-delete-records.sh --boot" },
        { "consumer-groups --reset-offsets --all-groups --to-latest --execute",
          "! chronikctl kafka-consumer-groups.sh --boot" },
    };
    (void)state;
    expect_same(LINES, countof(LINES));
}

static void lines_of_earlier_releases_keep_their_meaning(void **state)
{
    static const char *const LINES[][2] = {
        { "cluster nodes", "node list" },
        { "rest 2 --wait", "cordon 2 --wait" },
        { "wake 2 3", "uncordon 2 3" },
        { "remove 3 -y", "node delete 3 --yes" },
        { "user add config", "user create config" },
        { "profile show config", "profile describe config" },
        { "config set a=b", "config alter a=b" },
        { "quota remove --user a consume", "quota delete consume --user a" },
    };
    (void)state;
    expect_same(LINES, countof(LINES));
    char *got = resolve(text_of("consume topic"));
    assert_string_equal(got, "chronikctl consume topic");
    free(got);
}

static void a_guess_is_printed_and_never_run(void **state)
{
    static const char *const LINES[][2] = {
        { "topc list --sort size", "did you mean this?\n  chronikctl topic list --sort size" },
        { "topic dlete a -y", "did you mean this?\n  chronikctl topic delete a --yes" },
        { "create topc a -p 3", "did you mean this?\n  chronikctl topic create a --partitions 3" },
        { "stauts", "did you mean this?\n  chronikctl status" },
        { "topic create a --partitons 3", "this?\n  chronikctl topic create a --partitions 3" },
        { "delete a", "these?\n  chronikctl topic delete a\n  chronikctl group delete a" },
        { "reset 2", "these?\n  chronikctl voter reset 2\n  chronikctl group seek 2" },
        { "topic orders", "these exist:\n  chronikctl topic create TOPIC" },
        { "topic alter a --delete", "--delete needs a value" },
        { "topic delete a --dry-run=maybe", "takes no value" },
        { "upgrade --dry-run --yes", "unknown flag --dry-run" },
        { "restart 2", "systemctl restart chronikd" },
    };
    (void)state;
    for (size_t i = 0; i < countof(LINES); i++) {
        char *got = resolve(text_of(LINES[i][0]));
        if (got[0] != '!' || strstr(got, LINES[i][1]) == NULL) {
            fail_msg("%s: %s", LINES[i][0], got);
        }
        free(got);
    }
}

/* A misspelt flag in aliases.def would otherwise go unnoticed. */
static void every_alias_names_flags_that_exist(void **state)
{
    static const char *const LINES[] = {
#define ALIAS(words, line)                 (line),
#define FLAG_ALIAS(scope, spellings, line) (line),
#include "tools/chronikctl/cli/commands.def"
    };
    (void)state;
    for (size_t i = 0; i < countof(LINES); i++) {
        for (struct text rest = text_of(LINES[i]); strchr(LINES[i], '!') == NULL && rest.len > 0;) {
            struct text word = text_cut(&rest, ' ');
            if (text_starts_with(word, "--")) {
                assert_int_not_equal(flag_find(text_part(word.data + 2, word.len - 2)), FLAG_NONE);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_of_other_tools_do_what_is_meant),
        cmocka_unit_test(rules_cover_words_without_a_row),
        cmocka_unit_test(values_of_other_tools_are_translated),
        cmocka_unit_test(a_synonym_deletes_no_more_than_was_meant),
        cmocka_unit_test(only_harmless_lines_go_to_kafkas_scripts),
        cmocka_unit_test(lines_of_earlier_releases_keep_their_meaning),
        cmocka_unit_test(a_guess_is_printed_and_never_run),
        cmocka_unit_test(every_alias_names_flags_that_exist),
    };
    return cmocka_run_group_tests_name("words", tests, NULL, NULL);
}
