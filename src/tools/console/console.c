/* chronikctl console: its routes, and its start.
 *
 * The page's files are public. Everything else is a POST with a key in the header X-Chronik-Key:
 *
 *   /ask          runs a query (session.c)
 *   /login        exchanges credentials (identity.h) for a key; the header may be empty
 *   /sso/begin    begins a login by single sign-on (oidc.h); the header may be empty
 *   /sso/finish   like /login, with the identity provider's response as the credentials
 *   /logout       makes the key invalid; a second line may name the provider's page for logouts
 *
 * Without --listen there are no logins. The only key has the rights of the profile, and follows the
 * '#' of the printed address, so no log, proxy or other page sees it.
 *
 * If the cluster goes away, the answers report that, and the next query tries again. */
#include "server.h"

#include <chronik/io/crypto.h>
#include <chronik/io/process.h>
#include <signal.h>

/* ---- routes -----------------------------------------------------------------------------------*/

static void console_log_in(struct console *console, struct http_request *request)
{
    struct visitor *visitor = visitor_new(console);
    const char *fault =
        console->options->is_anonymous ? NULL : identity_parse(request->body, &visitor->identity);
    if (request->body.len > 0) {
        crypto_wipe((void *)request->body.data, request->body.len);
    }
    visitor->identity.address = endpoint_client(console, request);
    if (fault != NULL) {
        endpoint_send_line(request, 400, fault);
    } else {
        dispatch_login(visitor, request);
    }
    visitor_unref(visitor);
}

static void console_sign_on(struct console *console, struct http_request *request,
                            void (*dispatch)(struct visitor *visitor, struct http_request *request))
{
    struct visitor *visitor = visitor_new(console);
    visitor->identity.address = endpoint_client(console, request);
    dispatch(visitor, request);
    visitor_unref(visitor);
}

static void console_log_out(struct visitor *visitor, struct http_request *request)
{
    struct buf body = { 0 };
    buf_printf(&body, "you are logged out\n");
    if (visitor->tokens.id != NULL) {
        oidc_put_logout_url(visitor->console->oidc, visitor->tokens.id, &body);
    }
    visitor_dismiss(visitor, "logout");
    endpoint_send(request, NULL, body);
}

static void console_post(struct console *console, struct http_request *request)
{
    struct bytes body = request->body;
    struct text key = http_header(request, "X-Chronik-Key");
    struct visitor *visitor = visitor_find(console, key);
    bool is_shared = console_is_shared(console);
    if (key.data == NULL) { /* a form of another site cannot set a header */
        endpoint_send_line(request, 403, "the header X-Chronik-Key is missing");
    } else if (is_shared && strcmp(request->path, "/login") == 0) {
        console_log_in(console, request);
    } else if (console->oidc != NULL && strcmp(request->path, "/sso/begin") == 0) {
        console_sign_on(console, request, dispatch_sso_begin);
    } else if (console->oidc != NULL && strcmp(request->path, "/sso/finish") == 0) {
        console_sign_on(console, request, dispatch_sso_finish);
    } else if (visitor == NULL) {
        visitor_challenge(console, request);
    } else if (console->options->sends_origin &&
               !visitor_has_address(visitor, endpoint_client(console, request))) {
        visitor_dismiss(visitor, "moved"); /* other ACLs may apply at the new address */
        visitor_challenge(console, request);
    } else if (is_shared && strcmp(request->path, "/logout") == 0) {
        console_log_out(visitor, request);
    } else if (strcmp(request->path, "/ask") != 0) {
        endpoint_send_line(request, 405, "queries are a POST to /ask");
    } else if (body.len == 0 || body.data[body.len - 1] != '\0') {
        endpoint_send_line(request, 400, "a query must consist of NUL-terminated words");
    } else {
        dispatch_query(visitor, request);
    }
}

static void console_serve_file(struct http_request *request)
{
    for (size_t i = 0; i < n_page_files; i++) {
        const struct page_file *file = &page_files[i];
        if (strcmp(file->path, request->path) == 0) {
            struct buf body = { 0 };
            buf_put(&body, file->content, file->len);
            endpoint_send(request, file->type, body);
            return;
        }
    }
    endpoint_send_line(request, 404,
                       "there is no such page; a proxy must remove its prefix from the path");
}

static void console_route(void *arg, struct http_request *request)
{
    if (!endpoint_admits(arg, request)) {
        return;
    }
    if (strcmp(request->method, "POST") == 0) {
        console_post(arg, request);
    } else if (strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0) {
        console_serve_file(request);
    } else {
        endpoint_send_line(request, 405, "queries are a POST to /ask");
    }
}

/* ---- life -------------------------------------------------------------------------------------*/

/* Opens all sessions now, because the files that the profile names may change later. */
static void console_admit_owner(struct console *console)
{
    struct visitor *owner = visitor_new(console);
    check(visitor_admit(owner));
    for (size_t i = 0; i < USER_QUERIES; i++) {
        struct session *session = session_new(console->shell, console->options);
        if (session == NULL) {
            buf_clear(&console->shell->out);
            shell_fail(console->shell, CTL_MISCONFIGURED,
                       "a file that the profile names has changed, or can be read only once: use a "
                       "regular file");
            console->shell->platform->quit(CTL_MISCONFIGURED);
        }
        dispatch_keep(owner, session);
    }
    buf_printf(&console->shell->out, "#k=%s", owner->key);
    visitor_unref(owner);
}

/* Returns false after reporting a failure. The provider is not contacted before the first login, so
 * the console starts, and passwords work, while the provider is down. */
static bool console_read_profile(struct console *console)
{
    struct shell *shell = console->shell;
    struct oidc_settings settings;
    if (oidc_is_configured(shell)) {
        if (!oidc_settings_read(shell, &settings)) {
            return false;
        }
        console->oidc = arena_alloc(&shell->line, sizeof *console->oidc);
        oidc_init(console->oidc, console->loop, &settings);
    }
    return public_profile_read(shell, &console->profile) && !shell->has_broken_reference;
}

/* The first process of a container ignores the signals that it does not handle. */
static void console_signalled(void *arg, int signum)
{
    const struct shell *shell = arg;
    (void)signum;
    shell->platform->quit(CTL_OK);
}

void console_run(struct shell *shell, const struct console_options *options)
{
    struct console console = { .shell = shell, .loop = shell->admin->loop, .options = options };
    process_ignore_sigpipe();
    process_share_memory();
    process_raise_file_limit();
    list_init(&console.visitors);
    list_init(&console.waiting);
    list_init(&console.running);
    list_init(&console.spares);
    if ((console_is_shared(&console) && !console_read_profile(&console)) ||
        !endpoint_open(&console, console_route)) {
        return;
    }
    if (!console_is_shared(&console)) {
        console_admit_owner(&console);
    }
    loop_on_signal(console.loop, SIGINT, console_signalled, shell);
    loop_on_signal(console.loop, SIGTERM, console_signalled, shell);
    buf_put_u8(&shell->out, '\n');
    shell_flush(shell);
    shell_note(shell, "Open this address in a browser. Ctrl+C ends the console.");
    while (true) {
        loop_run(console.loop);
    }
}
