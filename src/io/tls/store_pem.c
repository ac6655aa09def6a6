/* Reads keys and certificates in PEM. Only the blocks count, whatever surrounds them, and however
 * their line breaks were mangled. */
#include "store.h"

#include <chronik/base/hex.h>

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
    crypto_wipe_buf(&plain);
    EVP_ENCODE_CTX_free(ctx);
    return ok;
}

/* Takes "DEK-Info: CIPHER,IV" off the front. Returns NULL if it is malformed. */
static const EVP_CIPHER *pem_take_cipher(struct text *rest, uint8_t iv[EVP_MAX_IV_LENGTH])
{
    text_cut(rest, ':');
    char *name = text_dup(text_trim(text_cut(rest, ',')));
    const EVP_CIPHER *cipher = EVP_get_cipherbyname(name);
    free(name);
    size_t len = cipher != NULL ? (size_t)EVP_CIPHER_get_iv_length(cipher) : 0;
    if (len < PKCS5_SALT_LEN || len > EVP_MAX_IV_LENGTH || rest->len < 2 * len) {
        return NULL;
    }
    for (size_t i = 0; i < len; i++) {
        int high = hex_digit(rest->data[2 * i]), low = hex_digit(rest->data[2 * i + 1]);
        if (high < 0 || low < 0) {
            return NULL;
        }
        iv[i] = (uint8_t)(high << 4 | low);
    }
    *rest = text_from(*rest, rest->data + 2 * len);
    return cipher;
}

/* `der` is scratch space, which the caller wipes. */
static bool pem_take_key(struct store_reader *reader, struct text label, struct text body,
                         struct buf *der)
{
    const char *header = find_in(body, "DEK-Info:");
    if (reader->store->n_keys > 0) {
        return tls_refuse(reader->problem, reader->from, "it has several private keys: leave one");
    }
    if (header != NULL) {
        uint8_t iv[EVP_MAX_IV_LENGTH];
        body = text_from(body, header);
        const EVP_CIPHER *cipher = pem_take_cipher(&body, iv);
        if (cipher != NULL && decode_block(body, der)) {
            return store_open_traditional(reader, cipher, iv, buf_bytes(der));
        }
    } else if (decode_block(body, der)) {
        const uint8_t *at = der->data;
        X509_SIG *encrypted = text_is(label, "ENCRYPTED PRIVATE KEY")
                                  ? d2i_X509_SIG(NULL, &at, (long)der->len)
                                  : NULL;
        if (encrypted != NULL) {
            bool ok = store_open_pkcs8(reader, encrypted, TEXT_NULL);
            X509_SIG_free(encrypted);
            return ok;
        }
        EVP_PKEY *key = store_parse_key(der);
        if (key != NULL) {
            return store_add_key(reader, key, TEXT_NULL) != NULL;
        }
    }
    return tls_refuse(reader->problem, reader->from, "its private key is damaged");
}

static bool take_pem_block(struct store_reader *reader, struct text label, struct text body)
{
    struct buf der = { 0 };
    bool ok = true;
    if (find_in(label, "PRIVATE KEY") != NULL) {
        ok = !reader->wants_keys || pem_take_key(reader, label, body, &der);
    } else if (find_in(label, "CERTIFICATE") != NULL && find_in(label, "REQUEST") == NULL) {
        bool decoded = decode_block(body, &der);
        const uint8_t *at = der.data;
        X509 *certificate = decoded ? d2i_X509(NULL, &at, (long)der.len) : NULL;
        ok = certificate != NULL ? sk_X509_push(reader->store->certificates, certificate) > 0
                                 : tls_refuse(reader->problem, reader->from,
                                              "a %.*s block in it is damaged", TEXT_ARG(label));
    }
    crypto_wipe_buf(&der);
    return ok;
}

bool store_read_pem(struct store_reader *reader, struct text content)
{
    struct text rest = content, label, body;
    unsigned n = 0;
    while (next_block(&rest, &label, &body)) {
        n++;
        if (!take_pem_block(reader, label, body)) {
            return false;
        }
    }
    if (n == 0 || find_in(rest, "-----BEGIN ") != NULL) {
        return tls_refuse(reader->problem, reader->from,
                          "there is no whole PEM block (-----BEGIN … -----END …) in it, it ends "
                          "after %zu characters; in a properties file each line of a value but the "
                          "last one ends with \\",
                          content.len);
    }
    return true;
}
