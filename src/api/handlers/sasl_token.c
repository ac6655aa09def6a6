/* Logins with a delegation token: SCRAM, with the token's id as the name and its secret as the
 * password (chronik/api/tokens.h). The client then acts as the token's owner, until the token
 * expires or is removed.
 *
 * The SCRAM credential of a token is cached, since deriving it takes 10 ms. */
#include "sasl.h"

#include <chronik/base/base64.h>
#include <chronik/io/job.h>
#include <stdio.h>

/* A token's password being hashed. */
struct token_hashing {
    struct attempt *attempt;
    struct job job;
    struct token_login result;
    struct text password;
};

static void token_hash(struct job *job)
{
    struct token_hashing *hashing = container_of(job, struct token_hashing, job);
    scram_derive_slowly(&hashing->result.credential, hashing->password);
}

static void token_hashed(struct job *job)
{
    struct token_hashing *hashing = container_of(job, struct token_hashing, job);
    struct request *request = hashing->attempt->request;
    const struct token_login *result = &hashing->result;
    crypto_wipe((void *)(uintptr_t)hashing->password.data, hashing->password.len);
    if (request->login == NULL) { /* the connection has closed */
        request_finish(request, REQUEST_CLOSE);
        return;
    }
    *tokens_login(&request->api->tokens, text_of(result->id), result->credential.mechanism) =
        *result;
    sasl_challenge(hashing->attempt, &result->credential);
}

static void token_start_hashing(struct attempt *attempt, const struct image_token *token)
{
    struct request *request = attempt->request;
    struct token_hashing *hashing = request_alloc(request, 1, sizeof *hashing);
    uint8_t secret[TOKEN_MAC], random[SCRAM_SEED];
    struct buf password = { 0 };
    tokens_secret(&request->api->tokens, text_of(token->id), secret);
    base64_encode(&password, bytes_of(secret, sizeof secret));
    hashing->attempt = attempt;
    hashing->password = arena_text(&request->arena, text_part((char *)password.data, password.len));
    crypto_wipe(password.data, password.len);
    buf_release(&password);
    snprintf(hashing->result.id, sizeof hashing->result.id, "%s", token->id);
    hashing->result.credential.mechanism = (uint8_t)request->login->mechanism;
    hashing->result.credential.rounds = SCRAM_ROUNDS_MIN;
    loop_random(request->api->loop, random, sizeof random);
    scram_set_salt(&hashing->result.credential, random);
    job_start_crypto(request->api->loop, &hashing->job, token_hash, token_hashed);
}

void token_challenge(struct attempt *attempt)
{
    const struct request *request = attempt->request;
    struct text id = request->login->scram->user;
    enum sasl_mechanism mechanism = request->login->mechanism;
    struct tokens *tokens = &request->api->tokens;
    const struct image_token *token = image_token(meta_image(request->api->meta), id);
    const struct token_login *known = tokens_login(tokens, id, mechanism);
    if (!tokens_are_on(tokens) || token == NULL || id.len > UUID_TEXT_LEN) {
        sasl_challenge_decoy(attempt);
    } else if (text_is(id, known->id) && known->credential.mechanism == mechanism) {
        sasl_challenge(attempt, &known->credential);
    } else {
        token_start_hashing(attempt, token);
    }
}

/* Returns the reason for a failed login, for the log. */
static struct text token_explain(const struct attempt *attempt, const struct image_token *token)
{
    struct request *request = attempt->request;
    const struct tokens *tokens = &request->api->tokens;
    uint8_t secret[TOKEN_MAC];
    int64_t now_ms = loop_wall_ms(request->api->loop);
    if (!tokens_are_on(tokens)) {
        return text_of("delegation tokens are off on this node: set delegation.token.secret.key");
    }
    if (token == NULL) {
        return text_of("there is no such delegation token; expired ones are removed");
    }
    tokens_secret(tokens, text_of(token->id), secret);
    if (tokens_fingerprint(secret) != token->mark) {
        return text_of("the delegation token was made with another delegation.token.secret.key: "
                       "all nodes need the same");
    }
    if (token->expires_ms <= now_ms) {
        return arena_printf(&request->arena, "the delegation token expired %lld s ago",
                            (long long)((now_ms - token->expires_ms) / 1000));
    }
    return text_of("the password is not that of the delegation token");
}

void token_take(struct attempt *attempt, bool proved)
{
    struct request *request = attempt->request;
    struct login *login = request->login;
    const struct image_token *token =
        image_token(meta_image(request->api->meta), attempt->auth.client.user);
    int64_t left_ms = token != NULL ? token->expires_ms - loop_wall_ms(request->api->loop) : 0;
    if (!proved || left_ms <= 0) {
        attempt->auth.why = token_explain(attempt, token);
        sasl_refuse(attempt);
        return;
    }
    free(login->token);
    login->token = mem_strdup(token->id);
    attempt->auth.client.user = request_text(request, token->owner);
    sasl_accept(attempt, LOGIN_BY_TOKEN, left_ms);
}
