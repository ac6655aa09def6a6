/* Logins by SCRAM and PLAIN: the published exchanges, and every way to change one. */
#include "../../support/test.h"

#include <chronik/base/base64.h>
#include <chronik/sasl/scram.h>

#define BYTES(text) bytes_of((text).data, (text).len)

/* RFC 7677, section 3. */
static const struct exchange {
    enum sasl_mechanism mechanism;
    const char *user, *password, *salt, *client_nonce, *broker_nonce, *proof, *signature;
} PUBLISHED = {
    SASL_SCRAM_256,
    "user",
    "pencil",
    "W22ZaJ0SNY7soEsUEjb6gQ==",
    "rOprNGfwEbeRWgbNEkqO",
    "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0",
    "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
    "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
};

static void make_credential(struct scram_credential *credential, enum sasl_mechanism mechanism,
                            const char *salt, const char *password)
{
    struct buf bytes = { 0 };
    assert_true(base64_decode(&bytes, text_of(salt)));
    *credential = (struct scram_credential){ .mechanism = (uint8_t)mechanism,
                                             .rounds = 4096,
                                             .salt_len = (uint8_t)bytes.len };
    memcpy(credential->salt, bytes.data, bytes.len);
    scram_derive_slowly(credential, text_of(password));
    buf_release(&bytes);
}

static void the_published_exchange_comes_out(void **state)
{
    (void)state;
    const struct exchange *e = &PUBLISHED;
    struct scram_credential credential;
    struct scram_client client;
    struct scram_login login;
    struct text second, signature;
    make_credential(&credential, e->mechanism, e->salt, e->password);
    scram_client_init(&client, e->mechanism);
    scram_login_init(&login);
    struct text first = scram_client_begin(&client, text_of(e->user), text_of(e->client_nonce));
    assert_true(text_is(first, "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"));
    assert_true(scram_login_begin(&login, BYTES(first)));
    assert_true(text_is(login.user, "user"));
    struct text question = scram_login_challenge(&login, &credential, text_of(e->broker_nonce));
    assert_true(text_is(question, "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
                                  "s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"));
    assert_true(scram_client_prove(&client, BYTES(question), text_of(e->password), &second));
    assert_non_null(memmem(second.data, second.len, e->proof, strlen(e->proof)));
    assert_true(scram_login_prove(&login, BYTES(second), &signature));
    assert_true(text_is(signature, e->signature));
    assert_true(scram_client_check(&client, BYTES(signature)));
    assert_false(scram_client_check(&client, bytes_of(signature.data, signature.len - 4)));
    scram_client_release(&client);
    scram_login_release(&login);
}

/* ---- changed messages -------------------------------------------------------------------------*/

/* A login that is as far as the client's second message. */
struct fixture {
    struct scram_credential credential;
    struct scram_client client;
    struct scram_login login;
    struct text first, second;
};

static void play(struct fixture *s, enum sasl_mechanism mechanism, const char *password)
{
    make_credential(&s->credential, mechanism, "W22ZaJ0SNY7soEsUEjb6gQ==", "right");
    scram_client_init(&s->client, mechanism);
    scram_login_init(&s->login);
    s->first = scram_client_begin(&s->client, text_of("a,b=c"), text_of("abc"));
    assert_true(scram_login_begin(&s->login, BYTES(s->first)));
    assert_true(text_is(s->login.user, "a,b=c"));
    struct text question = scram_login_challenge(&s->login, &s->credential, text_of("def"));
    assert_true(scram_client_prove(&s->client, BYTES(question), text_of(password), &s->second));
}

static void end(struct fixture *s)
{
    scram_client_release(&s->client);
    scram_login_release(&s->login);
}

static void a_wrong_password_is_refused(void **state)
{
    (void)state;
    for (enum sasl_mechanism m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        struct fixture s;
        struct text answer;
        play(&s, m, "right");
        assert_true(scram_login_prove(&s.login, BYTES(s.second), &answer));
        end(&s);
        play(&s, m, "wrong");
        assert_false(scram_login_prove(&s.login, BYTES(s.second), &answer));
        end(&s);
    }
}

static void every_cut_and_changed_second_message_is_refused(void **state)
{
    (void)state;
    for (enum sasl_mechanism m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        struct fixture s;
        struct text answer;
        play(&s, m, "right");
        char *changed = text_dup(s.second);
        for (size_t i = 0; i < s.second.len; i++) {
            assert_false(scram_login_prove(&s.login, bytes_of(s.second.data, i), &answer));
            for (unsigned bit = 0; bit < 8; bit++) {
                changed[i] ^= (char)(1u << bit);
                assert_false(scram_login_prove(&s.login, bytes_of(changed, s.second.len), &answer));
                changed[i] ^= (char)(1u << bit);
            }
        }
        assert_true(scram_login_prove(&s.login, bytes_of(changed, s.second.len), &answer));
        free(changed);
        end(&s);
    }
}

/* The second message with that nonce, signed as a client does that knows the password. */
static bool proves_with_nonce(const char *nonce)
{
    struct fixture s;
    struct text message, answer;
    uint8_t salted[32], key[32], signature[32];
    struct buf all = { 0 }, proof = { 0 };
    play(&s, SASL_SCRAM_256, "right");
    scram_salt_slowly(&s.credential, text_of("right"), salted);
    crypto_mac(CRYPTO_HASH_256, bytes_of(salted, 32), bytes_of("Client Key", 10), key);
    buf_printf(&all, "%.*sc=biws,r=%s", TEXT_ARG(s.login.messages), nonce);
    crypto_mac(CRYPTO_HASH_256, bytes_of(s.credential.stored_key, 32), buf_bytes(&all), signature);
    for (unsigned i = 0; i < sizeof key; i++) {
        key[i] ^= signature[i];
    }
    base64_encode(&proof, bytes_of(key, sizeof key));
    message = arena_printf(&s.client.arena, "c=biws,r=%s,p=%.*s", nonce, (int)proof.len,
                           (char *)proof.data);
    bool proved = scram_login_prove(&s.login, BYTES(message), &answer);
    buf_release(&all);
    buf_release(&proof);
    end(&s);
    return proved;
}

static void the_whole_nonce_has_to_come_back(void **state)
{
    (void)state;
    assert_true(proves_with_nonce("abcdef"));
    assert_true(proves_with_nonce("abcabcdef")); /* of librdkafka before 2.6.1 */
    assert_false(proves_with_nonce("abc"));
    assert_false(proves_with_nonce("abcxyz"));
    assert_false(proves_with_nonce("abcabcxyz"));
    assert_false(proves_with_nonce("xyzabcdef"));
    assert_false(proves_with_nonce("abcabcabcdef"));
}

/* What a man in the middle changes in the first message is refused there, or by the proof. */
static void every_changed_first_message_ends_in_a_refusal(void **state)
{
    (void)state;
    struct fixture s;
    struct text answer;
    play(&s, SASL_SCRAM_256, "right");
    char *changed = text_dup(s.first);
    for (size_t i = 0; i < 8 * s.first.len; i++) {
        struct scram_login login;
        scram_login_init(&login);
        changed[i / 8] ^= (char)(1u << i % 8);
        if (scram_login_begin(&login, bytes_of(changed, s.first.len))) {
            scram_login_challenge(&login, &s.credential, text_of("def"));
            assert_false(scram_login_prove(&login, BYTES(s.second), &answer));
        }
        changed[i / 8] ^= (char)(1u << i % 8);
        scram_login_release(&login);
    }
    free(changed);
    end(&s);
}

static void first_messages_that_are_none_are_refused(void **state)
{
    (void)state;
    static const struct {
        const char *message;
        bool valid;
    } CASES[] = {
        { "n,,n=user,r=abc", true },
        { "n,a=user,n=user,r=abc", true },
        { "n,a=root,n=user,r=abc", false }, /* to log in as one, and act as another */
        { "n,b=user,n=user,r=abc", false },
        { "y,,n=user,r=abc", false },
        { "p=tls-unique,,n=user,r=abc", false },
        { "n,,m=x,n=user,r=abc", false },
        { "n,,n=token,r=abc,tokenauth=true", true }, /* a delegation token's */
        { "n,,n=,r=abc", false },
        { "n,,n=user,r=", false },
        { "n,,n=user,r=a b", false },
        { "n,,n=us=er,r=abc", false },
        { "n,,r=abc,n=user", false },
        { "n,,n=user", false },
        { "n,,", false },
        { "n,", false },
        { "n", false },
        { "", false },
    };
    for (size_t i = 0; i < countof(CASES); i++) {
        struct scram_login login;
        scram_login_init(&login);
        bool taken =
            scram_login_begin(&login, bytes_of(CASES[i].message, strlen(CASES[i].message)));
        if (taken != CASES[i].valid) {
            fail_msg("%s", CASES[i].message);
        }
        scram_login_release(&login);
    }
}

static void a_client_refuses_what_no_broker_should_ask(void **state)
{
    (void)state;
    static const char *const QUESTIONS[] = {
        "r=abcdef,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=1",         /* a password that is quickly guessed */
        "r=abcdef,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=999999999", /* years of hashing */
        "r=abc,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",         /* a nonce of the client alone */
        "r=xbcdef,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
        "r=abcdef,s=,i=4096",
        "r=abcdef,s=W22Z,i=",
        "e=other-error",
        "",
    };
    for (size_t i = 0; i < countof(QUESTIONS); i++) {
        struct scram_client client;
        struct text message;
        scram_client_init(&client, SASL_SCRAM_256);
        scram_client_begin(&client, text_of("u"), text_of("abc"));
        struct text question = text_of(QUESTIONS[i]);
        assert_false(scram_client_prove(&client, BYTES(question), text_of("p"), &message));
        scram_client_release(&client);
    }
}

/* ---- credentials ------------------------------------------------------------------------------*/

static void decoys_look_like_credentials_and_stay_the_same(void **state)
{
    (void)state;
    struct scram_credential a, b;
    const struct bytes key = bytes_of("key", 3);
    for (enum sasl_mechanism m = SASL_SCRAM_256; m <= SASL_SCRAM_512; m++) {
        scram_make_decoy(&a, m, key, text_of("nobody"));
        scram_make_decoy(&b, m, key, text_of("nobody"));
        assert_memory_equal(&a, &b, sizeof a);
        assert_int_equal(a.rounds, SCRAM_ROUNDS_MIN);
        assert_true(a.salt_len >= 20 && a.salt_len <= 26);
        assert_false(scram_matches_slowly(&a, text_of("")));
        scram_make_decoy(&b, m, key, text_of("nobody2"));
        assert_memory_not_equal(a.salt, b.salt, 20);
        scram_make_decoy(&b, m, bytes_of("yek", 3), text_of("nobody"));
        assert_memory_not_equal(a.salt, b.salt, 20);
    }
}

static void salts_are_numbers_in_letters_and_digits(void **state)
{
    (void)state;
    struct scram_credential c = { .salt_len = 0 };
    uint8_t random[SCRAM_SEED] = { 0 };
    scram_set_salt(&c, random);
    assert_int_equal(c.salt_len, 1);
    random[SCRAM_SEED - 2] = 1;
    scram_set_salt(&c, random);
    assert_int_equal(c.salt_len, 2);
    assert_memory_equal(c.salt, "74", 2); /* 7 * 36 + 4 */
    memset(random, 0xff, sizeof random);
    scram_set_salt(&c, random);
    assert_int_equal(c.salt_len, 26);
}

static void plain_has_three_parts(void **state)
{
    (void)state;
    static const struct {
        const char *message;
        size_t len;
        bool valid;
    } CASES[] = {
        { "\0me\0secret", 10, true },
        { "me\0me\0secret", 12, true },
        { "root\0me\0secret", 14, false },
        { "\0me\0sec\0ret", 11, false },
        { "\0me\0", 4, false },
        { "\0\0secret", 8, false },
        { "\0me", 3, false },
        { "", 0, false },
    };
    for (size_t i = 0; i < countof(CASES); i++) {
        struct text user, password;
        bool valid = sasl_read_plain(bytes_of(CASES[i].message, CASES[i].len), &user, &password);
        assert_int_equal(valid, CASES[i].valid);
        assert_true(!valid || (text_is(user, "me") && text_is(password, "secret")));
    }
}

static void mechanisms_have_names(void **state)
{
    (void)state;
    enum sasl_mechanism m;
    for (unsigned i = 0; i < SASL_MECHANISM_COUNT; i++) {
        assert_true(sasl_mechanism_find(text_of(sasl_mechanism_name(i)), &m));
        assert_int_equal(m, i);
    }
    assert_false(sasl_mechanism_find(text_of("NTLM"), &m));
    assert_false(sasl_mechanism_find(TEXT_NULL, &m));
}

static void base64_is_read_as_it_is_written_only(void **state)
{
    (void)state;
    static const char *const BAD[] = { "Zg=",  "Zg",   "Zh==",     "Zm9=",
                                       "Z===", "====", "Zg==Zg==", "Zm9*" };
    const char *all = "foobar";
    for (size_t n = 0; n <= 6; n++) {
        struct buf text = { 0 }, back = { 0 };
        base64_encode(&text, bytes_of(all, n));
        assert_int_equal(text.len, (n + 2) / 3 * 4);
        assert_true(base64_decode(&back, text_part((char *)text.data, text.len)));
        assert_true(bytes_equal(buf_bytes(&back), bytes_of(all, n)));
        buf_release(&text);
        buf_release(&back);
    }
    for (size_t i = 0; i < countof(BAD); i++) {
        struct buf back = { 0 };
        assert_false(base64_decode(&back, text_of(BAD[i])));
        buf_release(&back);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_published_exchange_comes_out),
        cmocka_unit_test(a_wrong_password_is_refused),
        cmocka_unit_test(every_cut_and_changed_second_message_is_refused),
        cmocka_unit_test(the_whole_nonce_has_to_come_back),
        cmocka_unit_test(every_changed_first_message_ends_in_a_refusal),
        cmocka_unit_test(first_messages_that_are_none_are_refused),
        cmocka_unit_test(a_client_refuses_what_no_broker_should_ask),
        cmocka_unit_test(decoys_look_like_credentials_and_stay_the_same),
        cmocka_unit_test(salts_are_numbers_in_letters_and_digits),
        cmocka_unit_test(plain_has_three_parts),
        cmocka_unit_test(mechanisms_have_names),
        cmocka_unit_test(base64_is_read_as_it_is_written_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
