/* The logins of a console. A login ends when its user logs out, when it is idle or too old, when
 * the cluster refuses its credentials, or when the same user has too many newer logins. A login by
 * single sign-on also ends when its token expires and the provider does not renew it. */
#include "server.h"

#include <chronik/base/hex.h>
#include <chronik/base/json.h>
#include <chronik/io/crypto.h>

enum { VISITORS_MAX = 1000, VISITORS_OF_USER_MAX = 8, VISITOR_RETRY_S = 5 };

static void visitor_expired(struct timer *timer)
{
    struct visitor *visitor = container_of(timer, struct visitor, expiry);
    if (!console_is_shared(visitor->console)) {
        visitor->console->shell->platform->quit(CTL_OK);
    }
    visitor_dismiss(visitor, "expired");
}

struct visitor *visitor_new(struct console *console)
{
    struct visitor *visitor = mem_zalloc(sizeof *visitor);
    uint8_t random[VISITOR_KEY_BYTES];
    visitor->console = console;
    visitor->refs = 1;
    list_init(&visitor->link);
    timer_init(&visitor->expiry, console->loop, visitor_expired);
    loop_random(console->loop, random, sizeof random);
    hex_format(bytes_of(random, sizeof random), visitor->key);
    if (console_is_shared(console)) {
        visitor->key[0] = 's'; /* the page takes only hexadecimal keys from a link (post.ts) */
    }
    return visitor;
}

void visitor_unref(struct visitor *visitor)
{
    if (--visitor->refs == 0) {
        check(list_empty(&visitor->link) && !timer_is_set(&visitor->expiry));
        identity_release(&visitor->identity);
        oidc_tokens_release(&visitor->tokens);
        free(visitor);
    }
}

bool visitor_is_same_user(const struct visitor *a, const struct visitor *b)
{
    return a == b ||
           (a->identity.user != NULL && text_is(text_of(b->identity.user), a->identity.user));
}

bool visitor_has_address(const struct visitor *visitor, struct net_address address)
{
    return memcmp(visitor->identity.address.ip, address.ip, sizeof address.ip) == 0;
}

/* One person can create many delegation tokens, and a login does not reveal a token's owner. */
size_t visitor_share(const struct visitor *visitor, size_t limit)
{
    return visitor->identity.is_token ? limit / 2 : limit;
}

void visitor_log(const struct visitor *visitor, const char *event)
{
    char address[NET_ADDRESS_TEXT];
    struct buf line = { 0 };
    struct json_writer w = { .out = &line };
    json_begin_object(&w, NULL);
    json_put_int(&w, "timestamp_ms", loop_wall_ms(visitor->console->loop));
    json_put_string(&w, "event", event);
    json_put_text(&w, "user", text_of(visitor->identity.user));
    json_put_string(&w, "address", net_format_ip(&visitor->identity.address, address));
    json_end_object(&w);
    shell_note(visitor->console->shell, "%.*s", (int)line.len, (char *)line.data);
    buf_release(&line);
}

static void visitor_touch(struct visitor *visitor)
{
    struct console *console = visitor->console;
    uint64_t now_ns = loop_now_ns(console->loop);
    list_remove(&visitor->link);
    list_push_back(&console->visitors, &visitor->link);
    timer_set_in(&visitor->expiry, min_u64((uint64_t)console->options->idle_ms * NS_PER_MS,
                                           visitor->end_ns - min_u64(visitor->end_ns, now_ns)));
}

bool visitor_admit(struct visitor *visitor)
{
    struct console *console = visitor->console;
    bool is_anonymous = visitor->identity.user == NULL;
    struct visitor *oldest = NULL; /* a login never displaces the login of another user */
    size_t n = 0, n_own = 0;
    check(list_empty(&visitor->link));
    list_each (it, &console->visitors) {
        struct visitor *other = container_of(it, struct visitor, link);
        bool is_own = visitor_is_same_user(visitor, other);
        oldest = oldest == NULL && (is_own || is_anonymous) ? other : oldest;
        n_own += is_own;
        n++;
    }
    if (n >= visitor_share(visitor, VISITORS_MAX) || n_own == VISITORS_OF_USER_MAX) {
        if (oldest == NULL) {
            return false;
        }
        visitor_dismiss(oldest, "displaced");
    }
    uint64_t lifetime_ns = (uint64_t)console->options->lifetime_ms * NS_PER_MS;
    visitor->end_ns = lifetime_ns > 0 ? loop_now_ns(console->loop) + lifetime_ns : UINT64_MAX;
    if (visitor->tokens.id != NULL && visitor->tokens.refresh == NULL) {
        visitor->end_ns = min_u64(visitor->end_ns, visitor->tokens.end_ns);
    }
    visitor->refs++;
    visitor_touch(visitor);
    return true;
}

void visitor_dismiss(struct visitor *visitor, const char *event)
{
    if (!list_empty(&visitor->link)) {
        visitor_log(visitor, event);
        list_remove(&visitor->link);
        timer_cancel(&visitor->expiry);
        dispatch_forget(visitor);
        visitor_unref(visitor);
    }
}

struct visitor *visitor_find(struct console *console, struct text key)
{
    list_each (it, &console->visitors) {
        struct visitor *visitor = container_of(it, struct visitor, link);
        if (key.len == sizeof visitor->key - 1 && crypto_equal(key.data, visitor->key, key.len) &&
            loop_now_ns(console->loop) < visitor->end_ns) {
            visitor_touch(visitor);
            return visitor;
        }
    }
    return NULL;
}

/* The body of status 401 tells the page which method to offer first. The word SSO follows it if the
 * console has single sign-on. */
void visitor_challenge(const struct console *console, struct http_request *request)
{
    if (!console_is_shared(console)) {
        endpoint_send_line(request, 403, "open the address that chronikctl console has printed");
    } else if (console->options->is_anonymous) {
        endpoint_send_line(request, 401, "ANONYMOUS");
    } else {
        char *methods = mem_sprintf("%s%s", sasl_mechanism_name(console->profile.mechanism),
                                    console->oidc != NULL ? " SSO" : "");
        endpoint_send_line(request, 401, methods);
        free(methods);
    }
}

/* ---- the tokens of single sign-on -------------------------------------------------------------*/

bool visitor_take_tokens(struct visitor *visitor, struct oidc_call *call)
{
    struct oidc_tokens *own = &visitor->tokens, *received = &call->tokens;
    if (!identity_set_token(&visitor->identity, text_of(received->presented),
                            call->oidc->settings.user_claim)) {
        call->result = OIDC_REFUSED;
        buf_printf(&call->text, "The provider's %s token is malformed, or exceeds 16 KiB",
                   oidc_token_name(&call->oidc->settings));
        return false;
    }
    if (received->refresh != NULL) {
        char *replaced = own->refresh;
        own->refresh = received->refresh;
        received->refresh = replaced;
    }
    if (own->id == NULL) {
        own->id = received->id;
        own->scope = received->scope;
        received->id = received->scope = NULL;
    }
    own->renew_ns = received->renew_ns;
    own->end_ns = received->end_ns;
    return true;
}

/* While the provider is unavailable, the login stays, and its token serves to its end. */
static void visitor_renewed(struct oidc_call *call)
{
    struct visitor *visitor = container_of(call, struct visitor, renewal);
    struct console *console = visitor->console;
    visitor->is_renewing = false;
    if (call->result == OIDC_DONE && visitor_take_tokens(visitor, call)) {
        dispatch_forget(visitor);
    } else {
        shell_note(console->shell, "an %s token was not renewed: %.*s",
                   oidc_token_name(&call->oidc->settings), (int)call->text.len,
                   (char *)call->text.data);
    }
    if (call->result == OIDC_REFUSED) {
        visitor_dismiss(visitor, "revoked");
    }
    if (call->result != OIDC_DONE || visitor_needs_token(visitor)) {
        visitor->retry_ns = loop_now_ns(console->loop) + VISITOR_RETRY_S * NS_PER_S;
    }
    oidc_call_release(call);
    visitor_unref(visitor);
    dispatch_advance(console);
}

/* A provider may accept each refresh token only once, so there is one renewal at a time. */
void visitor_renew(struct visitor *visitor)
{
    uint64_t due_ns = max_u64(visitor->tokens.renew_ns, visitor->retry_ns);
    if (visitor->tokens.refresh != NULL && !visitor->is_renewing && !list_empty(&visitor->link) &&
        loop_now_ns(visitor->console->loop) >= due_ns) {
        visitor->refs++;
        visitor->is_renewing = true;
        visitor->renewal =
            (struct oidc_call){ .oidc = visitor->console->oidc, .done = visitor_renewed };
        oidc_renew(&visitor->renewal, &visitor->tokens);
    }
}

bool visitor_needs_token(const struct visitor *visitor)
{
    return visitor->tokens.refresh != NULL &&
           loop_now_ns(visitor->console->loop) >= visitor->tokens.end_ns;
}
