/* CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken, DescribeDelegationToken (keys
 * 38 to 41); see chronik/api/tokens.h.
 *
 * These APIs need a client authenticated by a login or a certificate, not by a token: a stolen
 * token must not yield others that last longer. The owner and the named renewers may renew or
 * expire a token, given its secret.
 *
 * A token's new times are computed here, from this node's clock and settings; the controller checks
 * that the token still exists. */
#include "changes.h"
#include "handlers.h"

#include <chronik/wire/api.h>

enum { TOKENS_TIMEOUT_MS = 30000 }; /* these requests have no timeout */

#define USER "User"

/* A token being created, renewed or expired. */
struct token_change {
    struct changes changes;
    const char *what; /* the verb for the log */
    struct meta_change_tokens_request_token token;
    int64_t answer_ms; /* the expiry to report to the client */
};

/* Returns KAFKA_NONE if this connection may use the token APIs, else the error. */
static enum kafka_error tokens_refusal(const struct request *request)
{
    const struct login *login = request->login;
    if (login == NULL || login->user == NULL || login->source == LOGIN_BY_TOKEN) {
        return KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    }
    return tokens_are_on(&request->api->tokens) ? KAFKA_NONE : KAFKA_DELEGATION_TOKEN_AUTH_DISABLED;
}

/* Returns the ACL resource name of a user: "User:NAME". */
static struct text tokens_resource(struct request *request, struct text user)
{
    return arena_printf(&request->arena, USER ":%.*s", TEXT_ARG(user));
}

/* Copies a token into a request for the controller, as the base of a change. */
static struct meta_change_tokens_request_token token_to_request(struct request *request,
                                                                const struct image_token *token)
{
    struct meta_change_tokens_request_token to = {
        .id = request_text(request, token->id),
        .owner = request_text(request, token->owner),
        .requester = request_text(request, token->requester),
        .renewers = request_alloc(request, (size_t)token->n_renewers, sizeof *to.renewers),
        .n_renewers = token->n_renewers,
        .issued_ms = token->issued_ms,
        .max_ms = token->max_ms,
        .expires_ms = token->expires_ms,
        .mark = token->mark,
    };
    for (int32_t i = 0; i < token->n_renewers; i++) {
        to.renewers[i] = request_text(request, token->renewers[i]);
    }
    return to;
}

static void tokens_submit(struct request *request, struct token_change *t, meta_done *done)
{
    const struct meta_change_tokens_request ask = { .tokens = &t->token, .n_tokens = 1 };
    request->state = t;
    changes_init(&t->changes, request);
    meta_change_tokens(request->api->meta, &ask, api_deadline(request->api, TOKENS_TIMEOUT_MS),
                       done, request);
}

struct text tokens_changed_id(const struct request *request)
{
    const struct token_change *t = request->state;
    return t != NULL ? t->token.id : TEXT_NULL;
}

/* Logs the change if it has succeeded, and returns its result. */
static enum kafka_error tokens_finish(struct request *request, enum kafka_error error,
                                      const struct meta_change_tokens_response *response)
{
    struct token_change *t = request->state;
    error = error != KAFKA_NONE ? error : (enum kafka_error)response->tokens[0].error;
    if (error == KAFKA_NONE) {
        struct buf owner = { 0 };
        diag_put_value(&owner, t->token.owner);
        changes_log(&t->changes, "delegation token %s id=%.*s owner=%.*s", t->what,
                    TEXT_ARG(t->token.id), (int)owner.len, (const char *)owner.data);
        buf_release(&owner);
    }
    changes_end(&t->changes);
    return error;
}

/* ---- create -----------------------------------------------------------------------------------*/

static void token_created(void *arg, enum kafka_error error, const void *response)
{
    struct request *request = arg;
    const struct token_change *t = request->state;
    struct create_delegation_token_response *out = request->reply;
    error = tokens_finish(request, error, response);
    out->error = (int16_t)error;
    if (error == KAFKA_NONE) {
        uint8_t *secret = request_alloc(request, TOKEN_MAC, 1);
        tokens_secret(&request->api->tokens, t->token.id, secret);
        out->issue_timestamp_ms = t->token.issued_ms;
        out->expiry_timestamp_ms = t->token.expires_ms;
        out->max_timestamp_ms = t->token.max_ms;
        out->token_id = t->token.id;
        out->hmac = bytes_of(secret, TOKEN_MAC);
    }
    request_reply(request);
}

void handle_create_delegation_token(struct request *request)
{
    const struct create_delegation_token_request *in = request->body;
    struct create_delegation_token_response *out = request->reply;
    const struct tokens *tokens = &request->api->tokens;
    struct text own = request->principal.name;
    struct text owner = in->owner_principal_name.len > 0 ? in->owner_principal_name : own;
    out->principal_type = out->token_requester_principal_type = text_of(USER);
    out->principal_name = owner;
    out->token_requester_principal_name = own;

    enum kafka_error error = tokens_refusal(request);
    /* A delegation token has no groups, so a member could use it to escape a group's deny ACLs. */
    if (error == KAFKA_NONE && (!text_equal(owner, own) || request->principal.groups != NULL)) {
        error = authorize(request, ACL_USER, tokens_resource(request, owner), ACL_CREATE_TOKENS);
    }
    if (error == KAFKA_NONE && request->frame_bytes > KIB(64)) {
        error = KAFKA_POLICY_VIOLATION; /* every node would store it */
    }
    bool is_user = in->owner_principal_name.len == 0 || text_is(in->owner_principal_type, USER);
    for (int32_t i = 0; i < in->n_renewers; i++) {
        is_user = is_user && text_is(in->renewers[i].principal_type, USER);
    }
    out->error = (int16_t)(error == KAFKA_NONE && !is_user ? KAFKA_INVALID_PRINCIPAL_TYPE : error);

    if (out->error != KAFKA_NONE) {
        request_reply(request);
        return;
    }
    struct token_change *t = request_alloc(request, 1, sizeof *t);
    int64_t now_ms = loop_wall_ms(request->api->loop), max_ms = tokens->max_ms;
    uint8_t random[16], secret[TOKEN_MAC];
    loop_random(request->api->loop, random, sizeof random);
    struct uuid id = uuid_from_random(random);
    t->what = "made";
    t->token.id = text_of(uuid_format(&id, request_alloc(request, UUID_TEXT_LEN + 1, 1)));
    t->token.is_new = true;
    t->token.owner = owner;
    t->token.requester = own;
    t->token.renewers = request_alloc(request, (size_t)in->n_renewers, sizeof *t->token.renewers);
    t->token.n_renewers = in->n_renewers;
    for (int32_t i = 0; i < in->n_renewers; i++) {
        t->token.renewers[i] = in->renewers[i].principal_name;
    }
    if (in->max_lifetime_ms > 0) {
        max_ms = min_i64(max_ms, in->max_lifetime_ms);
    }
    tokens_secret(tokens, t->token.id, secret);
    t->token.issued_ms = now_ms;
    t->token.max_ms = now_ms + max_ms;
    t->token.expires_ms = now_ms + min_i64(max_ms, tokens->expiry_ms);
    t->token.mark = tokens_fingerprint(secret);
    tokens_submit(request, t, token_created);
}

/* ---- renew, expire ----------------------------------------------------------------------------*/

static bool token_has_owner_or_renewer(const struct image_token *token, struct text user)
{
    bool is = text_is(user, token->owner);
    for (int32_t i = 0; i < token->n_renewers; i++) {
        is = is || text_is(user, token->renewers[i]);
    }
    return is;
}

/* Finds the token with that secret, and checks that the client may change it. An expired token
 * can only be removed. */
static enum kafka_error token_to_change(struct request *request, struct bytes secret, bool removes,
                                        const struct image_token **ret_token)
{
    enum kafka_error error = tokens_refusal(request);
    if (error != KAFKA_NONE) {
        return error;
    }
    const struct image_token *token = tokens_find(&request->api->tokens, secret);
    *ret_token = token;
    if (token == NULL) {
        return KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    }
    if (!removes && token->expires_ms < loop_wall_ms(request->api->loop)) {
        return KAFKA_DELEGATION_TOKEN_EXPIRED;
    }
    return !token_has_owner_or_renewer(token, request->principal.name)
               ? KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH
               : KAFKA_NONE;
}

static void token_renewed(void *arg, enum kafka_error error, const void *response)
{
    struct request *request = arg;
    const struct token_change *t = request->state;
    struct renew_delegation_token_response *out = request->reply;
    out->error = (int16_t)tokens_finish(request, error, response);
    out->expiry_timestamp_ms = t->answer_ms;
    request_reply(request);
}

void handle_renew_delegation_token(struct request *request)
{
    const struct renew_delegation_token_request *in = request->body;
    struct renew_delegation_token_response *out = request->reply;
    const struct image_token *token;
    int64_t period_ms = request->api->tokens.expiry_ms, now_ms = loop_wall_ms(request->api->loop);
    enum kafka_error error = token_to_change(request, in->hmac, false, &token);
    if (error != KAFKA_NONE) {
        out->error = (int16_t)error;
        request_reply(request);
        return;
    }
    struct token_change *t = request_alloc(request, 1, sizeof *t);
    if (in->renew_period_ms > 0) {
        period_ms = min_i64(period_ms, in->renew_period_ms);
    }
    t->what = "renewed";
    t->token = token_to_request(request, token);
    t->token.expires_ms = t->answer_ms = min_i64(token->max_ms, now_ms + period_ms);
    tokens_submit(request, t, token_renewed);
}

static void token_ended(void *arg, enum kafka_error error, const void *response)
{
    struct request *request = arg;
    const struct token_change *t = request->state;
    struct expire_delegation_token_response *out = request->reply;
    out->error = (int16_t)tokens_finish(request, error, response);
    out->expiry_timestamp_ms = t->answer_ms;
    request_reply(request);
}

void handle_expire_delegation_token(struct request *request)
{
    const struct expire_delegation_token_request *in = request->body;
    struct expire_delegation_token_response *out = request->reply;
    const struct image_token *token;
    int64_t now_ms = loop_wall_ms(request->api->loop), period_ms = in->expiry_time_period_ms;
    enum kafka_error error = token_to_change(request, in->hmac, period_ms < 0, &token);
    /* A client that may remove users may also expire their tokens: nothing else revokes the tokens
     * of a departed certificate or OAuth user. (Apache Kafka lets those tokens run out.) */
    bool overrides = error == KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH &&
                     request->api->authorizer.is_on && permits_cluster(request, ACL_ALTER);
    if (error != KAFKA_NONE && !overrides) {
        out->error = (int16_t)error;
        request_reply(request);
        return;
    }
    struct token_change *t = request_alloc(request, 1, sizeof *t);
    t->token = token_to_request(request, token);
    t->token.is_removed = period_ms < 0;
    t->what = t->token.is_removed ? "removed" : "given a new expiry";
    t->token.expires_ms = min_i64(token->max_ms, now_ms + min_i64(period_ms, token->max_ms));
    t->answer_ms = t->token.is_removed ? period_ms : t->token.expires_ms;
    tokens_submit(request, t, token_ended);
}

/* ---- describe ---------------------------------------------------------------------------------*/

/* Returns true if the request asks for the token, and the client may see it. */
static bool token_is_shown(struct request *request, const struct image_token *token)
{
    const struct describe_delegation_token_request *in = request->body;
    bool is_asked = in->n_owners < 0;
    for (int32_t i = 0; i < in->n_owners; i++) {
        is_asked = is_asked || (text_is(in->owners[i].principal_type, USER) &&
                                token_has_owner_or_renewer(token, in->owners[i].principal_name));
    }
    return is_asked && (token_has_owner_or_renewer(token, request->principal.name) ||
                        permits(request, ACL_TOKEN, text_of(token->id), ACL_DESCRIBE) ||
                        permits(request, ACL_USER, tokens_resource(request, text_of(token->owner)),
                                ACL_DESCRIBE_TOKENS));
}

static void token_describe(struct request *request, const struct image_token *token,
                           struct describe_delegation_token_response_token *to)
{
    uint8_t *secret = request_alloc(request, TOKEN_MAC, 1);
    tokens_secret(&request->api->tokens, text_of(token->id), secret);
    to->principal_type = to->token_requester_principal_type = text_of(USER);
    to->principal_name = request_text(request, token->owner);
    to->token_requester_principal_name = request_text(request, token->requester);
    to->issue_timestamp = token->issued_ms;
    to->expiry_timestamp = token->expires_ms;
    to->max_timestamp = token->max_ms;
    to->token_id = request_text(request, token->id);
    to->hmac = bytes_of(secret, TOKEN_MAC);
    to->renewers = request_items(request, (size_t)token->n_renewers,
                                 describe_delegation_token_response_renewer);
    to->n_renewers = token->n_renewers;
    for (int32_t i = 0; i < token->n_renewers; i++) {
        to->renewers[i].principal_type = text_of(USER);
        to->renewers[i].principal_name = request_text(request, token->renewers[i]);
    }
}

/* The progress of a DescribeDelegationToken. */
struct tokens_walk {
    struct text next; /* continue at the first token from this id on */
    int32_t room;     /* capacity of the reply's list */
};

/* Describes the next token, if the client may see it. Returns false after the last one. */
static bool tokens_describe_next(struct request *request)
{
    enum { TOKEN_UNITS = 5 };
    struct describe_delegation_token_response *out = request->reply;
    const struct image *image = meta_image(request->api->meta);
    struct tokens_walk *walk = request->state;
    size_t at = image_token_from(image, walk->next), n = image_token_count(image);
    if (at == n || out->n_tokens == walk->room) {
        return false;
    }
    if (token_is_shown(request, image_token_at(image, at))) {
        token_describe(request, image_token_at(image, at), &out->tokens[out->n_tokens++]);
    }
    if (at + 1 < n) {
        walk->next = request_text(request, image_token_at(image, at + 1)->id);
    }
    loop_spend(request->api->loop, TOKEN_UNITS);
    return at + 1 < n;
}

void handle_describe_delegation_token(struct request *request)
{
    struct describe_delegation_token_response *out = request->reply;
    out->error = (int16_t)tokens_refusal(request);
    if (out->error != KAFKA_NONE) {
        request_reply(request);
        return;
    }
    struct tokens_walk *walk = request->state = request_alloc(request, 1, sizeof *walk);
    size_t n = image_token_count(meta_image(request->api->meta));
    *walk = (struct tokens_walk){ text_of(""), (int32_t)n };
    out->tokens = request_items(request, n, describe_delegation_token_response_token);
    api_while(request, tokens_describe_next, request_reply);
}
