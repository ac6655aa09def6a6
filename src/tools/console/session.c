/* A session answers the page's queries on a connection of its own: the console's queries itself,
 * and commands through the interpreter. */
#include "console.h"

#include "tools/admin/requests.h"
#include "tools/admin/topics.h"

#include <chronik/base/json.h>
#include <errno.h>

enum {
    SESSION_REFUSAL_MS = 1000, /* delays the response to a wrong password */
    SESSION_FRESH_MS = 60000,
    SESSION_WORDS_MAX = 2000, /* of a query; read.c has its own limit */
};

struct session {
    const struct interpreter *interpreter;
    struct shell *shell;
    struct buf said;
    uint64_t stale_ns;
};

/* ---- answers ----------------------------------------------------------------------------------*/

/* Words of the query, which ends with a zero byte. */
static char **session_split(struct shell *shell, struct bytes query, size_t *ret_n)
{
    size_t n = 0;
    char *at = arena_dup(&shell->admin->arena, query.data, query.len), *end = at + query.len;
    for (size_t i = 0; i < query.len; i++) {
        n += at[i] == '\0';
    }
    char **words = arena_zalloc_array(&shell->admin->arena, n + 1, sizeof *words);
    for (size_t i = 0; i < n; i++) {
        words[i] = at;
        at = (char *)memchr(at, '\0', (size_t)(end - at)) + 1;
    }
    *ret_n = n;
    return words;
}

/* Returns true if the query is within the limits, which bound the output of a command that combines
 * its words. Records and schemas may be longer than names. */
static bool session_words_fit(size_t n_words, char *const *words)
{
    for (size_t i = 0; i < n_words; i++) {
        bool is_content =
            (i > 1 && strcmp(words[0], "send") == 0) || (i == 1 && strcmp(words[0], "upload") == 0);
        if (!is_content && strlen(words[i]) > INT16_MAX) {
            return false;
        }
    }
    return n_words <= SESSION_WORDS_MAX || strcmp(words[0], "read") == 0;
}

void session_answer(struct session *session, struct bytes query, struct buf *ret_answer)
{
    struct shell *shell = session->shell;
    size_t n_words;
    admin_sleep(shell->admin, 0); /* notices the connections that brokers have closed meanwhile */
    shell_reset(shell);
    shell->is_quiet = false;
    buf_clear(&session->said);
    char **words = session_split(shell, query, &n_words);
    const struct query *own = query_find(n_words > 0 ? words[0] : "");
    if (!session_words_fit(n_words, words)) {
        shell_fail(shell, CTL_USAGE, "a query can have at most %d words of %d bytes each",
                   SESSION_WORDS_MAX, INT16_MAX);
    } else if (own != NULL) {
        own->run(shell, n_words - 1, words + 1);
    } else {
        session->interpreter->run(shell, n_words, words);
    }
    if (shell->is_visitor && shell->code == CTL_DENIED && !session_is_refused(session)) {
        /* If the registry has refused the credentials, a broker confirms that. */
        admin_try(shell->admin, admin_begin_brokers(shell->admin));
    }
    struct text said = text_part((char *)session->said.data, session->said.len);
    struct json_writer w = { .out = &shell->out };
    json_begin_object(&w, NULL);
    json_put_bool(&w, "end", true);
    json_put_int(&w, "code", shell->code);
    json_put_bool(&w, "reads_only", shell->admin->is_read_only);
    json_put_text(&w, "said", text_trim(said));
    if (shell->is_unsupported) {
        json_put_bool(&w, "unsupported", true);
    }
    json_end_object(&w);
    json_end_line(&w);
    *ret_answer = shell->out;
    shell->out = (struct buf){ 0 };
    buf_release(&session->said);
    arena_release(&shell->admin->arena);
    arena_release(&shell->admin->responses);
}

/* ---- logins -----------------------------------------------------------------------------------*/

bool session_is_stale(const struct session *session)
{
    return session->shell->is_visitor &&
           loop_clock_ns(session->shell->admin->loop) >= session->stale_ns;
}

bool session_is_refused(const struct session *session)
{
    const struct shell *shell = session->shell;
    const struct client_node *node;
    for (size_t i = 0; (node = client_node_at(shell->admin->client, i)) != NULL; i++) {
        if (node->error == -EACCES || node->error == -ENOKEY || node->error == -EOPNOTSUPP) {
            return shell->is_visitor && shell->has_login;
        }
    }
    return false;
}

enum session_login session_log_in(struct session *session, struct buf *cause)
{
    struct shell *shell = session->shell;
    if (!shell->has_login || topics_read_brokers(shell->admin) != NULL) {
        return SESSION_ACCEPTED;
    }
    buf_put(cause, session->said.data, session->said.len);
    admin_sleep(shell->admin, SESSION_REFUSAL_MS);
    return session_is_refused(session) ? SESSION_REFUSED : SESSION_UNREACHABLE;
}

/* ---- life -------------------------------------------------------------------------------------*/

struct session *session_new(struct shell *parent, const struct console_options *options)
{
    struct session *session = mem_zalloc(sizeof *session);
    session->interpreter = options->interpreter;
    session->shell = options->interpreter->open(parent, &session->said);
    if (session->shell == NULL) {
        buf_release(&session->said);
        free(session);
        return NULL;
    }
    session->shell->admin->is_read_only |= options->is_read_only;
    return session;
}

struct session *session_new_for(struct shell *parent, const struct console_options *options,
                                const struct public_profile *profile,
                                const struct identity *identity)
{
    struct session *session = mem_zalloc(sizeof *session);
    session->interpreter = options->interpreter;
    struct shell *shell = session->shell =
        options->interpreter->open_for_visitor(parent, &session->said);
    if (options->sends_origin) {
        shell->login.origin = arena_dup(&shell->line, &identity->address, sizeof identity->address);
    }
    if (!identity_connect(identity, profile, shell)) {
        session_free(session);
        return NULL;
    }
    shell->admin->is_read_only |= options->is_read_only;
    session->stale_ns =
        loop_clock_ns(shell->admin->loop) + ms_to_ns(min_i64(SESSION_FRESH_MS, options->idle_ms));
    return session;
}

void session_free(struct session *session)
{
    if (session != NULL) {
        if (session->shell->is_visitor) {
            identity_disconnect(session->shell);
        }
        session->interpreter->close(session->shell);
        buf_release(&session->said);
        free(session);
    }
}
