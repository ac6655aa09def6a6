/* Tokens for OAUTHBEARER logins (chronik/sasl/oauth.h).
 *
 * A token is opaque. It is used for half of the lifetime that the endpoint states, so a connection
 * that re-authenticates near the token's expiry gets a new token. A file is read for each login.
 *
 * What can go wrong: the endpoint cannot be reached, refuses the client, or returns no token. Only
 * the error code of a response is reported, since the URL may name any server. */
#include <chronik/sasl/oauth.h>

#include <chronik/base/base64.h>
#include <chronik/base/json.h>
#include <chronik/io/crypto.h>
#include <chronik/io/file.h>
#include <chronik/io/timer.h>
#include <ctype.h>
#include <errno.h>

enum {
    OAUTH_DOCUMENT_MAX = 128 << 10,
    OAUTH_CODE_MAX = 40, /* bytes of an error code */
    OAUTH_LIFETIME_MAX_S = 86400,
};

struct oauth *oauth_new(const struct oauth_options *options)
{
    struct oauth *oauth = mem_zalloc(sizeof *oauth);
    oauth->options = *options;
    return oauth;
}

static void oauth_set_message(struct oauth *oauth, struct text token)
{
    struct buf message = { 0 };
    buf_printf(&message, "n,,\1auth=Bearer %.*s\1", TEXT_ARG(token));
    for (struct text rest = oauth->options.extensions; rest.len > 0;) {
        struct text extension = text_trim(text_cut(&rest, ','));
        buf_printf(&message, "%.*s\1", TEXT_ARG(extension));
    }
    buf_put_u8(&message, 1);
    crypto_wipe_buf(&oauth->message);
    oauth->message = message;
}

struct oauth *oauth_new_fixed(struct text token)
{
    struct oauth *oauth = oauth_new(&(struct oauth_options){ .url = "" });
    oauth->is_fixed = true;
    oauth_set_message(oauth, token);
    return oauth;
}

void oauth_free(struct oauth *oauth)
{
    if (oauth != NULL) {
        tls_unref(oauth->tls);
        crypto_wipe_buf(&oauth->message);
        free(oauth);
    }
}

const char *oauth_url_path(const char *url)
{
    const char *scheme = text_starts_with(text_of(url), "file://") ? "file://" : "file:";
    return text_starts_with(text_of(url), scheme) ? url + strlen(scheme) : NULL;
}

/* Returns true if the text is not empty, and all its characters are of the class. */
static bool oauth_is_all(struct text text, int (*is_of_class)(int c))
{
    for (size_t i = 0; i < text.len; i++) {
        if (!is_of_class((unsigned char)text.data[i])) {
            return false;
        }
    }
    return text.len > 0;
}

bool oauth_extensions_are_valid(struct text extensions)
{
    while (extensions.len > 0) {
        struct text value = text_trim(text_cut(&extensions, ',')), name = text_cut(&value, '=');
        if (!oauth_is_all(name, isalpha) || text_is(name, "auth") ||
            !oauth_is_all(value, isprint)) {
            return false;
        }
    }
    return true;
}

void oauth_put_encoded(struct buf *out, struct text text)
{
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.data[i];
        buf_printf(out, isalnum(c) || c == '-' || c == '.' || c == '_' ? "%c" : "%%%02X", c);
    }
}

bool oauth_error_is_final(struct text code)
{
    return text_starts_with(code, "invalid_") || text_is(code, "access_denied") ||
           text_is(code, "unauthorized_client") || text_is(code, "unsupported_grant_type") ||
           text_is(code, "interaction_required") || text_is(code, "consent_required") ||
           text_is(code, "login_required");
}

static void oauth_fail(struct oauth_request *request, int error, const char *why, struct text code)
{
    char *problem = mem_sprintf("OAuth: no token from %s: %s%s%.*s", request->oauth->options.url,
                                why, code.len > 0 ? ", " : "", TEXT_ARG(code));
    request->done(request, error, problem);
    free(problem);
}

static void oauth_take_token(struct oauth_request *request, struct text token, int64_t lifetime_s)
{
    struct oauth *oauth = request->oauth;
    if (!oauth_is_all(token, isgraph)) {
        oauth_fail(request, -ENOKEY, "the access token is missing or malformed", TEXT_NULL);
        return;
    }
    oauth_set_message(oauth, token);
    lifetime_s = min_i64(max_i64(lifetime_s, 0), OAUTH_LIFETIME_MAX_S);
    oauth->renew_ns = loop_now_ns(request->loop) + (uint64_t)lifetime_s * NS_PER_S / 2;
    request->done(request, 0, NULL);
}

/* Returns a member of a JSON object, or null. The result is valid until the next call. */
static struct text oauth_member(struct text document, const char *name, struct buf *scratch)
{
    if (document.len == 0) {
        return TEXT_NULL;
    }
    struct json_scan scan = { .at = document.data,
                              .end = document.data + document.len,
                              .unescaped = scratch };
    buf_clear(scratch);
    buf_reserve(scratch, document.len);
    return json_scan_find(&scan, text_of(name));
}

static void oauth_responded(void *arg, struct text document, const char *problem)
{
    struct oauth_request *request = arg;
    struct buf scratch = { 0 };
    request->post = NULL;
    if (problem != NULL) {
        struct text code = oauth_member(document, "error", &scratch);
        bool has_code = code.len <= OAUTH_CODE_MAX && oauth_is_all(code, isgraph);
        oauth_fail(request, oauth_error_is_final(code) ? -ENOKEY : -EREMOTEIO, problem,
                   has_code ? code : TEXT_NULL);
    } else {
        int64_t lifetime_s = 0;
        (void)text_to_i64(oauth_member(document, "expires_in", &scratch), &lifetime_s);
        oauth_take_token(request, oauth_member(document, "access_token", &scratch), lifetime_s);
    }
    crypto_wipe_buf(&scratch);
}

static bool oauth_allows(void *arg, const struct net_address *address)
{
    struct oauth_request *request = arg;
    return request->allows(request, address);
}

static void oauth_post(struct oauth_request *request)
{
    struct oauth *oauth = request->oauth;
    const struct oauth_options *options = &oauth->options;
    if (oauth->tls == NULL && https_url_is_valid(options->url)) {
        const struct text values[TLS_SETTINGS] = { [TLS_TRUSTSTORE_CERTIFICATES] =
                                                       options->trusted };
        struct tls_problem problem;
        oauth->tls = tls_client(values, &problem);
        if (oauth->tls == NULL) {
            oauth_fail(request, -ENOKEY, "its truststore cannot be used", text_of(problem.text));
            return;
        }
    }
    struct buf pair = { 0 }, basic = { 0 }, body = { 0 };
    buf_printf(&pair, "%.*s:", TEXT_ARG(options->client_id));
    buf_put(&pair, options->client_secret.data, options->client_secret.len);
    buf_printf(&basic, "Basic ");
    base64_encode(&basic, buf_bytes(&pair));
    buf_printf(&body, "grant_type=client_credentials%s", options->scope.len > 0 ? "&scope=" : "");
    oauth_put_encoded(&body, options->scope);
    const struct https_form form = { .authorization = text_part((char *)basic.data, basic.len),
                                     .body = text_part((char *)body.data, body.len),
                                     .allows = oauth_allows };
    const struct https_options post = { .url = options->url,
                                        .tls = oauth->tls,
                                        .proxy = options->proxy,
                                        .form = &form,
                                        .max_bytes = OAUTH_DOCUMENT_MAX };
    request->post = https_send(request->loop, &post, oauth_responded, request);
    crypto_wipe_buf(&pair);
    crypto_wipe_buf(&basic);
    buf_release(&body);
}

void oauth_request_start(struct oauth_request *request)
{
    const char *path = oauth_url_path(request->oauth->options.url);
    if (request->oauth->is_fixed || loop_now_ns(request->loop) < request->oauth->renew_ns) {
        request->done(request, 0, NULL);
    } else if (path == NULL) {
        oauth_post(request);
    } else {
        struct buf file = { 0 };
        int error = file_load(path, OAUTH_DOCUMENT_MAX, &file);
        if (error != 0) {
            oauth_fail(request, -ENOKEY, strerror(-error), TEXT_NULL);
        } else {
            oauth_take_token(request, text_trim(text_part((char *)file.data, file.len)), 0);
        }
        crypto_wipe_buf(&file);
    }
}

void oauth_request_cancel(struct oauth_request *request)
{
    if (request->post != NULL) {
        https_cancel(request->post);
        request->post = NULL;
    }
}
