/* One GET or POST over HTTPS (RFC 9112): a connection, a request, a response.
 *
 * With a proxy, an https:// request first asks for a tunnel (RFC 9110, 9.3.6), so that TLS runs
 * between the same two ends as without the proxy. An http:// request is sent to the proxy itself.
 *
 * What can go wrong: the name, the certificate, a server that is silent or sends without end, any
 * status but 200, a truncated response. Each is reported as a sentence about the server. */
#include <chronik/http/get.h>

#include <chronik/http/parser.h>
#include <chronik/io/crypto.h>
#include <chronik/io/dial.h>
#include <chronik/io/timer.h>
#include <errno.h>
#include <stdio.h>

enum {
    HTTPS_S = 10,           /* of silence */
    HTTPS_HEAD = 64 * 1024, /* bytes of status line and headers */
    HTTPS_PORT = 443,
    HTTP_PORT = 80,
};

/* A parsed URL; an empty path means "/". */
struct https_url {
    struct text host, path;
    uint16_t port;
    bool is_plain; /* http:// */
};

struct https_request {
    struct stream *stream;
    struct timer deadline;
    uint64_t silence_ns;
    char *url;
    struct https_url address; /* points into `url` */
    const struct forward_route *route;
    struct tls *tunnel_tls; /* set until the proxy has opened the tunnel */
    struct buf form;        /* of a POST: the last headers, and the body */
    bool (*allows)(void *arg, const struct net_address *address);
    bool is_filtered; /* `allows` has refused the last address */
    struct http_parser response;
    https_done *done; /* NULL: already called */
    void *arg;
};

/* ---- URLs -------------------------------------------------------------------------------------*/

static bool https_parse_url(const char *url, struct https_url *ret_url)
{
    struct text rest = text_of(url);
    bool is_plain = text_starts_with(rest, "http://");
    const char *scheme = is_plain ? "http://" : "https://";
    struct https_url address = { .port = is_plain ? HTTP_PORT : HTTPS_PORT, .is_plain = is_plain };
    if (!text_starts_with(rest, scheme)) {
        return false;
    }
    for (size_t i = 0; i < rest.len; i++) { /* no request line injection */
        if (rest.data[i] <= ' ' || rest.data[i] > '~') {
            return false;
        }
    }
    rest = text_part(rest.data + strlen(scheme), rest.len - strlen(scheme));
    size_t len = 0;
    while (len < rest.len && strchr("/?#", rest.data[len]) == NULL) {
        len++;
    }
    struct text place = text_part(rest.data, len);
    address.path = text_part(rest.data + len, rest.len - len);
    address.path = text_cut(&address.path, '#');
    bool has_port = place.len > 0 && place.data[place.len - 1] != ']' &&
                    memrchr(place.data, ':', place.len) != NULL;
    if (has_port) {
        if (!text_to_host_port(place, &address.host, &address.port)) {
            return false;
        }
    } else {
        bool has_brackets = place.len > 2 && place.data[0] == '[';
        address.host = has_brackets ? text_part(place.data + 1, place.len - 2) : place;
    }
    *ret_url = address;
    return address.host.len > 0 && memchr(place.data, '@', place.len) == NULL;
}

bool https_url_is_valid(const char *url)
{
    struct https_url address;
    return https_parse_url(url, &address) && !address.is_plain;
}

bool http_url_is_valid(const char *url)
{
    struct https_url address;
    return https_parse_url(url, &address);
}

/* ---- the connection ---------------------------------------------------------------------------*/

static void https_end(struct https_request *get, struct text document, const char *problem)
{
    https_done *done = get->done;
    get->done = NULL;
    timer_cancel(&get->deadline);
    if (done != NULL) {
        done(get->arg, document, problem);
    }
}

static void https_fail(struct https_request *get, struct text document, const char *why)
{
    if (get->done != NULL) { /* else the route may be gone */
        char *problem = mem_sprintf("%s%s", why, get->route->note);
        https_end(get, document, problem);
        free(problem);
    }
}

/* A proxy opens a tunnel with any status of the class 2xx. */
static bool https_is_success(const struct https_request *get)
{
    unsigned status = get->response.status;
    return get->tunnel_tls != NULL ? status / 100 == 2 : status == 200;
}

/* Finishes the request if the response is complete or bad. `ended`: the connection has closed. */
static void https_check_response(struct https_request *get, bool ended)
{
    const struct http_parser *response = &get->response;
    bool is_complete = response->state == HTTP_COMPLETE;
    bool has_failed = response->status != 0 && !https_is_success(get);
    struct text body = text_part((const char *)response->body.data, response->body.len);
    if (has_failed && get->route->host != NULL &&
        (get->tunnel_tls != NULL || response->status == FORWARD_PROXY_NEEDS_LOGIN)) {
        char problem[512];
        forward_proxy_explain(get->route, response->status, problem, sizeof problem);
        https_end(get, TEXT_NULL, problem);
        return;
    }
    if (!ended && !http_parser_is_done(response) &&
        !(has_failed && response->state == HTTP_BODY_TO_CLOSE)) {
        return;
    }
    if (has_failed) {
        char problem[120];
        snprintf(problem, sizeof problem, "it answers with status %u%s", response->status,
                 response->status / 100 == 3 ? ": name the address that it redirects to" : "");
        https_fail(get, is_complete ? body : TEXT_NULL, problem);
    } else if (is_complete) {
        https_end(get, body.len > 0 ? body : text_of(""), NULL);
    } else if (response->state != HTTP_INVALID) {
        https_fail(get, TEXT_NULL, "its answer is cut off");
    } else if (response->error == HTTP_BODY_TOO_LARGE || response->error == HTTP_FIELDS_TOO_LARGE) {
        https_end(get, TEXT_NULL, "its answer is too long");
    } else {
        https_fail(get, TEXT_NULL, "it does not answer as a web server does");
    }
}

static void https_put_host(const struct https_request *get, struct buf *out)
{
    const struct https_url *address = &get->address;
    bool is_v6 = memchr(address->host.data, ':', address->host.len) != NULL;
    buf_printf(out, is_v6 ? "[%.*s]" : "%.*s", TEXT_ARG(address->host));
    if (get->tunnel_tls != NULL || address->port != (address->is_plain ? HTTP_PORT : HTTPS_PORT)) {
        buf_printf(out, ":%u", address->port);
    }
}

/* Runs twice for a tunnel: when the proxy is connected, and after the TLS handshake. */
static void https_opened(struct stream *stream)
{
    struct https_request *get = stream_owner(stream);
    struct text path = get->address.path;
    struct buf request = { 0 };
    struct chain chain = { 0 };
    bool is_connect = get->tunnel_tls != NULL;
    bool is_for_proxy = is_connect || (get->route->host != NULL && get->address.is_plain);
    buf_printf(&request, "%s ", is_connect ? "CONNECT" : get->form.len > 0 ? "POST" : "GET");
    if (is_for_proxy) {
        buf_printf(&request, "%s", is_connect ? "" : "http://");
        https_put_host(get, &request);
    }
    if (!is_connect) {
        buf_printf(&request, "%s%.*s", text_starts_with(path, "/") ? "" : "/", TEXT_ARG(path));
    }
    buf_printf(&request, " HTTP/1.1\r\nHost: ");
    https_put_host(get, &request);
    buf_printf(&request, "\r\nUser-Agent: chronikd/" CHRONIK_VERSION "\r\n");
    if (is_for_proxy && get->route->authorization != NULL) {
        buf_printf(&request, "%s\r\n", get->route->authorization);
    }
    if (!is_connect) {
        buf_printf(&request, "Accept: application/json, */*\r\nConnection: close\r\n");
    }
    if (!is_connect && get->form.len > 0) {
        buf_put(&request, get->form.data, get->form.len);
    } else {
        buf_printf(&request, "\r\n");
    }
    chain_put(&chain, request.data, request.len);
    stream_send(stream, &chain);
    chain_release(&chain);
    crypto_wipe_buf(&request);
    timer_set_in(&get->deadline, get->silence_ns);
}

static void https_received(struct stream *stream, struct bytes data)
{
    struct https_request *get = stream_owner(stream);
    struct http_parser *response = &get->response;
    http_parser_feed(response, data);
    /* The proxy's consent has no body, whatever its headers say. Nothing that has arrived before
     * the handshake may count as the server's response. */
    if (get->tunnel_tls != NULL && https_is_success(get) && response->state > HTTP_FIELDS &&
        response->state != HTTP_INVALID) {
        size_t max_bytes = response->max_body;
        char *host = text_dup(get->address.host);
        http_parser_release(response);
        http_parser_init(response, HTTP_RESPONSE, HTTPS_HEAD, max_bytes);
        stream_secure_tunnel(stream, get->tunnel_tls, host);
        tls_unref(get->tunnel_tls);
        get->tunnel_tls = NULL;
        free(host);
    }
    https_check_response(get, false);
    if (get->done == NULL) {
        stream_close(stream);
    } else {
        timer_set_in(&get->deadline, get->silence_ns);
    }
}

static void https_closed(struct stream *stream, int error)
{
    struct https_request *get = stream_owner(stream);
    const char *problem = stream_tls_problem(stream);
    if (problem != NULL) {
        https_fail(get, TEXT_NULL, problem);
    } else if (error == -EPERM && get->is_filtered) {
        https_fail(get, TEXT_NULL,
                   "an address is link-local, or outside of chronik.mirror.networks");
    } else if (error != 0) {
        https_fail(get, TEXT_NULL,
                   error == -EADDRNOTAVAIL ? "there is no such host"
                   : error == -EAGAIN      ? "no name server resolves the host"
                                           : strerror(-error));
    } else if (get->done != NULL) {
        http_parser_end(&get->response);
        https_check_response(get, true);
    }
    http_parser_release(&get->response);
    crypto_wipe_buf(&get->form);
    tls_unref(get->tunnel_tls);
    free(get->url);
    free(get);
}

static void https_timed_out(struct timer *timer)
{
    struct https_request *get = container_of(timer, struct https_request, deadline);
    char *why = mem_sprintf("it has sent nothing for %g s", (double)get->silence_ns / NS_PER_S);
    https_fail(get, TEXT_NULL, why);
    free(why);
    stream_close(get->stream);
}

static const struct stream_handler HTTPS_HANDLER = {
    .opened = https_opened,
    .data = https_received,
    .closed = https_closed,
};

static bool https_allows(void *owner, const struct net_address *address)
{
    struct https_request *get = owner;
    struct net_address server;
    get->is_filtered = get->done == NULL || !get->allows(get->arg, address) ||
                       (forward_proxy_parse_address(get->address.host, &server) &&
                        !get->allows(get->arg, &server));
    return !get->is_filtered;
}

struct https_request *https_send(struct loop *loop, const struct https_options *options,
                                 https_done *done, void *arg)
{
    struct https_request *get = mem_zalloc(sizeof *get);
    const struct https_form *form = options->form;
    const struct forward_route *route = forward_proxy_route(options->proxy, options->url);
    get->url = mem_strdup(options->url);
    check(https_parse_url(get->url, &get->address));
    get->route = route;
    get->silence_ns = options->silence_ms > 0 ? ms_to_ns(options->silence_ms) : HTTPS_S * NS_PER_S;
    http_parser_init(&get->response, HTTP_RESPONSE, HTTPS_HEAD, options->max_bytes);
    get->done = done;
    get->arg = arg;
    if (form != NULL) {
        get->allows = form->allows;
        if (form->authorization.len > 0) {
            buf_printf(&get->form, "Authorization: %.*s\r\n", TEXT_ARG(form->authorization));
        }
        buf_printf(&get->form,
                   "Content-Type: application/x-www-form-urlencoded\r\n"
                   "Content-Length: %zu\r\n\r\n%.*s",
                   form->body.len, TEXT_ARG(form->body));
    }
    bool is_direct = route->host == NULL;
    char *host = text_dup(is_direct ? get->address.host : text_of(route->host));
    get->stream = stream_connect_if(loop, host, is_direct ? get->address.port : route->port,
                                    &HTTPS_HANDLER, get, get->allows != NULL ? https_allows : NULL);
    if (!get->address.is_plain && is_direct) {
        stream_secure(get->stream, options->tls);
    } else if (!get->address.is_plain) {
        get->tunnel_tls = tls_ref(options->tls);
    }
    free(host);
    timer_init(&get->deadline, loop, https_timed_out);
    timer_set_in(&get->deadline, get->silence_ns);
    return get;
}

unsigned https_status(const struct https_request *get)
{
    return get->tunnel_tls == NULL ? get->response.status : 0;
}

void https_cancel(struct https_request *get)
{
    get->done = NULL;
    timer_cancel(&get->deadline);
    stream_close(get->stream);
}
