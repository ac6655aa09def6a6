/* A pattern is compiled to a program, whose threads all advance over the text together (Thompson,
 * 1968). Jumps are relative, so a piece of the program can be moved and copied as it is. */
#include <chronik/base/hex.h>
#include <chronik/base/pattern.h>

enum {
    PATTERN_SOURCE_MAX = 8192, /* bytes */
    PATTERN_STEPS_MAX = 4096,
    PATTERN_DEPTH_MAX = 100, /* of parentheses */
    PATTERN_REPEAT_MAX = 1000,
    RUNE_MAX = 0x10ffff,
    RUNE_NONE = -1, /* before and behind the text */
};

enum step_kind {
    STEP_RUNE,  /* consumes the character `a` or `b` */
    STEP_CLASS, /* consumes a character of class `a` */
    STEP_SPLIT, /* goes on at the distances `a` and `b` */
    STEP_JUMP,  /* at the distance `a` */
    STEP_CHECK, /* at the next step, if the position has one of the properties `a` */
    STEP_ACCEPT,
};

enum {
    AT_BEGIN = 1,
    AT_END = 2,
    AT_LINE_BEGIN = 4,
    AT_LINE_END = 8,
    AT_WORD_EDGE = 16,
    AT_NO_EDGE = 32
};
enum { FLAG_FOLD = 1, FLAG_LINES = 2, FLAG_DOT_ALL = 4, FLAG_UNGREEDY = 8 }; /* as in "imsU" */

struct step {
    enum step_kind kind;
    int32_t a, b;
};

struct rune_class {
    uint64_t ascii[2];
    size_t first, end; /* of its ranges beyond ASCII */
    bool is_negated;
};

struct rune_range {
    int32_t low, high;
};

struct pattern {
    struct step *steps;
    struct rune_class *classes;
    struct rune_range *ranges;
    size_t n, n_classes, n_ranges, cap, classes_cap, ranges_cap;
};

struct parser {
    struct pattern *to;
    struct text rest;
    unsigned depth, flags;
    size_t n_emitted; /* steps, including those that x{0} has dropped again */
    const char *fault;
};

static void parse_alternatives(struct parser *p);

static bool rune_is_letter(int32_t rune)
{
    return (rune | 0x20) >= 'a' && (rune | 0x20) <= 'z';
}

static bool rune_is_word(int32_t rune)
{
    return rune_is_letter(rune) || (rune >= '0' && rune <= '9') || rune == '_';
}

/* ---- reading the source -----------------------------------------------------------------------*/

static void parse_fail(struct parser *p, const char *fault)
{
    p->fault = p->fault != NULL ? p->fault : fault;
    p->rest.len = 0;
}

static bool parse_skip(struct parser *p, const char *prefix)
{
    bool is_there = p->rest.len > 0 && text_starts_with(p->rest, prefix);
    if (is_there) {
        p->rest = text_part(p->rest.data + strlen(prefix), p->rest.len - strlen(prefix));
    }
    return is_there;
}

static int32_t parse_rune(struct parser *p)
{
    if (p->rest.len == 0) {
        parse_fail(p, "it ends too early");
        return 0;
    }
    return text_take_rune(&p->rest);
}

/* Takes the text up to `end`, and that. Returns null and takes nothing if there is no `end`. */
static struct text parse_until(struct parser *p, const char *end)
{
    const char *at = p->rest.len > 0 ? memmem(p->rest.data, p->rest.len, end, strlen(end)) : NULL;
    struct text taken =
        at != NULL ? text_part(p->rest.data, (size_t)(at - p->rest.data)) : TEXT_NULL;
    if (at != NULL) {
        p->rest = text_part(at + strlen(end), p->rest.len - taken.len - strlen(end));
    }
    return taken;
}

/* Takes at most `max` digits, and adds them to `value`. Returns how many there were. */
static unsigned parse_digits(struct parser *p, int32_t base, unsigned max, int32_t *value)
{
    unsigned n = 0;
    for (; n < max && p->rest.len > 0; n++) {
        int32_t digit = hex_digit(*p->rest.data);
        if (digit < 0 || digit >= base) {
            break;
        }
        *value = (int32_t)min_i64((int64_t)*value * base + digit, RUNE_MAX + 1);
        text_take_rune(&p->rest);
    }
    return n;
}

/* The character that an escape stands for, behind its backslash. */
static int32_t parse_escaped_rune(struct parser *p)
{
    static const char ESCAPES[] = "afnrtv", CONTROLS[] = "\a\f\n\r\t\v";
    int32_t c = parse_rune(p), value = 0;
    const char *letter = rune_is_letter(c) ? strchr(ESCAPES, c) : NULL;
    if (letter != NULL) {
        return CONTROLS[letter - ESCAPES];
    }
    if (c >= '0' && c <= '7') { /* a single digit other than 0 would be a back-reference */
        value = c - '0';
        if (parse_digits(p, 8, 2, &value) > 0 || c == '0') {
            return value;
        }
    } else if (c == 'x') {
        if (parse_skip(p, "{") ? parse_digits(p, 16, PATTERN_SOURCE_MAX, &value) > 0 &&
                                     parse_skip(p, "}") && value <= RUNE_MAX
                               : parse_digits(p, 16, 2, &value) == 2) {
            return value;
        }
    } else if (c == '_' || !rune_is_word(c)) {
        return c;
    }
    parse_fail(p, "invalid escape sequence");
    return 0;
}

/* ---- the program ------------------------------------------------------------------------------*/

static void parse_emit(struct parser *p, enum step_kind kind, int64_t a, int64_t b)
{
    struct pattern *to = p->to;
    if (to->n == PATTERN_STEPS_MAX || p->n_emitted++ > (size_t)8 * PATTERN_STEPS_MAX) {
        parse_fail(p, "it is too large");
        return;
    }
    to->steps = mem_grow(to->steps, &to->cap, to->n + 1, sizeof *to->steps);
    to->steps[to->n++] = (struct step){ kind, (int32_t)a, (int32_t)b };
}

static void parse_emit_rune(struct parser *p, int32_t rune)
{
    bool folds = (p->flags & FLAG_FOLD) != 0 && rune_is_letter(rune);
    parse_emit(p, STEP_RUNE, rune, folds ? rune ^ 0x20 : rune);
}

/* ---- classes ----------------------------------------------------------------------------------*/

/* Each name with pairs of characters, which are the ends of ranges. */
struct named_class {
    const char *name, *ranges;
};

static const struct named_class POSIX_CLASSES[] = {
    { "alnum", "09AZaz" },
    { "alpha", "AZaz" },
    { "ascii", "\x01\x7f" },
    { "blank", "\t\t  " },
    { "cntrl", "\x01\x1f\x7f\x7f" },
    { "digit", "09" },
    { "graph", "!~" },
    { "lower", "az" },
    { "print", " ~" },
    { "punct", "!/:@[`{~" },
    { "space", "\t\r  " },
    { "upper", "AZ" },
    { "word", "09AZaz__" },
    { "xdigit", "09AFaf" },
    { NULL, NULL },
};

static const struct named_class PERL_CLASSES[] = {
    { "d", "09" },
    { "s", "\t\n\f\r  " },
    { "w", "09AZaz__" },
    { NULL, NULL },
};

static const struct named_class UNICODE_CLASSES[] = {
    { "L", "AZaz" },
    { "Lu", "AZ" },
    { "Ll", "az" },
    { "Latin", "AZaz" },
    { "N", "09" },
    { "Nd", "09" },
    { "Z", "  " },
    { "Zs", "  " },
    { "Pc", "__" },
    { "Pd", "--" },
    { "Ps", "(([[{{" },
    { "Pe", "))]]}}" },
    { "Sc", "$$" },
    { "Sk", "^^``" },
    { "Sm", "++<>||~~" },
    { "S", "$$++<>^^``||~~" },
    { "P", "!#%*,/:;?@[]__{{}}" },
    { "Po", "!#%'**,,./:;?@\\\\" },
    { "Common", "\x01@[`{\x7f" },
    { "C", "\x01\x1f\x7f\x7f" },
    { "Cc", "\x01\x1f\x7f\x7f" },
    { NULL, NULL },
};

static const char *class_find(const struct named_class *table, struct text name)
{
    while (table->name != NULL && !text_is(name, table->name)) {
        table++;
    }
    return table->ranges;
}

static void class_add(struct parser *p, struct rune_class *class, int32_t low, int32_t high)
{
    struct pattern *to = p->to;
    for (int32_t c = low; c <= high && c < 0x80; c++) {
        int32_t other = (p->flags & FLAG_FOLD) != 0 && rune_is_letter(c) ? c ^ 0x20 : c;
        class->ascii[c / 64] |= UINT64_C(1) << c % 64 | UINT64_C(1) << other % 64;
    }
    if (high >= 0x80) {
        to->ranges = mem_grow(to->ranges, &to->ranges_cap, to->n_ranges + 1, sizeof *to->ranges);
        to->ranges[to->n_ranges++] = (struct rune_range){ low, high };
    }
}

static void class_add_named(struct parser *p, struct rune_class *class, const char *ranges,
                            bool is_negated)
{
    struct rune_class named = { 0 };
    if (ranges == NULL) {
        parse_fail(p, "unknown character class");
        return;
    }
    for (; *ranges != '\0'; ranges += 2) { /* a string cannot hold the 0 that goes with 1 */
        class_add(p, &named, ranges[0] > 1 ? ranges[0] : 0, ranges[1]);
    }
    for (int i = 0; i < 2; i++) {
        class->ascii[i] |= is_negated ? ~named.ascii[i] : named.ascii[i];
    }
    if (is_negated) {
        class_add(p, class, 0x80, RUNE_MAX);
    }
}

/* \d, \pL and their like. Returns false, and takes nothing, if something else follows. */
static bool parse_class_escape(struct parser *p, struct rune_class *class)
{
    if (p->rest.len < 2 || p->rest.data[0] != '\\' || !rune_is_letter(p->rest.data[1]) ||
        strchr("dswp", p->rest.data[1] | 0x20) == NULL) {
        return false;
    }
    char letter = (char)(p->rest.data[1] | 0x20);
    bool is_negated = p->rest.data[1] != letter;
    p->rest = text_part(p->rest.data + 2, p->rest.len - 2);
    if (letter != 'p') {
        class_add_named(p, class, class_find(PERL_CLASSES, text_part(&letter, 1)), is_negated);
        return true;
    }
    struct text name = text_part(p->rest.data, 1);
    if (parse_skip(p, "{")) {
        is_negated ^= parse_skip(p, "^");
        name = parse_until(p, "}");
    } else if (parse_rune(p) == 0) {
        name = TEXT_NULL;
    }
    const char *ranges = class_find(UNICODE_CLASSES, name);
    if (ranges == NULL && name.len > 0 && name.data[0] >= 'A' && name.data[0] <= 'Z') {
        ranges = ""; /* a script or category without ASCII characters */
        is_negated ^= text_is(name, "Any");
    }
    class_add_named(p, class, ranges, is_negated);
    return true;
}

static void parse_emit_class(struct parser *p, struct rune_class class)
{
    struct pattern *to = p->to;
    class.end = to->n_ranges;
    to->classes = mem_grow(to->classes, &to->classes_cap, to->n_classes + 1, sizeof *to->classes);
    to->classes[to->n_classes] = class;
    parse_emit(p, STEP_CLASS, (int64_t)to->n_classes++, 0);
}

/* Behind the opening bracket. */
static void parse_brackets(struct parser *p, struct rune_class *class)
{
    class->is_negated = parse_skip(p, "^");
    for (bool is_first = true; p->fault == NULL && (is_first || !parse_skip(p, "]"));
         is_first = false) {
        struct text before = p->rest;
        if (parse_skip(p, "[:")) {
            bool is_negated = parse_skip(p, "^");
            struct text name = parse_until(p, ":]");
            if (name.data != NULL) {
                class_add_named(p, class, class_find(POSIX_CLASSES, name), is_negated);
                continue;
            }
            p->rest = before;
        }
        if (parse_class_escape(p, class)) {
            continue;
        }
        int32_t low = parse_skip(p, "\\") ? parse_escaped_rune(p) : parse_rune(p), high = low;
        if (!text_starts_with(p->rest, "-]") && parse_skip(p, "-")) {
            high = parse_skip(p, "\\") ? parse_escaped_rune(p) : parse_rune(p);
        }
        if (high < low) {
            parse_fail(p, "invalid range in a character class");
        }
        class_add(p, class, low, high);
    }
}

/* ---- groups and repetition --------------------------------------------------------------------*/

/* Parses the flags after "(?". Returns true if a group follows, false if the flags stand alone. */
static bool parse_flags(struct parser *p)
{
    static const char NAMES[] = "imsU";
    bool clears = false, has_flag = false;
    while (p->fault == NULL) {
        int32_t c = parse_rune(p);
        const char *name = rune_is_letter(c) ? strchr(NAMES, c) : NULL;
        if (name != NULL) {
            unsigned flag = 1u << (name - NAMES);
            p->flags = clears ? p->flags & ~flag : p->flags | flag;
            has_flag = true;
        } else if (c == '-' && !clears) {
            clears = true;
            has_flag = false;
        } else if ((c == ':' || c == ')') && (has_flag || !clears)) {
            return c == ':';
        } else {
            parse_fail(p, "invalid or unsupported Perl syntax");
        }
    }
    return false;
}

/* Behind the opening parenthesis. Returns false if it only set flags. */
static bool parse_group(struct parser *p)
{
    unsigned outer_flags = p->flags;
    if (parse_skip(p, "?P<") || parse_skip(p, "?<")) {
        struct text name = parse_until(p, ">");
        bool is_valid = name.len > 0;
        for (size_t i = 0; i < name.len; i++) {
            is_valid = is_valid && rune_is_word(name.data[i]);
        }
        if (!is_valid) {
            parse_fail(p, "invalid name of a group, or a look-behind");
        }
    } else if (parse_skip(p, "?") && !parse_flags(p)) {
        return false;
    }
    if (++p->depth > PATTERN_DEPTH_MAX) {
        parse_fail(p, "it is nested too deeply");
        return true;
    }
    parse_alternatives(p);
    p->depth--;
    p->flags = outer_flags;
    if (!parse_skip(p, ")")) {
        parse_fail(p, "missing closing )");
    }
    return true;
}

/* Takes *, +, ?, {m}, {m,} or {m,n}; any other brace is a literal. `*ret_max` -1: no limit. */
static bool parse_count(struct parser *p, int32_t *ret_min, int32_t *ret_max)
{
    struct text before = p->rest;
    int32_t min = 0, max = -1;
    if (parse_skip(p, "+")) {
        min = 1;
    } else if (parse_skip(p, "?")) {
        max = 1;
    } else if (!parse_skip(p, "*")) {
        bool is_count = parse_skip(p, "{") && parse_digits(p, 10, PATTERN_SOURCE_MAX, &min) > 0;
        max = min;
        if (is_count && parse_skip(p, ",")) {
            max = 0;
            max = parse_digits(p, 10, PATTERN_SOURCE_MAX, &max) > 0 ? max : -1;
        }
        if (!is_count || !parse_skip(p, "}")) {
            p->rest = before;
            return false;
        }
    }
    if (min > PATTERN_REPEAT_MAX || max > PATTERN_REPEAT_MAX || (max >= 0 && max < min)) {
        parse_fail(p, "invalid repeat count");
    }
    *ret_min = min;
    *ret_max = max;
    return true;
}

/* Repeats the steps from `at` on. */
static void parse_repeat(struct parser *p, size_t at, int64_t min, int64_t max)
{
    int64_t len = (int64_t)(p->to->n - at), n_copies = max >= 0 ? max : max_i64(min, 1);
    if (len == 0) {
        return;
    }
    struct step *one = mem_dup(&p->to->steps[at], (size_t)len * sizeof *one);
    p->to->n = at;
    for (int64_t i = 0; i < n_copies && p->fault == NULL; i++) {
        if (i >= min) { /* an optional copy: skipping it skips the rest */
            parse_emit(p, STEP_SPLIT, 1, (n_copies - i) * (len + 1) + (max < 0));
        }
        for (int64_t k = 0; k < len; k++) {
            parse_emit(p, one[k].kind, one[k].a, one[k].b);
        }
    }
    if (max < 0) {
        parse_emit(p, STEP_SPLIT, -len, 1);
    }
    free(one);
}

/* Parses one operand, and sets `*at` to its first step. Flags and empty quotes are none. */
static void parse_operand(struct parser *p, size_t *at)
{
    static const struct {
        const char *source;
        unsigned plain, in_lines;
    } POSITIONS[] = {
        { "^", AT_BEGIN, AT_LINE_BEGIN },      { "$", AT_END, AT_LINE_END },
        { "\\A", AT_BEGIN, AT_BEGIN },         { "\\z", AT_END, AT_END },
        { "\\b", AT_WORD_EDGE, AT_WORD_EDGE }, { "\\B", AT_NO_EDGE, AT_NO_EDGE },
    };
    struct rune_class class = { .first = p->to->n_ranges };
    size_t before = *at;
    *at = p->to->n;
    for (size_t i = 0; i < countof(POSITIONS); i++) {
        if (*p->rest.data == *POSITIONS[i].source && parse_skip(p, POSITIONS[i].source)) {
            bool in_lines = (p->flags & FLAG_LINES) != 0;
            parse_emit(p, STEP_CHECK, in_lines ? POSITIONS[i].in_lines : POSITIONS[i].plain, 0);
            return;
        }
    }
    if (parse_skip(p, "(")) {
        *at = parse_group(p) ? *at : before;
    } else if (parse_skip(p, "\\Q")) {
        struct text quoted = parse_until(p, "\\E");
        if (quoted.data == NULL) {
            quoted = p->rest;
            p->rest.len = 0;
        }
        for (*at = before; quoted.len > 0;) {
            *at = p->to->n;
            parse_emit_rune(p, text_take_rune(&quoted));
        }
    } else if (parse_skip(p, "[")) {
        parse_brackets(p, &class);
        parse_emit_class(p, class);
    } else if (parse_skip(p, ".")) {
        class.is_negated = true;
        class.ascii[0] = (p->flags & FLAG_DOT_ALL) != 0 ? 0 : 1 << '\n';
        parse_emit_class(p, class);
    } else if (parse_class_escape(p, &class)) {
        parse_emit_class(p, class);
    } else {
        parse_emit_rune(p, parse_skip(p, "\\") ? parse_escaped_rune(p) : parse_rune(p));
    }
}

static void parse_sequence(struct parser *p)
{
    size_t at = SIZE_MAX; /* of the last operand */
    bool is_repeated = false;
    int32_t min, max;
    while (p->rest.len > 0 && *p->rest.data != '|' && *p->rest.data != ')') {
        if (!parse_count(p, &min, &max)) {
            parse_operand(p, &at);
            is_repeated = false;
        } else if (at == SIZE_MAX || is_repeated) {
            parse_fail(p, "a repetition operator has nothing to repeat");
        } else if (p->fault == NULL) {
            parse_repeat(p, at, min, max);
            parse_skip(p, "?"); /* greed has no bearing on whether the whole text matches */
            is_repeated = true;
        }
    }
}

/* Each alternative but the last gets a split in front and a jump behind. Until the end is known,
 * the jumps form a chain through their `b`. */
static void parse_alternatives(struct parser *p)
{
    struct pattern *to = p->to;
    int32_t jump = -1;
    size_t at = to->n;
    for (parse_sequence(p); parse_skip(p, "|"); parse_sequence(p)) {
        size_t len = to->n - at;
        parse_emit(p, STEP_JUMP, 0, 0); /* room for the split */
        parse_emit(p, STEP_JUMP, 0, jump);
        if (p->fault != NULL) {
            return;
        }
        memmove(&to->steps[at + 1], &to->steps[at], len * sizeof *to->steps);
        to->steps[at] = (struct step){ STEP_SPLIT, 1, (int32_t)len + 2 };
        at = to->n;
        jump = (int32_t)at - 1;
    }
    for (; p->fault == NULL && jump >= 0; jump = to->steps[jump].b) {
        to->steps[jump].a = (int32_t)to->n - jump;
    }
}

static const char *pattern_compile(struct text source, struct pattern *to)
{
    struct parser p = { .to = to, .rest = source };
    if (source.len > PATTERN_SOURCE_MAX) {
        return "it is longer than 8192 bytes";
    }
    parse_alternatives(&p);
    if (p.rest.len > 0) {
        parse_fail(&p, "unexpected )");
    }
    parse_emit(&p, STEP_ACCEPT, 0, 0);
    return p.fault;
}

struct pattern *pattern_new(struct text source)
{
    struct pattern *pattern = mem_zalloc(sizeof *pattern);
    if (pattern_compile(source, pattern) != NULL) {
        pattern_free(pattern);
        return NULL;
    }
    return pattern;
}

const char *pattern_fault(struct text source)
{
    struct pattern *pattern = mem_zalloc(sizeof *pattern);
    const char *fault = pattern_compile(source, pattern);
    pattern_free(pattern);
    return fault;
}

void pattern_free(struct pattern *pattern)
{
    if (pattern != NULL) {
        free(pattern->steps);
        free(pattern->classes);
        free(pattern->ranges);
        free(pattern);
    }
}

/* ---- matching ---------------------------------------------------------------------------------*/

/* The steps that are reached at one position of the text, each once. */
struct threads {
    uint16_t at[PATTERN_STEPS_MAX];
    uint64_t seen[PATTERN_STEPS_MAX / 64];
    size_t n;
};

static void threads_add(struct threads *threads, int32_t at)
{
    if ((threads->seen[at / 64] >> at % 64 & 1) == 0) {
        threads->seen[at / 64] |= UINT64_C(1) << at % 64;
        threads->at[threads->n++] = (uint16_t)at;
    }
}

static bool pattern_class_has(const struct pattern *pattern, const struct rune_class *class,
                              int32_t rune)
{
    bool has = rune < 0x80 && (class->ascii[rune / 64] >> rune % 64 & 1) != 0;
    for (size_t i = class->first; rune >= 0x80 && !has && i < class->end; i++) {
        has = rune >= pattern->ranges[i].low && rune <= pattern->ranges[i].high;
    }
    return has != class->is_negated;
}

/* Runs the threads of the position between two characters. Returns true if one accepts. */
static bool pattern_advance(const struct pattern *pattern, struct threads *now,
                            struct threads *next, int32_t before, int32_t rune)
{
    int32_t position = (before == RUNE_NONE ? AT_BEGIN | AT_LINE_BEGIN : 0) |
                       (rune == RUNE_NONE ? AT_END | AT_LINE_END : 0) |
                       (before == '\n' ? AT_LINE_BEGIN : 0) | (rune == '\n' ? AT_LINE_END : 0) |
                       (rune_is_word(before) != rune_is_word(rune) ? AT_WORD_EDGE : AT_NO_EDGE);
    bool accepts = false;
    for (size_t i = 0; i < now->n; i++) {
        int32_t at = now->at[i];
        const struct step *step = &pattern->steps[at];
        if (step->kind == STEP_SPLIT || step->kind == STEP_JUMP) {
            threads_add(now, at + step->a);
            threads_add(now, at + (step->kind == STEP_SPLIT ? step->b : step->a));
        } else if (step->kind == STEP_CHECK) {
            threads_add(now, at + ((position & step->a) != 0));
        } else if (step->kind == STEP_ACCEPT) {
            accepts = true;
        } else if (step->kind == STEP_RUNE
                       ? rune == step->a || rune == step->b
                       : rune != RUNE_NONE &&
                             pattern_class_has(pattern, &pattern->classes[step->a], rune)) {
            threads_add(next, at + 1);
        }
    }
    return accepts;
}

bool pattern_matches(const struct pattern *pattern, struct text text)
{
    struct threads both[2], *now = &both[0], *next = &both[1];
    size_t seen_len = (pattern->n + 63) / 64 * sizeof *now->seen;
    now->n = 0;
    memset(now->seen, 0, seen_len);
    threads_add(now, 0);
    for (int32_t before = RUNE_NONE; now->n > 0;) {
        int32_t rune = text.len > 0 ? text_take_rune(&text) : RUNE_NONE;
        next->n = 0;
        memset(next->seen, 0, seen_len);
        bool accepts = pattern_advance(pattern, now, next, before, rune);
        if (rune == RUNE_NONE) {
            return accepts;
        }
        struct threads *done = now;
        now = next;
        next = done;
        before = rune;
    }
    return false;
}

size_t pattern_cost(const struct pattern *pattern, size_t len)
{
    return (len + 1) * (100 + 25 * pattern->n + 5 * pattern->n_ranges);
}
