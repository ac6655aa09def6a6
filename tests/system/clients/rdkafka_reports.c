/* An idempotent producer that prints librdkafka's delivery reports.
 *
 *     rdkafka_reports TOPIC TIMESTAMP_MS [TRANSACTIONAL_ID]
 *
 * Each character of an input line becomes one batch for partition 0. The batches of a line are
 * pipelined, and form a transaction if there is an id. The output has a line with their offsets.
 * Any error ends the program. */
#include "rdkafka.h"

enum { TIMEOUT_MS = 240000 };

static void print_report(rd_kafka_t *rk, const rd_kafka_message_t *message, void *arg)
{
    (void)rk;
    (void)arg;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        fail("not delivered: %s", rd_kafka_err2str(message->err));
    }
    printf("%lld ", (long long)message->offset);
}

static void require(const rd_kafka_error_t *error)
{
    if (error != NULL) {
        fail("%s", rd_kafka_error_string(error));
    }
}

int main(int argc, char **argv)
{
    char line[64];
    bool is_transactional = argc > 3;
    if (argc < 3) {
        fail("usage: TOPIC TIMESTAMP_MS [TRANSACTIONAL_ID]");
    }
    int64_t timestamp_ms = strtoll(argv[2], NULL, 10);
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "enable.idempotence", "true");
    set(conf, "batch.num.messages", "1");
    if (is_transactional) {
        set(conf, "transactional.id", argv[3]);
    }
    rd_kafka_conf_set_dr_msg_cb(conf, print_report);
    rd_kafka_t *rk = new_client(RD_KAFKA_PRODUCER, conf);
    if (is_transactional) {
        require(rd_kafka_init_transactions(rk, TIMEOUT_MS));
    }
    while (fgets(line, sizeof line, stdin) != NULL) {
        if (is_transactional) {
            require(rd_kafka_begin_transaction(rk));
        }
        for (char *c = line; *c > ' '; c++) {
            if (rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(argv[1]), RD_KAFKA_V_PARTITION(0),
                                  RD_KAFKA_V_KEY(c, 1), RD_KAFKA_V_VALUE(c, 1),
                                  RD_KAFKA_V_TIMESTAMP(timestamp_ms), RD_KAFKA_V_END) != 0) {
                fail("record %c was not queued", *c);
            }
        }
        if (rd_kafka_flush(rk, TIMEOUT_MS) != 0) {
            fail("no delivery report within %d ms", TIMEOUT_MS);
        }
        if (is_transactional) {
            require(rd_kafka_commit_transaction(rk, -1));
        }
        printf("\n");
        fflush(stdout);
    }
    rd_kafka_destroy(rk);
    return 0;
}
