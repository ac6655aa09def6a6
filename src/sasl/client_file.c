/* Configuration files for clients, in Java's and librdkafka's formats. Each setting takes one
 * line. */
#include <chronik/sasl/client_file.h>

#include <chronik/base/properties.h>
#include <chronik/io/crypto.h>

/* Accepts "one:9092,[::1]:9092" and the characters of `also` only: the addresses come from the
 * cluster, and end up in a file. */
static bool client_file_servers_ok(struct text servers, const char *also)
{
    for (size_t i = 0; i < servers.len; i++) {
        char c = servers.data[i];
        if (strchr("[]-%", c) == NULL && strchr(also, c) == NULL &&
            (strchr("/@=+", c) != NULL || !text_is_plain_word(text_part(&c, 1)))) {
            return false;
        }
    }
    return servers.len > 0;
}

static bool client_file_has_line_end(struct text value)
{
    return value.len > 0 && (memchr(value.data, '\n', value.len) != NULL ||
                             memchr(value.data, '\r', value.len) != NULL);
}

const char *client_file_check(const struct client_file *file, bool is_librdkafka)
{
    return !client_file_servers_ok(file->servers, "") ? "an address of the cluster is not HOST:PORT"
           : file->registry.len > 0 && !client_file_servers_ok(file->registry, "/")
               ? "an address of the schema registry is not a URL"
           : !text_is_plain_word(file->protocol) ? "the security protocol is not valid"
           : is_librdkafka && (client_file_has_line_end(file->user) ||
                               client_file_has_line_end(file->password))
               ? "librdkafka's file format cannot hold a user or password with a line break"
               : NULL;
}

/* A client gives up a silent node after these times. docs/operate/checklist.md has their cost. */
#define REQUEST_TIMEOUT_MS "3000"
#define CONNECT_TIMEOUT_MS "1000"

/* ---- Java -------------------------------------------------------------------------------------*/

static void client_file_quote(struct buf *out, const char *name, struct text value)
{
    buf_printf(out, " %s=\"", name);
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\') {
            buf_put_u8(out, '\\');
        }
        buf_put_u8(out, (uint8_t)value.data[i]);
    }
    buf_put_u8(out, '"');
}

static void client_file_put_jaas(const struct client_file *file, struct buf *out)
{
    struct buf line = { 0 };
    buf_printf(&line, "org.apache.kafka.common.security.%s required",
               file->mechanism == SASL_PLAIN ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
    client_file_quote(&line, "username", file->user);
    client_file_quote(&line, "password", file->password);
    buf_put_u8(&line, ';');
    properties_put(out, "sasl.jaas.config", text_part((char *)line.data, line.len));
    crypto_wipe(line.data, line.len);
    buf_release(&line);
}

void client_file_put_java(const struct client_file *file, struct buf *out)
{
    buf_printf(out, "# For Kafka clients in Java, and --command-config of Kafka's tools and "
                    "chronikctl.\n");
    properties_put(out, "bootstrap.servers", file->servers);
    properties_put(out, "security.protocol", file->protocol);
    if (file->user.data != NULL) {
        properties_put(out, "sasl.mechanism", text_of(sasl_mechanism_name(file->mechanism)));
        client_file_put_jaas(file, out);
    }
    if (file->trusted.len > 0) {
        properties_put(out, "ssl.truststore.type", text_of("PEM"));
        properties_put(out, "ssl.truststore.certificates", file->trusted);
    }
    if (file->has_short_timeouts) {
        properties_put(out, "request.timeout.ms", text_of(REQUEST_TIMEOUT_MS));
        properties_put(out, "socket.connection.setup.timeout.ms", text_of(CONNECT_TIMEOUT_MS));
    }
    if (file->registry.len > 0) {
        properties_put(out, "schema.registry.url", file->registry);
    }
    /* Without TLS, HTTP would reveal the password, which SCRAM protects. */
    if (file->user.data != NULL && text_starts_with(file->registry, "https:")) {
        properties_put(out, "basic.auth.credentials.source", text_of("SASL_INHERIT"));
    }
    if (file->registry_trusted.len > 0) {
        properties_put(out, "schema.registry.ssl.truststore.type", text_of("PEM"));
        properties_put(out, "schema.registry.ssl.truststore.certificates", file->registry_trusted);
    }
}

/* ---- librdkafka -------------------------------------------------------------------------------*/

static void client_file_put(struct buf *out, const char *name, struct text value)
{
    buf_printf(out, "%s=%.*s\n", name, TEXT_ARG(value));
}

void client_file_put_librdkafka(const struct client_file *file, struct buf *out)
{
    buf_printf(out, "# For Kafka clients that are built on librdkafka.\n");
    client_file_put(out, "bootstrap.servers", file->servers);
    client_file_put(out, "security.protocol", file->protocol);
    if (file->user.data != NULL) {
        client_file_put(out, "sasl.mechanism", text_of(sasl_mechanism_name(file->mechanism)));
        client_file_put(out, "sasl.username", file->user);
        client_file_put(out, "sasl.password", file->password);
    }
    if (file->trusted_file.len > 0) {
        client_file_put(out, "ssl.ca.location", file->trusted_file);
    } else if (file->trusted.len > 0) {
        properties_put(out, "ssl.ca.pem", file->trusted);
    }
    if (file->has_short_timeouts) {
        client_file_put(out, "socket.timeout.ms", text_of(REQUEST_TIMEOUT_MS));
        client_file_put(out, "socket.connection.setup.timeout.ms", text_of(CONNECT_TIMEOUT_MS));
    }
    if (file->registry.len > 0) { /* librdkafka refuses settings that it does not know */
        client_file_put(out, "# schema.registry.url", file->registry);
    }
}
