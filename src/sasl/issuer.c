/* The keys of an issuer, kept up to date: read at the start, every hour, and when a token names an
 * unknown key. After a failure the retries back off. */
#include <chronik/base/backoff.h>
#include <chronik/sasl/issuer.h>

#include <chronik/base/encoding.h>
#include <chronik/http/get.h>
#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

enum {
    KEYS_MAX = 1 << 20, /* bytes */
    AGAIN_S = 10,       /* between two reads that tokens cause */
    LOG_AGAIN_S = 60,
    RETRY_DOUBLINGS_MAX = 20,
};

struct issuer_keys {
    struct jwk_set *set;
    unsigned refs;
};

struct issuer {
    struct loop *loop;
    struct diag *diag;
    const struct issuer_config *config;
    struct issuer_keys *keys;  /* NULL: none were read yet */
    struct timer next;         /* the next read */
    uint64_t missed_ns;        /* when a token last caused a read; 0: never */
    unsigned n_failures;       /* since the last successful read */
    struct https_request *get; /* the download in progress, or NULL */
    struct job job;            /* reads the keys if they are in a file */
    bool job_running, is_gone;
    struct jwk_set *job_keys;
    const char *job_problem;
    struct diag_limit limit;
};

/* ---- current keys -----------------------------------------------------------------------------*/

struct issuer_keys *issuer_borrow(struct issuer *issuer)
{
    if (issuer->keys != NULL) {
        issuer->keys->refs++;
    }
    return issuer->keys;
}

const struct jwk_set *issuer_keys_set(const struct issuer_keys *keys)
{
    return keys != NULL ? keys->set : NULL;
}

void issuer_return(struct issuer_keys *keys)
{
    if (keys != NULL && --keys->refs == 0) {
        jwk_set_free(keys->set);
        free(keys);
    }
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* `set` NULL: the read has failed. */
static void issuer_read_finished(struct issuer *issuer, struct jwk_set *set, const char *problem)
{
    const struct issuer_config *config = issuer->config;
    uint64_t wait = config->refresh_ns;
    uint32_t suppressed;
    if (set != NULL) {
        issuer_return(issuer->keys);
        issuer->keys = mem_zalloc(sizeof *issuer->keys);
        *issuer->keys = (struct issuer_keys){ set, 1 };
        issuer->n_failures = 0;
    } else {
        uint64_t doublings = min_u64(issuer->n_failures++, RETRY_DOUBLINGS_MAX);
        wait = backoff_delay(config->retry_ns, doublings, config->retry_max_ns);
        if (diag_allow(&issuer->limit, loop_now_ns(issuer->loop), LOG_AGAIN_S * NS_PER_S,
                       &suppressed)) {
            diag_warn(issuer->diag, DIAG_SERVER,
                      "cannot read the keys that tokens are signed with: %s; %s "
                      "sasl.oauthbearer.jwks.endpoint.url=%s not_shown=%u",
                      problem,
                      issuer->keys != NULL ? "the previous keys stay in use"
                                           : "until then OAUTHBEARER logins fail",
                      config->place, suppressed);
        }
    }
    timer_set_in(&issuer->next, max_u64(wait, NS_PER_MS));
}

static void issuer_fetched(void *arg, struct text document, const char *problem)
{
    struct issuer *issuer = arg;
    issuer->get = NULL;
    issuer_read_finished(issuer, problem == NULL ? jwk_set_read(document, &problem) : NULL,
                         problem);
}

struct jwk_set *issuer_read_file(const char *path, const char **ret_why)
{
    struct buf content = { 0 };
    int error = file_load(path, KEYS_MAX, &content);
    encoding_to_utf8(&content);
    struct jwk_set *set = NULL;
    if (error != 0) {
        *ret_why = strerror(-error);
    } else {
        set = jwk_set_read(text_part((char *)content.data, content.len), ret_why);
    }
    buf_release(&content);
    return set;
}

static void issuer_run_job(struct job *job)
{
    struct issuer *issuer = container_of(job, struct issuer, job);
    issuer->job_keys = issuer_read_file(issuer->config->place, &issuer->job_problem);
}

static void issuer_job_done(struct job *job)
{
    struct issuer *issuer = container_of(job, struct issuer, job);
    issuer->job_running = false;
    if (issuer->is_gone) {
        jwk_set_free(issuer->job_keys);
        free(issuer);
    } else {
        issuer_read_finished(issuer, issuer->job_keys, issuer->job_problem);
    }
}

bool issuer_is_reading(const struct issuer *issuer)
{
    return issuer->get != NULL || issuer->job_running;
}

static void issuer_read(struct issuer *issuer)
{
    if (issuer_is_reading(issuer)) {
        return;
    }
    if (issuer_is_remote(issuer->config)) {
        const struct https_options options = { .url = issuer->config->place,
                                               .tls = issuer->config->tls,
                                               .proxy = issuer->config->proxy,
                                               .max_bytes = KEYS_MAX };
        issuer->get = https_send(issuer->loop, &options, issuer_fetched, issuer);
    } else {
        issuer->job_running = true;
        job_start(issuer->loop, &issuer->job, issuer_run_job, issuer_job_done);
    }
}

static void issuer_on_refresh_timer(struct timer *timer)
{
    issuer_read(container_of(timer, struct issuer, next));
}

void issuer_report_unknown_key(struct issuer *issuer)
{
    uint64_t now = loop_now_ns(issuer->loop);
    if (issuer->missed_ns == 0 || now >= issuer->missed_ns + AGAIN_S * NS_PER_S) {
        issuer->missed_ns = now;
        issuer_read(issuer);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

struct issuer *issuer_new(struct loop *loop, struct diag *diag, const struct issuer_config *config)
{
    struct issuer *issuer = mem_zalloc(sizeof *issuer);
    issuer->loop = loop;
    issuer->diag = diag;
    issuer->config = config;
    timer_init(&issuer->next, loop, issuer_on_refresh_timer);
    issuer_read(issuer);
    return issuer;
}

void issuer_free(struct issuer *issuer)
{
    if (issuer == NULL) {
        return;
    }
    timer_cancel(&issuer->next);
    issuer_return(issuer->keys);
    if (issuer->get != NULL) {
        https_cancel(issuer->get);
    }
    if (issuer->job_running) {
        issuer->is_gone = true; /* the job frees it */
    } else {
        free(issuer);
    }
}

const struct issuer_config *issuer_config(const struct issuer *issuer)
{
    return issuer->config;
}
