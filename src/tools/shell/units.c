/* Reads and writes numbers with units. */
#include "units.h"

#include <chronik/base/encoding.h>
#include <chronik/meta/config.h>

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

struct unit {
    const char *name;
    int64_t factor;
    const char *synonyms; /* separated by commas */
};

static const struct unit TIMES[] = {
    { "ms", 1, "millisecond,milliseconds" }, { "s", 1000, "sec,second,seconds" },
    { "m", 60000, "min,minute,minutes" },    { "h", 3600000, "hour,hours" },
    { "d", 86400000, "day,days" },           { "w", 604800000, "week,weeks" },
};

/* "100m" and "100Mb" are no sizes, because they can mean minutes and bits. */
static const struct unit SIZES[] = {
    { "K", INT64_C(1) << 10, "Ki,KB,KiB,k,kB" }, { "M", INT64_C(1) << 20, "Mi,MB,MiB" },
    { "G", INT64_C(1) << 30, "Gi,GB,GiB" },      { "T", INT64_C(1) << 40, "Ti,TB,TiB" },
    { "P", INT64_C(1) << 50, "Pi,PB,PiB" },
};

/* Redpanda's names of settings. */
static const struct {
    const char *typed, *name;
} SETTING_ALIASES[] = {
    { "auto_create_topics_enabled", "auto.create.topics.enable" },
    { "default_topic_partitions", "num.partitions" },
    { "default_topic_replications", "default.replication.factor" },
    { "kafka_batch_max_bytes", "message.max.bytes" },
    { "kafka_connections_max", "max.connections" },
    { "kafka_connections_max_per_ip", "max.connections.per.ip" },
    { "log_segment_ms", "log.roll.ms" },
    { "log_segment_size", "log.segment.bytes" },
    { "sasl_mechanisms", "sasl.enabled.mechanisms" },
    { "superusers", "super.users" },
};

/* Parses the leading number, with up to three decimals, into thousandths. */
static bool units_parse_number(struct text *rest, int64_t *ret_thousandths)
{
    const char *end = rest->data + rest->len, *at = rest->data;
    int64_t n = 0;
    int decimals = -1; /* no point yet */
    for (; at < end && (isdigit((unsigned char)*at) || (*at == '.' && decimals < 0)); at++) {
        if (*at == '.') {
            decimals = 0;
        } else if (decimals == 3 || n > INT64_MAX / 10000) {
            return false;
        } else {
            n = n * 10 + (*at - '0');
            decimals += decimals >= 0;
        }
    }
    bool ok = at > rest->data && isdigit((unsigned char)at[-1]);
    for (int i = decimals < 0 ? 0 : decimals; i < 3; i++) {
        n *= 10;
    }
    *rest = text_part(at, (size_t)(end - at));
    *ret_thousandths = n;
    return ok;
}

static bool unit_has_name(const struct unit *unit, struct text name)
{
    bool has = text_is(name, unit->name);
    for (struct text rest = text_of(unit->synonyms); !has && rest.len > 0;) {
        has = text_equal(text_cut(&rest, ','), name);
    }
    return has;
}

static bool units_parse(struct text t, const struct unit *units, size_t n_units, int64_t *ret_n)
{
    int64_t thousandths, n;
    if (t.len == 0 || !units_parse_number(&t, &thousandths)) {
        return false;
    }
    for (size_t i = 0; i < n_units; i++) {
        if (unit_has_name(&units[i], text_visible(t))) {
            /* Whole numbers lose nothing; others are a fraction of a unit. */
            bool whole = thousandths % 1000 == 0;
            bool fits = !__builtin_mul_overflow(whole ? thousandths / 1000 : thousandths,
                                                units[i].factor, &n);
            *ret_n = whole ? n : n / 1000;
            return fits;
        }
    }
    return false;
}

/* Terms may be added up, as in "1h30m"; ISO 8601's "P1DT12H" is the same with capitals. */
bool units_parse_time(struct text t, int64_t *ret_ms)
{
    bool is_iso = text_starts_with(t, "P"), ok = t.len > is_iso;
    char term[32];
    size_t len = 0;
    int64_t sum = 0, ms;
    for (size_t i = is_iso; ok && i < t.len; i++) {
        if (len == 0 && i > 0 && t.data[i] == (is_iso ? 'T' : ' ')) {
            continue;
        }
        term[len++] = is_iso ? (char)tolower((unsigned char)t.data[i]) : t.data[i];
        ok = len < sizeof term;
        if (ok && (i + 1 == t.len || (isalpha((unsigned char)t.data[i]) &&
                                      (is_iso || !isalpha((unsigned char)t.data[i + 1]))))) {
            bool is_month = is_iso && t.data[i] == 'M' && memchr(t.data, 'T', i) == NULL;
            ok = !is_month && units_parse(text_part(term, len), TIMES, countof(TIMES), &ms) &&
                 !__builtin_add_overflow(sum, ms, &sum);
            len = 0;
        }
    }
    if (ok) {
        *ret_ms = sum;
    }
    return ok;
}

bool units_parse_bytes(struct text t, int64_t *ret_bytes)
{
    return units_parse(t, SIZES, countof(SIZES), ret_bytes);
}

int64_t units_round(double amount)
{
    return amount >= 0x1p63 ? INT64_MAX : amount >= 0 ? (int64_t)(amount + 0.5) : -1;
}

/* One decimal below ten, none above; truncated, not rounded. */
static void units_put(int64_t n, const struct unit *units, size_t n_units, struct buf *out)
{
    size_t i = n_units - 1;
    while (i > 0 && n < units[i].factor) {
        i--;
    }
    int64_t whole = n / units[i].factor, tenth = n % units[i].factor * 10 / units[i].factor;
    if (whole < 10 && tenth > 0) {
        buf_printf(out, "%lld.%lld%s", (long long)whole, (long long)tenth, units[i].name);
    } else {
        buf_printf(out, "%lld%s", (long long)whole, units[i].name);
    }
}

void units_put_time(int64_t ms, struct buf *out)
{
    units_put(ms, TIMES, countof(TIMES) - 1, out); /* without weeks */
}

void units_put_bytes(int64_t bytes, struct buf *out)
{
    if (bytes < SIZES[0].factor) {
        buf_printf(out, "%lld", (long long)bytes);
    } else {
        units_put(bytes, SIZES, countof(SIZES), out);
    }
}

static const char *units_string(void (*put)(int64_t, struct buf *), int64_t n, struct arena *arena)
{
    struct buf out = { 0 };
    put(n, &out);
    const char *string = arena_printf(arena, "%.*s", (int)out.len, (char *)out.data).data;
    buf_release(&out);
    return string;
}

const char *units_time(int64_t ms, struct arena *arena)
{
    return units_string(units_put_time, ms, arena);
}

const char *units_bytes(int64_t bytes, struct arena *arena)
{
    return units_string(units_put_bytes, bytes, arena);
}

static bool setting_is_word(struct text value, const char *word)
{
    value = text_trim(value);
    return value.len == strlen(word) && strncasecmp(value.data, word, value.len) == 0;
}

bool setting_is_true(struct text value)
{
    return setting_is_word(value, "true");
}

bool setting_is_false(struct text value)
{
    return setting_is_word(value, "false");
}

struct text setting_value(struct text name, struct text value, struct arena *arena)
{
    int64_t n;
    bool has_unit = (text_ends_with(name, ".ms") && units_parse_time(value, &n)) ||
                    (text_ends_with(name, ".bytes") && units_parse_bytes(value, &n));
    return has_unit ? arena_printf(arena, "%lld", (long long)n) : value;
}

/* Returns true if a regular expression has a comma outside brackets and braces. */
static bool setting_has_bare_comma(struct text pattern)
{
    int depth = 0;
    for (size_t i = 0; i < pattern.len; i++) {
        char c = pattern.data[i];
        depth += (c == '[' || c == '{') - (c == ']' || c == '}');
        if (c == ',' && depth == 0) {
            return true;
        }
    }
    return false;
}

bool setting_is_topic_pattern(struct text name)
{
    return text_ends_with(name, "name.pattern") || text_ends_with(name, "exempt.pattern");
}

const char *setting_mistake(struct text name, struct text value)
{
    int64_t n;
    bool has_unit = value.len > 0 && isdigit((unsigned char)value.data[0]) &&
                    isalpha((unsigned char)value.data[value.len - 1]);
    if (has_unit && text_ends_with(name, ".ms") && !units_parse_time(value, &n)) {
        return "is not a valid time. The units are ms, s, m, h, d and w, as in 7d or 1.5h";
    }
    if (has_unit && text_ends_with(name, ".bytes") && !units_parse_bytes(value, &n)) {
        return "is not a valid size. The units are K, M, G, T and P, as in 1.5G, 100Gi or 100 GB";
    }
    if (setting_is_topic_pattern(name) && setting_has_bare_comma(value)) {
        return "has a comma, which no topic name has. Separate alternatives with |";
    }
    return NULL;
}

struct text setting_display(struct text name, struct text value, struct arena *arena)
{
    bool is_time = text_ends_with(name, ".ms");
    const struct unit *units = is_time ? TIMES : SIZES;
    size_t i = is_time ? countof(TIMES) - 1 : countof(SIZES);
    int64_t n;
    if (!(is_time || text_ends_with(name, ".bytes")) || !text_to_i64(value, &n) || n <= 0) {
        return value;
    }
    while (i > 0 && n % units[i - 1].factor != 0) {
        i--;
    }
    return i == 0 || units[i - 1].factor == 1
               ? value
               : arena_printf(arena, "%lld%s", (long long)(n / units[i - 1].factor),
                              units[i - 1].name);
}

static bool units_is_setting(struct text name)
{
    return config_find(CONFIG_TOPIC, name) != NULL || config_find(CONFIG_BROKER, name) != NULL ||
           config_find(CONFIG_GROUP, name) != NULL;
}

struct text setting_name(struct text name, struct text value, struct arena *arena)
{
    static const char *const UNITS[] = { "ms", "bytes" };
    int64_t n;
    bool is_time = units_parse_time(value, &n), is_size = !is_time && units_parse_bytes(value, &n);
    for (size_t i = 0; i < countof(SETTING_ALIASES); i++) {
        name = text_is(name, SETTING_ALIASES[i].typed) ? text_of(SETTING_ALIASES[i].name) : name;
    }
    char *dotted = arena_dup(arena, name.data, name.len); /* rpk writes log_retention_ms */
    for (size_t i = 0; i < name.len; i++) {
        dotted[i] = dotted[i] == '_' ? '.' : dotted[i];
    }
    name = units_is_setting(text_part(dotted, name.len)) ? text_part(dotted, name.len) : name;
    if (units_is_setting(name) || value.data == NULL || text_to_i64(value, &n)) {
        return name; /* retention=7 may mean days, or bytes */
    }
    for (size_t i = 0; i < countof(UNITS); i++) {
        /* A value of neither kind still gets a name, so that the cluster rejects the value. */
        bool fits = i == 0 ? !is_size : !is_time;
        struct text whole = arena_printf(arena, "%.*s.%s", TEXT_ARG(name), UNITS[i]);
        if (fits && units_is_setting(whole)) {
            return whole;
        }
    }
    return name;
}

size_t text_width(struct text t)
{
    size_t n = 0;
    for (size_t i = 0; i < t.len; i++) {
        n += ((unsigned char)t.data[i] & 0xc0) != 0x80;
    }
    return n;
}

void put_wrapped(struct text text, size_t indent, size_t width, struct buf *out)
{
    size_t column = indent;
    while (text.data != NULL) {
        struct text word = text_cut(&text, ' ');
        size_t len = text_width(word);
        if (column > indent && column + 1 + len > width) {
            buf_printf(out, "\n%*s", (int)indent, "");
            column = indent;
        } else if (column > indent) {
            buf_put_u8(out, ' ');
            column++;
        }
        buf_put(out, word.data, word.len);
        column += len;
    }
    buf_put_u8(out, '\n');
}
