/* A bucket whose HTTP client is the test, so nothing is sent anywhere. */
#ifndef CHRONIK_TESTS_UNIT_BUCKET_FAKE_HTTP_H
#define CHRONIK_TESTS_UNIT_BUCKET_FAKE_HTTP_H

#include "bucket/internal.h"
#include "outcome.h"

#define assert_has(text, part) assert_non_null(strstr(text, part))
#define ERROR(code)            "<Error><Code>" code "</Code></Error>"
#define DATE                   "Date: Sat, 01 Jan 2050 00:00:00 GMT\r\n"

struct http_client {
    struct http_call *calls[64]; /* in flight, the oldest first */
    size_t n_calls;
};

static struct {
    struct http_client http;
    const char *const *environment; /* name, value, …, NULL */
    struct bucket *bucket;
    struct outcome out;
} f;

int http_client_new(struct loop *loop, const struct http_client_options *options, struct buf *why,
                    struct http_client **ret_client)
{
    (void)loop, (void)options, (void)why;
    *ret_client = &f.http;
    return 0;
}

void http_client_free(struct http_client *client)
{
    (void)client;
    f.http.n_calls = 0;
}

void http_client_send(struct http_client *client, struct http_call *call)
{
    client->calls[client->n_calls++] = call;
    loop_stop(f.out.loop);
}

static const char *variable(const char *name)
{
    for (const char *const *at = f.environment; at != NULL && *at != NULL; at += 2) {
        if (strcmp(*at, name) == 0) {
            return at[1];
        }
    }
    return NULL;
}

static int set_up(void **state)
{
    (void)state;
    memset(&f, 0, sizeof f);
    f.out.loop = new_loop();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    bucket_close(f.bucket);
    loop_free(f.out.loop);
    return 0;
}

static int open_with(struct bucket_options options)
{
    struct buf why = { 0 };
    bucket_close(f.bucket);
    f.bucket = NULL;
    options.url = options.url != NULL ? options.url : "https://store.test/records/p";
    options.variable = variable;
    int error = bucket_open(f.out.loop, &options, &why, &f.bucket);
    assert_int_equal(error != 0, why.len > 0);
    buf_release(&why);
    return error;
}

static struct http_call *next_call(void)
{
    while (f.http.n_calls == 0) {
        assert_non_null(f.out.req.op);
        loop_run(f.out.loop);
    }
    return f.http.calls[0];
}

static void respond(int status, const char *headers, const char *body)
{
    struct http_call *call = next_call();
    struct http_response response = { .status = status };
    memmove(f.http.calls, f.http.calls + 1, --f.http.n_calls * sizeof *f.http.calls);
    buf_printf(&response.headers, "%s", headers);
    buf_printf(&response.body, "%s", body);
    call->done(call, &response);
    buf_release(&response.headers);
    buf_release(&response.body);
}

static void begin_get(void)
{
    bucket_get(f.bucket, &f.out.req, "k", 2, 3, outcome_done);
}

static int get(int status, const char *headers, const char *body)
{
    begin_get();
    respond(status, headers, body);
    return outcome_wait(&f.out);
}

#endif
