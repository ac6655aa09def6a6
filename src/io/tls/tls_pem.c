/* Writes the content of stores in PEM format. */
#include <chronik/io/tls_pem.h>

#include "internal.h"

#include <openssl/pem.h>

static struct text pem_write(struct tls_store store, struct arena *arena)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    char *data;
    check(bio != NULL);
    if (store.key != NULL) {
        PEM_write_bio_PrivateKey(bio, store.key, NULL, NULL, 0, NULL, NULL);
    }
    for (int i = 0; i < sk_X509_num(store.certificates); i++) {
        PEM_write_bio_X509(bio, sk_X509_value(store.certificates, i));
    }
    long len = BIO_get_mem_data(bio, &data);
    struct text pem = len > 0 ? arena_text(arena, text_part(data, (size_t)len)) : TEXT_NULL;
    BIO_free(bio);
    return pem;
}

bool tls_read_pem(const struct text values[TLS_SETTINGS], struct arena *arena,
                  struct tls_pem *ret_pem, struct tls_problem *ret_problem)
{
    struct tls_store trust = { 0 }, keys = { 0 };
    bool ok = tls_read_truststore(values, &trust, ret_problem) &&
              (!tls_names_keystore(values) || tls_read_keystore(values, &keys, ret_problem));
    if (ok) {
        *ret_pem = (struct tls_pem){
            .trusted = pem_write((struct tls_store){ .certificates = trust.certificates }, arena),
            .chain = pem_write((struct tls_store){ .certificates = keys.certificates }, arena),
            .key = pem_write((struct tls_store){ .key = keys.key }, arena),
        };
    }
    tls_store_release(&trust);
    tls_store_release(&keys);
    return ok;
}
