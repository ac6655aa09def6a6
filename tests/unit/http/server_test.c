/* The HTTP server, asked through plain sockets by a thread. */
#include "../io/net_test.h"

#include <chronik/http/server.h>
#include <chronik/io/pool.h>
#include <chronik/io/timer.h>
#include <pthread.h>

enum { LARGE = 12 << 20 }; /* bytes of a page; six of them are more than are kept */

struct asking {
    struct loop *loop;
    struct http_server *server;
    const char *request;
    int fd; /* -1: connect first */
    char answer[8192];
    size_t len;
    unsigned asked;
    char path[64];
    unsigned finished;
};

static void answer_page(void *arg, struct http_request *request)
{
    struct asking *asking = arg;
    struct http_reply reply = { .status = 200 };
    asking->asked++;
    snprintf(asking->path, sizeof asking->path, "%s", request->path);
    if (strcmp(request->method, "POST") == 0) {
        reply.status = 405;
    } else if (strcmp(request->path, "/metrics") == 0) {
        reply.content_type = "text/plain; version=0.0.4";
        buf_printf(&reply.body, "up 1\n");
    } else if (strcmp(request->path, "/large") == 0) {
        memset(buf_reserve(&reply.body, LARGE), 'x', LARGE);
        reply.body.len = LARGE;
    } else if (strcmp(request->path, "/empty") != 0) {
        reply.status = 404;
        buf_printf(&reply.body, "no such page\n");
    }
    http_respond(request, &reply);
}

static void look(struct timer *timer)
{
    loop_stop(timer->loop);
}

/* Sends the request and reads until the server closes. */
static void *ask_on_thread(void *arg)
{
    struct asking *asking = arg;
    int fd = raw_connect(http_port(asking->server));
    send(fd, asking->request, strlen(asking->request), MSG_NOSIGNAL);
    asking->len = 0;
    for (;;) {
        size_t room = sizeof asking->answer - 1 - asking->len;
        ssize_t len = recv(fd, asking->answer + asking->len, room, 0);
        if (len <= 0) {
            break;
        }
        asking->len += (size_t)len;
    }
    asking->answer[asking->len] = '\0';
    close(fd);
    __atomic_store_n(&asking->finished, 1, __ATOMIC_RELEASE);
    return NULL;
}

static const char *ask(struct asking *asking, const char *request)
{
    pthread_t thread;
    struct timer timer;
    asking->request = request;
    asking->finished = 0;
    assert_int_equal(pthread_create(&thread, NULL, ask_on_thread, asking), 0);
    timer_init(&timer, asking->loop, look);
    while (!__atomic_load_n(&asking->finished, __ATOMIC_ACQUIRE)) {
        timer_set_in(&timer, NS_PER_MS);
        loop_run(asking->loop);
        timer_cancel(&timer);
    }
    pthread_join(thread, NULL);
    return asking->answer;
}

static void start(struct asking *asking)
{
    *asking = (struct asking){ .loop = new_loop() };
    assert_int_equal(
        http_serve(asking->loop, "localhost", 0, 100, answer_page, asking, &asking->server), 0);
    assert_int_not_equal(http_port(asking->server), 0);
}

static void stop(struct asking *asking)
{
    http_close(asking->server);
    loop_free(asking->loop);
}

#define CLOSE " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"

static void assert_begins(const char *text, const char *prefix)
{
    if (strncmp(text, prefix, strlen(prefix)) != 0) {
        fail_msg("'%s' does not begin with '%s'", text, prefix);
    }
}

static void pages_are_answered(void **state)
{
    (void)state;
    struct asking asking;
    start(&asking);
    const char *answer = ask(&asking, "GET /metrics?x=y" CLOSE);
    assert_begins(answer, "HTTP/1.1 200 OK\r\n");
    assert_non_null(strstr(answer, "Content-Type: text/plain; version=0.0.4\r\n"));
    assert_non_null(strstr(answer, "\r\n\r\nup 1\n"));
    assert_string_equal(asking.path, "/metrics");
    answer = ask(&asking, "GET /empty" CLOSE);
    assert_begins(answer, "HTTP/1.1 200 OK\r\n");
    assert_non_null(strstr(answer, "Content-Length: 0\r\n"));
    answer = ask(&asking, "GET /other" CLOSE);
    assert_begins(answer, "HTTP/1.1 404 Not Found\r\n");
    assert_non_null(strstr(answer, "\r\n\r\nno such page\n"));
    assert_int_equal(asking.asked, 3);
    stop(&asking);
}

static void head_gets_the_head(void **state)
{
    (void)state;
    struct asking asking;
    start(&asking);
    const char *answer = ask(&asking, "HEAD /metrics" CLOSE);
    assert_begins(answer, "HTTP/1.1 200 OK\r\n");
    assert_non_null(strstr(answer, "Content-Length: 5\r\n"));
    assert_null(strstr(answer, "up 1"));
    stop(&asking);
}

static void nothing_can_be_posted(void **state)
{
    (void)state;
    struct asking asking;
    start(&asking);
    const char *answer = ask(&asking, "POST /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                                      "Content-Length: 3\r\n\r\nabc");
    assert_begins(answer, "HTTP/1.1 405 ");
    assert_non_null(strstr(answer, "Allow: GET, HEAD\r\n"));
    stop(&asking);
}

static void nonsense_is_refused(void **state)
{
    (void)state;
    struct asking asking;
    char *line = mem_alloc(64 * 1024);
    start(&asking);
    ask(&asking, "nonsense\r\n\r\n");
    assert_int_equal(asking.asked, 0);
    memset(line, 'a', 64 * 1024);
    memcpy(line, "GET /", 5);
    memcpy(line + 64 * 1024 - sizeof CLOSE, CLOSE, sizeof CLOSE);
    line[64 * 1024 - 1] = '\0';
    ask(&asking, line);
    assert_int_equal(asking.asked, 0);
    assert_begins(ask(&asking, "GET /metrics" CLOSE), "HTTP/1.1 200 OK\r\n");
    free(line);
    stop(&asking);
}

/* As many as there can be, each of which has sent a part of its request. */
static void the_oldest_of_too_many_connections_gives_way(void **state)
{
    (void)state;
    enum { N = 64 };
    struct asking asking;
    int fds[N];
    char byte;
    start(&asking);
    for (unsigned i = 0; i < N; i++) {
        fds[i] = raw_connect(http_port(asking.server));
        send(fds[i], "GET", 3, MSG_NOSIGNAL);
    }
    for (unsigned i = 0; i < 3; i++) {
        assert_begins(ask(&asking, "GET /metrics" CLOSE), "HTTP/1.1 200 OK\r\n");
    }
    assert_int_equal(recv(fds[0], &byte, 1, MSG_DONTWAIT), 0);
    assert_int_equal(recv(fds[N - 1], &byte, 1, MSG_DONTWAIT), -1);
    assert_int_equal(errno, EAGAIN);
    for (unsigned i = 0; i < N; i++) {
        close(fds[i]);
    }
    stop(&asking);
}

/* Reads until the connection closes, or `enough` bytes have arrived, and returns their number. */
static size_t download(struct asking *asking, int fd, size_t enough)
{
    static char buffer[1 << 20];
    ssize_t n;
    size_t len = 0;
    while (len < enough && (n = recv(fd, buffer, sizeof buffer, MSG_DONTWAIT)) != 0 &&
           (n > 0 || errno == EAGAIN)) {
        len += n > 0 ? (size_t)n : 0;
        ask(asking, "GET /metrics" CLOSE);
    }
    return len;
}

static void replies_that_are_not_read_give_way(void **state)
{
    (void)state;
    enum { N = 8, N_KEPT = 5 };
    static const char WANTED[] = "GET /large" CLOSE;
    const int window = 200 << 10;
    struct asking asking;
    int fds[N];
    size_t begun = 0;
    start(&asking);
    for (unsigned i = 0; i < N; i++) {
        if (i == N_KEPT) { /* the oldest connection is in use */
            begun = download(&asking, fds[0], LARGE / 2);
        }
        fds[i] = raw_connect(http_port(asking.server));
        assert_int_equal(setsockopt(fds[i], SOL_SOCKET, SO_RCVBUF, &window, sizeof window), 0);
        send(fds[i], WANTED, sizeof WANTED - 1, MSG_NOSIGNAL);
        ask(&asking, "GET /metrics" CLOSE);
    }
    assert_true(begun + download(&asking, fds[0], SIZE_MAX) > LARGE);
    assert_true(download(&asking, fds[1], SIZE_MAX) < LARGE);
    assert_true(download(&asking, fds[N - 1], SIZE_MAX) > LARGE);
    for (unsigned i = 0; i < N; i++) {
        close(fds[i]);
    }
    stop(&asking);
}

static void an_open_connection_does_not_keep_the_server_from_closing(void **state)
{
    (void)state;
    struct asking asking;
    start(&asking);
    int fd = raw_connect(http_port(asking.server));
    send(fd, "GET /me", 7, 0);
    assert_begins(ask(&asking, "GET /metrics" CLOSE), "HTTP/1.1 200 OK\r\n");
    stop(&asking);
    close(fd);
}

static void answer_and_stop(void *arg, struct http_request *request)
{
    answer_page(arg, request);
    loop_stop(((struct asking *)arg)->loop);
}

static void server_closes_while_it_sends(void **state)
{
    (void)state;
    static const char REQUEST[] = "GET /large" CLOSE;
    static char buffer[1 << 16];
    struct asking asking = { .loop = new_loop() };
    size_t len = 0;
    assert_int_equal(
        http_serve(asking.loop, "localhost", 0, 0, answer_and_stop, &asking, &asking.server), 0);
    int fd = raw_connect(http_port(asking.server));
    send(fd, REQUEST, strlen(REQUEST), 0);
    loop_run(asking.loop);
    stop(&asking);
    for (ssize_t n; (n = recv(fd, buffer, sizeof buffer, 0)) > 0;) {
        len += (size_t)n;
    }
    assert_in_range(len, 1, LARGE - 1);
    close(fd);
}

/* ---- answers that take their time -------------------------------------------------------------*/

struct slow {
    struct asking asking; /* first: ask() gets it */
    struct http_request *request;
    struct timer timer;
};

static void slow_answer(struct timer *timer)
{
    struct slow *slow = container_of(timer, struct slow, timer);
    const struct http_request *request = slow->request;
    static const char *const HEADERS[] = { "X-One", "1", NULL };
    struct http_reply reply = { .headers = HEADERS };
    buf_printf(&reply.body, "%s %s %.*s %.*s", request->method, request->path,
               TEXT_ARG(http_header(request, "x-asked")), (int)request->body.len,
               (const char *)request->body.data);
    http_respond(slow->request, &reply);
}

static void slow_ask(void *arg, struct http_request *request)
{
    struct slow *slow = arg;
    slow->request = request;
    slow->asking.asked++;
    timer_set_in(&slow->timer, NS_PER_MS);
}

static void an_answer_may_take_its_time(void **state)
{
    (void)state;
    struct slow slow = { .asking = { .loop = new_loop() } };
    struct asking *asking = &slow.asking;
    timer_init(&slow.timer, asking->loop, slow_answer);
    assert_int_equal(http_serve(asking->loop, "localhost", 0, 5, slow_ask, &slow, &asking->server),
                     0);
    const char *answer = ask(asking, "POST /ask?x=y HTTP/1.1\r\nHost: x\r\nX-Asked: me\r\n"
                                     "Connection: close\r\nContent-Length: 5\r\n\r\nabcde");
    assert_begins(answer, "HTTP/1.1 200 OK\r\n");
    assert_non_null(strstr(answer, "X-One: 1\r\n"));
    assert_non_null(strstr(answer, "\r\n\r\nPOST /ask me abcde"));
    answer = ask(asking, "POST /ask HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                         "Content-Length: 6\r\n\r\nabcdef");
    assert_begins(answer, "HTTP/1.1 413 ");
    assert_int_equal(asking->asked, 1);
    stop(asking);
}

/* A client's departure is noticed before any work is done for the reply. */
static void a_disconnected_client_is_noticed(void **state)
{
    (void)state;
    struct slow slow = { .asking = { .loop = new_loop() } };
    struct asking *asking = &slow.asking;
    static const char REQUEST[] = "POST /ask HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n";
    struct http_reply reply = { .status = 0 };
    struct timer timer;
    timer_init(&slow.timer, asking->loop, look);
    timer_init(&timer, asking->loop, look);
    assert_int_equal(http_serve(asking->loop, "localhost", 0, 5, slow_ask, &slow, &asking->server),
                     0);
    int fd = raw_connect(http_port(asking->server));
    send(fd, REQUEST, strlen(REQUEST), 0);
    loop_run(asking->loop); /* until it was asked */
    assert_true(http_is_connected(slow.request));
    close(fd);
    while (http_is_connected(slow.request)) {
        timer_set_in(&timer, NS_PER_MS);
        loop_run(asking->loop);
    }
    http_respond(slow.request, &reply);
    stop(asking);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_are_answered),
        cmocka_unit_test(head_gets_the_head),
        cmocka_unit_test(nothing_can_be_posted),
        cmocka_unit_test(nonsense_is_refused),
        cmocka_unit_test(the_oldest_of_too_many_connections_gives_way),
        cmocka_unit_test(replies_that_are_not_read_give_way),
        cmocka_unit_test(an_open_connection_does_not_keep_the_server_from_closing),
        cmocka_unit_test(server_closes_while_it_sends),
        cmocka_unit_test(an_answer_may_take_its_time),
        cmocka_unit_test(a_disconnected_client_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
