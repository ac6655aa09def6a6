/* Keys and certificates as people save them, and what is said about those that cannot be used. */
#include "../../support/certificates.h"
#include "io_test.h"

#include <chronik/io/tls.h>
#include <openssl/pkcs12.h>

/* An authority, one below it, and a certificate of that; the files are in `dir`. */
struct keys {
    struct made root, middle, own, other;
    char *dir;
    struct text values[TLS_SETTINGS];
    char path[128];
    struct buf content;
};

static int set_up(void **state)
{
    static struct keys keys;
    keys = (struct keys){ .dir = test_dir() };
    keys.root = make(&(struct wish){ .name = "Root" });
    keys.middle = make(&(struct wish){ .name = "Middle", .issuer = &keys.root });
    struct wish own = { .name = "own", .names = "DNS:localhost", .issuer = &keys.middle };
    keys.own = make(&own);
    keys.other = make(&own);
    snprintf(keys.path, sizeof keys.path, "%s/store", keys.dir);
    *state = &keys;
    return 0;
}

static int tear_down(void **state)
{
    struct keys *keys = *state;
    struct made *all[] = { &keys->root, &keys->middle, &keys->own, &keys->other };
    for (unsigned i = 0; i < countof(all); i++) {
        made_free(all[i]);
    }
    buf_release(&keys->content);
    test_dir_remove(keys->dir);
    return 0;
}

/* The file as it is now, under the setting. */
static void save(struct keys *keys, enum tls_setting setting)
{
    assert_int_equal(file_replace(keys->path, buf_bytes(&keys->content)), 0);
    buf_clear(&keys->content);
    keys->values[setting] = text_of(keys->path);
}

static void accepted(struct keys *keys)
{
    struct tls_problem problem;
    struct tls *tls = tls_server(keys->values, &problem);
    if (tls == NULL) {
        fail_msg("%s: %s", tls_setting_name(problem.setting), problem.text);
    }
    struct buf notes = { 0 };
    tls_examine(tls, "localhost", &notes);
    assert_int_equal(notes.len, 0);
    tls_unref(tls);
}

static void refused(struct keys *keys, enum tls_setting setting, const char *part)
{
    struct tls_problem problem;
    assert_null(tls_server(keys->values, &problem));
    if (problem.setting != setting || strstr(problem.text, part) == NULL) {
        fail_msg("%s: %s", tls_setting_name(problem.setting), problem.text);
    }
}

static void put_all(struct keys *keys)
{
    put_key(&keys->own, NULL, &keys->content);
    put_certificate(&keys->own, &keys->content);
    put_certificate(&keys->middle, &keys->content);
}

/* ---- files that are taken ---------------------------------------------------------------------*/

static void any_order_of_the_blocks_will_do(void **state)
{
    struct keys *keys = *state;
    put_certificate(&keys->root, &keys->content);
    put_certificate(&keys->middle, &keys->content);
    put_certificate(&keys->own, &keys->content);
    put_key(&keys->own, NULL, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    accepted(keys);
}

/* Each changes the text as some editor, shell or configuration tool does. */
static void in_one_line(struct buf *content)
{
    for (size_t i = 0; i < content->len; i++) {
        content->data[i] = content->data[i] == '\n' ? ' ' : content->data[i];
    }
}

static void replace_lines(struct buf *content, const char *by)
{
    struct buf out = { 0 };
    for (size_t i = 0; i < content->len; i++) {
        if (content->data[i] == '\n') {
            buf_printf(&out, "%s", by);
        } else {
            buf_put_u8(&out, content->data[i]);
        }
    }
    buf_release(content);
    *content = out;
}

static void in_windows_lines(struct buf *content)
{
    replace_lines(content, "\r\n");
}

static void in_escaped_lines(struct buf *content)
{
    replace_lines(content, "\\n");
}

static void in_utf_16(struct buf *content)
{
    struct buf out = { 0 };
    buf_put(&out, "\xff\xfe", 2);
    for (size_t i = 0; i < content->len; i++) {
        buf_put_u8(&out, content->data[i]);
        buf_put_u8(&out, 0);
    }
    buf_release(content);
    *content = out;
}

static void below_an_explanation(struct buf *content)
{
    struct buf out = { 0 };
    buf_printf(&out, "Bag Attributes\n    friendlyName: kafka\n\n%.*s", (int)content->len,
               (char *)content->data);
    buf_release(content);
    *content = out;
}

static void files_as_people_save_them(void **state)
{
    struct keys *keys = *state;
    void (*const ways[])(struct buf *) = { in_one_line, in_windows_lines, in_escaped_lines,
                                           in_utf_16, below_an_explanation };
    for (unsigned i = 0; i < countof(ways); i++) {
        put_all(keys);
        ways[i](&keys->content);
        save(keys, TLS_KEYSTORE_LOCATION);
        accepted(keys);
    }
}

static void older_forms_of_keys(void **state)
{
    struct keys *keys = *state;
    BIO *bio = BIO_new(BIO_s_mem());
    assert_int_equal(
        PEM_write_bio_PrivateKey_traditional(bio, keys->own.key, NULL, NULL, 0, NULL, NULL), 1);
    made_drain(bio, &keys->content);
    assert_non_null(memmem(keys->content.data, keys->content.len, "EC PRIVATE", 10));
    put_certificate(&keys->own, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    accepted(keys);
}

static void a_key_with_a_password(void **state)
{
    struct keys *keys = *state;
    put_key(&keys->own, "hush", &keys->content);
    put_certificate(&keys->own, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    refused(keys, TLS_KEYSTORE_LOCATION, "set ssl.key.password");
    keys->values[TLS_KEY_PASSWORD] = text_of("wrong");
    refused(keys, TLS_KEY_PASSWORD, "does not open");
    keys->values[TLS_KEY_PASSWORD] = text_of("hush");
    accepted(keys);
}

static void text_instead_of_a_file(void **state)
{
    struct keys *keys = *state;
    struct buf key = { 0 }, chain = { 0 };
    put_key(&keys->own, NULL, &key);
    put_certificate(&keys->own, &chain);
    keys->values[TLS_KEYSTORE_KEY] = text_part((char *)key.data, key.len);
    refused(keys, TLS_KEYSTORE_CHAIN, "no CERTIFICATE");
    keys->values[TLS_KEYSTORE_CHAIN] = text_part((char *)chain.data, chain.len);
    accepted(keys);
    keys->values[TLS_KEYSTORE_KEY] = text_part((char *)key.data, 27); /* the first line, alone */
    refused(keys, TLS_KEYSTORE_KEY, "it ends after 27 characters");
    keys->values[TLS_KEYSTORE_LOCATION] = text_of("/dev/null");
    refused(keys, TLS_KEYSTORE_LOCATION, "keep the file or the text");
    buf_release(&key);
    buf_release(&chain);
}

static void put_pkcs12(const struct made *made, const char *password, int sealing, struct buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());
    PKCS12 *store = PKCS12_create(password, "own", made->key, made->certificate, NULL, sealing,
                                  sealing, 0, 0, 0);
    assert_non_null(store);
    assert_int_equal(i2d_PKCS12_bio(bio, store), 1);
    PKCS12_free(store);
    made_drain(bio, out);
}

static void a_store_in_pkcs12(void **state)
{
    struct keys *keys = *state;
    put_pkcs12(&keys->own, "hush", 0, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    refused(keys, TLS_KEYSTORE_PASSWORD, "does not open");
    keys->values[TLS_KEYSTORE_PASSWORD] = text_of("hush");
    accepted(keys);
}

/* ---- files that are not -----------------------------------------------------------------------*/

static void the_key_of_another_certificate(void **state)
{
    struct keys *keys = *state;
    put_key(&keys->other, NULL, &keys->content);
    put_certificate(&keys->own, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    refused(keys, TLS_KEYSTORE_LOCATION, "belongs to none of the certificates");
}

static void files_without_what_is_needed(void **state)
{
    struct keys *keys = *state;
    static const char *const BAD[][2] = {
        { "", "no whole PEM block" },
        { "hello", "no whole PEM block" },
        { "-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n",
          "block in it is damaged" },
        { "-----BEGIN CERTIFICATE-----\n%%%%\n-----END CERTIFICATE-----\n",
          "block in it is damaged" },
        { "-----BEGIN PRIVATE KEY-----\nQUJD\n-----END PRIVATE KEY-----\n", "key is damaged" },
        { "-----BEGIN EC PARAMETERS-----\nQUJD\n-----END EC PARAMETERS-----\n", "no PRIVATE KEY" },
        { "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n"
          "QUJD\n-----END RSA PRIVATE KEY-----\n",
          "key is damaged" },
        { "0123", "neither PEM nor a PKCS12" },
    };
    for (unsigned i = 0; i < countof(BAD); i++) {
        buf_printf(&keys->content, "%s", BAD[i][0]);
        save(keys, TLS_KEYSTORE_LOCATION);
        refused(keys, TLS_KEYSTORE_LOCATION, BAD[i][1]);
    }
    keys->values[TLS_KEYSTORE_LOCATION] = text_of("/nowhere/store.pem");
    refused(keys, TLS_KEYSTORE_LOCATION, "No such file");
    put_all(keys);
    put_key(&keys->other, NULL, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    refused(keys, TLS_KEYSTORE_LOCATION, "several private keys");
}

static void keys_that_are_too_short(void **state)
{
    struct keys *keys = *state;
    struct made weak = make(&(struct wish){ .name = "x", .names = "DNS:x", .rsa_bits = 1024 });
    put_key(&weak, NULL, &keys->content);
    put_certificate(&weak, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    refused(keys, TLS_KEYSTORE_LOCATION, "refuses the key of 1024 bits");
    made_free(&weak);
}

/* ---- the other settings -----------------------------------------------------------------------*/

static void words_that_mean_nothing(void **state)
{
    struct keys *keys = *state;
    static const struct {
        enum tls_setting setting;
        const char *value, *part; /* part NULL: it is fine */
    } CASES[] = {
        { TLS_PROTOCOLS, "TLSv1.1,TLSv1", "'TLSv1' is not supported" },
        { TLS_PROTOCOLS, "TLSv1.4,TLSv1.3", "'TLSv1.4' is not supported" },
        { TLS_PROTOCOLS, "TLSv1.2,TLSv1.1", NULL },
        { TLS_PROTOCOLS, "TLSv1.3", NULL },
        { TLS_CIPHER_SUITES, "TLS_RSA_WITH_NOTHING", "there are TLS_AES_128_GCM_SHA256, " },
        { TLS_CIPHER_SUITES, "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", NULL },
        { TLS_CIPHER_SUITES, "TLS_AES_128_GCM_SHA256, TLS_CHACHA20_POLY1305_SHA256", NULL },
        { TLS_CLIENT_AUTH, "maybe", "must be none, requested or required" },
        { TLS_CLIENT_AUTH, "required", "set ssl.truststore.location" },
        { TLS_CLIENT_AUTH, "none", NULL },
    };
    put_all(keys);
    save(keys, TLS_KEYSTORE_LOCATION);
    for (unsigned i = 0; i < countof(CASES); i++) {
        keys->values[CASES[i].setting] = text_of(CASES[i].value);
        if (CASES[i].part != NULL) {
            refused(keys, CASES[i].setting, CASES[i].part);
        } else {
            accepted(keys);
        }
        keys->values[CASES[i].setting] = TEXT_NULL;
    }
}

static void what_clients_will_object_to(void **state)
{
    struct keys *keys = *state;
    enum { DAY_S = 24 * 3600 };
    static const struct {
        struct wish wish;
        const char *host, *part;
    } CASES[] = {
        { { .name = "x", .names = "DNS:localhost", .begin_s = -2 * DAY_S, .end_s = -DAY_S },
          "localhost",
          "has expired 24 hours ago" },
        { { .name = "x", .names = "DNS:localhost", .end_s = 5 * DAY_S + 60 },
          "localhost",
          "expires in 5 days" },
        { { .name = "x", .names = "DNS:localhost", .begin_s = 100 }, "localhost", "valid only in" },
        { { .name = "x", .names = "DNS:localhost", .usage = "clientAuth" },
          "localhost",
          "not for servers" },
        { { .name = "x", .names = "DNS:kafka,IP:192.0.2.1" },
          "broker1.example",
          "is for kafka, 192.0.2.1; clients are sent to broker1.example and refuse it: add "
          "DNS:broker1.example" },
        { { .name = "x", .names = "DNS:kafka" }, "192.0.2.1", "add IP:192.0.2.1" },
    };
    for (unsigned i = 0; i < countof(CASES); i++) {
        struct made made = make(&CASES[i].wish);
        struct tls_problem problem;
        struct buf notes = { 0 };
        put_key(&made, NULL, &keys->content);
        put_certificate(&made, &keys->content);
        save(keys, TLS_KEYSTORE_LOCATION);
        struct tls *tls = tls_server(keys->values, &problem);
        assert_non_null(tls);
        tls_examine(tls, CASES[i].host, &notes);
        buf_put_u8(&notes, '\0');
        if (strstr((char *)notes.data, CASES[i].part) == NULL) {
            fail_msg("%s", (char *)notes.data);
        }
        tls_unref(tls);
        buf_release(&notes);
        made_free(&made);
    }
}

static void the_end_is_told_as_a_date(void **state)
{
    struct keys *keys = *state;
    enum { HALF_A_MINUTE_S = 30 };
    const int64_t end_s = 4133937600; /* 2100-12-31T12:00:00Z */
    const struct wish wish = { .name = "x",
                               .names = "DNS:localhost",
                               .end_s = end_s + HALF_A_MINUTE_S - time(NULL) };
    struct made made = make(&wish);
    struct tls_problem problem;
    put_key(&made, NULL, &keys->content);
    put_certificate(&made, &keys->content);
    save(keys, TLS_KEYSTORE_LOCATION);
    struct tls *tls = tls_server(keys->values, &problem);
    assert_non_null(tls);
    struct text date = text_of(tls_expiry_date(tls).text);
    assert_true(text_starts_with(date, "2100-12-31T12:00:"));
    assert_int_equal(date.data[date.len - 1], 'Z');
    tls_unref(tls);
    made_free(&made);
}

#define KEYS_TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        KEYS_TEST(any_order_of_the_blocks_will_do),
        KEYS_TEST(files_as_people_save_them),
        KEYS_TEST(older_forms_of_keys),
        KEYS_TEST(a_key_with_a_password),
        KEYS_TEST(text_instead_of_a_file),
        KEYS_TEST(a_store_in_pkcs12),
        KEYS_TEST(the_key_of_another_certificate),
        KEYS_TEST(files_without_what_is_needed),
        KEYS_TEST(keys_that_are_too_short),
        KEYS_TEST(words_that_mean_nothing),
        KEYS_TEST(what_clients_will_object_to),
        KEYS_TEST(the_end_is_told_as_a_date),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
