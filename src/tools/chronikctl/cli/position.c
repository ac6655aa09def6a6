/* Parses the values of --to, --offset and --until. */
#include "position.h"

#include "tools/shell/time_arg.h"
#include "tools/shell/units.h"
#include "words.h"

bool time_arg_looks_like_seconds(struct text t)
{
    int64_t n;
    return t.len == 11 && t.data[0] == '@' && text_to_i64(text_part(t.data + 1, 10), &n) && n > 0;
}

enum position_kind time_arg_parse_position(struct text t, int64_t now_ms, int64_t *ret_ms)
{
    bool has_mark = text_starts_with(t, "@");
    struct text time = has_mark ? text_part(t.data + 1, t.len - 1) : t;
    int64_t n;
    if (word_match(text_of("earliest"), time) <= WORD_SYNONYM) {
        return POSITION_EARLIEST;
    }
    if (word_match(text_of("latest"), time) <= WORD_SYNONYM) {
        return POSITION_LATEST;
    }
    /* Nineteen digits are nanoseconds; as milliseconds they would lie after every record. */
    if (has_mark && time.len == 19 && text_to_i64(time, &n) && n > 0) {
        *ret_ms = n / 1000000;
        return POSITION_TIME;
    }
    return (has_mark || !text_to_i64(t, &n)) && time_arg_parse(time, now_ms, ret_ms)
               ? POSITION_TIME
               : POSITION_NONE;
}

bool seek_read_target(struct text t, int64_t now_ms, struct seek_target *ret_target)
{
    static const enum seek_kind KINDS[] = {
        [POSITION_NONE] = SEEK_OFFSET,
        [POSITION_EARLIEST] = SEEK_FIRST,
        [POSITION_LATEST] = SEEK_LAST,
        [POSITION_TIME] = SEEK_TIME,
    };
    int64_t n = 0;
    enum seek_kind kind = KINDS[time_arg_parse_position(t, now_ms, &n)];
    if (kind == SEEK_OFFSET && !text_to_i64(t, &n)) {
        return false;
    }
    bool is_shift = kind == SEEK_OFFSET && (t.data[0] == '+' || t.data[0] == '-');
    *ret_target = (struct seek_target){ is_shift ? SEEK_SHIFT : kind, n };
    return true;
}

void seek_warn_of_seconds(struct ctl *ctl, struct text t)
{
    if (time_arg_looks_like_seconds(t)) {
        ctl_note(ctl, "warning: %.*s is in milliseconds, a time in 1970; for seconds use %.*s000",
                 TEXT_ARG(t), TEXT_ARG(t));
    }
}

static bool span_read_position(struct text t, int64_t now_ms, struct span_position *ret)
{
    static const uint8_t KINDS[] = {
        [POSITION_EARLIEST] = SPAN_FROM_START,
        [POSITION_LATEST] = SPAN_FROM_END,
        [POSITION_TIME] = SPAN_TIME,
    };
    int64_t n = 0;
    enum position_kind kind = time_arg_parse_position(t, now_ms, &n);
    if (kind != POSITION_NONE) {
        n *= time_arg_looks_like_seconds(t) ? 1000 : 1; /* as in rpk; reading loses nothing */
        *ret = (struct span_position){ KINDS[kind], n };
        return true;
    }
    if (!text_to_i64(t, &n) || n == INT64_MIN) {
        return false;
    }
    if (t.data[0] == '-') {
        *ret = (struct span_position){ SPAN_FROM_END, -n };
    } else {
        *ret = (struct span_position){ t.data[0] == '+' ? SPAN_FROM_START : SPAN_OFFSET, n };
    }
    return true;
}

bool span_read_end(struct text t, int64_t now_ms, struct span *span)
{
    int64_t ms;
    span->has_end = t.len > 0 && !text_is(t, "never");
    if (span->from.kind == SPAN_TIME && units_parse_time(t, &ms)) { /* "@2026-12-20:1h" */
        span->end.kind = SPAN_TIME;
        return !__builtin_add_overflow(span->from.n, ms, &span->end.n);
    }
    return !span->has_end || span_read_position(t, now_ms, &span->end);
}

bool span_read(struct text t, int64_t now_ms, struct span *ret_span)
{
    *ret_span = (struct span){ .has_end = false };
    if (span_read_position(t, now_ms, &ret_span->from)) {
        return true;
    }
    /* Times have colons, too: the first one that leaves two places is it. */
    for (size_t i = 0; i < t.len; i++) {
        struct text end = text_part(t.data + i + 1, t.len - i - 1);
        ret_span->from = (struct span_position){ SPAN_FROM_START, 0 };
        if (t.data[i] == ':' && t.len > 1 &&
            (i == (t.data[0] == '@') ||
             span_read_position(text_part(t.data, i), now_ms, &ret_span->from)) &&
            span_read_end(end, now_ms, ret_span)) {
            return true;
        }
    }
    return false;
}
