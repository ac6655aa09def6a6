/* Finds the command that a line means.
 *
 * A valid line in the words of commands.def, or in those of an earlier release, is taken as it
 * stands: "consume topic" reads a topic named "topic". Any other line is parsed once for each
 * phrase: every command, every alias, a noun alone (which lists) and a verb alone. The phrase that
 * accounts for the most words wins; among equals a valid reading, then the closest words.
 *
 * Nothing is run on a guess: a tie prints the choices, and a typo "did you mean". */
#include "parse.h"

#include "tools/shell/front_ends.h"

enum { RESOLVE_CHOICES_MAX = 8 };

static const struct alias {
    const char *words, *line;
    bool is_former;
} ALIASES[] = {
#define FORMER(words, command) { words, command, true },
#define ALIAS(words, line)     { words, line, false },
#include "commands.def"
};

static const struct {
    const char *name, *actions;
} SCRIPTS[] = {
#define SCRIPT(...) { __VA_ARGS__ },
#include "commands.def"
};

/* A reading of the line whose phrase was found. */
struct candidate {
    struct parse parse;
    bool is_verb_only; /* the noun was not typed */
    size_t order;      /* in the tables */
};

struct resolver {
    const struct scripts *scripts;
    size_t argc;
    char *const *argv;
    struct arena *arena;
    struct arena scratch;
    struct candidate *candidates;
    size_t n, cap;
};

static bool resolve_is_valid(const struct candidate *c)
{
    return c->parse.error == NULL ||
           (c->parse.is_incomplete && args_has(&c->parse.args, FLAG_HELP));
}

/* ---- phrases ----------------------------------------------------------------------------------*/

static struct phrase resolve_phrase(struct resolver *r, size_t i)
{
    if (i < n_commands) {
        const struct command *c = &commands[i];
        struct text words = arena_printf(r->arena, "%s %s", c->noun, c->verb);
        return (struct phrase){ .command = c, .words = text_trim(words), .implied = "" };
    }
    const struct alias *alias = &ALIASES[i - n_commands];
    struct text rest = text_of(alias->line), noun = text_cut(&rest, ' ');
    struct text after_verb = rest, verb = rest.len > 0 ? text_cut(&after_verb, ' ') : rest;
    for (const struct command *c = commands;; c++) {
        check(c < commands + n_commands);
        if (text_is(noun, c->noun) && (c->verb[0] == '\0' || text_is(verb, c->verb))) {
            rest = c->verb[0] == '\0' ? rest : after_verb;
            bool is_ordered = alias->words[0] == '^';
            return (struct phrase){ .command = c,
                                    .words = text_of(alias->words + is_ordered),
                                    .implied = rest.len > 0 ? rest.data : "",
                                    .is_ordered = is_ordered };
        }
    }
}

/* Returns the candidate, or NULL if the phrase is not in the line. */
static struct candidate *resolve_try(struct resolver *r, const struct phrase *phrase)
{
    struct parse parse;
    parse_line(&parse, phrase, r->argc, r->argv, &r->scratch);
    if (parse.is_match && parse.error != NULL) {
        struct phrase guessing = *phrase;
        struct parse again;
        guessing.guesses = true;
        parse_line(&again, &guessing, r->argc, r->argv, &r->scratch);
        parse = again.is_match ? again : parse;
    }
    if (!parse.is_match) {
        arena_reset(&r->scratch);
        return NULL;
    }
    arena_take(r->arena, &r->scratch);
    r->candidates = mem_grow(r->candidates, &r->cap, r->n + 1, sizeof *r->candidates);
    r->candidates[r->n] = (struct candidate){ .parse = parse, .order = r->n };
    return &r->candidates[r->n++];
}

/* Tries the commands and former names whose first word is in the line as it stands. */
static const struct candidate *resolve_literal(struct resolver *r)
{
    for (size_t i = 0; i < n_commands + countof(ALIASES); i++) {
        const struct alias *alias = i < n_commands ? NULL : &ALIASES[i - n_commands];
        struct text words = text_of(alias != NULL ? alias->words : commands[i].noun);
        struct text first = text_cut(&words, ' ');
        size_t at = 0;
        while (at < r->argc && !text_is(first, r->argv[at])) {
            at++;
        }
        if (at < r->argc && (alias == NULL || alias->is_former)) {
            const struct phrase phrase = resolve_phrase(r, i);
            struct candidate *c = resolve_try(r, &phrase);
            if (c != NULL && c->parse.is_literal && resolve_is_valid(c)) {
                c->parse.args.former = alias != NULL ? phrase.words : TEXT_NULL;
                return c;
            }
        }
    }
    r->n = 0;
    return NULL;
}

static void resolve_collect_candidates(struct resolver *r)
{
    for (size_t i = 0; i < n_commands + countof(ALIASES); i++) {
        const struct phrase phrase = resolve_phrase(r, i);
        resolve_try(r, &phrase);
    }
    for (const struct command *command = commands; command < commands + n_commands; command++) {
        struct candidate *c;
        if (strcmp(command->verb, "list") == 0 &&
            (c = resolve_try(
                 r, &(struct phrase){ command, text_of(command->noun), .implied = "" })) != NULL) {
            const struct args *args = &c->parse.args;
            bool has_own_flag = args_has(args, FLAG_JSON);
            for (size_t i = 0; i < args->n_flags; i++) {
                has_own_flag |= !flags[args->flags[i].key].is_global;
            }
            bool wants_help = args_has(args, FLAG_HELP) || (c->parse.is_literal && !has_own_flag);
            c->parse.args.noun = command->noun;
            r->n -= args->n_names > 0 || wants_help;
        }
        /* Without the noun, "status", "start" and "pause" are about the cluster or a node. */
        if (command->verb[0] != '\0' && strcmp(command->noun, "mirror") != 0 &&
            (c = resolve_try(
                 r, &(struct phrase){ command, text_of(command->verb), .implied = "" })) != NULL) {
            c->is_verb_only = true;
            c->parse.cost += c->parse.worst == WORD_EXACT; /* a synonym is as likely */
        }
    }
}

/* ---- choosing ---------------------------------------------------------------------------------*/

static bool resolve_is_guess(const struct candidate *c)
{
    return c->parse.worst >= WORD_NEAR;
}

/* Negative if `a` is the better reading; 0 for a tie. A verb typed as a word beats one typed as a
 * flag even if its line is invalid: "topic alter orders --delete" deletes no topic. */
static int resolve_rank(const struct candidate *a, const struct candidate *b)
{
    const int64_t keys[][2] = {
        { resolve_is_guess(a), resolve_is_guess(b) },
        { b->parse.n_words, a->parse.n_words },
        { a->parse.has_flag_word, b->parse.has_flag_word },
        { !resolve_is_valid(a), !resolve_is_valid(b) },
        { a->is_verb_only, b->is_verb_only },
        { a->parse.cost, b->parse.cost },
    };
    for (size_t i = 0; i < countof(keys); i++) {
        if (keys[i][0] != keys[i][1]) {
            return keys[i][0] < keys[i][1] ? -1 : 1;
        }
    }
    return 0;
}

static int resolve_compare(const void *a, const void *b)
{
    const struct candidate *first = a, *second = b;
    int rank = resolve_rank(first, second);
    return rank != 0 ? rank : (first->order > second->order) - (first->order < second->order);
}

/* The best reading; a typo wins over a doubtful reading of fewer words. NULL if there is none. */
static const struct candidate *resolve_best(struct resolver *r)
{
    if (r->n == 0) {
        return NULL;
    }
    qsort(r->candidates, r->n, sizeof *r->candidates, resolve_compare);
    const struct candidate *best = r->candidates, *guess = best;
    while (guess < r->candidates + r->n && !resolve_is_guess(guess)) {
        guess++;
    }
    bool is_doubtful = best->is_verb_only || !resolve_is_valid(best);
    bool has_better = guess < r->candidates + r->n && guess->parse.n_words > best->parse.n_words &&
                      (best->is_verb_only || !guess->parse.has_flag_word);
    return is_doubtful && has_better ? guess : best;
}

/* Appends a line for `best` and for each other command that ties with it; returns their number. */
static size_t resolve_put_choices(const struct resolver *r, const struct candidate *best,
                                  struct buf *out)
{
    size_t n = 0;
    for (const struct candidate *c = best; c < r->candidates + r->n && resolve_rank(best, c) == 0;
         c++) {
        const struct candidate *same = best;
        while (same->parse.args.command != c->parse.args.command) {
            same++;
        }
        if (same == c && n++ < RESOLVE_CHOICES_MAX) {
            buf_printf(out, "\n  ");
            args_put_line(&c->parse.args, out);
        }
    }
    buf_printf(out, "%s", n > RESOLVE_CHOICES_MAX ? "\n  …" : "");
    return n;
}

/* ---- lines without a command ------------------------------------------------------------------*/

/* The noun of commands.def that the word means, or NULL. */
static const char *resolve_noun(const char *typed)
{
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        if (c->verb[0] != '\0' && word_match(text_of(c->noun), text_of(typed)) <= WORD_SYNONYM) {
            return c->noun;
        }
    }
    return NULL;
}

static const char *resolve_hint(const struct resolver *r, const struct args *bare)
{
    const char *hint = NULL;
    for (size_t i = 0, n_words = 0; i < bare->n_names && n_words < 2 && hint == NULL; i++) {
        hint = word_hint(text_of(bare->names[i]));
        hint = hint != NULL ? hint : r->scripts->advice(text_of(bare->names[i]));
        n_words += !word_is_prefix(text_of(bare->names[i]));
    }
    return hint;
}

static void resolve_put_words(const struct args *bare, size_t n, struct buf *out)
{
    for (size_t i = 0; i < bare->n_names && i < n; i++) {
        buf_printf(out, "%s%s", i > 0 ? " " : "'", bare->names[i]);
    }
    buf_put_u8(out, '\'');
}

/* No phrase is in the line. Returns true if it asks for help or the version. */
static bool resolve_without_command(const struct resolver *r, const struct parse *bare,
                                    struct args *args, struct buf *why)
{
    size_t at = 0;
    while (at + 1 < args->n_names && word_is_prefix(text_of(args->names[at])) &&
           resolve_noun(args->names[at + 1]) != NULL) {
        at++;
    }
    size_t n = args->n_names - at;
    const char *hint = resolve_hint(r, args);
    args->noun = n > 0 ? resolve_noun(args->names[at]) : NULL;
    if (n == 0 || (args->noun != NULL && (n == 1 || strcmp(args->names[at + 1], "help") == 0))) {
        buf_printf(why, "%s", bare->error != NULL ? bare->error : "");
        return bare->error == NULL;
    }
    buf_printf(why, "unknown command ");
    resolve_put_words(args, at + 2, why);
    if (hint != NULL) {
        buf_printf(why, ": %s", hint);
    } else if (args->noun != NULL) {
        const char *separator = "; these exist:";
        for (const struct command *c = commands; c < commands + n_commands; c++) {
            if (strcmp(c->noun, args->noun) == 0) {
                buf_printf(why, "%s\n  ", separator);
                command_put_usage(c, why);
                separator = "";
            }
        }
    } else {
        buf_printf(why, "\nchronikctl --help lists all commands");
    }
    return false;
}

/* ---- the result -------------------------------------------------------------------------------*/

/* Returns true if `best` can be run; otherwise explains why not. */
static bool resolve_accept(struct resolver *r, const struct candidate *best,
                           const struct args *bare, struct args *args, struct buf *why)
{
    struct buf choices = { 0 };
    size_t n = resolve_put_choices(r, best, &choices);
    bool is_certain = n == 1 && !resolve_is_guess(best);
    bool is_valid = best->parse.error == NULL || args_has(&best->parse.args, FLAG_HELP);
    *args = best->parse.args;
    if (!is_valid && best->parse.has_advice && !resolve_is_guess(best)) {
        buf_printf(why, "%s", best->parse.error);
    } else if (!is_certain) {
        args->command = NULL;
        buf_printf(why, resolve_is_guess(best) ? "unknown command " : "ambiguous command ");
        resolve_put_words(bare, best->parse.n_words, why);
        buf_printf(why, n == 1 ? "; did you mean this?" : "; did you mean one of these?");
        buf_put(why, choices.data, choices.len);
    } else if (!is_valid && best->parse.has_guess) {
        buf_printf(why, "%s; did you mean this?", best->parse.error);
        buf_put(why, choices.data, choices.len);
    } else if (!is_valid) {
        buf_printf(why, "%s\nusage: ", best->parse.error);
        command_put_usage(args->command, why);
        for (const uint8_t *flag = args->command->flags; *flag != FLAG_NONE; flag++) {
            buf_printf(why, "%s --%s", flag == args->command->flags ? "\nflags:" : "",
                       flags[*flag].name);
        }
        buf_printf(why, "\nmore: chronikctl help ");
        command_put_name(args->command, why);
    }
    buf_release(&choices);
    return is_certain && is_valid;
}

/* ---- Kafka's scripts --------------------------------------------------------------------------*/

/* Returns true if the line has an action of the script that deletes and replaces nothing. */
static bool resolve_is_harmless(const struct resolver *r, const char *actions)
{
    bool is = actions[0] == '\0';
    for (struct text rest = text_of(actions); rest.len > 0 && !is;) {
        struct text action = text_cut(&rest, ' ');
        for (size_t i = 1; i < r->argc; i++) {
            is = is || text_is(action, r->argv[i]);
        }
    }
    return is;
}

/* A line that begins with the name of one of Kafka's scripts, and has only options of that script,
 * is meant for it. The scripts delete without asking, so other lines than harmless ones are only
 * suggested. Returns the name of the script to run, or NULL. */
static const char *resolve_script(const struct resolver *r, struct buf *why)
{
    const char *tool;
    size_t at = 0;
    bool has_option = false, has_brokers = false;
    while ((tool = r->scripts->name(at)) != NULL && strcmp(tool, r->argv[0]) != 0) {
        at++;
    }
    for (size_t i = 1; tool != NULL && i < r->argc; i++) {
        has_option = has_option || text_starts_with(text_of(r->argv[i]), "--");
        has_brokers = has_brokers || text_starts_with(text_of(r->argv[i]), "--bootstrap-");
        tool = r->scripts->takes(at, r->argv[i]) ? tool : NULL;
    }
    for (size_t i = 0; tool != NULL && i < countof(SCRIPTS); i++) {
        if (strcmp(SCRIPTS[i].name, tool) == 0 && resolve_is_harmless(r, SCRIPTS[i].actions)) {
            return tool;
        }
    }
    if (tool != NULL && has_option) {
        buf_printf(why, "\nKafka's script is built in:\n  chronikctl kafka-%s.sh%s", tool,
                   has_brokers ? "" : " --bootstrap-server HOST:PORT");
        for (size_t i = 1; i < r->argc; i++) {
            buf_put_u8(why, ' ');
            size_t n_dashes = strspn(r->argv[i], "-"); /* these need no quotes */
            buf_put(why, r->argv[i], n_dashes);
            text_put_shell(text_of(r->argv[i] + n_dashes), why);
        }
    }
    return NULL;
}

bool args_parse(struct args *args, const struct scripts *scripts, size_t argc, char *const *argv,
                struct arena *arena, struct buf *why)
{
    struct resolver r = { .scripts = scripts, .argc = argc, .argv = argv, .arena = arena };
    bool ok = true;
    arena_init(&r.scratch, 0);
    const struct candidate *best = resolve_literal(&r);
    if (best != NULL) {
        *args = best->parse.args;
    } else {
        struct parse bare;
        parse_line(&bare, &(struct phrase){ .implied = "" }, argc, argv, arena);
        resolve_collect_candidates(&r);
        best = resolve_best(&r);
        *args = bare.args;
        /* A hint says more than a guess, and a known noun more than a guess from one word. */
        bool is_weak = best != NULL && args->n_names > 0 &&
                       (resolve_is_guess(best) || best->is_verb_only) &&
                       (resolve_hint(&r, args) != NULL ||
                        (best->parse.n_words == 1 && resolve_noun(args->names[0]) != NULL));
        ok = best != NULL && !is_weak ? resolve_accept(&r, best, &bare.args, args, why)
                                      : resolve_without_command(&r, &bare, args, why);
    }
    if (!ok && (argc > 1 || best == NULL)) {
        args->script = resolve_script(&r, why);
    }
    arena_release(&r.scratch);
    free(r.candidates);
    return ok;
}
