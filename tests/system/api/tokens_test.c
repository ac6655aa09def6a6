/* Logins by tokens that an issuer has signed (OAUTHBEARER): good ones, wrong ones, new keys, and
 * sessions that end with them. */
#include "../../support/tokens.h"
#include "logins.h"

#include <time.h>
#include <unistd.h>

struct fixture {
    struct daemon daemon;
    struct arena arena;
    struct signer signer, next;
    char path[300];
};

static void publish(const struct fixture *s, const struct signer *signer)
{
    struct arena arena;
    arena_init(&arena, 0);
    struct text key = signer_jwk(&arena, signer);
    FILE *f = fopen(s->path, "w");
    assert_non_null(f);
    assert_true(fprintf(f, "{\"keys\":[%.*s]}", TEXT_ARG(key)) > 0);
    assert_int_equal(fclose(f), 0);
    arena_release(&arena);
}

static int start(void **state)
{
    static struct fixture s;
    daemon_init(&s.daemon);
    arena_init(&s.arena, 0);
    s.signer = signer_new("one", "ES256");
    s.next = signer_new("two", "RS256");
    snprintf(s.path, sizeof s.path, "%s/keys.json", s.daemon.directory);
    publish(&s, &s.signer);
    char *url = mem_sprintf("sasl.oauthbearer.jwks.endpoint.url=file://%s", s.path);
    const char *const settings[] = {
        "listeners=SASL_PLAINTEXT://localhost:0",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.expected.issuer=https://issuer",
        "sasl.oauthbearer.clock.skew.seconds=0",
        "sasl.oauthbearer.jwks.endpoint.refresh.ms=1000",
        url,
        NULL,
    };
    daemon_start(&s.daemon, settings);
    free(url);
    *state = &s;
    return 0;
}

static int stop(void **state)
{
    struct fixture *s = *state;
    daemon_stop(&s->daemon);
    daemon_release(&s->daemon);
    arena_release(&s->arena);
    EVP_PKEY_free(s->signer.key);
    EVP_PKEY_free(s->next.key);
    return 0;
}

/* A token for the audience, that ends in so many seconds. */
static struct text token_for(struct fixture *s, const struct signer *signer, const char *audience,
                             long left_s)
{
    long now = (long)time(NULL);
    struct text header =
        arena_printf(&s->arena, "{\"alg\":\"%s\",\"kid\":\"%s\"}", signer->method, signer->id);
    struct text claims = arena_printf(
        &s->arena,
        "{\"iss\":\"https://issuer\",\"aud\":\"%s\",\"sub\":\"a,b\",\"iat\":%ld,\"exp\":%ld}",
        audience, now - 100, now + left_s);
    return sign_token(&s->arena, signer, header.data, claims.data);
}

/* One whole login; `as`: "" or "a=NAME". */
static enum kafka_error log_in(struct client *client, const char *as, struct text token,
                               int64_t *ret_lifetime_ms)
{
    assert_error(agree(client, 1, "OAUTHBEARER")->error, KAFKA_NONE);
    struct sasl_authenticate_response *out = say(
        client, arena_printf(&client->arena, "n,%s,\1auth=Bearer %.*s\1\1", as, TEXT_ARG(token)));
    assert_error(out->error, KAFKA_NONE);
    *ret_lifetime_ms = out->session_lifetime_ms;
    if (out->auth_bytes.len == 0) {
        return KAFKA_NONE;
    }
    assert_true(bytes_equal(out->auth_bytes, bytes_of("{\"status\":\"invalid_token\"}", 26)));
    enum kafka_error error = (enum kafka_error)say(client, text_of("\1"))->error;
    assert_true(client_is_shut(client));
    return error;
}

static enum kafka_error try_once(struct fixture *s, const char *as, struct text token)
{
    struct client client;
    int64_t lifetime_ms;
    client_open(&client, &s->daemon);
    enum kafka_error error = log_in(&client, as, token, &lifetime_ms);
    client_close(&client);
    return error;
}

/* ---- the tests --------------------------------------------------------------------------------*/

static void who_has_a_token_logs_in(void **state)
{
    struct fixture *s = *state;
    struct client client;
    int64_t lifetime_ms;
    client_open(&client, &s->daemon);
    assert_error(log_in(&client, "a=a=2Cb", token_for(s, &s->signer, "kafka", 60), &lifetime_ms),
                 KAFKA_NONE);
    assert_true(lifetime_ms > 50000 && lifetime_ms <= 60000);
    assert_serves(&client);
    client_close(&client);
}

static void wrong_tokens_are_refused(void **state)
{
    struct fixture *s = *state;
    const struct signer forger = signer_new("one", "ES256");
    const struct text tokens[] = {
        token_for(s, &forger, "kafka", 60),
        token_for(s, &s->next, "kafka", 60),
        token_for(s, &s->signer, "others", 60),
        token_for(s, &s->signer, "kafka", -5),
        text_of("eyJhbGciOiJub25lIn0.eyJzdWIiOiJhZG1pbiJ9."), /* as clients make them for tests */
        text_of("x"),
    };
    for (unsigned i = 0; i < countof(tokens); i++) {
        assert_error(try_once(s, "", tokens[i]), KAFKA_SASL_AUTHENTICATION_FAILED);
    }
    assert_error(try_once(s, "a=admin", token_for(s, &s->signer, "kafka", 60)),
                 KAFKA_SASL_AUTHENTICATION_FAILED);
    /* The log shows one failure a second. */
    bool is_logged = false;
    for (unsigned i = 0; !is_logged && i < 300; i++) {
        assert_error(try_once(s, "", tokens[0]), KAFKA_SASL_AUTHENTICATION_FAILED);
        char *said = daemon_output(&s->daemon);
        is_logged = strstr(said, "login failed: the token's signature is forged") != NULL;
        free(said);
        usleep(is_logged ? 0 : 100 * 1000);
    }
    assert_true(is_logged);
    EVP_PKEY_free(forger.key);
}

static void sessions_end_with_their_tokens(void **state)
{
    struct fixture *s = *state;
    struct client client;
    int64_t lifetime_ms;
    const struct metadata_request metadata = { .n_topics = 0 };
    client_open(&client, &s->daemon);
    assert_error(log_in(&client, "", token_for(s, &s->signer, "kafka", 2), &lifetime_ms),
                 KAFKA_NONE);
    assert_serves(&client);
    assert_int_equal(usleep((useconds_t)(lifetime_ms + 10) * 1000), 0);
    client_send(&client, &wire_metadata, 12, &metadata);
    assert_true(client_is_shut(&client));
    client_close(&client);
}

/* First of all, as a key that is unknown causes one reading in ten seconds. */
static void the_first_token_of_a_new_key_logs_in(void **state)
{
    struct fixture *s = *state;
    publish(s, &s->next);
    assert_error(try_once(s, "", token_for(s, &s->next, "kafka", 60)), KAFKA_NONE);
    assert_error(try_once(s, "", token_for(s, &s->signer, "kafka", 60)),
                 KAFKA_SASL_AUTHENTICATION_FAILED);
    publish(s, &s->signer);
    while (try_once(s, "", token_for(s, &s->signer, "kafka", 60)) != KAFKA_NONE) {
        /* they are read each second */
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_token_of_a_new_key_logs_in),
        cmocka_unit_test(who_has_a_token_logs_in),
        cmocka_unit_test(wrong_tokens_are_refused),
        cmocka_unit_test(sessions_end_with_their_tokens),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
