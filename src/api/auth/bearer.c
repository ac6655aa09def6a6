/* Checks an OAuth token against the keys of the listener's issuer. A signature takes up to a
 * millisecond, so it is checked in a job. */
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
    uint64_t until_ns; /* end of the wait for new keys; 0: not waiting yet */
};

enum { KEYS_WAIT_S = 5, KEYS_POLL_MS = 20 };

static void bearer_check(struct job *job)
{
    struct bearer *bearer = container_of(job, struct bearer, job);
    bearer->result = jwt_check(bearer->token, issuer_keys_set(bearer->keys), bearer->rules,
                               bearer->now_ms / 1000, &bearer->jwt, &bearer->why);
}

static void bearer_end(struct bearer *bearer)
{
    struct auth_attempt *attempt = bearer->attempt;
    enum auth_result result;
    if (!attempt->is_connected(attempt)) {
        result = AUTH_ABANDONED;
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
    job_start_crypto(bearer->attempt->api->loop, &bearer->job, bearer_check, bearer_checked);
}

/* An issuer may sign with a new key as soon as it publishes it. So this waits for the keys to be
 * reread, then checks the token once more. */
static void bearer_wait(struct timer *timer)
{
    struct bearer *bearer = container_of(timer, struct bearer, again);
    const struct auth_attempt *attempt = bearer->attempt;
    if (!attempt->is_connected(attempt)) {
        bearer_end(bearer);
    } else if (issuer_is_reading(bearer->issuer) &&
               loop_now_ns(attempt->api->loop) < bearer->until_ns) {
        timer_set_in(timer, KEYS_POLL_MS * NS_PER_MS);
    } else {
        bearer_start(bearer);
    }
}

static bool bearer_waits(struct bearer *bearer)
{
    struct loop *loop = bearer->attempt->api->loop;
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
    issuer_return(bearer->keys);
    if (!bearer->attempt->is_connected(bearer->attempt) || !bearer_waits(bearer)) {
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
    };
    bearer_start(bearer);
}
