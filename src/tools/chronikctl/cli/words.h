/* The vocabulary of aliases.def, and how closely a typed word matches a word of the table. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_CLI_WORDS_H
#define CHRONIK_TOOLS_CHRONIKCTL_CLI_WORDS_H

#include <chronik/base/text.h>

/* From the best match to none. */
enum word_match {
    WORD_EXACT,
    WORD_SYNONYM,  /* also a plural, or another case */
    WORD_FALLBACK, /* a word for a related verb: "show" for "list" */
    WORD_NEAR,     /* a typo or an abbreviation: suggested, never run */
    WORD_NEAR_SYNONYM,
    WORD_NONE,
};

/* word_match() returns neither kind of WORD_NEAR, which word_match_loosely() looks for. */
enum word_match word_match(struct text word, struct text typed);
enum word_match word_match_loosely(struct text word, struct text typed);

/* Returns true if `typed` looks like a typo or an abbreviation of `word`. */
bool word_is_near(struct text word, struct text typed);

/* Returns true if the word is skipped in front of a command, as "cluster" is. */
bool word_is_prefix(struct text typed);

/* Returns true if the word names a part of a resource, as "config" and "partitions" do. */
bool word_is_part(struct text typed);

/* Advice for a word or flag that has no equivalent, or NULL. */
const char *word_hint(struct text typed);

/* Equality without regard to case. */
bool word_equal(struct text a, struct text b);

#endif
