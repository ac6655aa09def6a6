/* The keys of an issuer, kept up to date: read at the start, every hour, and when a token names an
 * unknown key. After a failure the retries back off.
 *
 * The file of saved keys has the line "SOURCE TIME", and then the downloaded document. SOURCE is
 * from struct issuer_config, and TIME is the download's Unix time in seconds. The keys may have
 * been withdrawn since, so they serve only if the first download fails. The file is only a cache:
 * it is ignored if it is damaged, too old, or from another source. */
#include <chronik/base/backoff.h>
#include <chronik/sasl/issuer.h>

#include <chronik/base/encoding.h>
#include <chronik/http/get.h>
#include <chronik/io/file.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

enum {
    KEYS_MAX = 1 << 20, /* bytes */
    LOG_AGAIN_S = 60,
    RETRY_DOUBLINGS_MAX = 20,
    SAVED_AGE_MAX_S = 30 * 24 * 3600,
    SAVED_STEP_S = 3600, /* TIME is rounded down, so that clients cannot cause many writes */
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
    uint64_t n_begun, n_finished, unverified_ns;
    char *problem;  /* of the last read, or NULL */
    struct job job; /* reads the keys if they are in a file; else loads or saves them */
    bool job_running, is_gone;
    struct jwk_set *job_keys;
    const char *job_problem;
    int job_error;
    struct diag_limit limit;

    char *saved_path;
    struct buf saved;   /* the file's content; a running job owns it */
    struct buf unsaved; /* the file's next content; empty: the file is removed */
    bool has_unsaved, may_save;
    struct jwk_set *fallback; /* the saved keys, during the first download */
    int64_t started_s;
};

static void issuer_read(struct issuer *issuer);

static void issuer_destroy(struct issuer *issuer)
{
    jwk_set_free(issuer->job_keys);
    jwk_set_free(issuer->fallback);
    buf_release(&issuer->saved);
    buf_release(&issuer->unsaved);
    free(issuer->saved_path);
    free(issuer->problem);
    free(issuer);
}

static void issuer_start_job(struct issuer *issuer, void (*run)(struct job *job),
                             void (*done)(struct job *job))
{
    check(!issuer->job_running);
    issuer->job_running = true;
    job_start(issuer->loop, &issuer->job, run, done);
}

/* Returns the issuer and the job's keys, or NULL if the issuer was freed during the job. */
static struct issuer *issuer_end_job(struct job *job, struct jwk_set **ret_set)
{
    struct issuer *issuer = container_of(job, struct issuer, job);
    issuer->job_running = false;
    if (issuer->is_gone) {
        issuer_destroy(issuer);
        return NULL;
    }
    *ret_set = issuer->job_keys;
    issuer->job_keys = NULL;
    return issuer;
}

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

static void issuer_use_keys(struct issuer *issuer, struct jwk_set *set)
{
    issuer_return(issuer->keys);
    issuer->keys = mem_zalloc(sizeof *issuer->keys);
    *issuer->keys = (struct issuer_keys){ set, 1 };
}

struct issuer_status issuer_status(const struct issuer *issuer)
{
    return (struct issuer_status){ .has_keys = issuer->keys != NULL,
                                   .problem = issuer->problem,
                                   .n_begun = issuer->n_begun,
                                   .n_finished = issuer->n_finished,
                                   .unverified_ns = issuer->unverified_ns };
}

/* ---- saved keys -------------------------------------------------------------------------------*/

static void issuer_run_load(struct job *job)
{
    struct issuer *issuer = container_of(job, struct issuer, job);
    if (file_load(issuer->saved_path, 2 * (size_t)KEYS_MAX, &issuer->saved) == 0 &&
        issuer->saved.len > 0) {
        struct text rest = text_part((char *)issuer->saved.data, issuer->saved.len);
        struct text line = text_cut(&rest, '\n');
        int64_t saved_s;
        if (text_is(text_cut(&line, ' '), issuer->config->source) && text_to_i64(line, &saved_s) &&
            saved_s > issuer->started_s - SAVED_AGE_MAX_S &&
            saved_s < issuer->started_s + SAVED_AGE_MAX_S) {
            issuer->job_keys = jwk_set_read(rest, &issuer->job_problem);
        }
    }
}

static void issuer_loaded(struct job *job)
{
    struct jwk_set *set;
    struct issuer *issuer = issuer_end_job(job, &set);
    if (issuer != NULL) {
        issuer->fallback = set;
        issuer->n_finished++;
        issuer_read(issuer);
    }
}

/* An outdated file would bring withdrawn keys back, so a failure removes the file. */
static void issuer_run_save(struct job *job)
{
    struct issuer *issuer = container_of(job, struct issuer, job);
    if (issuer->saved.len == 0) {
        issuer->job_error = file_exists(issuer->saved_path) ? file_remove(issuer->saved_path) : 0;
        return;
    }
    issuer->job_error = file_replace_private(issuer->saved_path, buf_bytes(&issuer->saved));
    if (issuer->job_error != 0) {
        file_remove(issuer->saved_path);
        buf_clear(&issuer->saved);
    }
}

static void issuer_saved(struct job *job);

static void issuer_save(struct issuer *issuer)
{
    struct buf *next = &issuer->unsaved, *saved = &issuer->saved;
    if (!issuer->may_save || issuer->job_running || !issuer->has_unsaved) {
        return;
    }
    if (!bytes_equal(buf_bytes(next), buf_bytes(saved))) {
        buf_release(saved);
        *saved = *next;
        *next = (struct buf){ 0 };
        issuer_start_job(issuer, issuer_run_save, issuer_saved);
    }
    issuer->has_unsaved = false;
}

static void issuer_saved(struct job *job)
{
    struct jwk_set *none;
    struct issuer *issuer = issuer_end_job(job, &none);
    if (issuer == NULL) {
        return;
    }
    if (issuer->job_error != 0) {
        diag_warn(issuer->diag, DIAG_SERVER,
                  "cannot save the keys that tokens are signed with: %s; check the directory, or "
                  "the next start needs the identity provider file=%s",
                  strerror(-issuer->job_error), issuer->saved_path);
    }
    issuer_save(issuer);
}

void issuer_start_saving(struct issuer *issuer)
{
    issuer->may_save = true;
    issuer_save(issuer);
}

/* ---- reading ----------------------------------------------------------------------------------*/

/* `set` NULL: the read has failed. */
static void issuer_read_finished(struct issuer *issuer, struct jwk_set *set, const char *problem)
{
    const struct issuer_config *config = issuer->config;
    uint64_t wait = config->refresh_ns;
    uint32_t suppressed;
    issuer->n_finished++;
    check(issuer->n_finished == issuer->n_begun);
    free(issuer->problem);
    issuer->problem = set == NULL ? mem_strdup(problem) : NULL;
    if (set != NULL) {
        if (issuer->n_failures > 0) {
            diag_info(issuer->diag, DIAG_SERVER,
                      "the keys that tokens are signed with were read "
                      "sasl.oauthbearer.jwks.endpoint.url=%s",
                      config->place);
        }
        issuer_use_keys(issuer, set);
        issuer->unverified_ns = 0;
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
                                           : "clients with tokens are disconnected, and retry",
                      config->place, suppressed);
        }
    }
    timer_set_in(&issuer->next, max_u64(wait, NS_PER_MS));
}

static void issuer_fetched(void *arg, struct text document, const char *problem)
{
    struct issuer *issuer = arg;
    issuer->get = NULL;
    struct jwk_set *set = problem == NULL ? jwk_set_read(document, &problem) : NULL;
    if (set != NULL || problem == JWK_SET_UNUSABLE) {
        int64_t now_s = loop_wall_ms(issuer->loop) / 1000;
        buf_clear(&issuer->unsaved);
        if (set != NULL) {
            buf_printf(&issuer->unsaved, "%s %lld\n%.*s", issuer->config->source,
                       (long long)(now_s - now_s % SAVED_STEP_S), TEXT_ARG(document));
        }
        issuer->has_unsaved = true;
        issuer_save(issuer);
        jwk_set_free(issuer->fallback);
    } else if (issuer->fallback != NULL) {
        issuer_use_keys(issuer, issuer->fallback);
    }
    issuer->fallback = NULL;
    issuer_read_finished(issuer, set, problem);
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
    struct jwk_set *set;
    struct issuer *issuer = issuer_end_job(job, &set);
    if (issuer != NULL) {
        issuer_read_finished(issuer, set, issuer->job_problem);
    }
}

static bool issuer_is_reading(const struct issuer *issuer)
{
    return issuer->n_begun > issuer->n_finished;
}

static void issuer_read(struct issuer *issuer)
{
    if (issuer_is_reading(issuer)) {
        return;
    }
    issuer->n_begun++;
    if (issuer_is_remote(issuer->config)) {
        const struct https_options options = { .url = issuer->config->place,
                                               .tls = issuer->config->tls,
                                               .proxy = issuer->config->proxy,
                                               .max_bytes = KEYS_MAX };
        issuer->get = https_send(issuer->loop, &options, issuer_fetched, issuer);
    } else {
        issuer_start_job(issuer, issuer_run_job, issuer_job_done);
    }
}

static void issuer_on_refresh_timer(struct timer *timer)
{
    issuer_read(container_of(timer, struct issuer, next));
}

void issuer_report_unknown_key(struct issuer *issuer)
{
    uint64_t now = loop_now_ns(issuer->loop);
    issuer->unverified_ns = issuer->problem != NULL ? now : 0;
    if (!issuer_is_reading(issuer) &&
        (issuer->missed_ns == 0 || now >= issuer->missed_ns + ISSUER_AGAIN_S * NS_PER_S)) {
        issuer->missed_ns = now;
        issuer_read(issuer);
    }
}

/* ---- life cycle -------------------------------------------------------------------------------*/

struct issuer *issuer_new(struct loop *loop, struct diag *diag, const struct issuer_config *config,
                          const char *saved_path)
{
    struct issuer *issuer = mem_zalloc(sizeof *issuer);
    issuer->loop = loop;
    issuer->diag = diag;
    issuer->config = config;
    timer_init(&issuer->next, loop, issuer_on_refresh_timer);
    if (issuer_is_remote(config)) {
        issuer->saved_path = mem_strdup(saved_path);
        issuer->started_s = loop_wall_ms(loop) / 1000;
        issuer->n_begun++;
        issuer_start_job(issuer, issuer_run_load, issuer_loaded);
    } else {
        issuer_read(issuer);
    }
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
        issuer_destroy(issuer);
    }
}

const struct issuer_config *issuer_config(const struct issuer *issuer)
{
    return issuer->config;
}
