/* Reads --offset, and finds out which offsets it means. */
#include "span.h"

#include "tools/shell/time_arg.h"
#include "tools/shell/units.h"
#include "tools/admin/offsets.h"

static bool span_read_position(struct text t, int64_t now_ms, struct span_position *ret)
{
    int64_t n = 0;
    enum position_kind kind = time_arg_parse_position(t, now_ms, &n);
    if (kind != POSITION_NONE) {
        n *= time_arg_looks_like_seconds(t) ? 1000 : 1; /* as in rpk; reading loses nothing */
        *ret = (struct span_position){ kind == POSITION_TIME       ? SPAN_TIME
                                       : kind == POSITION_EARLIEST ? SPAN_FROM_START
                                                                   : SPAN_FROM_END,
                                       n };
        return true;
    }
    if (!text_to_i64(t, &n) || n == INT64_MIN) {
        return false;
    }
    *ret = (struct span_position){ t.data[0] == '-'   ? SPAN_FROM_END
                                   : t.data[0] == '+' ? SPAN_FROM_START
                                                      : SPAN_OFFSET,
                                   n < 0 ? -n : n };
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

/* ---- offsets ----------------------------------------------------------------------------------*/

static int64_t span_offset(const struct span_position *place, int64_t start, int64_t end,
                           int64_t at)
{
    int64_t offset = place->n;
    if (place->kind == SPAN_FROM_START) {
        offset = place->n < end - start ? start + place->n : end;
    } else if (place->kind == SPAN_FROM_END) {
        offset = end - min_i64(place->n, end - start);
    } else if (place->kind == SPAN_TIME) {
        offset = at >= 0 ? at : end; /* all records are older */
    }
    return min_i64(max_i64(offset, start), end);
}

struct span_range **span_locate(struct ctl *ctl, const struct topics *topics,
                                const struct span *span, bool is_committed)
{
    struct span_range **ranges =
        arena_zalloc_array(&ctl->arena, topics->n, sizeof(struct span_range *));
    bool from_time = span->from.kind == SPAN_TIME;
    bool end_time = span->has_end && span->end.kind == SPAN_TIME;
    int64_t **start = offsets_at(ctl, topics, OFFSETS_EARLIEST, is_committed);
    int64_t **end = offsets_at(ctl, topics, OFFSETS_LATEST, is_committed);
    int64_t **from_at = from_time ? offsets_at(ctl, topics, span->from.n, is_committed) : NULL;
    int64_t **end_at = end_time ? offsets_at(ctl, topics, span->end.n, is_committed) : NULL;
    for (size_t i = 0; i < topics->n; i++) {
        int32_t n = topics->items[i].metadata->n_partitions;
        ranges[i] = ctl_items(ctl, n, span_range);
        for (int32_t p = 0; p < n; p++) {
            struct span_range *range = &ranges[i][p];
            int64_t first = start[i][p], last = end[i][p];
            if (first == OFFSETS_UNKNOWN || last == OFFSETS_UNKNOWN) {
                *range = (struct span_range){ -1, -1 };
                continue;
            }
            range->from = span_offset(&span->from, first, last, from_time ? from_at[i][p] : -1);
            range->end = !span->has_end
                             ? INT64_MAX
                             : span_offset(&span->end, first, last, end_time ? end_at[i][p] : -1);
        }
    }
    return ranges;
}
