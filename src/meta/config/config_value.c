/* Values as text: checked against the table and written in one way.
 *
 * Numbers are whole and in decimal, lists are words between commas, white space around a value or a
 * word does not count. What is wrong with a value is said in one sentence, with what is allowed. */
#include <chronik/base/map.h>
#include <chronik/meta/config.h>

#include <ctype.h>
#include <math.h>
#include <strings.h>

static const char *const TYPE_NAMES[] = {
    [CONFIG_BOOLEAN] = "boolean", [CONFIG_STRING] = "string", [CONFIG_INT] = "int",
    [CONFIG_SHORT] = "short",     [CONFIG_LONG] = "long",     [CONFIG_DOUBLE] = "double",
    [CONFIG_LIST] = "list",       [CONFIG_CLASS] = "class",   [CONFIG_PASSWORD] = "password",
};

/* The largest number of a type: the smallest one is -max - 1. */
static int64_t type_max(enum config_type type)
{
    return type == CONFIG_SHORT ? INT16_MAX : type == CONFIG_INT ? INT32_MAX : INT64_MAX;
}

static bool is_number(enum config_type type)
{
    return type == CONFIG_INT || type == CONFIG_SHORT || type == CONFIG_LONG ||
           type == CONFIG_DOUBLE;
}

static void describe_range(const struct config_def *def, struct buf *out)
{
    bool from = def->min != INT64_MIN, to = def->max != INT64_MAX;
    if (from && def->min == def->max) {
        buf_printf(out, ", %lld only", (long long)def->min);
    } else if (from && to) {
        buf_printf(out, ", from %lld to %lld", (long long)def->min, (long long)def->max);
    } else if (from) {
        buf_printf(out, ", at least %lld", (long long)def->min);
    }
    if (def->also != 0) {
        buf_printf(out, ", or %lld", (long long)def->also);
    }
}

static void describe_words(const char *words, struct buf *out)
{
    struct text rest = text_of(words);
    const char *comma = "";
    while (rest.data != NULL) {
        struct text word = text_cut(&rest, '|');
        buf_printf(out, "%s", word.len > 0 ? comma : "");
        if (text_is(word, "#:#")) {
            buf_printf(out, "partition:broker");
        } else {
            buf_printf(out, "%.*s", TEXT_ARG(word));
        }
        comma = ", ";
    }
}

void config_allowed(const struct config_def *def, struct buf *out)
{
    const char *name = TYPE_NAMES[def->type];
    if (def->words != NULL) {
        buf_printf(out, def->type == CONFIG_LIST ? "a list of: " : "one of: ");
        describe_words(def->words, out);
    } else if (def->type == CONFIG_BOOLEAN) {
        buf_printf(out, "true or false");
    } else if (is_number(def->type)) {
        buf_printf(out, "%s %s", def->type == CONFIG_INT ? "an" : "a", name);
        describe_range(def, out);
    } else {
        buf_printf(out, "a %s", name);
    }
}

/* What has been appended since the buffer was `start` bytes long. */
static struct text config_value_since(const struct buf *out, size_t start)
{
    return out->len > start ? text_part((const char *)out->data + start, out->len - start)
                            : text_of("");
}

/* Returns true if the config has only one allowed value. */
static bool is_fixed(const struct config_def *def)
{
    bool one = def->words != NULL ? strchr(def->words, '|') == NULL
                                  : def->min == def->max && is_number(def->type);
    return one && def->unused != NULL;
}

static bool config_value_refuse(const struct config_def *def, size_t keep, struct buf *out)
{
    out->len = keep;
    buf_printf(out, "allowed is ");
    config_allowed(def, out);
    if (def->type == CONFIG_LIST && def->words == NULL) {
        buf_printf(out, " without empty items");
    }
    if (is_fixed(def)) {
        buf_printf(out, ". %s", def->unused);
    }
    return false;
}

/* "12:3" against "#:#": each '#' stands for one or more digits. */
static bool matches(struct text word, struct text pattern)
{
    size_t at = 0;
    for (size_t i = 0; i < pattern.len; i++) {
        if (pattern.data[i] == '#') {
            size_t from = at;
            while (at < word.len && word.data[at] >= '0' && word.data[at] <= '9') {
                at++;
            }
            if (at == from) {
                return false;
            }
        } else if (at == word.len || word.data[at++] != pattern.data[i]) {
            return false;
        }
    }
    return at == word.len;
}

static bool word_allowed(const struct config_def *def, struct text word)
{
    struct text rest = text_of(def->words);
    while (def->words != NULL && rest.data != NULL) {
        if (matches(word, text_cut(&rest, '|'))) {
            return true;
        }
    }
    return def->words == NULL;
}

static bool config_value_in_range(const struct config_def *def, int64_t n)
{
    return (n >= def->min && n <= def->max) || (def->also != 0 && n == def->also);
}

static bool parse_boolean(struct text value, struct buf *out)
{
    static const char *const WORDS[] = { "false", "true" };
    for (unsigned i = 0; i < countof(WORDS); i++) {
        if (value.len == strlen(WORDS[i]) && strncasecmp(value.data, WORDS[i], value.len) == 0) {
            buf_printf(out, "%s", WORDS[i]);
            return true;
        }
    }
    return false;
}

static bool parse_whole(const struct config_def *def, struct text value, struct buf *out)
{
    int64_t n, max = type_max(def->type);
    if (!text_to_i64(value, &n) || n > max || n < -max - 1 || !config_value_in_range(def, n)) {
        return false;
    }
    char first = value.data[n < 0];
    if (first >= '1' &&
        first <= '9') { /* as printf would write it, which costs more than all else */
        buf_put(out, value.data, value.len);
    } else {
        buf_printf(out, "%lld", (long long)n);
    }
    return true;
}

/* Keeps the way a double is written: there is no shortest form on which all programs agree. */
static bool parse_double(const struct config_def *def, struct text value, struct buf *out)
{
    char *copy = text_dup(value), *end;
    double n = strtod(copy, &end);
    bool ok = value.len > 0 && *end == '\0' && isfinite(n);
    ok = ok && (def->min == INT64_MIN || n >= (double)def->min);
    ok = ok && (def->max == INT64_MAX || n <= (double)def->max);
    if (ok) {
        buf_printf(out, "%s", copy);
    }
    free(copy);
    return ok;
}

bool config_list_has(struct text list, const char *word)
{
    while (list.data != NULL) {
        if (text_is(text_cut(&list, ','), word)) {
            return true;
        }
    }
    return false;
}

/* Words of a list, in their order and each once. It may have thousands: replicas that are
 * throttled. */
struct list_word {
    struct map_node node;
    struct text text;
};

static bool list_word_is(const struct map_node *node, const void *text)
{
    return text_equal(container_of(node, struct list_word, node)->text, *(const struct text *)text);
}

static void list_words_edit(struct map *words, struct text text, bool add)
{
    uint64_t hash = hash_bytes(0, text.data, text.len);
    struct map_node *found = map_find(words, hash, list_word_is, &text);
    if (found != NULL && !add) {
        map_remove(words, found);
        free(container_of(found, struct list_word, node));
    } else if (found == NULL && add && text.len > 0) {
        struct list_word *word = mem_zalloc(sizeof *word);
        word->text = text;
        map_insert(words, &word->node, hash);
    }
}

/* Appends them to `out`, and releases them. */
static void list_words_finish(struct map *words, struct buf *out)
{
    const char *comma = "";
    map_each (node, words) {
        struct list_word *word = container_of(node, struct list_word, node);
        buf_printf(out, "%s%.*s", comma, TEXT_ARG(word->text));
        comma = ",";
        free(word);
    }
    map_release(words);
}

struct text config_list_edit(struct text list, struct text more, bool add, struct arena *arena)
{
    struct map words;
    struct buf out = { 0 };
    map_init(&words);
    while (list.data != NULL) {
        list_words_edit(&words, text_trim(text_cut(&list, ',')), true);
    }
    while (more.data != NULL) {
        list_words_edit(&words, text_trim(text_cut(&more, ',')), add);
    }
    list_words_finish(&words, &out);
    buf_put_u8(&out, '\0');
    struct text result = arena_text(arena, text_of((const char *)out.data));
    buf_release(&out);
    return result;
}

/* As in Kafka a word that comes twice counts once, an empty one does not where it is allowed, and
 * '*' stands alone. */
static bool parse_list(const struct config_def *def, struct text value, struct buf *out)
{
    struct text rest = value.len > 0 ? value : TEXT_NULL;
    struct map words;
    bool ok = true;
    map_init(&words);
    while (ok && rest.data != NULL) {
        struct text word = text_trim(text_cut(&rest, ','));
        bool is_whole = word.len == value.len;
        ok = (word.len > 0 || def->words != NULL) && word_allowed(def, word) &&
             (is_whole || !text_is(word, "*"));
        list_words_edit(&words, word, ok);
    }
    list_words_finish(&words, out);
    return ok;
}

/* Returns true for a number that only letters follow, as in "100Gi" or "7 days". */
static bool config_value_has_unit(struct text value)
{
    size_t end = value.len, at = 0;
    while (end > 0 && isalpha((uint8_t)value.data[end - 1])) {
        end--;
    }
    while (at < end && strchr("0123456789. ", value.data[at]) != NULL) {
        at++;
    }
    return at > 0 && at == end && end < value.len;
}

bool config_parse(const struct config_def *def, struct text value, struct buf *out)
{
    size_t keep = out->len;
    bool ok = false;
    value = text_trim(value);
    if (value.len > 0 && memchr(value.data, '\0', value.len) != NULL) {
        return config_value_refuse(def, keep, out);
    }
    if (value.len > CONFIG_VALUE_MAX) {
        buf_printf(out, "at most %d bytes are allowed", CONFIG_VALUE_MAX);
        return false;
    }
    switch (def->type) {
    case CONFIG_BOOLEAN:
        ok = parse_boolean(value, out);
        break;
    case CONFIG_INT:
    case CONFIG_SHORT:
    case CONFIG_LONG:
        ok = parse_whole(def, value, out);
        break;
    case CONFIG_DOUBLE:
        ok = parse_double(def, value, out);
        break;
    case CONFIG_LIST:
        ok = parse_list(def, value, out);
        break;
    case CONFIG_STRING:
    case CONFIG_CLASS:
    case CONFIG_PASSWORD:
        ok = true;
        if (def->words == NULL || !parse_boolean(value, out)) { /* as in "auto|true|false" */
            buf_printf(out, "%.*s", TEXT_ARG(value));
        }
        break;
    }
    if (def->type != CONFIG_LIST) {
        ok = ok && word_allowed(def, config_value_since(out, keep));
    }
    if (!ok) {
        config_value_refuse(def, keep, out);
    }
    if (!ok && is_number(def->type) && !is_fixed(def) && config_value_has_unit(value)) {
        buf_printf(out, ", as a plain number without a unit");
    }
    return ok;
}

/* ---- share.auto.offset.reset ------------------------------------------------------------------*/

/* A duration of ISO 8601 as Java reads it, "PnDTnHnMn.nS" in any case, but never a negative one. */
static bool parse_iso_duration(struct text text, int64_t *ret_ms)
{
    enum { DIGITS_MAX = 10 }; /* so many days fit into the result */
    static const char UNITS[] = "PDTHMS";
    static const int64_t UNIT_MS[] = { 0, 86400000, 0, 3600000, 60000, 1000 };
    const char *next = UNITS; /* the first unit that may still follow */
    int64_t ms = 0;
    for (size_t at = 0; at < text.len; at++) {
        size_t first = at;
        int64_t n = 0, fraction_ms = 0;
        for (; at < text.len && at - first < DIGITS_MAX && isdigit((uint8_t)text.data[at]); at++) {
            n = n * 10 + (text.data[at] - '0');
        }
        bool has_number = at > first, has_fraction = at < text.len && text.data[at] == '.';
        for (int scale = 100; has_fraction && ++at < text.len && isdigit((uint8_t)text.data[at]);
             scale /= 10) {
            fraction_ms += (int64_t)scale * (text.data[at] - '0');
        }
        const char *unit =
            at < text.len ? memchr(next, toupper((uint8_t)text.data[at]), strlen(next)) : NULL;
        if (unit == NULL || has_number != (UNIT_MS[unit - UNITS] > 0) ||
            (has_fraction && *unit != 'S') || (next == UNITS && *unit != 'P') ||
            (unit > UNITS + 2 && next <= UNITS + 2)) {
            return false;
        }
        ms += n * UNIT_MS[unit - UNITS] + fraction_ms;
        next = unit + 1;
    }
    if (next == UNITS || UNIT_MS[next - 1 - UNITS] == 0) {
        return false;
    }
    *ret_ms = ms;
    return true;
}

bool share_reset_parse(struct text value, struct share_config *config)
{
    struct text rest = value, word = text_cut(&rest, ':');
    if (text_is(word, "by_duration") && parse_iso_duration(rest, &config->reset_duration_ms)) {
        config->reset = SHARE_RESET_BY_DURATION;
        return true;
    }
    config->reset = text_is(value, "earliest") ? SHARE_RESET_EARLIEST : SHARE_RESET_LATEST;
    return text_is(value, "earliest") || text_is(value, "latest");
}
