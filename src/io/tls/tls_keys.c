/* Reads the keystore and the truststore that the settings name.
 *
 * The format is detected from the content, whatever ssl.keystore.type says: PEM, JKS, JCEKS,
 * PKCS12, or a single certificate in DER. Java, too, opens JKS as PKCS12 and the reverse. */
#include "store.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>
#include <chronik/io/tls_pem.h>

enum { STORE_MAX = 1 << 20 }; /* bytes */

/* The beginnings of stores that were changed on their way. */
static const struct {
    const char *begin, *problem;
} STORE_MISHAPS[] = {
    { "/u3+7Q", "it is a JKS store in base64: decode it with base64 -d" },
    { "MII", "it is base64 without PEM's BEGIN line: decode it with base64 -d" },
    { "\xef\xbf\xbd", "it was converted like text: copy it again, as a binary file" },
};

bool store_read(struct store_reader *reader, struct buf *content)
{
    const uint8_t *at = content->data;
    if (store_is_jks(buf_bytes(content))) {
        return store_read_jks(reader, buf_bytes(content));
    }
    bool is_der = content->len > 0 && content->data[0] == DER_SEQUENCE;
    X509 *certificate = is_der ? d2i_X509(NULL, &at, (long)content->len) : NULL;
    if (certificate != NULL) {
        return sk_X509_push(reader->store->certificates, certificate) > 0;
    }
    if (store_is_pkcs12(buf_bytes(content))) {
        return store_read_pkcs12(reader, buf_bytes(content));
    }
    encoding_to_utf8(content);
    struct text text = text_part((char *)content->data, content->len);
    if (text.len > 0 && memmem(text.data, text.len, "-----", 5) == NULL) {
        for (size_t i = 0; i < countof(STORE_MISHAPS); i++) {
            if (text_starts_with(text, STORE_MISHAPS[i].begin)) {
                return tls_refuse(reader->problem, reader->from, "%s", STORE_MISHAPS[i].problem);
            }
        }
        if (is_der || !text_is_utf8(text) || memchr(text.data, '\0', text.len) != NULL) {
            return tls_refuse(reader->problem, reader->from,
                              "it is neither PEM nor a PKCS12, JKS or JCEKS store: export it in "
                              "one of these formats");
        }
    }
    return store_read_pem(reader, text);
}

static bool load_store(struct store_reader *reader, struct text location)
{
    char *path = text_dup(location);
    struct buf content = { 0 };
    int error = file_load(path, STORE_MAX, &content);
    if (error != 0) {
        struct buf explanation = { 0 };
        process_explain_access(path, error, &explanation);
        tls_refuse(reader->problem, reader->from, "cannot read it: %s%.*s", strerror(-error),
                   (int)explanation.len, (char *)explanation.data);
        buf_release(&explanation);
    }
    bool ok = error == 0 && store_read(reader, &content);
    crypto_wipe_buf(&content);
    free(path);
    return ok;
}

/* Reads a setting that holds PEM text, if it is set. */
static bool load_text(struct store_reader *reader, const struct text values[TLS_SETTINGS],
                      enum tls_setting from)
{
    reader->from = from;
    return values[from].len == 0 || store_read_pem(reader, values[from]);
}

static bool complete_keystore(enum tls_setting key_from, enum tls_setting chain_from,
                              struct tls_store *store, struct tls_problem *problem)
{
    if (store->n_keys == 0) {
        return tls_refuse(problem, key_from,
                          "there is no PRIVATE KEY block or entry in it: a keystore needs one, "
                          "unlike a truststore");
    }
    if (sk_X509_num(store->certificates) + sk_X509_num(store->keys[0].chain) == 0) {
        return tls_refuse(problem, chain_from, "there is no CERTIFICATE block in it");
    }
    store_arrange_keys(store);
    return store->n_keys > 0 ||
           tls_refuse(problem, chain_from,
                      "the private key belongs to none of the certificates: they were "
                      "made for another key");
}

bool tls_read_keystore(const struct text values[TLS_SETTINGS], struct tls_store *ret_store,
                       struct tls_problem *problem)
{
    struct store_reader reader;
    struct text location = values[TLS_KEYSTORE_LOCATION];
    bool ok;
    store_reader_init(&reader, values, TLS_KEYSTORE_LOCATION, ret_store, problem);
    if (location.len == 0) {
        ok = load_text(&reader, values, TLS_KEYSTORE_KEY) &&
             load_text(&reader, values, TLS_KEYSTORE_CHAIN) &&
             complete_keystore(TLS_KEYSTORE_KEY, TLS_KEYSTORE_CHAIN, ret_store, problem);
    } else if (values[TLS_KEYSTORE_KEY].len + values[TLS_KEYSTORE_CHAIN].len > 0) {
        ok = tls_refuse(problem, TLS_KEYSTORE_LOCATION,
                        "ssl.keystore.key or ssl.keystore.certificate.chain is set, too: keep "
                        "the file or the text");
    } else {
        ok = load_store(&reader, location) &&
             complete_keystore(TLS_KEYSTORE_LOCATION, TLS_KEYSTORE_LOCATION, ret_store, problem);
    }
    store_reader_release(&reader);
    return ok;
}

bool tls_check_pem_key(const struct text values[TLS_SETTINGS], int iterations_max,
                       struct tls_problem *ret_problem)
{
    struct store_reader reader;
    struct tls_store store;
    store_reader_init(&reader, values, TLS_KEYSTORE_LOCATION, &store, ret_problem);
    reader.iterations_max = iterations_max;
    bool ok = load_text(&reader, values, TLS_KEYSTORE_KEY) &&
              load_text(&reader, values, TLS_KEYSTORE_CHAIN);
    store_reader_release(&reader);
    tls_store_release(&store);
    return ok;
}

bool tls_read_truststore(const struct text values[TLS_SETTINGS], struct tls_store *ret_store,
                         struct tls_problem *problem)
{
    struct store_reader reader;
    struct text location = values[TLS_TRUSTSTORE_LOCATION],
                text = values[TLS_TRUSTSTORE_CERTIFICATES];
    bool ok;
    store_reader_init(&reader, values, TLS_TRUSTSTORE_LOCATION, ret_store, problem);
    if (location.len == 0) {
        ok = load_text(&reader, values, TLS_TRUSTSTORE_CERTIFICATES);
    } else if (text.len > 0) {
        ok = tls_refuse(problem, TLS_TRUSTSTORE_LOCATION,
                        "ssl.truststore.certificates is set, too: keep the file or the text");
    } else {
        ok = load_store(&reader, location);
    }
    if (ok && location.len + text.len > 0 && sk_X509_num(ret_store->certificates) == 0) {
        ok = tls_refuse(problem, reader.from, "there is no certificate in it");
    }
    store_reader_release(&reader);
    return ok;
}
