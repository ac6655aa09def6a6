/* The console's listener, and its defences against other pages in a visitor's browser.
 *
 * The key of a login travels in a header, never in a cookie, so a browser does not add the key to
 * the requests of another site. Such requests are refused anyway, by their origin. With DNS
 * rebinding, a foreign page has the origin that it requests, and is recognised by the host name. */
#include "server.h"

#include <chronik/base/json.h>
#include <chronik/io/cidr.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <strings.h>

enum {
    ENDPOINT_BODY_MAX = 1 << 20, /* bytes */
    ENDPOINT_PEM_MAX = 1 << 20,
    ENDPOINT_MEMORY = 128 << 20,
    ENDPOINT_CONNECTIONS = 1024, /* more than the tasks of dispatch.c can occupy */
    ENDPOINT_SILENCE_S = 10,
    ENDPOINT_RELOAD_S = 5,
    ENDPOINT_LOG_AGAIN_S = 10,
};

/* Content-Security-Policy: only this origin, no inline scripts, no HTML from text. */
static const char POLICY[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

static const char *const SECURITY_HEADERS[] = {
    "Content-Security-Policy",
    POLICY,
    "X-Content-Type-Options",
    "nosniff",
    "Referrer-Policy",
    "no-referrer",
    "Cross-Origin-Opener-Policy",
    "same-origin",
    "Cross-Origin-Resource-Policy",
    "same-origin",
    "Cache-Control",
    "no-store",
    NULL,
};

void endpoint_send(struct http_request *request, const char *type, struct buf body)
{
    struct http_reply reply = { .content_type = type, .headers = SECURITY_HEADERS, .body = body };
    http_respond(request, &reply);
}

void endpoint_send_line(struct http_request *request, unsigned status, const char *line)
{
    struct http_reply reply = { .status = status, .headers = SECURITY_HEADERS };
    buf_printf(&reply.body, "%s\n", line);
    http_respond(request, &reply);
}

/* ---- hosts and origins ------------------------------------------------------------------------*/

static bool endpoint_has_host(const struct console *console, const struct http_request *request)
{
    const struct console_options *options = console->options;
    struct text rest = http_header(request, "Host"), host = text_cut(&rest, ':');
    if (host.len == 0 || !console_is_shared(console)) {
        return host.len > 0 && http_names_loopback(request);
    }
    bool is_ipv4 = true;
    for (size_t i = 0; i < host.len; i++) {
        is_ipv4 = is_ipv4 && strchr("0123456789.", host.data[i]) != NULL;
    }
    bool is_known = is_ipv4 || host.data[0] == '[' || text_is(host, "localhost");
    for (struct text names = text_of(options->host_names); names.len > 0 && !is_known;) {
        struct text name = text_trim(text_cut(&names, ','));
        is_known = name.len == host.len && strncasecmp(name.data, host.data, host.len) == 0;
    }
    return is_known || (options->host_names == NULL && !options->is_anonymous);
}

/* Browsers send Sec-Fetch-Site over HTTPS, and that header survives a proxy that changes Host. A
 * link from another site may open the page. */
static bool endpoint_is_cross_site(const struct http_request *request)
{
    struct text origin = http_header(request, "Origin"), authority = origin;
    struct text site = http_header(request, "Sec-Fetch-Site");
    if (site.data != NULL && (origin.data != NULL || strcmp(request->method, "POST") == 0)) {
        return !text_is(site, "same-origin");
    }
    text_cut(&authority, '/'); /* "https:" */
    text_cut(&authority, '/');
    return origin.data != NULL && !text_equal(authority, http_header(request, "Host"));
}

bool endpoint_admits(const struct console *console, struct http_request *request)
{
    const char *why = NULL;
    if (!endpoint_has_host(console, request)) {
        why = console_is_shared(console)
                  ? "the console does not serve this host name: add the name to --host-names"
                  : "the console is local: use http://127.0.0.1";
    } else if (endpoint_is_cross_site(request)) {
        why = "the request comes from another site, or a proxy has changed its Host header";
    }
    if (why != NULL) {
        endpoint_send_line(request, 403, why);
    }
    return why == NULL;
}

/* Some proxies append a port, and those with a dual-stack socket write IPv4 in the mapped form. */
static bool endpoint_parse_hop(struct text text, struct cidr *ret_hop)
{
    const struct text mapped = text_of("::ffff:");
    uint16_t port;
    if (cidr_parse(text, ret_hop)) {
        return !ret_hop->is_all;
    }
    text_to_host_port(text, &text, &port);
    if (text.len > mapped.len && strncasecmp(text.data, mapped.data, mapped.len) == 0) {
        text = text_part(text.data + mapped.len, text.len - mapped.len);
    }
    return cidr_parse(text, ret_hop) && !ret_hop->is_all;
}

/* Each proxy appends its own peer, so the list is believed from its end to the first other peer. */
struct net_address endpoint_client(const struct console *console,
                                   const struct http_request *request)
{
    struct net_address client = request->peer;
    struct text list = http_last_header(request, "X-Forwarded-For");
    while (list.len > 0 && cidr_list_contains(text_of(console->options->proxies), &client)) {
        const char *comma = memrchr(list.data, ',', list.len);
        size_t at = comma != NULL ? (size_t)(comma + 1 - list.data) : 0;
        struct cidr hop;
        if (!endpoint_parse_hop(text_trim(text_part(list.data + at, list.len - at)), &hop)) {
            break;
        }
        memcpy(client.ip, hop.ip, sizeof client.ip);
        list.len = at > 0 ? at - 1 : 0;
    }
    return client;
}

/* ---- listening --------------------------------------------------------------------------------*/

/* Returns false after reporting a failure. The previous certificate then stays in use. */
static bool endpoint_load_tls(struct console *console)
{
    const struct console_options *options = console->options;
    const char *key_path = options->tls_key != NULL ? options->tls_key : options->tls_cert;
    struct buf chain = { 0 }, key = { 0 };
    struct tls_problem problem = { .text = "the file is empty" };
    struct tls *tls = NULL;
    int error = file_load(options->tls_cert, ENDPOINT_PEM_MAX, &chain);
    if (error == 0 && chain.len > 0) {
        problem.setting = TLS_KEYSTORE_KEY;
        error = file_load(key_path, ENDPOINT_PEM_MAX, &key);
    }
    if (error == 0 && key.len > 0) {
        bool is_one_file = strcmp(key_path, options->tls_cert) == 0;
        const struct text values[TLS_SETTINGS] = {
            [TLS_KEYSTORE_CHAIN] = text_part((char *)chain.data, is_one_file ? 0 : chain.len),
            [TLS_KEYSTORE_KEY] = text_part((char *)key.data, key.len),
        };
        tls = tls_server(values, &problem);
    }
    if (tls != NULL) {
        tls_unref(console->tls);
        console->tls = tls;
    } else {
        shell_fail(console->shell, CTL_MISCONFIGURED, "%s: %s",
                   problem.setting == TLS_KEYSTORE_KEY ? key_path : options->tls_cert,
                   error != 0 ? strerror(-error) : problem.text);
    }
    console->tls_reload_ns = loop_clock_ns(console->loop) + ENDPOINT_RELOAD_S * NS_PER_S;
    crypto_wipe_buf(&chain); /* one file may contain both */
    crypto_wipe_buf(&key);
    return tls != NULL;
}

static void endpoint_accepted(void *arg, struct stream *stream)
{
    struct console *console = arg;
    if (console->tls != NULL && loop_now_ns(console->loop) >= console->tls_reload_ns) {
        endpoint_load_tls(console);
    }
    http_accept(console->http, stream, console->tls);
}

static void endpoint_log_displaced(void *arg, const struct net_address *peer, bool was_idle)
{
    struct console *console = arg;
    char address[NET_ADDRESS_TEXT];
    struct buf line = { 0 };
    struct json_writer w = { .out = &line };
    uint32_t n_suppressed;
    console->n_displaced++;
    if (!diag_allow(&console->displaced_limit, loop_now_ns(console->loop),
                    ENDPOINT_LOG_AGAIN_S * NS_PER_S, &n_suppressed)) {
        return;
    }
    json_begin_object(&w, NULL);
    json_put_int(&w, "timestamp_ms", loop_wall_ms(console->loop));
    json_put_string(&w, "event", "connection-displaced");
    json_put_text(&w, "user", TEXT_NULL);
    json_put_string(&w, "address", net_format_ip(peer, address));
    json_put_bool(&w, "idle", was_idle);
    json_put_int(&w, "total", console->n_displaced);
    json_end_object(&w);
    shell_note(console->shell, "%.*s", (int)line.len, (char *)line.data);
    buf_release(&line);
}

bool endpoint_open(struct console *console, http_handler *handler)
{
    const struct console_options *options = console->options;
    const char *host = console_is_shared(console) ? options->listen : "127.0.0.1";
    if (options->tls_cert != NULL && !endpoint_load_tls(console)) {
        return false;
    }
    int error = listener_open(console->loop, host, options->port, endpoint_accepted, console,
                              &console->listener);
    if (error != 0) {
        shell_fail(console->shell, CTL_FAILED, "%s, port %u: %s; choose another port with %s", host,
                   options->port, strerror(-error),
                   console_is_shared(console) ? "--listen" : "--port");
        tls_unref(console->tls);
        return false;
    }
    const struct http_options http = {
        .handler = handler,
        .arg = console,
        .max_body = ENDPOINT_BODY_MAX,
        .memory_bytes = ENDPOINT_MEMORY,
        .max_connections = ENDPOINT_CONNECTIONS,
        .request_s = ENDPOINT_SILENCE_S,
        .methods = "GET, HEAD, POST",
    };
    console->http = http_server_new(console->loop, &http);
    http_on_displacement(console->http, endpoint_log_displaced);
    buf_printf(&console->shell->out, strchr(host, ':') != NULL ? "%s://[%s]:%u/" : "%s://%s:%u/",
               console->tls != NULL ? "https" : "http", host, listener_port(console->listener));
    return true;
}
