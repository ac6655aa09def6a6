/* A client inside a broker: where it connects, which cluster it accepts, and how it closes. */
#include "fake_broker.h"

#include <chronik/client/client.h>
#include <chronik/io/cidr.h>
#include <errno.h>

struct guarded {
    struct fakes fakes;
    struct client *client;
    struct arena arena;
    uint16_t forbidden_port;
    int last_contact;
    unsigned n_done;
};

static bool allows(void *arg, const struct net_address *address)
{
    return address->port != ((struct guarded *)arg)->forbidden_port;
}

static void on_contact(void *arg, const struct client_node *node, int error)
{
    (void)node;
    ((struct guarded *)arg)->last_contact = error;
}

static void begin(struct guarded *g, const char *cluster_id)
{
    *g = (struct guarded){ .last_contact = 1 };
    fakes_init(&g->fakes, 2);
    const struct client_options options = {
        .bootstrap = arena_printf(&g->arena, "localhost:%u", fake_port(g->fakes.of)),
        .name = "test",
        .timeout_ms = 60000,
        .guard = { cluster_id, allows, on_contact, g },
    };
    assert_int_equal(client_new(g->fakes.loop, &options, &g->client), 0);
}

static void end(struct guarded *g)
{
    client_abort(g->client);
    fakes_release(&g->fakes);
    arena_release(&g->arena);
}

static struct client_call list_groups(struct guarded *g, int32_t node)
{
    return (struct client_call){ .api = &wire_list_groups,
                                 .request = &list_groups_request_default,
                                 .node = node,
                                 .arena = &g->arena,
                                 .owner = g };
}

static int ask(struct guarded *g, int32_t node)
{
    struct client_call call = list_groups(g, node);
    client_begin(g->client, &call);
    client_wait(g->client);
    assert_int_equal(g->last_contact, call.error);
    return call.error;
}

static void another_cluster_gets_no_request(void **state)
{
    (void)state;
    struct guarded g;
    begin(&g, "another");
    assert_int_equal(ask(&g, CLIENT_ANY), -EXDEV);
    assert_int_equal(g.fakes.of->n_asked[wire_list_groups.key], 0);
    end(&g);
}

static void resolved_and_advertised_addresses_are_checked(void **state)
{
    (void)state;
    struct guarded g;
    begin(&g, "fakes");
    g.forbidden_port = fake_port(&g.fakes.of[0]);
    assert_int_equal(ask(&g, CLIENT_ANY), -EPERM);
    g.forbidden_port = fake_port(&g.fakes.of[1]);
    assert_int_equal(ask(&g, 1), 0);
    assert_int_equal(ask(&g, 2), -EPERM);
    assert_int_equal(g.fakes.of[1].n_asked[wire_api_versions.key], 0);
    g.forbidden_port = 0;
    assert_int_equal(ask(&g, 2), 0);
    end(&g);
}

static bool is_allowed(const char *list, const char *ip)
{
    struct cidr one;
    struct net_address address = { 0 };
    assert_true(cidr_parse(text_of(ip), &one));
    memcpy(address.ip, one.ip, sizeof address.ip);
    return cidr_list_allows(text_of(list), &address);
}

static void link_local_addresses_are_in_no_list(void **state)
{
    (void)state;
    assert_true(is_allowed("", "192.0.2.1"));
    assert_true(is_allowed("192.0.2.0/24, 2001:db8::/32", "2001:db8::1"));
    assert_false(is_allowed("192.0.2.0/24", "198.51.100.1"));
    assert_false(is_allowed("none", "192.0.2.1"));
    assert_false(is_allowed("*", "169.254.1.1"));
    assert_false(is_allowed("", "fe80::1"));
    assert_false(is_allowed("", "0.0.0.0"));
    assert_false(cidr_is_list(text_of("192.0.2.0/24,kafka")));
}

static void close_client(struct client_call *call)
{
    struct guarded *g = call->owner;
    g->n_done++;
    client_abort(g->client);
    g->client = NULL;
    loop_stop(g->fakes.loop);
}

static void a_callback_may_close_the_client(void **state)
{
    (void)state;
    for (int fails = 0; fails < 2; fails++) {
        struct guarded g;
        struct client_call calls[3];
        begin(&g, fails ? "another" : "fakes");
        for (size_t i = 0; i < countof(calls); i++) {
            calls[i] = list_groups(&g, 2);
            calls[i].done = close_client;
            client_begin(g.client, &calls[i]);
        }
        while (g.client != NULL) {
            loop_run(g.fakes.loop);
        }
        end(&g);
        assert_int_equal(g.n_done, 1);
    }
}

static void the_known_nodes_are_bounded(void **state)
{
    (void)state;
    struct guarded g;
    begin(&g, "fakes");
    for (int i = 0; i < 2000; i++) {
        client_add_node(g.client, 7, arena_printf(&g.arena, "%d.invalid", i), 9092);
    }
    assert_null(client_node_at(g.client, 1024));
    assert_int_equal(ask(&g, 2), 0);
    end(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_cluster_gets_no_request),
        cmocka_unit_test(resolved_and_advertised_addresses_are_checked),
        cmocka_unit_test(link_local_addresses_are_in_no_list),
        cmocka_unit_test(a_callback_may_close_the_client),
        cmocka_unit_test(the_known_nodes_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
