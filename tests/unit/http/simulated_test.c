/* The HTTP server on the simulator's network, where timeouts take no time: alone, and in a
 * broker. */
#include "../../sim/workload/client.h"
#include "../../sim/world/network.h"
#include "../../sim/world/node.h"

#include <chronik/http/get.h>
#include <chronik/http/server.h>
#include <stdio.h>

enum { PORT = 8080, LARGE = 4 << 20, MAX_BODY = 10 };

/* The server's machine, which its clients share. */
static struct machine *host;

static struct {
    unsigned n_requests, n_held;
    struct http_request *held[64]; /* requests for /hold */
} handled;

static void echo(void *arg, struct http_request *request)
{
    struct http_reply reply = { 0 };
    char ip[NET_ADDRESS_TEXT];
    (void)arg;
    check(strcmp(net_format_ip(&request->peer, ip), "10.0.0.1") == 0);
    handled.n_requests++;
    if (strcmp(request->path, "/hold") == 0) {
        check(handled.n_held < countof(handled.held));
        handled.held[handled.n_held++] = request;
        return;
    }
    buf_printf(&reply.body, "<%s %.*s%.*s>", request->path, TEXT_ARG(text_of(request->query)),
               TEXT_ARG(text_part((const char *)request->body.data, request->body.len)));
    if (strcmp(request->path, "/large") == 0) {
        buf_put_zeros(&reply.body, LARGE);
    }
    http_respond(request, &reply);
}

static void respond_to_held(void)
{
    while (handled.n_held > 0) {
        struct http_reply reply = { 0 };
        buf_printf(&reply.body, "<held>");
        http_respond(handled.held[--handled.n_held], &reply);
    }
}

/* ---- a client ---------------------------------------------------------------------------------*/

struct agent {
    struct stream *stream; /* NULL: closed */
    struct buf in;
    size_t at;    /* in `in`, after the last match */
    bool is_slow; /* pauses when it is an eighth of LARGE beyond `at` */
};

static void agent_opened(struct stream *stream)
{
    (void)stream;
}

static void agent_received(struct stream *stream, struct bytes data)
{
    struct agent *agent = stream_owner(stream);
    buf_put(&agent->in, data.data, data.len);
    if (agent->is_slow && agent->in.len > agent->at + LARGE / 8) {
        stream_pause(stream);
    }
}

static void agent_closed(struct stream *stream, int error)
{
    struct agent *agent = stream_owner(stream);
    (void)error;
    agent->stream = NULL;
}

static void pass_seconds(unsigned seconds)
{
    struct machine *was = machine_enter(NULL);
    world_run(world->now_ns + seconds * NS_PER_S);
    machine_leave(was);
    check(!world->failed);
}

static struct agent *agent_connect(const struct machine *to)
{
    static const struct stream_handler HANDLER = { .opened = agent_opened,
                                                   .data = agent_received,
                                                   .closed = agent_closed };
    struct agent *agent = mem_zalloc(sizeof *agent);
    agent->stream = stream_connect(host->loop, to->name, PORT, &HANDLER, agent);
    return agent;
}

/* Sends the text, and lets a second pass. */
static void agent_send(struct agent *agent, const char *text)
{
    struct chain chain = { 0 };
    chain_put(&chain, text, strlen(text));
    stream_send(agent->stream, &chain);
    chain_release(&chain);
    pass_seconds(1);
}

/* Returns true if the text has arrived, after the last one that was found. */
static bool agent_got(struct agent *agent, const char *text)
{
    size_t left = agent->in.len - agent->at;
    const uint8_t *found =
        left > 0 ? memmem(agent->in.data + agent->at, left, text, strlen(text)) : NULL;
    if (found != NULL) {
        agent->at = (size_t)(found - agent->in.data) + strlen(text);
    }
    return found != NULL;
}

/* ---- tests ------------------------------------------------------------------------------------*/

static void pipelined_requests_are_answered_in_order(void)
{
    struct agent *a = agent_connect(host);
    agent_send(a, "GET /hold HTTP/1.1\r\n\r\nGET /b?q HTTP/1.1\r\n\r\nGET /c HT");
    check(a->in.len == 0);
    respond_to_held();
    agent_send(a, "TP/1.1\r\n\r\nnonsense\r\nGET /d HTTP/1.1\r\n\r\n");
    check(agent_got(a, "<held>") && agent_got(a, "</b q>") && agent_got(a, "</c >"));
    check(agent_got(a, "400 Bad Request") && !agent_got(a, "</d") && a->stream == NULL);
}

static void version_1_0_keeps_alive_only_on_request(void)
{
    struct agent *a = agent_connect(host);
    agent_send(a, "GET /a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    check(agent_got(a, " GMT\r\nConnection: Keep-Alive\r\n") && a->stream != NULL);
    agent_send(a, "GET /b HTTP/1.0\r\n\r\n");
    check(agent_got(a, "</b >") && a->stream == NULL);
}

static void expected_continue_is_sent_once(void)
{
    struct agent *a = agent_connect(host);
    agent_send(a, "PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n");
    check(agent_got(a, "HTTP/1.1 100 Continue\r\n\r\n"));
    agent_send(a, "2\r\nab\r\n");
    agent_send(a, "1\r\nc\r\n0\r\n\r\n");
    check(!agent_got(a, "Continue") && agent_got(a, "</a abc>"));
}

static void oversized_body_is_read_before_the_close(void)
{
    struct agent *a = agent_connect(host);
    agent_send(a, "POST /a HTTP/1.1\r\nContent-Length: 20\r\n\r\n\n");
    check(agent_got(a, " 413 ") && a->stream != NULL);
    agent_send(a, "GET /b HTTP/1.1\r\n\r\n");
    check(!agent_got(a, "</b") && a->stream == NULL);
}

static void request_times_out_only_on_silence(void)
{
    struct agent *a = agent_connect(host);
    agent_send(a, "GET /");
    for (unsigned i = 0; i < 5; i++) {
        pass_seconds(8);
        check(a->stream != NULL);
        agent_send(a, "a");
    }
    agent_send(a, " HTTP/1.1\r\n\r\nGET /");
    check(agent_got(a, "</aaaaa >"));
    pass_seconds(11);
    check(a->stream == NULL);
}

static void idle_connection_outlasts_a_load_balancers_pool(void)
{
    struct agent *a = agent_connect(host), *unused = agent_connect(host);
    agent_send(a, "GET /a HTTP/1.1\r\n\r\n");
    pass_seconds(11);
    check(unused->stream == NULL);
    pass_seconds(600);
    check(a->stream != NULL);
    pass_seconds(20);
    check(a->stream == NULL);
}

static void full_server_closes_an_idle_connection_before_an_upload(void)
{
    struct agent *upload = agent_connect(host), *idle[countof(handled.held)];
    agent_send(upload, "GET /");
    for (size_t i = 0; i < countof(idle); i++) {
        idle[i] = agent_connect(host);
        agent_send(idle[i], "GET /b HTTP/1.1\r\n\r\n");
        check(upload->stream != NULL);
        agent_send(upload, "a");
    }
    check(idle[0]->stream == NULL && idle[1]->stream != NULL);
}

static void slow_reader_gets_the_whole_reply(void)
{
    struct agent *a = agent_connect(host);
    a->is_slow = true;
    agent_send(a, "GET /large HTTP/1.1\r\n\r\n");
    for (unsigned i = 0; i < 4; i++) {
        pass_seconds(40);
        check(a->stream != NULL && a->in.len < LARGE);
        a->at = a->in.len;
        stream_resume(a->stream);
    }
    a->is_slow = false;
    pass_seconds(20);
    check(a->in.len > LARGE);
}

static void part_sent(void *arg)
{
    (void)arg;
}

static void get_ended(void *arg, struct text document, const char *problem)
{
    check(document.data == NULL && strstr(problem, "sent nothing") != NULL);
    *(bool *)arg = true;
}

static void get_times_out_only_on_silence(void)
{
    bool has_ended = false;
    https_send(host->loop,
               &(struct https_options){ .url = "http://c1:8080/hold", .max_bytes = 100 }, get_ended,
               &has_ended);
    for (unsigned i = 0; i < 5; i++) {
        struct http_reply part = { 0 };
        pass_seconds(8);
        check(!has_ended && handled.n_held == 1);
        buf_printf(&part.body, "a");
        http_send_part(handled.held[0], &part, part_sent, NULL);
    }
    pass_seconds(11);
    check(has_ended);
    respond_to_held();
}

static void unread_reply_holds_the_next_request_and_times_out(void)
{
    static const char REQUESTS[] = "GET /large HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\n\r\n";
    struct agent *slow = agent_connect(host), *stuck = agent_connect(host);
    handled.n_requests = 0;
    stream_pause(slow->stream);
    stream_pause(stuck->stream);
    agent_send(slow, REQUESTS);
    agent_send(stuck, REQUESTS);
    pass_seconds(50);
    check(handled.n_requests == 2);
    stream_resume(slow->stream);
    pass_seconds(20);
    check(slow->in.len > LARGE && agent_got(slow, "</b >"));
    if (stuck->stream != NULL) {
        stream_resume(stuck->stream);
        pass_seconds(1);
    }
    check(stuck->stream == NULL && stuck->in.len < LARGE && handled.n_requests == 3);
}

static void held_requests_are_bounded_and_outlive_the_server(struct http_server *server)
{
    struct agent *a = NULL;
    for (size_t i = 0; i <= countof(handled.held); i++) {
        a = agent_connect(host);
        agent_send(a, "GET /hold HTTP/1.1\r\n\r\n");
    }
    check(handled.n_held == countof(handled.held) && a->stream == NULL);
    check(http_is_connected(handled.held[0]));
    http_close(server);
    http_respond(handled.held[--handled.n_held], &(struct http_reply){ 0 });
    pass_seconds(1);
    check(!http_is_connected(handled.held[0]) && strcmp(handled.held[0]->path, "/hold") == 0);
    respond_to_held();
}

static void broker_serves_its_pages(struct node *node)
{
    struct agent *a = agent_connect(&node->machine);
    agent_send(a, "GET /metrics HTTP/1.1\r\n\r\nGET /readyz HTTP/1.1\r\n\r\n");
    check(agent_got(a, "200 OK") && agent_got(a, "kafka_server_kafkaserver_brokerstate 3"));
    check(agent_got(a, "200 OK") && agent_got(a, "\r\n\r\nserving\n"));
}

int main(void)
{
    struct http_server *server;
    struct node node;
    world_open(mem_zalloc(sizeof *world), 1);
    network_open(mem_zalloc(sizeof *network), 100000);
    host = client_machine("c1");
    node_init(&node, 'n', 1, NULL, MIB(64));
    node_set(&node, "chronik.admin.listener=0.0.0.0:%d", PORT);
    node_start(&node);

    struct machine *was = machine_enter(host);
    check(http_serve(host->loop, NULL, PORT, MAX_BODY, echo, NULL, &server) == 0);
    for (unsigned percent = 0; percent <= 90; percent += 90) {
        network->shred = percent;
        pipelined_requests_are_answered_in_order();
        version_1_0_keeps_alive_only_on_request();
        expected_continue_is_sent_once();
        oversized_body_is_read_before_the_close();
    }
    request_times_out_only_on_silence();
    idle_connection_outlasts_a_load_balancers_pool();
    full_server_closes_an_idle_connection_before_an_upload();
    slow_reader_gets_the_whole_reply();
    get_times_out_only_on_silence();
    unread_reply_holds_the_next_request_and_times_out();
    held_requests_are_bounded_and_outlive_the_server(server);
    broker_serves_its_pages(&node);
    machine_leave(was);
    printf("passed\n");
    return 0;
}
