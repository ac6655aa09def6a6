/* The setting of a forward proxy, and the routes that follow from it. Nothing is sent. */
#include "io_test.h"

#include <chronik/io/forward_proxy.h>

static struct arena strings;
static const char *const *variables; /* names and values in turn */
static const char *refusal;

static const char *variable(const char *name)
{
    for (const char *const *at = variables; *at != NULL; at += 2) {
        if (strcmp(*at, name) == 0) {
            return at[1];
        }
    }
    return NULL;
}

static const struct forward_proxy *read_proxy(const char *const *words)
{
    const struct forward_proxy_source source = { text_of(words[0]), "SETTING", variable };
    variables = words + 1;
    return forward_proxy_read(&source, &strings, &refusal);
}

/* The arguments are the value of the setting, and then the variables. */
#define PROXY(...) read_proxy((const char *const[]){ __VA_ARGS__, NULL })

static void expect_hosts(const struct forward_proxy *proxy, const char *hosts, bool is_direct)
{
    assert_non_null(proxy);
    for (struct text rest = text_of(hosts); rest.len > 0;) {
        struct text host = text_cut(&rest, ' ');
        const char *url = arena_printf(&strings, "http://%.*s/a:b", TEXT_ARG(host)).data;
        if ((forward_proxy_route(proxy, url)->host == NULL) != is_direct) {
            fail_msg("%s has the wrong route", url);
        }
    }
}

static void local_addresses_never_use_the_proxy(void **state)
{
    (void)state;
    const char *local = "169.254.169.254 169.254.170.2:80 169.254.170.23. [fd00:ec2::254] "
                        "[fd00:ec2::23]:80 [fe80::1%25eth0] [::ffff:169.254.169.254] 2852039166 "
                        "0xa9.254.43518 127.0.0.2 [::1]:8 LocalHost localhost.:1 0.0.0.0";
    expect_hosts(PROXY("p:1"), local, true);
    expect_hosts(PROXY("environment", "ALL_PROXY", "p:1", "no_proxy", "a"), local, true);
    expect_hosts(PROXY("p:1"), "169.255.0.1 10.0.0.1 [2001:db8::1] localhost.test a", false);
}

static void no_proxy_exempts_hosts(void **state)
{
    (void)state;
    const struct forward_proxy *proxy =
        PROXY("p:1", "NO_PROXY",
              "a.test, .b.test,,*.c.test d:81 10.0.0.0/8,2001:db8::1,[2001:db8::2]:80,2.1,.");
    expect_hosts(proxy,
                 "a.test X.A.test.:9 b.test x.c.test d:81 10.1.2.3 [2001:db8::1] [2001:db8::2]",
                 true);
    expect_hosts(proxy, "xa.test a.test.x test d 192.0.2.1 [2001:db8::2]:81", false);
    expect_hosts(PROXY("p:1", "no_proxy", "*", "NO_PROXY", "b"), "a 192.0.2.1", true);
}

static void variables_apply_only_on_request(void **state)
{
    (void)state;
    const struct forward_proxy *proxy = PROXY("environment", "HTTPS_PROXY", "a:1", "https_proxy",
                                              "http://b/\n", "all_proxy", "[::1]:3");
    assert_string_equal(forward_proxy_route(proxy, "https://x")->url, "http://b:80");
    assert_string_equal(forward_proxy_route(proxy, "http://x")->url, "http://[::1]:3");

    proxy = PROXY("", "HTTPS_PROXY", "socks5://me:secret@a", "no_proxy", "y");
    assert_null(forward_proxy_route(proxy, "https://x")->host);
    assert_string_equal(forward_proxy_route(proxy, "https://x")->note,
                        " (HTTPS_PROXY is set, and is not used: set SETTING to environment)");
    assert_string_equal(forward_proxy_route(proxy, "http://x")->note,
                        " (HTTPS_PROXY is set, and is not used: set SETTING to the proxy's URL)");
    assert_string_equal(forward_proxy_route(proxy, "https://y")->note, "");
    proxy = PROXY("environment", "KAFKA_OPTS", "-Xmx1g -Dhttps.proxyHost=a");
    assert_non_null(strstr(forward_proxy_route(proxy, "https://x")->note, "Host in KAFKA_OPTS"));
}

static void a_login_is_decoded_and_never_quoted(void **state)
{
    (void)state;
    static const char *const BAD[] = { "true",
                                       "/",
                                       "http://",
                                       "http:///",
                                       "https://me:secret@a:1",
                                       "socks5://a:1",
                                       "http://me:secret",
                                       "http://me:secret@",
                                       "me:secret:a:1",
                                       "http://a:1/proxy.pac",
                                       "http://a:0",
                                       "a b:1",
                                       "a:65536" };
    const struct forward_route *route =
        forward_proxy_route(PROXY("HTTP://me:a@/%%41@p:1/"), "https://x");
    assert_string_equal(route->authorization, "Proxy-Authorization: Basic bWU6YUAvJUE=");
    assert_string_equal(route->note, " (through the proxy http://p:1)");
    for (size_t i = 0; i < countof(BAD); i++) {
        assert_null(PROXY(BAD[i]));
        assert_null(strstr(refusal, "secret"));
        assert_null(PROXY("environment", "https_proxy", BAD[i]));
        assert_non_null(strstr(refusal, "https_proxy must be"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(local_addresses_never_use_the_proxy),
        cmocka_unit_test(no_proxy_exempts_hosts),
        cmocka_unit_test(variables_apply_only_on_request),
        cmocka_unit_test(a_login_is_decoded_and_never_quoted),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_release(&strings);
    return n_failed;
}
