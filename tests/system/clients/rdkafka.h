/* What the programs around librdkafka share. */
#ifndef CHRONIK_TESTS_SYSTEM_CLIENTS_RDKAFKA_H
#define CHRONIK_TESTS_SYSTEM_CLIENTS_RDKAFKA_H

#include <librdkafka/rdkafka.h>

#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Ends with 1 and a sentence. */
__attribute__((format(printf, 1, 2))) static _Noreturn inline void fail(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    fprintf(stderr, "%s: ", program_invocation_short_name);
    vfprintf(stderr, fmt, ap);
    fprintf(stderr, "\n");
    va_end(ap);
    exit(1);
}

static inline void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[256];
    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK) {
        fail("%s=%s: %s", name, value, why);
    }
}

/* Takes the settings over. */
static inline rd_kafka_t *new_client_of(rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    char why[256];
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof why);
    if (rk == NULL) {
        fail("no client: %s", why);
    }
    return rk;
}

/* Like new_client_of(), for the brokers in $BOOTSTRAP. */
static inline rd_kafka_t *new_client(rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    const char *bootstrap = getenv("BOOTSTRAP");
    if (bootstrap == NULL) {
        fail("BOOTSTRAP is not set");
    }
    set(conf, "bootstrap.servers", bootstrap);
    return new_client_of(type, conf);
}

#endif
