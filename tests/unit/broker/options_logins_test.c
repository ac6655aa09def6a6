/* Settings about logins, as they are pasted from Apache Kafka's files. */
#include "options_fixture.h"

#include <chronik/sasl/mechanism.h>

#define PLAIN "org.apache.kafka.common.security.plain.PlainLoginModule required "

static const struct options_listener *listener(const struct fixture *s, unsigned i)
{
    assert_true(i < s->options.n_listeners);
    return &s->options.listeners[i];
}

static void a_pasted_file_means_the_same(void **state)
{
    struct fixture *s = *state;
    file(s, "listeners=SASL_PLAINTEXT://:9094,PLAINTEXT://localhost:9092\n"
            "advertised.listeners=SASL_PLAINTEXT://broker:9094,PLAINTEXT://localhost:9092\n"
            "security.inter.broker.protocol=SASL_PLAINTEXT\n"
            "sasl.mechanism.inter.broker.protocol=PLAIN\n"
            "sasl.enabled.mechanisms=PLAIN, SCRAM-SHA-512\n"
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=" PLAIN "\\\n"
            "  username=\"admin\" \\\n  password=\"admin-secret\" \\\n"
            "  user_admin=\"admin-secret\" \\\n  user_alice=\"alice-secret\";\n"
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config="
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"admin\" "
            "password=\"admin-secret\";\n");
    assert_int_equal(run(s), 0);
    const struct options_listener *l = listener(s, 0);
    assert_int_equal(l->security, IMAGE_SASL_PLAINTEXT);
    assert_int_equal(l->mechanisms, 1u << SASL_PLAIN | 1u << SASL_SCRAM_512);
    assert_int_equal(l->passwords.n, 2);
    assert_string_equal(config_set_get(&l->passwords, text_of("alice")), "alice-secret");
    assert_int_equal(listener(s, 1)->mechanisms, 0);
    assert_int_equal(listener(s, 1)->passwords.n, 0);
}

static void a_listener_has_its_own_or_those_for_all(void **state)
{
    struct fixture *s = *state;
    file(s, "listeners=IN://localhost:9094,OUT://localhost:9095\n"
            "listener.security.protocol.map=IN:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT\n"
            "sasl.jaas.config=" PLAIN "user_a=\"1\";\n"
            "listener.name.out.plain.sasl.jaas.config=" PLAIN "user_b=\"2\";\n"
            "listener.name.in.sasl.enabled.mechanisms=PLAIN\n"
            "listener.name.out.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n"
            "listener.name.out.connections.max.reauth.ms=5000\n");
    assert_int_equal(run(s), 0);
    assert_int_equal(listener(s, 0)->mechanisms, 1u << SASL_PLAIN);
    assert_non_null(config_set_get(&listener(s, 0)->passwords, text_of("a")));
    assert_int_equal(listener(s, 0)->session_ms, 0);
    assert_int_equal(listener(s, 1)->mechanisms, 1u << SASL_PLAIN | 1u << SASL_SCRAM_256);
    assert_null(config_set_get(&listener(s, 1)->passwords, text_of("a")));
    assert_non_null(config_set_get(&listener(s, 1)->passwords, text_of("b")));
    assert_int_equal(listener(s, 1)->session_ms, 5000);
}

static void users_of_a_jaas_file_are_in(void **state)
{
    struct fixture *s = *state;
    char path[] = "/tmp/chronik-jaas-XXXXXX";
    int fd = mkstemp(path);
    char *variable =
        mem_sprintf("KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=%s -Da=b", path);
    dprintf(fd, "KafkaServer {\n  " PLAIN "user_a=\"1\";\n};\n");
    env(s, variable);
    file(s, "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=PLAIN\n");
    assert_int_equal(run(s), 0);
    assert_string_equal(config_set_get(&listener(s, 0)->passwords, text_of("a")), "1");
    unlink(path);
    run(s);
    assert_true(said(s, DIAG_WARN, "which adds no users of PLAIN: No such file"));
    close(fd);
    free(variable);
}

static void without_a_mechanism_it_is_scram(void **state)
{
    struct fixture *s = *state;
    arg(s, "--override");
    arg(s, "listeners=SASL_PLAINTEXT://localhost:9092");
    assert_int_equal(run(s), 0);
    assert_int_equal(listener(s, 0)->mechanisms, 1u << SASL_SCRAM_256 | 1u << SASL_SCRAM_512);
}

static void what_cannot_be_is_refused_by_name(void **state)
{
    static const struct {
        const char *line, *why;
    } CASES[] = {
        { "sasl.enabled.mechanisms=GSSAPI", "listener SASL_PLAINTEXT cannot offer GSSAPI" },
        { "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
          "sasl.oauthbearer.expected.issuer: listener SASL_PLAINTEXT offers OAUTHBEARER" },
        { "sasl.enabled.mechanisms=", "needs one" },
        { "chronik.first.user=admin:hidden", "it has to be SCRAM-SHA-512=[name=NAME,password=" },
        { "chronik.first.user=SCRAM-SHA-512=[name=a,word=hidden]", "it has to be SCRAM-SHA-512=" },
        { "listener.name.sasl_plaintext.sasl.enabled.mechanisms=scram", "cannot offer scram" },
        { "sasl.jaas.config=" PLAIN "user_a=\"hidden\", user_b=\"hidden\";",
          "sasl.jaas.config: column 81: expected key=\"value\" or ';', found a comma" },
        { "listener.name.sasl_plaintext.plain.sasl.jaas.config=com.example.Ldap required;",
          "classes cannot be loaded" },
        { "listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=com.example.Ldap",
          "classes cannot be loaded" },
    };
    struct fixture *s = *state;
    for (size_t i = 0; i < countof(CASES); i++) {
        char *content = mem_sprintf(
            "listeners=SASL_PLAINTEXT://localhost:9092\n%s%s\n",
            strstr(CASES[i].line, "mechanisms") != NULL ? "" : "sasl.enabled.mechanisms=PLAIN\n",
            CASES[i].line);
        s->argc = 1;
        file(s, content);
        refused(s, CASES[i].why);
        for (size_t k = 0; k < s->options.n_messages; k++) {
            assert_null(strstr(s->options.messages[k].text, "hidden"));
        }
        unlink(s->file);
        free(s->argv[1]);
        s->argc = 1;
        free(content);
    }
}

#define TOKENS "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=OAUTHBEARER\n"

static void tokens_need_an_issuer_an_audience_and_keys(void **state)
{
    static const char *const CASES[][2] = {
        { "", "sasl.oauthbearer.expected.issuer: listener SASL_PLAINTEXT offers OAUTHBEARER" },
        { "sasl.oauthbearer.expected.issuer=i", "have as \"aud\"" },
        { "sasl.oauthbearer.jwks.endpoint.url=http://a/keys", "https://HOST/PATH or file:///PATH" },
        { "chronik.oauth.required.claims=hd=a.com,b.com", "\"b.com\" is not NAME=VALUE" },
        { "chronik.oauth.required.claims=a=1,\nb=2", "write all claims in one line" },
        { "chronik.oauth.required.claims=a=1\nchronik.oauth.required.claims=b=2", "set it once" },
        { "listener.name.sasl_plaintext.chronik.oauth.required.claims=a=1\n"
          "listener.name.sasl_plaintext.chronik.oauth.required.claims=b=2",
          "set it once" },
        { "sasl.oauthbearer.required.claims=a=1", "set chronik.oauth.required.claims instead" },
        { "chronik.oauthbearer.required.claims=a=1", "could admit unwanted clients" },
        { "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.requiredClaims=a=1",
          "could admit unwanted clients" },
        { "chronik.oauth.expected.claims=a=1", "could admit unwanted clients" },
        { "sasl.oauthbearer.jwks.endpoint.url=file:keys", "https://HOST/PATH or file:///PATH" },
        { "sasl.oauthbearer.jwks.endpoint.url=file:///nowhere/keys", "No such file" },
        { "sasl.oauthbearer.jwks.endpoint.url=file:///dev/null", "it is no JSON" },
        { "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=OAuthBearerLoginModule "
          "required ssl.truststore.location=\"/nowhere/ca.pem\";\n"
          "sasl.oauthbearer.jwks.endpoint.url=https://a/keys",
          "ssl.truststore.location: cannot read it" },
        { "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class="
          "org.apache.kafka.common.security.oauthbearer.internals.unsecured."
          "OAuthBearerUnsecuredValidatorCallbackHandler",
          "classes cannot be loaded" },
    };
    struct fixture *s = *state;
    for (size_t i = 0; i < countof(CASES); i++) {
        char *content = mem_sprintf(TOKENS "%s\n", CASES[i][0]);
        s->argc = 1;
        file(s, content);
        refused(s, CASES[i][1]);
        unlink(s->file);
        free(s->argv[1]);
        s->argc = 1;
        free(content);
    }
}

static void a_listener_has_tokens_of_its_own_issuer(void **state)
{
    struct fixture *s = *state;
    file(s,
         TOKENS "sasl.oauthbearer.expected.issuer=all\n"
                "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.expected.issuer=one\n"
                "listener.name.sasl_plaintext.sasl.oauthbearer.expected.audience=a, b\n"
                "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class="
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler\n"
                "sasl.oauthbearer.jwks.endpoint.url=https://a/keys\n");
    assert_int_equal(run(s), 0);
    const struct issuer_config *issuer = &listener(s, 0)->issuer;
    assert_string_equal(issuer->rules.issuer, "one");
    assert_string_equal(issuer->rules.audiences, "a,b");
    assert_string_equal(issuer->rules.user_claim, "sub");
    assert_int_equal(issuer->rules.skew_s, 30);
    assert_string_equal(issuer->place, "https://a/keys");
    assert_true(issuer_is_remote(issuer));
}

static void foreign_settings_about_other_claims_are_ignored(void **state)
{
    struct fixture *s = *state;
    env(s, "KAFKA_TOPIC_CLAIM_REQUESTS=claims");
    file(s, "num.partitions=1\nplugin.reclaim.frequency=5\n");
    assert_int_equal(run(s), 0);
}

static void the_first_user_is_named_as_for_kafka(void **state)
{
    struct fixture *s = *state;
    env(s, "CHRONIKD_FIRST_USER=SCRAM-SHA-256=[name=admin,password=a=b]");
    assert_int_equal(run(s), 0);
    assert_string_equal(s->options.first_user.name, "admin");
    assert_string_equal(s->options.first_user.password, "a=b");
    assert_int_equal(s->options.first_user.mechanism, SASL_SCRAM_256);
}

static void passwords_are_not_printed(void **state)
{
    struct fixture *s = *state;
    struct buf out = { 0 };
    file(s, "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=PLAIN\n"
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=" PLAIN "user_a=\"hidden\";\n"
            "sasl.jaas.config=" PLAIN "user_a=\"hidden\";\n");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "with PLAIN, others in the network can read passwords"));
    options_print(&s->options, &out);
    buf_put_u8(&out, 0);
    assert_non_null(strstr((char *)out.data, "sasl.jaas.config is set (hidden)"));
    assert_null(strstr((char *)out.data, "user_a"));
    buf_release(&out);
}

static void one_word_makes_it_secure(void **state)
{
    struct fixture *s = *state;
    arg(s, "--secure");
    env(s, "CHRONIKD_IMAGE_LISTENERS=PLAINTEXT://0.0.0.0:9092");
    assert_int_equal(run(s), 0);
    is_listener(listener(s, 0), "SASL_SSL", "", 9092, "myhost", 9092);
    assert_int_equal(listener(s, 0)->security, IMAGE_SASL_SSL);
    assert_non_null(listener(s, 0)->tls_values);
    assert_non_null(strstr(value(s, "authorizer.class.name"), "StandardAuthorizer"));
    assert_string_equal(value(s, "super.users"), "User:admin");
    assert_int_equal(s->options.n_messages, 0);
    env(s, "CHRONIKD_FIRST_USER=SCRAM-SHA-512=[name=root,password=x]");
    arg(s, "--listen=localhost:1");
    assert_int_equal(run(s), 0);
    is_listener(listener(s, 0), "SASL_SSL", "localhost", 1, "localhost", 1);
    assert_string_equal(value(s, "super.users"), "User:root");
}

static void what_is_said_of_a_listener_counts_before(void **state)
{
    struct fixture *s = *state;
    file(s, "chronik.secure=true\nlisteners=OUT://:9094,PLAINTEXT://:9092,IN://localhost:9093\n"
            "listener.security.protocol.map=IN:PLAINTEXT\nsuper.users=User:ops\n");
    assert_int_equal(run(s), 0);
    assert_int_equal(listener(s, 0)->security, IMAGE_SASL_SSL);
    assert_int_equal(listener(s, 1)->security, IMAGE_PLAINTEXT);
    assert_int_equal(listener(s, 2)->security, IMAGE_PLAINTEXT);
    assert_true(!listener(s, 0)->is_open && listener(s, 1)->is_open && !listener(s, 2)->is_open);
    assert_string_equal(value(s, "super.users"), "User:ops");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(one_word_makes_it_secure),
        FIXTURE_TEST(what_is_said_of_a_listener_counts_before),
        FIXTURE_TEST(a_pasted_file_means_the_same),
        FIXTURE_TEST(a_listener_has_its_own_or_those_for_all),
        FIXTURE_TEST(users_of_a_jaas_file_are_in),
        FIXTURE_TEST(without_a_mechanism_it_is_scram),
        FIXTURE_TEST(what_cannot_be_is_refused_by_name),
        FIXTURE_TEST(tokens_need_an_issuer_an_audience_and_keys),
        FIXTURE_TEST(a_listener_has_tokens_of_its_own_issuer),
        FIXTURE_TEST(foreign_settings_about_other_claims_are_ignored),
        FIXTURE_TEST(the_first_user_is_named_as_for_kafka),
        FIXTURE_TEST(passwords_are_not_printed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
