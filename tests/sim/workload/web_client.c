/* One request at a time on each connection. Anything but one valid response fails the life. */
#include "web_client.h"

#include <chronik/http/parser.h>
#include <chronik/io/net.h>
#include <stdio.h>

struct web_link {
    struct web_link **idle; /* its node's slot */
    struct stream *stream;
    struct http_parser response;
    struct timer timeout;
    web_answer *done; /* NULL: no request is under way */
    void *arg;
};

static void web_opened(struct stream *stream)
{
    (void)stream;
}

static void web_received(struct stream *stream, struct bytes data)
{
    struct web_link *link = stream_owner(stream);
    web_answer *done = link->done;
    if (done == NULL || http_parser_feed(&link->response, data) != data.len ||
        link->response.state == HTTP_INVALID) {
        world_fail("registry: a node sends invalid HTTP, or more than a response");
        return;
    }
    if (link->response.state != HTTP_COMPLETE) {
        return;
    }
    link->done = NULL;
    timer_cancel(&link->timeout);
    buf_put_u8(&link->response.body, 0);
    done(link->arg, link->response.status, (const char *)link->response.body.data);
    http_parser_release(&link->response);
    if (*link->idle == NULL) {
        *link->idle = link;
    } else {
        stream_close(stream);
    }
}

static void web_closed(struct stream *stream, int error)
{
    struct web_link *link = stream_owner(stream);
    (void)error;
    timer_cancel(&link->timeout);
    if (*link->idle == link) {
        *link->idle = NULL;
    }
    if (link->done != NULL) {
        http_parser_release(&link->response);
        link->done(link->arg, 0, "");
    }
    free(link);
}

static void web_timed_out(struct timer *timer)
{
    stream_close(container_of(timer, struct web_link, timeout)->stream);
}

void web_ask(struct web_client *client, unsigned node, const char *line, const char *body,
             uint64_t timeout_ns, web_answer *done, void *arg)
{
    static const struct stream_handler WEB_HANDLER = {
        .opened = web_opened,
        .data = web_received,
        .closed = web_closed,
    };
    struct web_link *link = client->idle[node];
    struct chain out = { 0 };
    char host[16];
    snprintf(host, sizeof host, "n%u", node + 1);
    if (link == NULL) {
        link = mem_zalloc(sizeof *link);
        link->idle = &client->idle[node];
        link->stream = stream_connect(client->loop, host, NODE_REGISTRY_PORT, &WEB_HANDLER, link);
        timer_init(&link->timeout, client->loop, web_timed_out);
    }
    *link->idle = NULL;
    link->done = done;
    link->arg = arg;
    http_parser_init(&link->response, HTTP_RESPONSE, KIB(4), MIB(1));
    timer_set_in(&link->timeout, timeout_ns);

    char *request = mem_sprintf("%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %zu\r\n\r\n%s", line,
                                host, strlen(body), body);
    chain_put(&out, request, strlen(request));
    stream_send(link->stream, &out);
    free(request);
}
