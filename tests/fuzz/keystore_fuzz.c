/* Fuzzes the readers of keystores and truststores: JKS, JCEKS, PKCS12 and PEM. A store is refused
 * with a reason, or each of its keys has its certificate.
 *
 * The input is the file, with the passwords of tests/support/keystores. A Java store gets the right
 * digest, so that mutations reach its keys. */
#include "io/tls/store.h"

#include <openssl/sha.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ITERATIONS_MAX = 10000 }; /* each costs time, and finds nothing */

static const char PASSWORD[] = "store-secret";

static void fuzz_mend_digest(struct buf *content)
{
    size_t len = content->len - SHA_DIGEST_LENGTH;
    struct buf all = { 0 };
    for (const char *c = PASSWORD; *c != '\0'; c++) {
        buf_put_be16(&all, (uint8_t)*c);
    }
    buf_printf(&all, "Mighty Aphrodite");
    buf_put(&all, content->data, len);
    SHA1(all.data, all.len, content->data + len);
    buf_release(&all);
}

static void fuzz_store(enum tls_setting as, struct bytes input)
{
    const struct text values[TLS_SETTINGS] = {
        [TLS_KEYSTORE_PASSWORD] = text_of(PASSWORD), [TLS_KEY_PASSWORD] = text_of("key-secret")
    };
    struct buf content = { mem_dup(input.data, input.len), input.len, input.len };
    struct tls_problem problem = { .text = "" };
    struct store_reader reader;
    struct tls_store store;
    if (store_is_jks(input) && input.len > SHA_DIGEST_LENGTH) {
        fuzz_mend_digest(&content);
    }
    store_reader_init(&reader, values, as, &store, &problem);
    reader.iterations_max = ITERATIONS_MAX;
    bool ok = store_read(&reader, &content);
    check(ok == (problem.text[0] == '\0'));
    check(store.n_keys <= (as == TLS_KEYSTORE_LOCATION ? STORE_KEYS_MAX : 0));
    store_arrange_keys(&store);
    for (size_t i = 0; i < store.n_keys; i++) {
        check(X509_check_private_key(sk_X509_value(store.keys[i].chain, 0), store.keys[i].key));
    }
    store_reader_release(&reader);
    tls_store_release(&store);
    buf_release(&content);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    fuzz_store(TLS_KEYSTORE_LOCATION, bytes_of(data, size));
    fuzz_store(TLS_TRUSTSTORE_LOCATION, bytes_of(data, size));
    return 0;
}
