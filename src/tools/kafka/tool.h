/* Kafka's command-line tools. Called as kafka-topics.sh or kafka-topics, chronikctl takes the
 * arguments of that tool, prints what it prints, on the same streams, and ends with the same code:
 * scripts, health checks and compose files count on all of it, oddities included.
 *
 * Each tool is a struct kafka_tool in a file of its own, and tool.c lists them. The parser, --help
 * and the manual read the table of its options. A new tool:
 *
 *     static void kafka_things_run(struct kafka *k)
 *     {
 *         if (kafka_needs(k, "thing") && kafka_connect(k)) {
 *             … admin_request(&k->admin, …) … buf_printf(&k->shell.out, …)
 *         }
 *     }
 *     const struct kafka_tool kafka_things = { .name = "things", … };
 *
 * Source of what they print: org.apache.kafka.tools of Apache Kafka 4.4. */
#ifndef CHRONIK_TOOLS_KAFKA_TOOL_H
#define CHRONIK_TOOLS_KAFKA_TOOL_H

#include "tools/shell/front_ends.h"

enum kafka_option_kind {
    KAFKA_SWITCH, /* takes no value */
    KAFKA_TEXT,
    KAFKA_TEXTS, /* may be given again and again */
    KAFKA_NUMBER,
    KAFKA_MAYBE, /* the value may be left out */
};

struct kafka_option {
    const char *name;     /* without its dashes; NULL: the end of a table */
    const char *argument; /* the value's name in --help; NULL: a switch */
    uint8_t kind;         /* enum kafka_option_kind */
    char letter;          /* '\0': none */
    const char *text;
};

/* For the table of a tool that also takes addresses of controllers. Every node serves a
 * controller's requests, so this is another name for --bootstrap-server. */
#define KAFKA_CONTROLLERS(letter)                                                                  \
    {                                                                                              \
        "bootstrap-controller", "HOST:PORT,...", KAFKA_TEXT, letter,                               \
            "The same as --bootstrap-server: any node answers."                                    \
    }

struct kafka;

struct kafka_tool {
    const char *name;                   /* "topics" */
    const char *text;                   /* one sentence for --help */
    const struct kafka_option *options; /* beside those that all tools take */
    void (*run)(struct kafka *k);

    /* Prints why the command failed; NULL: the sentence alone, on standard error. */
    void (*on_failure)(struct kafka *k, const char *why);
    bool fails_with_0;    /* the tool ends with 0 even then */
    bool has_own_timeout; /* its --timeout is not the time limit of a request */
};

struct kafka {
    struct shell shell;
    struct admin admin;
    struct json_t *json; /* the file of an option; NULL: none was read */
    const struct kafka_tool *tool;
    struct kafka_given {
        const struct kafka_option *option;
        const char *value; /* NULL: a switch, or left out */
    } * given;             /* in their order */
    size_t n_given;
    const char **words; /* all that are no options */
    size_t n_words;
    size_t argc; /* the line as it was typed */
    char *const *argv;
    bool has_profile; /* --bootstrap-server may be left out */
    int code;         /* the program ends with it */
};

/* "topics.sh" of "/usr/bin/kafka-topics.sh"; NULL: that is not the name of such a tool. */
const char *kafka_script(const char *path);

/* Runs the tool of that name with those arguments; returns the exit code. */
int kafka_run(const struct platform *platform, const char *script, size_t argc, char *const *argv);

/* The tools, for the other front ends. */
extern const struct scripts kafka_scripts;

/* ---- what was typed ---------------------------------------------------------------------------*/

bool kafka_has(const struct kafka *k, const char *option);

/* The value; NULL: it was not given. */
const char *kafka_value(const struct kafka *k, const char *option);
int64_t kafka_number(const struct kafka *k, const char *option, int64_t without);

/* Each value in turn, `*at` beginning at 0; NULL: no more. */
const char *kafka_next(const struct kafka *k, const char *option, size_t *at);

/* Returns the row of the one action that was given, or -1 for none or several. Each of the `n`
 * rows, of `size` bytes, begins with the name of its option. */
int kafka_action(const struct kafka *k, const void *output, size_t n, size_t size);
#define KAFKA_ACTION(k, table) kafka_action(k, table, countof(table), sizeof *(table))

/* Returns false if the option is missing (reported). */
bool kafka_needs(struct kafka *k, const char *option);

/* Returns false, after reporting it, if the option is combined with one of `others` ("list
 * describe"). */
bool kafka_excludes(struct kafka *k, const char *option, const char *others);

/* ---- the cluster ------------------------------------------------------------------------------*/

/* Makes the client, of --bootstrap-server and --command-config. Returns false if the reason was
 * printed. */
bool kafka_connect(struct kafka *k);

/* Connects to these brokers; `config` NULL: the file of --command-config. */
bool kafka_connect_to(struct kafka *k, const char *brokers, const char *config);

/* ---- messages ---------------------------------------------------------------------------------*/

/* Prints a line on standard error, after the output so far. */
void kafka_error_line(struct kafka *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The command line is wrong: a sentence, the options, and code 1. */
void kafka_usage_error(struct kafka *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Reports a wrong command line without listing the options. */
void kafka_wrong(struct kafka *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Reports a failure in the tool's own format. */
void kafka_failed(struct kafka *k, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Reports a refusal of the cluster, with the broker's message if there is one. */
void kafka_refused(struct kafka *k, int16_t error, struct text message);

/* Reports an error as Java prints it: see kafka_exception(). */
void kafka_threw(struct kafka *k, int16_t error, struct text message);

/* Prints a table as the newer tools do: each column as wide as its widest cell, followed by a tab.
 * Cells are given row by row. */
void kafka_put_table(struct kafka *k, const char *const *headings, size_t n_columns,
                     const struct text *cells, size_t n_cells);

/* The subcommand, for tools that take one; NULL, after reporting it, if it is missing. */
const char *kafka_command(struct kafka *k, const char *choices);

/* "org.apache.kafka.common.errors.GroupNotEmptyException: …": an error as Java prints it. */
struct text kafka_exception(struct kafka *k, int16_t error, struct text message);

/* advice.c: what to use instead of a missing script ("server-start") or option; NULL if there is no
 * advice. */
const char *kafka_script_advice(struct text script);
const char *kafka_option_advice(struct text option);

/* The default message of Kafka's clients for an error. */
const char *kafka_sentence(int16_t error);

/* The tools. */
extern const struct kafka_tool kafka_acls, kafka_broker_api_versions, kafka_client_metrics,
    kafka_cluster, kafka_cluster_mirrors, kafka_configs, kafka_console_consumer,
    kafka_console_producer, kafka_console_share_consumer, kafka_consumer_groups,
    kafka_consumer_perf_test, kafka_get_offsets, kafka_producer_perf_test, kafka_delegation_tokens,
    kafka_delete_records, kafka_dump_log, kafka_features, kafka_groups, kafka_leader_election,
    kafka_log_dirs, kafka_metadata_quorum, kafka_reassign_partitions, kafka_storage, kafka_topics,
    kafka_transactions;

#endif
