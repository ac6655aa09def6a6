/* Compares typed words with those of the table: synonyms, plurals and typos. */
#include "words.h"

#include <strings.h>

enum { WORD_MAX = 40 }; /* letters; a longer word is no typo of a command or flag */

static const struct synonyms {
    const char *word, *others, *fallback;
} WORD_SYNONYMS[] = {
#define SYNONYMS(...) { __VA_ARGS__ },
#include "commands.def"
};

static const char WORD_PREFIXES[] =
#define PREFIXES(words) words
#include "commands.def"
    ;

static const char WORD_PARTS[] =
#define PARTS(words) words
#include "commands.def"
    ;

static const struct {
    const char *words, *advice;
} WORD_HINTS[] = {
#define HINT(...) { __VA_ARGS__ },
#include "commands.def"
};

bool word_equal(struct text a, struct text b)
{
    return a.len == b.len && (a.len == 0 || strncasecmp(a.data, b.data, a.len) == 0);
}

/* Returns true for the word itself and for its plural. */
static bool word_is_form(struct text word, struct text typed)
{
    if (typed.len <= word.len || word.len < 2) {
        return word_equal(word, typed);
    }
    bool ends_in_y = word.data[word.len - 1] == 'y';
    size_t stem = word.len - ends_in_y;
    return strncasecmp(word.data, typed.data, stem) == 0 &&
           word_equal(text_of(ends_in_y ? "ies" : "s"),
                      text_part(typed.data + stem, typed.len - stem));
}

bool word_is_near(struct text word, struct text typed)
{
    if (word.len < 3 || typed.len < 3 || word.len > WORD_MAX || typed.len > WORD_MAX) {
        return false;
    }
    bool is_abbreviation =
        typed.len < word.len && strncasecmp(word.data, typed.data, typed.len) == 0;
    bool is_plural = typed.len > 4 && typed.data[typed.len - 1] == 's';
    unsigned allowed = word.len < 7 ? 1 : 2;
    if (is_abbreviation || typed.len > word.len + allowed + 1 || word.len > typed.len + allowed) {
        return is_abbreviation;
    }
    return text_distance(word, typed, true) <= allowed ||
           (is_plural &&
            text_distance(word, text_part(typed.data, typed.len - 1), true) <= allowed);
}

/* Returns true if `matches` holds for a word of the space-separated list. */
static bool word_is_among(const char *list, struct text typed,
                          bool (*matches)(struct text word, struct text typed))
{
    for (struct text rest = text_of(list); rest.len > 0;) {
        if (matches(text_cut(&rest, ' '), typed)) {
            return true;
        }
    }
    return false;
}

static const struct synonyms *word_synonyms(struct text word)
{
    static const struct synonyms NONE = { "", "", "" };
    for (size_t i = 0; word.len > 0 && i < countof(WORD_SYNONYMS); i++) {
        if (word.data[0] == WORD_SYNONYMS[i].word[0] && text_is(word, WORD_SYNONYMS[i].word)) {
            return &WORD_SYNONYMS[i];
        }
    }
    return &NONE;
}

enum word_match word_match(struct text word, struct text typed)
{
    const struct synonyms *own = word_synonyms(word);
    const struct synonyms *related = word_synonyms(text_of(own->fallback));
    if (text_equal(word, typed)) {
        return WORD_EXACT;
    }
    if (word_is_form(word, typed) || word_is_among(own->others, typed, word_is_form)) {
        return WORD_SYNONYM;
    }
    if (word_is_among(related->word, typed, word_is_form) ||
        word_is_among(related->others, typed, word_is_form)) {
        return WORD_FALLBACK;
    }
    return WORD_NONE;
}

enum word_match word_match_loosely(struct text word, struct text typed)
{
    enum word_match match = word_match(word, typed);
    return match != WORD_NONE                                                ? match
           : word_is_near(word, typed)                                       ? WORD_NEAR
           : word_is_among(word_synonyms(word)->others, typed, word_is_near) ? WORD_NEAR_SYNONYM
                                                                             : WORD_NONE;
}

bool word_is_prefix(struct text typed)
{
    return word_is_among(WORD_PREFIXES, typed, word_equal);
}

bool word_is_part(struct text typed)
{
    return word_is_among(WORD_PARTS, typed, word_is_form);
}

const char *word_hint(struct text typed)
{
    for (size_t i = 0; i < countof(WORD_HINTS); i++) {
        if (word_is_among(WORD_HINTS[i].words, typed, word_is_form)) {
            return WORD_HINTS[i].advice;
        }
    }
    return NULL;
}
