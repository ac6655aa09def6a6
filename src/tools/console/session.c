/* A session runs commands as if they had been typed, on a client of its own that stays connected.
 * Only commands of the table below are run: none of them reads a file or a terminal, and all end by
 * themselves. */
#include "console.h"

struct session {
    struct ctl ctl;
    struct platform platform;
    struct buf said;
};

static const char *const SESSION_COMMANDS[][2] = {
    { "acl", "allow" },
    { "acl", "delete" },
    { "acl", "deny" },
    { "acl", "list" },
    { "balance", "" },
    { "client", "list" },
    { "cluster", "features" },
    { "cluster", "id" },
    { "cluster", "quorum" },
    { "config", "alter" },
    { "config", "explain" },
    { "config", "list" },
    { "cordon", "" },
    { "drain", "" },
    { "group", "alter" },
    { "group", "delete" },
    { "group", "describe" },
    { "group", "forget" },
    { "group", "list" },
    { "group", "members" },
    { "group", "seek" },
    { "node", "delete" },
    { "node", "list" },
    { "partition", "elect" },
    { "partition", "list" },
    { "partition", "move" },
    { "queue", "dead-letters" },
    { "queue", "describe" },
    { "queue", "list" },
    { "queue", "move" },
    { "queue", "replay" },
    { "quota", "alter" },
    { "quota", "delete" },
    { "quota", "list" },
    { "status", "" },
    { "topic", "alter" },
    { "topic", "create" },
    { "topic", "delete" },
    { "topic", "describe" },
    { "topic", "grow" },
    { "topic", "list" },
    { "topic", "traffic" },
    { "topic", "trim" },
    { "transaction", "abort" },
    { "transaction", "describe" },
    { "transaction", "list" },
    { "uncordon", "" },
    { "upgrade", "" },
    { "user", "alter" },
    { "user", "create" },
    { "user", "delete" },
    { "user", "list" },
};

/* ---- what may be asked ------------------------------------------------------------------------*/

static bool session_takes_command(const struct command *command)
{
    for (size_t i = 0; i < countof(SESSION_COMMANDS); i++) {
        if (strcmp(SESSION_COMMANDS[i][0], command->noun) == 0 &&
            strcmp(SESSION_COMMANDS[i][1], command->verb) == 0) {
            return true;
        }
    }
    return false;
}

/* The value of --to may name a file, too. */
static bool session_takes_value(const struct args_flag *given)
{
    const char *value = given->value;
    return given->key != FLAG_TO || strcmp(value, "earliest") == 0 ||
           strcmp(value, "latest") == 0 || strcmp(value, "start") == 0 ||
           strcmp(value, "end") == 0 ||
           (value[0] != '\0' && strchr("@+-0123456789", value[0]) != NULL);
}

static bool session_may(const struct args *args, struct buf *why)
{
    for (size_t i = 0; i < args->n_flags; i++) {
        const struct flag *flag = &flags[args->flags[i].key];
        /* Flags that read a file, wait for ever, or lead to another cluster are refused. */
        bool is_file = flag->argument != NULL && strcmp(flag->argument, "FILE") == 0;
        bool is_endless = flag == &flags[FLAG_WAIT] || flag == &flags[FLAG_WATCH];
        bool is_global = flag->is_global && flag != &flags[FLAG_JSON];
        if (is_file || is_endless || is_global || !session_takes_value(&args->flags[i])) {
            buf_printf(why, "--%s is for terminals only", flag->name);
            return false;
        }
    }
    if (args->command == NULL) {
        buf_printf(why, "the command is incomplete");
        return false;
    }
    bool may = session_takes_command(args->command);
    if (!may) {
        buf_printf(why, "chronikctl %s %s is for terminals only", args->command->noun,
                   args->command->verb);
    }
    return may;
}

/* ---- answers ----------------------------------------------------------------------------------*/

/* Words of the query, which ends with a zero byte. */
static char **session_split(struct ctl *ctl, struct bytes query, size_t *ret_n)
{
    size_t n = 0;
    char *at = arena_dup(&ctl->arena, query.data, query.len), *end = at + query.len;
    for (size_t i = 0; i < query.len; i++) {
        n += at[i] == '\0';
    }
    char **words = arena_zalloc_array(&ctl->arena, n + 1, sizeof *words);
    for (size_t i = 0; i < n; i++) {
        words[i] = at;
        at = (char *)memchr(at, '\0', (size_t)(end - at)) + 1;
    }
    *ret_n = n;
    return words;
}

static void session_run_command(struct session *session, size_t n_words, char *const *words)
{
    struct ctl *ctl = &session->ctl;
    struct buf why = { 0 };
    if (args_parse(&ctl->args, n_words, words, &ctl->arena, &why) &&
        session_may(&ctl->args, &why)) {
        output_init(&ctl->output, ctl->args.command->columns, true, &ctl->arena, &ctl->out);
        ctl->args.command->run(ctl);
        output_release(&ctl->output);
        ctl->output = (struct output){ .n_cells = 0 };
    } else {
        ctl_fail(ctl, CTL_USAGE, "%.*s", (int)why.len, (char *)why.data);
    }
    buf_release(&why);
}

void session_answer(struct session *session, struct bytes query, struct buf *ret_answer)
{
    struct ctl *ctl = &session->ctl;
    const struct args of_console = ctl->args;
    size_t n_words;
    char **words = session_split(ctl, query, &n_words);
    const struct query *own = query_find(n_words > 0 ? words[0] : "");
    ctl->code = CTL_OK;
    ctl->reported_unreachable = false;
    buf_clear(&session->said);
    if (own != NULL) {
        own->run(ctl, n_words - 1, words + 1);
    } else {
        session_run_command(session, n_words, words);
    }
    struct text said = text_part((char *)session->said.data, session->said.len);
    buf_printf(&ctl->out, "{\"end\":true,\"code\":%d,\"reads_only\":%s,\"said\":", ctl->code,
               ctl->is_read_only ? "true" : "false");
    text_put_json(text_trim(said), &ctl->out);
    buf_put(&ctl->out, "}\n", 2);
    *ret_answer = ctl->out;
    ctl->out = (struct buf){ 0 };
    ctl->args = of_console; /* a command's arguments are in the arena */
    arena_release(&ctl->arena);
    arena_release(&ctl->responses);
}

/* ---- life -------------------------------------------------------------------------------------*/

struct session *session_new(const struct ctl *ctl, bool reads_only)
{
    struct session *session = mem_zalloc(sizeof *session);
    session->platform = *ctl->platform;
    session->platform.has_terminal = session->platform.is_screen = false;
    session->ctl.args = ctl->args;
    session->ctl.errors = &session->said;
    ctl_init(&session->ctl, &session->platform);
    if (!ctl_open(&session->ctl)) {
        session_free(session);
        return NULL;
    }
    session->ctl.is_read_only = session->ctl.is_read_only || reads_only;
    return session;
}

void session_free(struct session *session)
{
    if (session != NULL) {
        ctl_release(&session->ctl);
        buf_release(&session->said);
        free(session);
    }
}
