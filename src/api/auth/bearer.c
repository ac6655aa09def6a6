/* Checks an OAuth token against the keys of the listener's issuer. A signature takes up to a
 * millisecond, so it is checked in a job.
 *
 * An issuer may sign with a new key as soon as it publishes the key. So an unknown key makes a
 * token invalid only if a read that began after the token's arrival has not found the key. Without
 * such a read the token is unverified, because a refusal would end the client's application. */
#include <chronik/api/api.h>

#include <chronik/io/job.h>
#include <chronik/sasl/issuer.h>

/* A token being verified. */
struct bearer {
    struct auth_attempt *attempt;
    struct job job;
    struct issuer *issuer;
    const struct jwt_rules *rules;
    struct issuer_keys *keys;
    struct text token;
    int64_t now_ms;
    enum jwt_result result;
    struct jwt jwt;
    struct buf why;
    struct timer again;
    uint64_t until_ns;    /* the end of the wait for new keys */
    uint64_t n_earlier;   /* reads of the keys that began before the token arrived */
    uint64_t n_consulted; /* reads that had finished at the last check */
    bool is_unverified;
};

enum { KEYS_WAIT_S = ISSUER_AGAIN_S + 3, KEYS_POLL_MS = 20 };

static void bearer_check(struct job *job)
{
    struct bearer *bearer = container_of(job, struct bearer, job);
    bearer->result = jwt_check(bearer->token, issuer_keys_set(bearer->keys), bearer->rules,
                               bearer->now_ms / 1000, &bearer->jwt, &bearer->why);
}

static void bearer_log_unverified(struct auth_attempt *attempt)
{
    const char *problem = issuer_status(attempt->rules->issuer).problem;
    attempt->why = arena_printf(attempt->arena,
                                "the token cannot be verified, because its key cannot be read from "
                                "sasl.oauthbearer.jwks.endpoint.url: %s",
                                problem != NULL ? problem : "there is no response yet");
    attempt->api->logins.unverified_total++;
    attempt->is_unverified = true;
    auth_log_refusal(attempt);
}

bool auth_expect_bearer(struct auth_attempt *attempt)
{
    const struct issuer_status status = issuer_status(attempt->rules->issuer);
    /* A starting node has no metadata for the log, and lets the token wait. */
    if (status.has_keys || status.problem == NULL || !attempt->api->ready) {
        return true;
    }
    issuer_report_unknown_key(attempt->rules->issuer);
    bearer_log_unverified(attempt);
    return false;
}

static void bearer_end(struct bearer *bearer)
{
    struct auth_attempt *attempt = bearer->attempt;
    enum auth_result result;
    if (!attempt->is_connected(attempt)) {
        result = AUTH_ABANDONED;
    } else if (bearer->is_unverified) {
        result = AUTH_UNVERIFIED;
        bearer_log_unverified(attempt);
    } else if (bearer->result != JWT_GOOD) {
        result = AUTH_REFUSED;
        attempt->why =
            arena_text(attempt->arena, text_part((char *)bearer->why.data, bearer->why.len));
    } else if (auth_needs_password(attempt->api, text_of(bearer->jwt.user))) {
        result = AUTH_REFUSED;
        attempt->why = text_of(AUTH_NEEDS_PASSWORD);
    } else {
        result = AUTH_ACCEPTED;
        attempt->client.user = arena_text(attempt->arena, text_of(bearer->jwt.user));
        const struct buf *groups = &bearer->jwt.groups;
        if (groups->len > 0) {
            attempt->client.groups =
                arena_text(attempt->arena, text_part((char *)groups->data, groups->len));
        }
        attempt->source = LOGIN_BY_SETTINGS;
        attempt->lifetime_ms = max_i64(1, bearer->jwt.ends_s * 1000 - bearer->now_ms);
    }
    free(bearer->jwt.user);
    buf_release(&bearer->jwt.groups);
    buf_release(&bearer->why);
    attempt->done(attempt, result);
}

static void bearer_checked(struct job *job);

static void bearer_start(struct bearer *bearer)
{
    buf_clear(&bearer->why);
    bearer->keys = issuer_borrow(bearer->issuer);
    bearer->n_consulted = issuer_status(bearer->issuer).n_finished;
    job_start_crypto(bearer->attempt->api->loop, &bearer->job, bearer_check, bearer_checked);
}

/* Decides about a token whose key was unknown at the last check, or waits for the next read. */
static void bearer_await_key(struct timer *timer)
{
    struct bearer *bearer = container_of(timer, struct bearer, again);
    const struct auth_attempt *attempt = bearer->attempt;
    if (!attempt->is_connected(attempt)) {
        bearer_end(bearer);
        return;
    }
    const struct issuer_status status = issuer_status(bearer->issuer);
    bool is_late = loop_now_ns(attempt->api->loop) >= bearer->until_ns;
    bool has_news = status.n_finished > bearer->n_consulted;
    if (has_news && !is_late) { /* a failed read may have brought the saved keys */
        bearer_start(bearer);
    } else if (status.problem == NULL && !has_news && bearer->n_consulted > bearer->n_earlier) {
        bearer_end(bearer);
    } else {
        bearer->is_unverified = status.problem != NULL || is_late;
        issuer_report_unknown_key(bearer->issuer);
        if (bearer->is_unverified) {
            bearer_end(bearer);
        } else {
            timer_set_in(timer, KEYS_POLL_MS * NS_PER_MS);
        }
    }
}

static void bearer_checked(struct job *job)
{
    struct bearer *bearer = container_of(job, struct bearer, job);
    issuer_return(bearer->keys);
    if (bearer->result == JWT_KEY_UNKNOWN) {
        bearer_await_key(&bearer->again);
    } else {
        bearer_end(bearer);
    }
}

void auth_check_bearer(struct auth_attempt *attempt, struct text token)
{
    struct bearer *bearer = arena_alloc(attempt->arena, sizeof *bearer);
    *bearer = (struct bearer){
        .attempt = attempt,
        .issuer = attempt->rules->issuer,
        .rules = &issuer_config(attempt->rules->issuer)->rules,
        .token = token,
        .now_ms = loop_wall_ms(attempt->api->loop),
        .until_ns = loop_now_ns(attempt->api->loop) + KEYS_WAIT_S * NS_PER_S,
        .n_earlier = issuer_status(attempt->rules->issuer).n_begun,
    };
    timer_init(&bearer->again, attempt->api->loop, bearer_await_key);
    bearer_start(bearer);
}
