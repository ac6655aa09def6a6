/* TLS on streams (OpenSSL): keys and certificates come from Kafka's settings.
 *
 * A secured stream behaves like any other (net.h): `room`, `data`, `drained`, back-pressure, every
 * way to end. Each step of a handshake runs on a pool thread, since a signature takes a
 * millisecond; later traffic is encrypted and decrypted on the loop.
 *
 * Source: RFC 8446 (TLS 1.3), RFC 5246 (TLS 1.2); Kafka documentation, "Encryption and
 * Authentication using SSL"; KIP-651 (PEM). */
#ifndef CHRONIK_IO_TLS_H
#define CHRONIK_IO_TLS_H

#include <chronik/io/net.h>

/* The settings of one TLS endpoint. Brokers and clients use the same names. */
enum tls_setting {
    TLS_KEYSTORE_LOCATION, /* file with key and chain; or the next two, as PEM text */
    TLS_KEYSTORE_KEY,
    TLS_KEYSTORE_CHAIN,
    TLS_KEYSTORE_PASSWORD, /* for a JKS or PKCS12 file */
    TLS_KEY_PASSWORD,
    TLS_TRUSTSTORE_LOCATION, /* file with trusted certificates; or the next, as PEM text */
    TLS_TRUSTSTORE_CERTIFICATES,
    TLS_TRUSTSTORE_PASSWORD,
    TLS_CLIENT_AUTH,
    TLS_PROTOCOLS,
    TLS_CIPHER_SUITES,
    TLS_PRINCIPAL_RULES,    /* map client certificates to user names */
    TLS_ENDPOINT_ALGORITHM, /* client side; empty or "none": no host name verification */
    TLS_SETTINGS
};

const char *tls_setting_name(enum tls_setting setting); /* "ssl.keystore.location" */

/* Returns true if the settings configure a key or a certificate. */
static inline bool tls_names_keystore(const struct text values[TLS_SETTINGS])
{
    return values[TLS_KEYSTORE_LOCATION].len + values[TLS_KEYSTORE_KEY].len +
               values[TLS_KEYSTORE_CHAIN].len >
           0;
}

/* An unusable setting, with a sentence to print after its name and value. */
struct tls_problem {
    enum tls_setting setting;
    char text[600];
};

/* A TLS context: key, certificates, trust store, protocol versions. Immutable, reference-counted,
 * and shared by any number of streams. */
struct tls;

/* Creates a server context, reading the files that the settings name. Unset `values`
 * are null or empty. Without a keystore the context has no certificate, and every handshake fails.
 * Returns a reference, or NULL with `*ret_problem`. */
struct tls *tls_server(const struct text values[TLS_SETTINGS], struct tls_problem *ret_problem);

/* Creates a client context. Without a truststore it uses the system's. */
struct tls *tls_client(const struct text values[TLS_SETTINGS], struct tls_problem *ret_problem);

/* Creates a context for both ends of links between nodes: TLS 1.3, without verifying certificates.
 * The caller must authenticate the peer, using stream_exporter(). */
struct tls *tls_node(void);

struct tls *tls_ref(struct tls *tls);
void tls_unref(struct tls *tls); /* NULL is fine */

bool tls_has_certificate(const struct tls *tls);

/* Appends a line for each reason why clients of `host` would reject the certificate: expired or
 * expiring soon, issued for other names, not for servers. */
void tls_examine(const struct tls *tls, const char *host, struct buf *out);

/* Returns the earliest expiry in the chain, in Unix time; 0 without a certificate. */
int64_t tls_expiry(const struct tls *tls);

/* tls_expiry() as text in UTC: "2027-03-01T12:00:00Z", or "never". */
struct tls_date {
    char text[32];
} tls_expiry_date(const struct tls *tls);

/* Enables TLS on a stream that was accepted and not started, or just made by stream_connect(): then
 * the peer's certificate must be for the host that is dialled. `opened` comes after the handshake,
 * also for an accepted stream, where it may be NULL. `closed` may get
 *   -EPROTONOSUPPORT  the peer does not speak TLS; it was sent nothing
 *   -EPROTO           the handshake failed, or a later record was forged
 *   -ETIMEDOUT        the handshake took longer than ten seconds */
void stream_secure(struct stream *stream, struct tls *tls);

/* Like stream_secure() for an open stream that a proxy has connected to `host`. `opened` is called
 * again after the handshake. The stream's handler must have no `frame_left`. */
void stream_secure_tunnel(struct stream *stream, struct tls *tls, const char *host);

/* Like stream_secure() for an accepted stream, but only if the peer starts with TLS. Otherwise the
 * stream stays plain, and `opened` is not called. */
void stream_secure_if_asked(struct stream *stream, struct tls *tls);

/* Call after stream_secure() for one of many connections from one address: other waiting handshakes
 * then go first. */
void stream_deprioritize(struct stream *stream);

/* Returns the number of clients waiting for the handshake thread. */
unsigned tls_waiting_clients(const struct loop *loop);

/* A secret that both ends of an open TLS stream share (channel binding, RFC 9266). With a man in
 * the middle, the two ends get different values. */
enum { TLS_EXPORTER = 32 /* bytes */ };
void stream_exporter(const struct stream *stream, uint8_t ret_bytes[TLS_EXPORTER]);

/* Returns the client's user name after the handshake, from its certificate and
 * ssl.principal.mapping.rules, or NULL if it presented none. The handshake fails if no rule
 * matches. */
const char *stream_user(const struct stream *stream);

/* In `closed`: returns a sentence about the peer's TLS error, or NULL if there was none. */
const char *stream_tls_problem(const struct stream *stream);

#endif
