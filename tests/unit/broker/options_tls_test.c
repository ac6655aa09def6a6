/* Settings of listeners that speak TLS: which count, what is refused, what is never shown. */
#include "../../support/certificates.h"
#include "options_fixture.h"

#include <chronik/io/tls.h>

/* A file with a key and a certificate for localhost; unlink() and free() it. */
static char *key_file(void)
{
    struct made made = make(&(struct wish){ .name = "x", .names = "DNS:localhost" });
    struct buf content = { 0 };
    char *path = mem_strdup("/tmp/chronikd-options-XXXXXX");
    int fd = mkstemp(path);
    put_key(&made, "hush", &content);
    put_certificate(&made, &content);
    assert_int_equal(write(fd, content.data, content.len), (ssize_t)content.len);
    close(fd);
    buf_release(&content);
    made_free(&made);
    return path;
}

/* `format` has one %s, for the file with the key. */
static void file_with(struct fixture *s, const char *format, const char *key)
{
    const char *at = strstr(format, "%s");
    struct buf content = { 0 };
    buf_printf(&content, "%.*s%s%s", (int)(at - format), format, key, at + 2);
    file_of(s, content.data, content.len);
    buf_release(&content);
}

static void each_listener_has_its_own_settings(void **state)
{
    struct fixture *s = *state;
    char *key = key_file();
    file_with(s,
              "listeners=PLAINTEXT://localhost:9092,SSL://localhost:9093,Out://localhost:9094\n"
              "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:SSL\n"
              "ssl.keystore.location=%s\nssl.key.password=wrong\n"
              "listener.name.ssl.ssl.key.password=hush\nlistener.name.out.ssl.key.password=hush\n"
              "listener.name.out.ssl.enabled.protocols=TLSv1.3\n",
              key);
    assert_int_equal(run(s), 0);
    assert_int_equal(s->options.n_listeners, 3);
    assert_null(s->options.listeners[0].tls);
    assert_int_equal(s->options.listeners[0].security, IMAGE_PLAINTEXT);
    for (unsigned i = 1; i < 3; i++) {
        assert_non_null(s->options.listeners[i].tls);
        assert_int_equal(s->options.listeners[i].security, IMAGE_SSL);
    }
    assert_int_equal(s->options.n_messages, 0);
    arg(s, "--override=listener.name.out.ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "versions before TLSv1.2 are not supported"));
    arg(s, "--override=listener.name.out.ssl.enabled.protocols=TLSv1");
    refused(s, "'TLSv1' is not supported");
    unlink(key);
    free(key);
}

static void passwords_are_never_shown(void **state)
{
    struct fixture *s = *state;
    struct buf out = { 0 };
    char *key = key_file();
    file_with(s,
              "listeners=SSL://localhost:9093\nssl.keystore.location=%s\n"
              "listener.name.ssl.ssl.key.password=wr0ng\n",
              key);
    refused(s, ": listener.name.ssl.ssl.key.password: it does not open the private key");
    options_print(&s->options, &out);
    assert_null(memmem(out.data, out.len, "wr0ng", 5));
    assert_non_null(memmem(out.data, out.len, "# listener.name.ssl.ssl.key.password is set", 43));
    for (size_t i = 0; i < s->options.n_messages; i++) {
        assert_null(strstr(s->options.messages[i].text, "wr0ng"));
    }
    buf_release(&out);
    unlink(key);
    free(key);
}

static void the_cluster_certifies_a_listener_without_keys(void **state)
{
    struct fixture *s = *state;
    arg(s, "--override=listeners=PLAINTEXT://localhost:9092,SSL://localhost:9093");
    arg(s, "--override=ssl.enabled.protocols=TLSv1.3");
    assert_int_equal(run(s), 0);
    const struct options_listener *l = &s->options.listeners[1];
    assert_null(s->options.listeners[0].tls_values);
    assert_false(tls_has_certificate(l->tls));
    assert_true(text_is(l->tls_values[TLS_PROTOCOLS], "TLSv1.3"));
    assert_string_equal(s->options.hostname, "myhost");
    arg(s, "--override=ssl.client.auth=required");
    refused(s, "ssl.client.auth=required: set ssl.truststore.location");
}

static void names_that_clients_will_not_accept(void **state)
{
    struct fixture *s = *state;
    char *key = key_file();
    file_with(s,
              "listeners=SSL://localhost:9093\nadvertised.listeners=SSL://broker1.example:9093\n"
              "ssl.keystore.location=%s\nssl.key.password=hush\n",
              key);
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN,
                     "listener SSL: the certificate is for localhost; clients are sent to "
                     "broker1.example and refuse it: add DNS:broker1.example"));
    unlink(key);
    free(key);
}

static void a_sasl_client_needs_no_certificate(void **state)
{
    struct fixture *s = *state;
    char *key = key_file();
    file_with(s,
              "listeners=SASL_SSL://localhost:9093\nssl.keystore.location=%s\n"
              "ssl.key.password=hush\nssl.client.auth=required\n",
              key);
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "set listener.name.SASL_SSL.ssl.client.auth"));
    arg(s, "--override=listener.name.sasl_ssl.ssl.client.auth=required");
    refused(s, "listener.name.sasl_ssl.ssl.client.auth=required: set ssl.truststore.location");
    unlink(key);
    free(key);
}

static void each_listener_has_its_own_rules_for_names(void **state)
{
    struct fixture *s = *state;
    char *key = key_file();
    file_with(s,
              "listeners=SSL://localhost:9093,SASL_SSL://localhost:9094\n"
              "ssl.keystore.location=%s\nssl.key.password=hush\n"
              "ssl.principal.mapping.rules=DEFAULT\n",
              key);
    arg(s, "--override=listener.name.sasl_ssl.ssl.principal.mapping.rules=RULE:CN=a/b/");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "clients of listener SASL_SSL log in"));
    arg(s, "--override=listener.name.ssl.ssl.principal.mapping.rules=RULE:CN=a/b");
    refused(s, "listener.name.ssl.ssl.principal.mapping.rules=RULE:CN=a/b: column 11: expected");
    unlink(key);
    free(key);
}

static void what_would_not_be_in_force_is_refused(void **state)
{
    struct fixture *s = *state;
    static const char *const BAD[][2] = {
        { "ssl.engine.factory.class=a.B", "classes cannot be loaded" },
        { "listener.security.protocol.map=CONTROLLER:GSS,PLAINTEXT:PLAINTEXT",
          "listener CONTROLLER needs GSS, which is not supported" },
    };
    arg(s, "--peers=1@a:9093,2@b:9094,3@c:9093");
    arg(s, "--node-id=2");
    arg(s, "--override=chronik.cluster.secret=s");
    arg(s, "--override=listeners=PLAINTEXT://:9092,CONTROLLER://:9094");
    arg(s, "");
    for (unsigned i = 0; i < countof(BAD); i++) {
        free(s->argv[s->argc - 1]);
        s->argv[s->argc - 1] = mem_sprintf("--override=%s", BAD[i][0]);
        refused(s, BAD[i][1]);
    }
}

/* Settings of a cluster of Apache Kafka stay as they are. */
static void links_between_nodes_are_encrypted_whatever_is_said(void **state)
{
    struct fixture *s = *state;
    file(s, "listeners=PLAINTEXT://:9092,CONTROLLER://:9094\n"
            "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT\n"
            "controller.listener.names=CONTROLLER\n"
            "security.inter.broker.protocol=SASL_SSL\n"
            "sasl.mechanism.inter.broker.protocol=PLAIN\n"
            "listener.name.controller.ssl.client.auth=required\n");
    arg(s, "--peers=1@a:9093,2@b:9094,3@c:9093");
    arg(s, "--node-id=2");
    arg(s, "--override=chronik.cluster.secret=a secret of the test");
    assert_int_equal(run(s), 0);
    assert_int_equal(count_said(s, DIAG_WARN), 0);
}

static void keys_that_no_listener_uses_are_noted(void **state)
{
    struct fixture *s = *state;
    file(s, "ssl.keystore.location=/x.pem\n");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "ssl.keystore.location=/x.pem: no listener speaks SSL"));
    arg(s, "--override=listener.name.exernal.ssl.client.auth=required");
    assert_int_equal(run(s), 0);
    assert_true(said(s, DIAG_WARN, "SASL_SSL listener for clients with the name exernal"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(each_listener_has_its_own_settings),
        FIXTURE_TEST(passwords_are_never_shown),
        FIXTURE_TEST(the_cluster_certifies_a_listener_without_keys),
        FIXTURE_TEST(names_that_clients_will_not_accept),
        FIXTURE_TEST(a_sasl_client_needs_no_certificate),
        FIXTURE_TEST(each_listener_has_its_own_rules_for_names),
        FIXTURE_TEST(what_would_not_be_in_force_is_refused),
        FIXTURE_TEST(links_between_nodes_are_encrypted_whatever_is_said),
        FIXTURE_TEST(keys_that_no_listener_uses_are_noted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
