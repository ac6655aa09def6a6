/* OAUTHBEARER logins: one message with a token that the listener's issuer has signed.
 *
 *     n,,auth=Bearer TOKEN      ──>
 *                               <──     empty: logged in as the token's subject
 *
 *                               <──     {"status":"invalid_token"}
 *     one byte                  ──>
 *                               <──     SASL_AUTHENTICATION_FAILED
 *
 * The session lasts as long as the token. Checking a signature takes up to a millisecond, so it
 * runs in a job. */
#include "sasl.h"

#include <chronik/sasl/issuer.h>
#include <chronik/io/job.h>

/* A token being verified. */
struct bearer {
    struct attempt *attempt;
    struct job job;
    struct issuer *issuer;
    const struct jwt_rules *rules;
    struct issuer_keys *keys;
    struct text token, as; /* as: the authorization identity; null: the token's user */
    int64_t now_ms;
    enum jwt_result result;
    struct jwt jwt;
    struct buf why;
    struct timer again;
    uint64_t until_ns; /* end of the wait for new keys; 0: not waiting yet */
};

enum { KEYS_WAIT_S = 5, KEYS_POLL_MS = 20 };

static void bearer_refuse(struct attempt *attempt, struct text why)
{
    static const char REFUSED[] = "{\"status\":\"invalid_token\"}";
    struct request *request = attempt->request;
    struct sasl_authenticate_response *out = request->reply;
    attempt->why = why;
    sasl_log_refusal(attempt);
    request->login->is_refused = true;
    out->auth_bytes = bytes_of(REFUSED, strlen(REFUSED));
    request_reply(request);
}

static void bearer_check(struct job *job)
{
    struct bearer *bearer = container_of(job, struct bearer, job);
    bearer->result = jwt_check(bearer->token, issuer_keys_set(bearer->keys), bearer->rules,
                               bearer->now_ms / 1000, &bearer->jwt, &bearer->why);
}

static void bearer_end(struct bearer *bearer)
{
    struct attempt *attempt = bearer->attempt;
    struct request *request = attempt->request;
    if (bearer->result != JWT_GOOD) {
        bearer_refuse(attempt, arena_text(&request->arena,
                                          text_part((char *)bearer->why.data, bearer->why.len)));
        return;
    }
    attempt->user = arena_text(&request->arena, text_of(bearer->jwt.user));
    if (bearer->as.data != NULL &&
        !text_equal(sasl_read_name(&request->arena, bearer->as), attempt->user)) {
        bearer_refuse(attempt, text_of("the authorization identity is not the token's user"));
    } else {
        sasl_accept(attempt, LOGIN_BY_SETTINGS,
                    max_i64(1, bearer->jwt.ends_s * 1000 - bearer->now_ms));
    }
}

static void bearer_free(struct bearer *bearer)
{
    free(bearer->jwt.user);
    buf_release(&bearer->why);
    free(bearer);
}

static void bearer_checked(struct job *job);

static void bearer_start(struct bearer *bearer)
{
    buf_clear(&bearer->why);
    bearer->keys = issuer_borrow(bearer->issuer);
    job_start_crypto(bearer->attempt->request->api->loop, &bearer->job, bearer_check,
                     bearer_checked);
}

/* An issuer may sign with a new key as soon as it publishes it. So this waits for the keys to be
 * reread, then checks the token once more. */
static void bearer_wait(struct timer *timer)
{
    struct bearer *bearer = container_of(timer, struct bearer, again);
    struct request *request = bearer->attempt->request;
    if (request->login != NULL && issuer_is_reading(bearer->issuer) &&
        loop_now_ns(request->api->loop) < bearer->until_ns) {
        timer_set_in(timer, KEYS_POLL_MS * NS_PER_MS);
    } else if (request->login != NULL) {
        bearer_start(bearer);
    } else {
        bearer_free(bearer);
        request_finish(request, REQUEST_CLOSE); /* the connection has closed */
    }
}

static bool bearer_waits(struct bearer *bearer)
{
    struct loop *loop = bearer->attempt->request->api->loop;
    if (bearer->result != JWT_KEY_UNKNOWN || bearer->until_ns != 0) {
        return false;
    }
    issuer_report_unknown_key(bearer->issuer);
    if (issuer_is_reading(bearer->issuer)) {
        bearer->until_ns = loop_now_ns(loop) + KEYS_WAIT_S * NS_PER_S;
        timer_init(&bearer->again, loop, bearer_wait);
        timer_set_in(&bearer->again, KEYS_POLL_MS * NS_PER_MS);
    }
    return bearer->until_ns != 0;
}

static void bearer_checked(struct job *job)
{
    struct bearer *bearer = container_of(job, struct bearer, job);
    struct request *request = bearer->attempt->request;
    issuer_return(bearer->keys);
    if (request->login != NULL && bearer_waits(bearer)) {
        return;
    }
    if (request->login == NULL) { /* the connection has closed */
        request_finish(request, REQUEST_CLOSE);
    } else {
        bearer_end(bearer);
    }
    bearer_free(bearer);
}

void bearer_take(struct attempt *attempt, struct bytes message)
{
    struct request *request = attempt->request;
    struct login *login = request->login;
    struct text as, token;
    if (login->is_refused) { /* the client has acknowledged the failure */
        sasl_answer_refusal(attempt);
        return;
    }
    if (!sasl_read_bearer(message, &as, &token)) {
        bearer_refuse(attempt, text_of("the client's message cannot be read"));
        return;
    }
    struct bearer *bearer = mem_zalloc(sizeof *bearer);
    *bearer = (struct bearer){
        .attempt = attempt,
        .issuer = login->rules->issuer,
        .rules = &issuer_config(login->rules->issuer)->rules,
        .token = token,
        .as = as,
        .now_ms = loop_wall_ms(request->api->loop),
    };
    bearer_start(bearer);
}
