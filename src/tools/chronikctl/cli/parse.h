/* One attempt to read a command line as a certain command. What a flag means, and whether it takes
 * a value, depends on the command, so resolve.c makes an attempt for each phrase and compares the
 * results. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CLI_PARSE_H
#define CHRONIK_TOOLS_CHRONIKCTL_CLI_PARSE_H

#include "args.h"
#include "words.h"

enum { PHRASE_WORDS = 4 };

/* Words that name a command. */
struct phrase {
    const struct command *command; /* NULL: the phrase is empty, and only global flags are taken */
    struct text words;             /* separated by spaces; at most PHRASE_WORDS */
    const char *implied;           /* flags and names that the phrase stands for */
    bool is_ordered;               /* the words have to come in this order */
    bool guesses;                  /* an unknown flag is read as the nearest one, which is slow */
};

struct parse {
    struct phrase phrase;
    struct args args;
    bool is_match;         /* every word of the phrase was found */
    bool is_literal;       /* … as it stands in the table, and in that order */
    bool has_flag_word;    /* … one of them as a flag, like --list */
    unsigned n_words;      /* how many words name the command, prefixes included */
    unsigned cost;         /* sum over their enum word_match */
    enum word_match worst; /* of those */
    const char *error;     /* the first fault of flags or names; NULL if the line is valid */
    bool is_incomplete;    /* the error is a missing name */
    bool has_guess;        /* the error is a misspelt flag, and `args` has the nearest one */
    bool has_advice;       /* the error is a row's advice for something without an equivalent */

    /* Private to parse.c. */
    struct arena *arena;
    size_t flags_cap, names_cap;
    struct text words[PHRASE_WORDS]; /* of the phrase; null once found */
    unsigned n_missing;
    enum flag_key entity; /* the flag that the last --entity-type is named after */
};

/* Everything in the result lives in the arena, or is part of `argv`. */
void parse_line(struct parse *parse, const struct phrase *phrase, size_t argc, char *const *argv,
                struct arena *arena);

/* ---- between parse.c and parse_flags.c --------------------------------------------------------*/

/* Matches a typed word against the missing words of the phrase, at most as loosely as `limit`.
 * Returns false, and changes nothing, if it does not fit. */
bool parse_keyword(struct parse *parse, struct text typed, enum word_match limit);

void parse_add_name(struct parse *parse, const char *name);
void parse_add_flag(struct parse *parse, enum flag_key key, const char *value);
void parse_fail(struct parse *parse, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Adds the flags and names of a line of aliases.def, with `value` in place of "$". */
void parse_expand(struct parse *parse, const char *line, struct text value);

/* Parses the flag `arg`; `next` is the following argument, or NULL. Returns true if `next` was
 * taken as the value. */
bool parse_flag(struct parse *parse, const char *arg, const char *next);

#endif
