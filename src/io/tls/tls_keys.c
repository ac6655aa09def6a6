/* Reads keys and certificates in the forms in which people have them.
 *
 * The format is detected from the content: PEM, PKCS12, or a single certificate in DER. In PEM only
 * the blocks count, whatever surrounds them, and however their line breaks were mangled.
 * Certificates may come in any order: they are sorted into a chain, from the one that matches the
 * key.
 *
 * Java's own stores cannot be read; the error message has the command that converts them. */
#include "internal.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

enum { STORE_MAX = 1 << 20 }; /* bytes */

/* The settings that a store comes from, and its passwords. */
struct source {
    enum tls_setting from, password_from;
    struct text password;     /* of the store */
    struct text key_password; /* of its key; empty: use `password` */
    struct tls_problem *problem;
};

void tls_store_release(struct tls_store *store)
{
    EVP_PKEY_free(store->key);
    sk_X509_pop_free(store->certificates, X509_free);
    *store = (struct tls_store){ 0 };
}

/* ---- PEM --------------------------------------------------------------------------------------*/

static const char *find_in(struct text in, const char *what)
{
    return in.len > 0 ? memmem(in.data, in.len, what, strlen(what)) : NULL;
}

static struct text text_from(struct text in, const char *at)
{
    return text_part(at, (size_t)(in.data + in.len - at));
}

/* Takes "-----BEGIN LABEL-----BODY-----END " off the front. Returns false if no complete block is
 * left. */
static bool next_block(struct text *rest, struct text *ret_label, struct text *ret_body)
{
    static const char BEGIN[] = "-----BEGIN ", DASHES[] = "-----", END[] = "-----END ";
    const char *begin = find_in(*rest, BEGIN);
    if (begin == NULL) {
        return false;
    }
    struct text label = text_from(*rest, begin + strlen(BEGIN));
    const char *label_end = find_in(label, DASHES);
    if (label_end == NULL) {
        return false;
    }
    struct text body = text_from(*rest, label_end + strlen(DASHES));
    const char *end = find_in(body, END);
    if (end == NULL) {
        return false;
    }
    *ret_label = text_part(label.data, (size_t)(label_end - label.data));
    *ret_body = text_part(body.data, (size_t)(end - body.data));
    *rest = text_from(*rest, end + strlen(END));
    return true;
}

/* Decodes base64 with any white space in it, including a literal \n. Returns false for anything
 * else. */
static bool decode_block(struct text body, struct buf *out)
{
    EVP_ENCODE_CTX *ctx = EVP_ENCODE_CTX_new();
    struct buf plain = { 0 };
    int len = 0, last = 0;
    for (size_t i = 0; i < body.len; i++) {
        if (body.data[i] == '\\') {
            i++;
        } else {
            buf_put_u8(&plain, (uint8_t)body.data[i]);
        }
    }
    uint8_t *to = buf_reserve(out, plain.len + 64);
    EVP_DecodeInit(ctx);
    bool ok = plain.len > 0 && EVP_DecodeUpdate(ctx, to, &len, plain.data, (int)plain.len) >= 0 &&
              EVP_DecodeFinal(ctx, to + len, &last) == 1;
    out->len += ok ? (size_t)(len + last) : 0;
    OPENSSL_cleanse(plain.data, plain.len);
    buf_release(&plain);
    EVP_ENCODE_CTX_free(ctx);
    return ok;
}

static int give_password(char *to, int size, int writing, void *arg)
{
    const struct text *password = arg;
    (void)writing;
    if (password->len > (size_t)size) {
        return -1;
    }
    memcpy(to, password->data, password->len);
    return (int)password->len;
}

/* Decrypts a password-protected key. */
static bool decrypt_key(const struct source *source, const struct buf *der, EVP_PKEY **ret_key)
{
    struct text password = source->key_password.len > 0 ? source->key_password : source->password;
    if (password.len == 0) {
        return tls_refuse(source->problem, source->from,
                          "its private key is encrypted: set ssl.key.password");
    }
    BIO *bio = BIO_new_mem_buf(der->data, (int)der->len);
    *ret_key = d2i_PKCS8PrivateKey_bio(bio, NULL, give_password, &password);
    BIO_free(bio);
    return *ret_key != NULL ||
           tls_refuse(source->problem, TLS_KEY_PASSWORD, "it does not open the private key");
}

static bool take_key(const struct source *source, struct text label, struct text body,
                     const struct buf *der, struct tls_store *to)
{
    const unsigned char *at = der->data;
    if (to->key != NULL) {
        return tls_refuse(source->problem, source->from, "it has several private keys: leave one");
    }
    if (find_in(body, "Proc-Type") != NULL) {
        return tls_refuse(source->problem, source->from,
                          "its private key is encrypted in an old way; convert it: openssl pkcs8 "
                          "-topk8 -in OLD -out NEW");
    }
    if (text_is(label, "ENCRYPTED PRIVATE KEY")) {
        return decrypt_key(source, der, &to->key);
    }
    to->key = d2i_AutoPrivateKey(NULL, &at, (long)der->len);
    return to->key != NULL ||
           tls_refuse(source->problem, source->from, "its private key is damaged");
}

static bool take_pem_block(const struct source *source, struct text label, struct text body,
                           struct tls_store *to)
{
    bool is_key = find_in(label, "PRIVATE KEY") != NULL,
         is_certificate = find_in(label, "CERTIFICATE");
    struct buf der = { 0 };
    bool ok = true;
    if (!is_key && (!is_certificate || find_in(label, "REQUEST") != NULL)) {
        return true;
    }
    bool decoded = find_in(body, "Proc-Type") != NULL || decode_block(body, &der);
    const unsigned char *at = der.data;
    if (decoded && is_key) {
        ok = take_key(source, label, body, &der, to);
    } else {
        X509 *certificate = decoded ? d2i_X509(NULL, &at, (long)der.len) : NULL;
        ok = certificate != NULL || tls_refuse(source->problem, source->from,
                                               "a %.*s block in it is damaged", TEXT_ARG(label));
        ok = ok && sk_X509_push(to->certificates, certificate) > 0;
    }
    if (der.len > 0) {
        OPENSSL_cleanse(der.data, der.len);
    }
    buf_release(&der);
    return ok;
}

static bool take_pem(const struct source *source, struct text content, struct tls_store *to)
{
    struct text rest = content, label, body;
    unsigned n = 0;
    while (next_block(&rest, &label, &body)) {
        n++;
        if (!take_pem_block(source, label, body, to)) {
            return false;
        }
    }
    if (n == 0 || find_in(rest, "-----BEGIN ") != NULL) {
        return tls_refuse(source->problem, source->from,
                          "there is no whole PEM block (-----BEGIN … -----END …) in it, it ends "
                          "after %zu characters; in a properties file each line of a value but the "
                          "last one ends with \\",
                          content.len);
    }
    return true;
}

/* ---- other formats ----------------------------------------------------------------------------*/

static bool is_java_store(const struct buf *content)
{
    uint32_t magic = content->len >= 4 ? load_be32(content->data) : 0;
    return magic == 0xfeedfeed || magic == 0xcececece; /* JKS, JCEKS */
}

static bool refuse_pkcs12(const struct source *source)
{
    bool old = ERR_GET_REASON(ERR_peek_error()) == ERR_R_UNSUPPORTED ||
               ERR_GET_REASON(ERR_peek_last_error()) == ERR_R_UNSUPPORTED;
    return old ? tls_refuse(source->problem, source->from,
                            "an old tool has made this PKCS12 store; convert it: openssl pkcs12 "
                            "-legacy -in OLD -nodes -out NEW.pem")
               : tls_refuse(source->problem, source->password_from,
                            "it does not open the PKCS12 store");
}

static bool take_pkcs12(const struct source *source, PKCS12 *pkcs12, struct tls_store *to)
{
    char *password = text_dup(source->password);
    STACK_OF(X509) *others = NULL;
    X509 *own = NULL;
    ERR_clear_error();
    bool ok = PKCS12_parse(pkcs12, password, &to->key, &own, &others) == 1;
    OPENSSL_cleanse(password, strlen(password));
    free(password);
    if (!ok) {
        return refuse_pkcs12(source);
    }
    if (own != NULL) {
        sk_X509_push(to->certificates, own);
    }
    while (sk_X509_num(others) > 0) {
        sk_X509_push(to->certificates, sk_X509_shift(others));
    }
    sk_X509_free(others);
    return true;
}

static bool take_binary(const struct source *source, const struct buf *content,
                        struct tls_store *to)
{
    const unsigned char *at = content->data;
    X509 *certificate = d2i_X509(NULL, &at, (long)content->len);
    if (certificate != NULL) {
        return sk_X509_push(to->certificates, certificate) > 0;
    }
    at = content->data;
    PKCS12 *pkcs12 = d2i_PKCS12(NULL, &at, (long)content->len);
    bool ok = pkcs12 != NULL ? take_pkcs12(source, pkcs12, to)
                             : tls_refuse(source->problem, source->from,
                                          "it is neither PEM nor a PKCS12 store");
    PKCS12_free(pkcs12);
    return ok;
}

static bool load_store(const struct source *source, struct text location, struct tls_store *to)
{
    enum { DER_SEQUENCE = 0x30 };
    char *path = text_dup(location);
    struct buf content = { 0 };
    bool ok;
    int error = file_load(path, STORE_MAX, &content);
    if (error != 0) {
        struct buf explanation = { 0 };
        process_explain_access(path, error, &explanation);
        ok = tls_refuse(source->problem, source->from, "cannot read it: %s%.*s", strerror(-error),
                        (int)explanation.len, (char *)explanation.data);
        buf_release(&explanation);
    } else if (is_java_store(&content)) {
        ok =
            tls_refuse(source->problem, source->from,
                       "it is a JKS store, which only Java reads; convert it: keytool "
                       "-importkeystore -srckeystore %s -destkeystore %s.p12 -deststoretype PKCS12",
                       path, path);
    } else if (content.len > 0 && content.data[0] == DER_SEQUENCE) {
        ok = take_binary(source, &content, to);
    } else {
        encoding_to_utf8(&content);
        ok = take_pem(source, text_part((char *)content.data, content.len), to);
    }
    if (content.len > 0) {
        OPENSSL_cleanse(content.data, content.len);
    }
    buf_release(&content);
    free(path);
    return ok;
}

/* ---- the chain --------------------------------------------------------------------------------*/

/* Sorts the certificates into a chain, starting with the one that matches the key. */
static bool order_chain(struct tls_store *store)
{
    STACK_OF(X509) *all = store->certificates, *chain = sk_X509_new_null();
    X509 *last = NULL;
    for (int i = 0; i < sk_X509_num(all) && last == NULL; i++) {
        if (X509_check_private_key(sk_X509_value(all, i), store->key) == 1) {
            last = sk_X509_delete(all, i);
            sk_X509_push(chain, last);
        }
    }
    for (int i = 0; i < sk_X509_num(all) && last != NULL;) {
        if (X509_check_issued(sk_X509_value(all, i), last) == X509_V_OK) {
            last = sk_X509_delete(all, i);
            sk_X509_push(chain, last);
            i = 0;
        } else {
            i++;
        }
    }
    ERR_clear_error();
    store->certificates = chain;
    sk_X509_pop_free(all, X509_free);
    return last != NULL;
}

static bool complete_keystore(enum tls_setting key_from, enum tls_setting chain_from,
                              struct tls_store *store, struct tls_problem *problem)
{
    if (store->key == NULL) {
        return tls_refuse(problem, key_from, "there is no PRIVATE KEY block in it");
    }
    if (sk_X509_num(store->certificates) == 0) {
        return tls_refuse(problem, chain_from, "there is no CERTIFICATE block in it");
    }
    return order_chain(store) ||
           tls_refuse(problem, chain_from,
                      "the private key belongs to none of the certificates: they were "
                      "made for another key");
}

bool tls_read_keystore(const struct text values[TLS_SETTINGS], struct tls_store *ret_store,
                       struct tls_problem *problem)
{
    struct source source = { TLS_KEYSTORE_LOCATION, TLS_KEYSTORE_PASSWORD,
                             values[TLS_KEYSTORE_PASSWORD], values[TLS_KEY_PASSWORD], problem };
    struct text location = values[TLS_KEYSTORE_LOCATION], key = values[TLS_KEYSTORE_KEY],
                chain = values[TLS_KEYSTORE_CHAIN];
    *ret_store = (struct tls_store){ .certificates = sk_X509_new_null() };
    if (location.len > 0 && key.len + chain.len > 0) {
        return tls_refuse(problem, TLS_KEYSTORE_LOCATION,
                          "ssl.keystore.key or ssl.keystore.certificate.chain is set, too: keep "
                          "the file or the text");
    }
    if (location.len > 0) {
        return load_store(&source, location, ret_store) &&
               complete_keystore(TLS_KEYSTORE_LOCATION, TLS_KEYSTORE_LOCATION, ret_store, problem);
    }
    source.from = TLS_KEYSTORE_KEY;
    if (key.len > 0 && !take_pem(&source, key, ret_store)) {
        return false;
    }
    source.from = TLS_KEYSTORE_CHAIN;
    return (chain.len == 0 || take_pem(&source, chain, ret_store)) &&
           complete_keystore(TLS_KEYSTORE_KEY, TLS_KEYSTORE_CHAIN, ret_store, problem);
}

bool tls_read_truststore(const struct text values[TLS_SETTINGS], struct tls_store *ret_store,
                         struct tls_problem *problem)
{
    struct source source = { TLS_TRUSTSTORE_LOCATION, TLS_TRUSTSTORE_PASSWORD,
                             values[TLS_TRUSTSTORE_PASSWORD], TEXT_NULL, problem };
    struct text location = values[TLS_TRUSTSTORE_LOCATION],
                text = values[TLS_TRUSTSTORE_CERTIFICATES];
    *ret_store = (struct tls_store){ .certificates = sk_X509_new_null() };
    if (location.len > 0 && text.len > 0) {
        return tls_refuse(problem, TLS_TRUSTSTORE_LOCATION,
                          "ssl.truststore.certificates is set, too: keep the file or the text");
    }
    source.from = location.len > 0 ? TLS_TRUSTSTORE_LOCATION : TLS_TRUSTSTORE_CERTIFICATES;
    bool ok = location.len > 0 ? load_store(&source, location, ret_store)
              : text.len > 0   ? take_pem(&source, text, ret_store)
                               : true;
    bool some = sk_X509_num(ret_store->certificates) > 0 || location.len + text.len == 0;
    return ok && (some || tls_refuse(problem, source.from, "there is no certificate in it"));
}
