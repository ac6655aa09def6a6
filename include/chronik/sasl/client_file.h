/* Configuration files for clients: addresses, trusted certificates, credentials. */
#ifndef CHRONIK_SASL_CLIENT_FILE_H
#define CHRONIK_SASL_CLIENT_FILE_H

#include <chronik/base/text.h>
#include <chronik/sasl/mechanism.h>

struct client_file {
    struct text servers;        /* "one:9092,two:9092" */
    struct text protocol;       /* "SASL_SSL" */
    struct text user, password; /* user null: without a login */
    enum sasl_mechanism mechanism;
    struct text trusted; /* certificates in PEM; null: those of the client's machine */
    /* path of a file with them, for librdkafka; null: they are written inline */
    struct text trusted_file;
    struct text registry;         /* "https://one:8081,https://two:8081"; null: not written */
    struct text registry_trusted; /* like `trusted`, for the registry */
    bool has_short_timeouts;
};

/* Returns NULL, or a sentence that says why these values cannot be written into a file. */
const char *client_file_check(const struct client_file *file, bool is_librdkafka);

/* Appends the configuration in the format of Java's clients since Kafka 2.7 (KIP-651), Kafka's
 * tools and chronikctl. */
void client_file_put_java(const struct client_file *file, struct buf *out);

/* Appends the configuration in the format of librdkafka and of clients built on it. */
void client_file_put_librdkafka(const struct client_file *file, struct buf *out);

#endif
