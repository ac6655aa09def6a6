/* The part of reading a store that all formats share: passwords, chains, and the order of keys. */
#include "store.h"

#include <chronik/base/encoding.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

enum { STORE_CHAIN_MAX = 16 }; /* certificates; Java's clients accept ten at most */

/* ---- passwords --------------------------------------------------------------------------------*/

/* Adds a password as it is and, unless it is ASCII, as Kafka reads it: its properties files are in
 * ISO 8859-1. A final line break may stem from `echo`, so both forms are also added without it. */
static void store_add_password(struct passwords *to, struct text password, struct buf *converted)
{
    char *begin = buf_reserve(converted, password.len * UTF8_MAX), *end = begin;
    for (size_t i = 0; i < password.len; i++) {
        end = utf8_put(end, (uint8_t)password.data[i]);
    }
    converted->len = (size_t)(end - begin);
    const struct text forms[] = { password, text_part(begin, converted->len) };
    size_t n_forms = converted->len != password.len ? 2 : 1;
    for (size_t i = 0; i < n_forms; i++) {
        struct text rest = forms[i], line = text_cut_line(&rest);
        to->items[to->n++] = forms[i];
        if (line.len < forms[i].len && rest.len == 0) {
            to->items[to->n++] = line;
        }
    }
}

void store_reader_init(struct store_reader *reader, const struct text values[TLS_SETTINGS],
                       enum tls_setting from, struct tls_store *store, struct tls_problem *problem)
{
    bool wants_keys = from == TLS_KEYSTORE_LOCATION;
    enum tls_setting password_from = wants_keys ? TLS_KEYSTORE_PASSWORD : TLS_TRUSTSTORE_PASSWORD;
    *store = (struct tls_store){ .certificates = sk_X509_new_null() };
    *reader = (struct store_reader){
        .store = store,
        .problem = problem,
        .from = from,
        .password_from = password_from,
        .wants_keys = wants_keys,
        .password = values[password_from],
        .key_password = values[TLS_KEY_PASSWORD],
        .iterations_max = STORE_ITERATIONS_MAX,
    };
    if (reader->password.len > 0) {
        store_add_password(&reader->of_store, reader->password, &reader->converted[0]);
    } else { /* in PKCS12 an empty password differs from none */
        reader->of_store = (struct passwords){ { text_of(""), TEXT_NULL }, 2 };
    }
    if (reader->key_password.len > 0) {
        store_add_password(&reader->of_keys, reader->key_password, &reader->converted[1]);
    }
    for (unsigned i = 0; i < reader->of_store.n; i++) {
        reader->of_keys.items[reader->of_keys.n++] = reader->of_store.items[i];
    }
}

void store_reader_release(struct store_reader *reader)
{
    crypto_wipe_buf(&reader->converted[0]);
    crypto_wipe_buf(&reader->converted[1]);
    ERR_clear_error();
}

bool store_spend(struct store_reader *reader, int64_t iterations)
{
    if (iterations < 1 || iterations > reader->iterations_max - reader->iterations_spent) {
        return tls_refuse(reader->problem, reader->from,
                          "its encryption is damaged, or takes more than %d iterations in all: "
                          "export it again, with fewer",
                          reader->iterations_max);
    }
    reader->iterations_spent += (int)iterations;
    return true;
}

bool store_refuse_password(struct store_reader *reader, const char *format)
{
    if (reader->password.len == 0) {
        return tls_refuse(reader->problem, reader->password_from,
                          "the %s store does not open without a password: set it", format);
    }
    return tls_refuse(reader->problem, reader->password_from,
                      "it does not open the %s store: correct it; if it is right, the file is "
                      "damaged",
                      format);
}

bool store_refuse_key(struct store_reader *reader, struct text alias)
{
    char name[100] = "";
    if (alias.len > 0) {
        snprintf(name, sizeof name, " '%.*s'", TEXT_ARG(alias));
        text_hide_controls(name, strlen(name), "");
    }
    if (reader->key_password.len == 0) {
        return tls_refuse(reader->problem, reader->from,
                          "its private key%s has a password of its own: set ssl.key.password",
                          name);
    }
    return tls_refuse(reader->problem, TLS_KEY_PASSWORD,
                      "it does not open the private key%s: correct it%s", name,
                      alias.len > 0 ? "; all keys of a store need the same password" : "");
}

/* ---- keys -------------------------------------------------------------------------------------*/

EVP_PKEY *store_parse_key(const struct buf *der)
{
    const uint8_t *at = der->data;
    return der->len > 0 ? d2i_AutoPrivateKey(NULL, &at, (long)der->len) : NULL;
}

/* The hash under which Java's HashMap files an alias, which is in lower case there. */
static uint32_t store_hash_alias(struct text alias)
{
    uint32_t hash = 0;
    while (alias.len > 0) {
        int32_t rune = text_take_rune(&alias);
        hash = 31 * hash + (uint32_t)(rune >= 'A' && rune <= 'Z' ? rune - 'A' + 'a' : rune);
    }
    return hash ^ (hash >> 16);
}

struct tls_key *store_add_key(struct store_reader *reader, EVP_PKEY *key, struct text alias)
{
    struct tls_store *store = reader->store;
    if (store->n_keys == STORE_KEYS_MAX) {
        EVP_PKEY_free(key);
        tls_refuse(reader->problem, reader->from,
                   "it has more than %d private keys: delete the unused ones", STORE_KEYS_MAX);
        return NULL;
    }
    store->keys = mem_grow(store->keys, &store->cap, store->n_keys + 1, sizeof *store->keys);
    store->keys[store->n_keys] = (struct tls_key){ .key = key,
                                                   .chain = sk_X509_new_null(),
                                                   .hash = store_hash_alias(alias) };
    return &store->keys[store->n_keys++];
}

static void store_release_key(struct tls_key *key)
{
    EVP_PKEY_free(key->key);
    sk_X509_pop_free(key->chain, X509_free);
}

void tls_store_release(struct tls_store *store)
{
    for (size_t i = 0; i < store->n_keys; i++) {
        store_release_key(&store->keys[i]);
    }
    free(store->keys);
    sk_X509_pop_free(store->certificates, X509_free);
    *store = (struct tls_store){ 0 };
}

/* Makes the key's chain from certificates in any order, which may repeat. */
static void store_build_chain(struct tls_key *key, const STACK_OF(X509) * all)
{
    for (int i = 0, n = 0; i < sk_X509_num(all) && n < STORE_CHAIN_MAX;) {
        X509 *next = sk_X509_value(all, i++);
        if (n == 0 ? X509_check_private_key(next, key->key) == 1
                   : X509_check_issued(next, sk_X509_value(key->chain, n - 1)) == X509_V_OK) {
            X509_add_cert(key->chain, next, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP);
        }
        if (sk_X509_num(key->chain) > n) {
            n++;
            i = 0;
        }
    }
}

/* Kafka's default key manager (SunX509) goes through the algorithms in this order, and takes the
 * first suitable key of a HashMap. The same choice gives a client the principal that it has with
 * Java, and a listener the certificate that it had with Kafka. */
static size_t store_rank(const struct tls_key *key, size_t n_keys)
{
    static const char *const ALGORITHMS[] = { "EC", "ED25519", "ED448", "RSA", "RSA-PSS" };
    size_t algorithm = 0, n_buckets = 16;
    while (algorithm < countof(ALGORITHMS) && !EVP_PKEY_is_a(key->key, ALGORITHMS[algorithm])) {
        algorithm++;
    }
    while (n_keys > n_buckets / 4 * 3) {
        n_buckets *= 2;
    }
    return algorithm * n_buckets + key->hash % n_buckets;
}

void store_arrange_keys(struct tls_store *store)
{
    size_t n = 0, n_all = store->n_keys;
    for (size_t i = 0; i < n_all; i++) {
        struct tls_key key = store->keys[i];
        if (sk_X509_num(key.chain) == 0) {
            store_build_chain(&key, store->certificates);
        }
        if (sk_X509_num(key.chain) == 0 ||
            X509_check_private_key(sk_X509_value(key.chain, 0), key.key) != 1) {
            store_release_key(&key);
            continue;
        }
        size_t at = n++; /* an insertion sort, since equal ranks must keep the file's order */
        while (!store->is_in_file_order && at > 0 &&
               store_rank(&store->keys[at - 1], n_all) > store_rank(&key, n_all)) {
            store->keys[at] = store->keys[at - 1];
            at--;
        }
        store->keys[at] = key;
    }
    store->n_keys = n;
}
