/* Stores that Java's keytool has made (tests/support/keystores), whole and damaged. */
#include "../../support/certificates.h"
#include "io_test.h"

#include "io/tls/store.h"

#include <openssl/pkcs12.h>

#define STORE(name) CHRONIK_KEYSTORES "/" name

static const char PASSWORD[] = "store-secret";

struct attempt {
    const char *file, *password, *key_password;
    const char *expected; /* the common names, with ";" after each chain; or a problem's start */
};

static void put_names(const STACK_OF(X509) * certificates, struct buf *out)
{
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        char name[32];
        X509_NAME_get_text_by_NID(X509_get_subject_name(sk_X509_value(certificates, i)),
                                  NID_commonName, name, sizeof name);
        buf_printf(out, "%s%s", i > 0 ? " " : "", name);
    }
    buf_put_u8(out, ';');
}

static void expect_content(enum tls_setting as, struct attempt attempt, struct buf *content)
{
    const struct text values[TLS_SETTINGS] = {
        [TLS_KEYSTORE_PASSWORD] = text_of(attempt.password),
        [TLS_TRUSTSTORE_PASSWORD] = text_of(attempt.password),
        [TLS_KEY_PASSWORD] = text_of(attempt.key_password),
    };
    struct store_reader reader;
    struct tls_store store;
    struct tls_problem problem;
    struct buf out = { 0 };
    store_reader_init(&reader, values, as, &store, &problem);
    bool ok = store_read(&reader, content);
    store_arrange_keys(&store);
    if (!ok) {
        buf_printf(&out, "%s: %s", tls_setting_name(problem.setting), problem.text);
    } else if (as == TLS_TRUSTSTORE_LOCATION) {
        put_names(store.certificates, &out);
    }
    for (size_t i = 0; ok && i < store.n_keys; i++) {
        put_names(store.keys[i].chain, &out);
    }
    struct text got = text_part((char *)out.data, out.len);
    if (ok ? !text_is(got, attempt.expected) : !text_starts_with(got, attempt.expected)) {
        fail_msg("%s: \"%.*s\" instead of \"%s\"", attempt.file, TEXT_ARG(got), attempt.expected);
    }
    buf_release(&out);
    store_reader_release(&reader);
    tls_store_release(&store);
}

static struct buf load(const char *file)
{
    struct buf content = { 0 };
    assert_int_equal(file_load(file, 1 << 20, &content), 0);
    return content;
}

static void expect_files(enum tls_setting as, const struct attempt *attempts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct buf content = load(attempts[i].file);
        expect_content(as, attempts[i], &content);
        buf_release(&content);
    }
}

static void keystores_open(void **state)
{
    static const char AUDIT[] = "audit middle root;";
    static const char SEVERAL[] = "shop;partner middle root;audit middle root;app middle root;";
    static const struct attempt ATTEMPTS[] = {
        { STORE("rsa.jks"), PASSWORD, "key-secret", "app middle root;" },
        { STORE("ec.jceks"), PASSWORD, "key-secret", AUDIT },
        { STORE("old.p12"), PASSWORD, NULL, AUDIT },
        { STORE("unicode.jks"), "pässwört", "鍵-🔑-secret", AUDIT },
        { STORE("unicode.jks"), "p\xe4ssw\xf6rt", "鍵-🔑-secret", AUDIT },
        { STORE("several.jks"), PASSWORD, NULL, SEVERAL },
        { STORE("several.p12"), PASSWORD, "unused",
          "audit middle root;partner middle root;shop;app middle root;" },
    };
    (void)state;
    expect_files(TLS_KEYSTORE_LOCATION, ATTEMPTS, countof(ATTEMPTS));
    assert_null(EVP_CIPHER_fetch(NULL, "RC2-40-CBC", NULL)); /* old.p12 has left nothing loaded */
}

static void wrong_password_is_named(void **state)
{
    static const struct attempt ATTEMPTS[] = {
        { STORE("rsa.jks"), NULL, "key-secret", "ssl.keystore.password: the JKS store does not" },
        { STORE("rsa.jks"), "x", "key-secret", "ssl.keystore.password: it does not open the JKS" },
        { STORE("rsa.jks"), PASSWORD, NULL,
          "ssl.keystore.location: its private key 'app' has a password of its own" },
        { STORE("rsa.jks"), PASSWORD, "x", "ssl.key.password: it does not open the private key" },
        { STORE("ec.jceks"), "x", NULL, "ssl.keystore.password: it does not open the JCEKS" },
        { STORE("ec.jceks"), PASSWORD, "x", "ssl.key.password: it does not open the private key" },
        { STORE("old.p12"), "x", NULL, "ssl.keystore.password: it does not open the PKCS12" },
    };
    (void)state;
    expect_files(TLS_KEYSTORE_LOCATION, ATTEMPTS, countof(ATTEMPTS));
}

static void truststores_open_as_in_java(void **state)
{
    static const struct attempt ATTEMPTS[] = {
        { STORE("trust.jks"), PASSWORD, NULL, "root;" },
        { STORE("trust.jks"), NULL, NULL, "root;" },
        { STORE("trust.jks"), "x", NULL, "ssl.truststore.password: it does not open" },
        { STORE("rsa.jks"), PASSWORD, NULL, "app;" },
        { STORE("trust.p12"), PASSWORD, NULL, "root;" },
        { STORE("trust.p12"), NULL, NULL, "ssl.truststore.password: the PKCS12 store does not" },
        { STORE("unencrypted.p12"), NULL, NULL, "root;" },
        { STORE("unencrypted.p12"), "x", NULL, "ssl.truststore.password: it does not open" },
    };
    (void)state;
    expect_files(TLS_TRUSTSTORE_LOCATION, ATTEMPTS, countof(ATTEMPTS));
}

static void cut_store_is_no_wrong_password(void **state)
{
    enum { HEAD_LEN = 9 }; /* a shorter file has no format */
    static const struct attempt ATTEMPTS[] = {
        { STORE("several.jks"), PASSWORD, NULL, "ssl.keystore.location: the Java keystore is cut" },
        { STORE("old.p12"), PASSWORD, NULL, "ssl.keystore.location: the PKCS12 store is cut" },
    };
    (void)state;
    for (size_t i = 0; i < countof(ATTEMPTS); i++) {
        struct buf content = load(ATTEMPTS[i].file);
        while (--content.len >= HEAD_LEN) {
            expect_content(TLS_KEYSTORE_LOCATION, ATTEMPTS[i], &content);
        }
        buf_release(&content);
    }
}

static void flipped_bit_is_refused(void **state)
{
    const struct attempt attempt = { STORE("rsa.jks"), PASSWORD, "key-secret", "ssl.keystore." };
    struct buf content = load(attempt.file);
    (void)state;
    for (size_t i = sizeof(uint32_t); i < content.len; i++) {
        content.data[i] ^= (uint8_t)(1 << i % 8);
        expect_content(TLS_KEYSTORE_LOCATION, attempt, &content);
        content.data[i] ^= (uint8_t)(1 << i % 8);
    }
    buf_release(&content);
}

/* Makes a store with the certificate once, and its key `n_keys` times. */
static struct buf make_pkcs12(const char *password, const char *key_password, unsigned n_keys)
{
    struct made made = make(&(struct wish){ .name = "own" });
    STACK_OF(PKCS12_SAFEBAG) *bags = NULL;
    STACK_OF(PKCS7) *safes = NULL;
    BIO *bio = BIO_new(BIO_s_mem());
    struct buf content = { 0 };
    assert_non_null(PKCS12_add_cert(&bags, made.certificate));
    for (unsigned i = 0; i < n_keys; i++) {
        assert_non_null(PKCS12_add_key(&bags, made.key, 0, 1,
                                       NID_pbe_WithSHA1And3_Key_TripleDES_CBC, key_password));
    }
    assert_true(PKCS12_add_safe(&safes, bags, NID_aes_128_cbc, 1, password));
    PKCS12 *pkcs12 = PKCS12_add_safes(safes, 0);
    assert_true(PKCS12_set_mac(pkcs12, password, -1, NULL, 0, 1, NULL));
    assert_true(i2d_PKCS12_bio(bio, pkcs12));
    made_drain(bio, &content);
    PKCS12_free(pkcs12);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    made_free(&made);
    return content;
}

static void pkcs12_of_other_tools_opens(void **state)
{
    static const struct attempt ATTEMPTS[] = {
        { "no password", NULL, NULL, "own;" },
        { "empty password", "", "", "own;" },
        { "two passwords", "pässwört", "鍵-🔑", "own;" },
    };
    (void)state;
    for (size_t i = 0; i < countof(ATTEMPTS); i++) {
        struct buf content = make_pkcs12(ATTEMPTS[i].password, ATTEMPTS[i].key_password, 1);
        expect_content(TLS_KEYSTORE_LOCATION, ATTEMPTS[i], &content);
        buf_release(&content);
    }
}

static void keys_and_iterations_are_bounded(void **state)
{
    struct attempt attempt = { "large", "x", NULL, "ssl.keystore.location: it has more than 64" };
    struct buf content = make_pkcs12("x", "x", STORE_KEYS_MAX + 1);
    (void)state;
    expect_content(TLS_KEYSTORE_LOCATION, attempt, &content);

    const uint8_t *at = content.data;
    PKCS12 *pkcs12 = d2i_PKCS12(NULL, &at, (long)content.len);
    BIO *bio = BIO_new(BIO_s_mem());
    assert_true(PKCS12_setup_mac(pkcs12, INT32_MAX, NULL, 0, EVP_sha256()));
    assert_true(i2d_PKCS12_bio(bio, pkcs12));
    buf_clear(&content);
    made_drain(bio, &content);
    attempt.expected = "ssl.keystore.location: its encryption is damaged, or takes more than";
    expect_content(TLS_KEYSTORE_LOCATION, attempt, &content);
    PKCS12_free(pkcs12);
    buf_release(&content);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keystores_open),
        cmocka_unit_test(wrong_password_is_named),
        cmocka_unit_test(truststores_open_as_in_java),
        cmocka_unit_test(cut_store_is_no_wrong_password),
        cmocka_unit_test(flipped_bit_is_refused),
        cmocka_unit_test(pkcs12_of_other_tools_opens),
        cmocka_unit_test(keys_and_iterations_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
