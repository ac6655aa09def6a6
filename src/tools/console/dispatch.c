/* Runs each query and each login as a task, on a thread of its own.
 *
 * A task waits while its owner has USER_QUERIES tasks running, and the tasks of other owners pass
 * it. The owner of a query is its user. The owner of a login is its address, since the user name
 * is not verified yet. Logins and queries have separate limits, so a flood of logins does not
 * affect the users that are logged in. Each step of single sign-on has separate limits too, so
 * passwords work while the identity provider hangs. Such a step first waits for the provider, on
 * the loop. A query whose access token has expired waits for the token's renewal.
 *
 * A session, with its connections and its cache of schemas, only ever serves one visitor. Opening
 * and closing a session can block, so both happen on threads, too. */
#include "server.h"

#include <chronik/io/thread.h>

enum { DISPATCH_OWNER_WAITING = 64, DISPATCH_SPARES = 64 };

enum dispatch_kind { DISPATCH_QUERY, DISPATCH_LOGIN, DISPATCH_SSO_BEGIN, DISPATCH_SSO_FINISH };

static const struct {
    size_t running, waiting;
} DISPATCH_LIMITS[] = {
    [DISPATCH_QUERY] = { 64, 256 },
    [DISPATCH_LOGIN] = { 16, 128 },
    [DISPATCH_SSO_BEGIN] = { 16, 128 },
    [DISPATCH_SSO_FINISH] = { 16, 128 },
};

struct dispatch_task {
    struct job job;
    struct list link;
    enum dispatch_kind kind;
    struct visitor *visitor;
    struct http_request *request;
    struct oidc_call sso;
    struct identity identity;   /* the thread's copy, since a renewal changes the visitor's */
    struct session *session;    /* NULL: the thread opens a session */
    enum session_login verdict; /* on the visitor's credentials */
    struct buf answer;
};

/* ---- spare sessions ---------------------------------------------------------------------------*/

struct spare {
    struct job job;
    struct list link;
    const struct visitor *visitor;
    struct session *session;
};

static void spare_close_on_thread(struct job *job)
{
    session_free(container_of(job, struct spare, job)->session);
}

static void spare_closed(struct job *job)
{
    free(container_of(job, struct spare, job));
}

static void spare_close(struct console *console, struct spare *spare)
{
    list_remove(&spare->link);
    console->n_spares--;
    job_start_thread(console->loop, &spare->job, spare_close_on_thread, spare_closed);
}

/* Returns the visitor's most recently used session, or NULL. */
static struct session *spare_take(const struct visitor *visitor)
{
    struct spare *found = NULL;
    list_each (it, &visitor->console->spares) {
        struct spare *spare = container_of(it, struct spare, link);
        found = spare->visitor == visitor ? spare : found;
    }
    if (found == NULL) {
        return NULL;
    }
    struct session *session = found->session;
    list_remove(&found->link);
    visitor->console->n_spares--;
    free(found);
    return session;
}

void dispatch_keep(struct visitor *visitor, struct session *session)
{
    struct console *console = visitor->console;
    struct spare *spare = mem_alloc(sizeof *spare);
    *spare = (struct spare){ .visitor = visitor, .session = session };
    list_push_back(&console->spares, &spare->link);
    console->n_spares++;
    if (list_empty(&visitor->link)) {
        spare_close(console, spare);
    } else if (console->n_spares > DISPATCH_SPARES) {
        spare_close(console, container_of(list_first(&console->spares), struct spare, link));
    }
}

void dispatch_forget(struct visitor *visitor)
{
    list_each (it, &visitor->console->spares) {
        struct spare *spare = container_of(it, struct spare, link);
        if (spare->visitor == visitor) {
            spare_close(visitor->console, spare);
        }
    }
}

/* ---- tasks ------------------------------------------------------------------------------------*/

static void dispatch_run(struct job *job)
{
    struct dispatch_task *task = container_of(job, struct dispatch_task, job);
    const struct console *console = task->visitor->console;
    if (task->session == NULL || session_is_stale(task->session)) {
        check(console_is_shared(console));
        session_free(task->session);
        task->session =
            session_new_for(console->shell, console->options, &console->profile, &task->identity);
    }
    if (task->session == NULL) {
        task->verdict = SESSION_UNREACHABLE;
    } else if (task->kind != DISPATCH_QUERY) {
        task->verdict = session_log_in(task->session, &task->answer);
    } else {
        session_answer(task->session, task->request->body, &task->answer);
        task->verdict = session_is_refused(task->session) ? SESSION_REFUSED : SESSION_ACCEPTED;
    }
}

static bool dispatch_has_old_token(const struct dispatch_task *task)
{
    return task->identity.n_tokens != task->visitor->identity.n_tokens;
}

/* Returns true if a broker has refused the credentials of a query's visitor. The refusal does not
 * count if the query has outlasted an access token that the provider can replace. */
static bool dispatch_is_revoked(const struct dispatch_task *task)
{
    return task->kind == DISPATCH_QUERY && task->verdict == SESSION_REFUSED &&
           !dispatch_has_old_token(task) && !visitor_needs_token(task->visitor);
}

/* Before the login, a visitor learns nothing about the brokers. */
static void dispatch_respond(struct dispatch_task *task)
{
    struct visitor *visitor = task->visitor;
    struct http_request *request = task->request;
    if (task->verdict == SESSION_UNREACHABLE) {
        struct text cause = text_trim(text_part((char *)task->answer.data, task->answer.len));
        shell_note(visitor->console->shell, "a visitor cannot connect: %.*s", TEXT_ARG(cause));
        endpoint_send_line(request, 503,
                           "The console cannot reach the cluster. Its log has the cause.");
    } else if (dispatch_is_revoked(task)) {
        visitor_dismiss(visitor, "revoked");
        visitor_challenge(visitor->console, request);
    } else if (task->kind == DISPATCH_QUERY) {
        endpoint_send(request, "application/x-ndjson; charset=utf-8", task->answer);
        task->answer = (struct buf){ 0 };
    } else if (task->verdict == SESSION_REFUSED && task->kind == DISPATCH_SSO_FINISH) {
        struct buf why = { 0 };
        oidc_explain_refusal(&visitor->console->oidc->settings, text_of(visitor->identity.secret),
                             &why);
        buf_put_u8(&why, '\0');
        shell_note(visitor->console->shell, "single sign-on has failed: %s", (char *)why.data);
        visitor_log(visitor, "refused");
        endpoint_send_line(request, 401, (char *)why.data);
        buf_release(&why);
    } else if (task->verdict == SESSION_REFUSED) {
        visitor_log(visitor, "refused");
        endpoint_send_line(request, 401,
                           "The cluster refused the login. Check the credentials and the method.");
    } else if (visitor_admit(visitor)) {
        visitor_log(visitor, "login");
        endpoint_send_line(request, 200, visitor->key);
    } else {
        endpoint_send_line(request, 503, "The console has too many sessions. Try again later.");
    }
}

static void dispatch_free(struct dispatch_task *task)
{
    list_remove(&task->link);
    if (task->session != NULL) {
        dispatch_keep(task->visitor, task->session);
        if (dispatch_has_old_token(task)) {
            dispatch_forget(task->visitor);
        }
    }
    visitor_unref(task->visitor);
    oidc_call_release(&task->sso);
    identity_release(&task->identity);
    buf_release(&task->answer);
    free(task);
}

/* Returns true if the list is below the limits for the task's kind, and for the task's owner. */
static bool dispatch_fits(struct list *list, const struct dispatch_task *task, size_t of_kind,
                          size_t of_owner)
{
    size_t n = 0, n_own = 0;
    list_each (it, list) {
        const struct dispatch_task *other = container_of(it, struct dispatch_task, link);
        if (other->kind == task->kind) {
            n++;
            n_own += task->kind != DISPATCH_QUERY
                         ? visitor_has_address(task->visitor, other->visitor->identity.address)
                         : visitor_is_same_user(task->visitor, other->visitor);
        }
    }
    return n < visitor_share(task->visitor, of_kind) && n_own < of_owner;
}

static bool dispatch_may_run(const struct dispatch_task *task)
{
    return !visitor_needs_token(task->visitor) &&
           dispatch_fits(&task->visitor->console->running, task,
                         DISPATCH_LIMITS[task->kind].running, USER_QUERIES);
}

static void dispatch_done(struct job *job)
{
    struct dispatch_task *task = container_of(job, struct dispatch_task, job);
    struct console *console = task->visitor->console;
    dispatch_respond(task);
    dispatch_free(task);
    dispatch_advance(console);
}

static void dispatch_start_thread(struct dispatch_task *task)
{
    task->identity = identity_copy(&task->visitor->identity);
    task->session = spare_take(task->visitor);
    job_start_thread(task->visitor->console->loop, &task->job, dispatch_run, dispatch_done);
}

static void dispatch_provider_responded(struct oidc_call *call)
{
    static const unsigned STATUSES[] = {
        [OIDC_DONE] = 200, [OIDC_REFUSED] = 401, [OIDC_UNAVAILABLE] = 503
    };
    struct dispatch_task *task = container_of(call, struct dispatch_task, sso);
    struct console *console = task->visitor->console;
    if (task->kind == DISPATCH_SSO_FINISH && call->result == OIDC_DONE &&
        visitor_take_tokens(task->visitor, call)) {
        dispatch_start_thread(task);
        return;
    }
    buf_put_u8(&call->text, '\0');
    if (call->result != OIDC_DONE) {
        shell_note(console->shell, "single sign-on has failed: %s", (char *)call->text.data);
    }
    if (call->result == OIDC_REFUSED) {
        visitor_log(task->visitor, "refused");
    }
    endpoint_send_line(task->request, STATUSES[call->result], (char *)call->text.data);
    dispatch_free(task);
    dispatch_advance(console);
}

static void dispatch_start(struct dispatch_task *task)
{
    struct console *console = task->visitor->console;
    list_remove(&task->link);
    list_push_back(&console->running, &task->link);
    task->sso = (struct oidc_call){ .oidc = console->oidc, .done = dispatch_provider_responded };
    if (task->kind == DISPATCH_SSO_BEGIN) {
        oidc_begin(&task->sso);
    } else if (task->kind == DISPATCH_SSO_FINISH) {
        oidc_finish(&task->sso, task->request->body);
    } else {
        dispatch_start_thread(task);
    }
}

void dispatch_advance(struct console *console)
{
    list_each (it, &console->waiting) {
        struct dispatch_task *task = container_of(it, struct dispatch_task, link);
        visitor_renew(task->visitor);
        if (!http_is_connected(task->request)) {
            endpoint_send_line(task->request, 408, "the client has disconnected");
            dispatch_free(task);
        } else if (task->kind == DISPATCH_QUERY && list_empty(&task->visitor->link)) {
            visitor_challenge(console, task->request);
            dispatch_free(task);
        } else if (visitor_needs_token(task->visitor) && !task->visitor->is_renewing) {
            endpoint_send_line(task->request, 503,
                               "Your token has expired, and the identity provider is "
                               "unavailable. The console's log has the cause.");
            dispatch_free(task);
        } else if (dispatch_may_run(task)) {
            dispatch_start(task);
        }
    }
}

static void dispatch_add(enum dispatch_kind kind, struct visitor *visitor,
                         struct http_request *request)
{
    struct console *console = visitor->console;
    struct dispatch_task *task = mem_alloc(sizeof *task);
    *task = (struct dispatch_task){ .kind = kind, .visitor = visitor, .request = request };
    if (dispatch_may_run(task) ||
        dispatch_fits(&console->waiting, task, DISPATCH_LIMITS[kind].waiting,
                      DISPATCH_OWNER_WAITING)) {
        visitor->refs++;
        list_push_back(&console->waiting, &task->link);
    } else {
        endpoint_send_line(request, 429, "Too many requests are waiting. Try again later.");
        free(task);
    }
    dispatch_advance(console);
}

void dispatch_query(struct visitor *visitor, struct http_request *request)
{
    dispatch_add(DISPATCH_QUERY, visitor, request);
}

void dispatch_login(struct visitor *visitor, struct http_request *request)
{
    dispatch_add(DISPATCH_LOGIN, visitor, request);
}

void dispatch_sso_begin(struct visitor *visitor, struct http_request *request)
{
    dispatch_add(DISPATCH_SSO_BEGIN, visitor, request);
}

void dispatch_sso_finish(struct visitor *visitor, struct http_request *request)
{
    dispatch_add(DISPATCH_SSO_FINISH, visitor, request);
}
