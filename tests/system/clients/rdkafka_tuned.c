/* The librdkafka client of tuned_test. tuned_clients.py describes the commands. */
#include "rdkafka.h"

#include <inttypes.h>
#include <pthread.h>

enum { VALUES_MAX = 8 << 20, ITEMS_MAX = 4096, TIMEOUT_MS = 120000 };

#define TIME_MS INT64_C(1700000000000)

static char values[VALUES_MAX];

struct command {
    const char *topic;
    rd_kafka_conf_t *conf;
    char *items[ITEMS_MAX];
    size_t n_items;
    FILE *answer;
};

struct report {
    rd_kafka_resp_err_t error;
    int64_t offset;
};

/* Returns the number at `*at`, and moves past the colon that follows the number. */
static int32_t take_number(char **at)
{
    int32_t number = (int32_t)strtol(*at, at, 10);
    *at += **at == ':';
    return number;
}

static void must_succeed(const struct command *command, rd_kafka_error_t *error)
{
    if (error != NULL) {
        fail("%s: %s", command->topic, rd_kafka_error_string(error));
    }
}

static void note_report(rd_kafka_t *rk, const rd_kafka_message_t *message, void *arg)
{
    (void)rk, (void)arg;
    *(struct report *)message->_private = (struct report){ message->err, message->offset };
}

static void send_record(rd_kafka_t *rk, const char *topic, char *step, struct report *report)
{
    char key[16];
    int32_t partition = take_number(&step);
    int32_t from = take_number(&step);
    size_t size = (size_t)take_number(&step);
    size_t key_len = (size_t)snprintf(key, sizeof key, "%" PRId32, from);
    rd_kafka_resp_err_t error =
        rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
                          RD_KAFKA_V_KEY(key, key_len), RD_KAFKA_V_VALUE(values + from, size),
                          RD_KAFKA_V_TIMESTAMP(TIME_MS), RD_KAFKA_V_OPAQUE(report), RD_KAFKA_V_END);
    report->error = error != 0 ? error : RD_KAFKA_RESP_ERR__IN_PROGRESS;
}

static void run_producer(const struct command *command)
{
    struct report reports[ITEMS_MAX];
    const struct rd_kafka_metadata *metadata;
    size_t n = 0;
    rd_kafka_conf_set_dr_msg_cb(command->conf, note_report);
    rd_kafka_t *rk = new_client_of(RD_KAFKA_PRODUCER, command->conf);

    /* Otherwise the library may learn of the topic only after a second. */
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, command->topic, NULL);
    if (rd_kafka_metadata(rk, 0, topic, &metadata, TIMEOUT_MS) == 0) {
        rd_kafka_metadata_destroy(metadata);
    }
    for (size_t i = 0; i < command->n_items; i++) {
        char *step = command->items[i];
        if (strcmp(step, "begin") == 0) {
            must_succeed(command, i == 0 ? rd_kafka_init_transactions(rk, TIMEOUT_MS) : NULL);
            must_succeed(command, rd_kafka_begin_transaction(rk));
        } else if (strcmp(step, "commit") == 0) {
            must_succeed(command, rd_kafka_commit_transaction(rk, TIMEOUT_MS));
        } else if (strcmp(step, "abort") == 0) {
            rd_kafka_flush(rk, TIMEOUT_MS);
            must_succeed(command, rd_kafka_abort_transaction(rk, TIMEOUT_MS));
        } else {
            send_record(rk, command->topic, step, &reports[n++]);
        }
    }
    rd_kafka_flush(rk, TIMEOUT_MS);
    for (size_t i = 0; i < n; i++) {
        if (reports[i].error != 0) {
            fprintf(command->answer, " %s", rd_kafka_err2name(reports[i].error));
        } else {
            fprintf(command->answer, " %" PRId64, reports[i].offset);
        }
    }
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(rk);
}

static void show_record(const struct command *command, const rd_kafka_message_t *message)
{
    char key[16], *at = key;
    if (message->err != 0) {
        fail("%s: %s", command->topic, rd_kafka_message_errstr(message));
    }
    snprintf(key, sizeof key, "%.*s", (int)message->key_len, (const char *)message->key);
    int32_t from = take_number(&at);
    if (from < 0 || (size_t)from + message->len > VALUES_MAX ||
        (message->len > 0 && memcmp(message->payload, values + from, message->len) != 0)) {
        fail("%s: a wrong value at offset %" PRId64, command->topic, message->offset);
    }
    fprintf(command->answer, " %" PRId32 ":%" PRId64 ":%" PRId32 ":%zu", message->partition,
            message->offset, from, message->len);
}

static void run_consumer(const struct command *command)
{
    int64_t lasts[ITEMS_MAX];
    rd_kafka_t *rk = new_client_of(RD_KAFKA_CONSUMER, command->conf);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, command->topic, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
    int32_t n = (int32_t)command->n_items;
    for (int32_t i = 0; i < n; i++) {
        char *item = command->items[i];
        lasts[i] = take_number(&item);
        rd_kafka_consume_start_queue(topic, i, 0, queue);
    }
    for (int32_t n_open = n; n_open > 0;) {
        rd_kafka_message_t *message = rd_kafka_consume_queue(queue, TIMEOUT_MS);
        if (message != NULL) {
            show_record(command, message);
            n_open -= message->offset == lasts[message->partition];
            rd_kafka_message_destroy(message);
        }
    }
    for (int32_t i = 0; i < n; i++) {
        rd_kafka_consume_stop(topic, i);
    }
    rd_kafka_queue_destroy(queue);
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(rk);
}

static void *run_command(void *line)
{
    char *rest = line, *answer = NULL;
    size_t len = 0;
    const char *id = strsep(&rest, " "), *verb = strsep(&rest, " ");
    struct command command = { .topic = strsep(&rest, " "),
                               .conf = rd_kafka_conf_new(),
                               .answer = open_memstream(&answer, &len) };
    for (char *word; (word = strsep(&rest, " ")) != NULL;) {
        if (strchr(word, '=') != NULL) {
            const char *name = strsep(&word, "=");
            set(command.conf, name, word);
        } else if (command.n_items < ITEMS_MAX) {
            command.items[command.n_items++] = word;
        }
    }
    if (strcmp(verb, "produce") == 0) {
        run_producer(&command);
    } else {
        run_consumer(&command);
    }
    fclose(command.answer);
    printf("%s ok%s\n", id, answer);
    fflush(stdout);
    free(answer);
    free(line);
    return NULL;
}

int main(int argc, char **argv)
{
    FILE *file = argc == 2 ? fopen(argv[1], "rb") : NULL;
    if (file == NULL || fread(values, 1, sizeof values, file) == 0) {
        fail("the argument is the file of values");
    }
    fclose(file);
    fprintf(stderr, "librdkafka %s\n", rd_kafka_version_str());
    char *line = NULL;
    for (size_t cap = 0; getline(&line, &cap, stdin) > 0;) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, run_command, strndup(line, strcspn(line, "\n"))) != 0) {
            fail("a thread cannot be started");
        }
        pthread_detach(thread);
    }
    free(line);
    return 0;
}
