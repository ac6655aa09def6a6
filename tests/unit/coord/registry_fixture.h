/* The schema registry over a log in memory, and a client of it.
 *
 * In all texts ' stands for a double quote, and ` for an escaped one. */
#ifndef CHRONIK_TESTS_UNIT_COORD_REGISTRY_FIXTURE_H
#define CHRONIK_TESTS_UNIT_COORD_REGISTRY_FIXTURE_H

#include "group_fixture.h"

#include <chronik/coord/registry_call.h>

struct registry_fixture {
    struct group_fixture base;
    struct coord_calls calls;
    struct registry_authorizer authorizer;
    bool new_fields, is_retry; /* of the next requests */
    const char *user;          /* likewise; NULL: "app" */
};

/* Lives as long as the fixture. */
struct registry_exchange {
    struct coord_call call;
    struct registry_fixture *fx;
    struct registry_rest_request request;
    bool is_done, is_awaited;
    enum kafka_error error;
    int status; /* HTTP's; of registry_verify, the verdict or -1 */
    unsigned n_parts;
    const char *body;
};

/* cmocka's setup and teardown. The latter checks that a compacted log gives the same state. */
int registry_setup(void **state);
int registry_teardown(void **state);

/* Sends "METHOD TARGET BODY". */
struct registry_exchange *registry_send(struct registry_fixture *fx, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
struct registry_exchange *registry_await(struct registry_exchange *exchange);

struct registry_exchange *registry_ask_verdict(struct registry_fixture *fx,
                                               struct registry_verify_request_schema schema);
enum registry_verdict registry_verdict_of(struct registry_fixture *fx,
                                          struct registry_verify_request_schema schema);

/* Append lines of "KEY VALUE", or "KEY" for a tombstone, as one batch: unchecked, as if before the
 * registry's time; or as a producer does, which returns the refusal. */
void registry_inherit(struct registry_fixture *fx, const char *lines);
const char *registry_produce(struct registry_fixture *fx, const char *lines);

/* Compacts the log, drops its tombstones, and loads it again. */
void registry_compact(struct registry_fixture *fx);

/* Returns the pattern if the body matches it, where * matches anything; else the body. */
const char *registry_match(struct registry_exchange *exchange, const char *pattern);

#define expect_response(exchange, pattern)                                                         \
    assert_string_equal(registry_match(exchange, pattern), pattern)
#define expect(request, pattern)    expect_response(registry_send(*state, "%s", request), pattern)
#define expect_error(request, code) expect(request, "{'error_code':" #code ",'message':*}")

#define registry_test(name) cmocka_unit_test_setup_teardown(name, registry_setup, registry_teardown)

#endif
