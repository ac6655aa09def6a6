/* Finds the offsets of a span. */
#include "span.h"

#include "tools/admin/offsets.h"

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

struct span_range **span_locate(struct admin *admin, const struct topics *topics,
                                const struct span *span, bool is_committed)
{
    struct span_range **ranges =
        arena_zalloc_array(&admin->arena, topics->n, sizeof(struct span_range *));
    bool from_time = span->from.kind == SPAN_TIME;
    bool end_time = span->has_end && span->end.kind == SPAN_TIME;
    int64_t **start = offsets_at(admin, topics, OFFSETS_EARLIEST, is_committed);
    int64_t **end = offsets_at(admin, topics, OFFSETS_LATEST, is_committed);
    int64_t **from_at = from_time ? offsets_at(admin, topics, span->from.n, is_committed) : NULL;
    int64_t **end_at = end_time ? offsets_at(admin, topics, span->end.n, is_committed) : NULL;
    for (size_t i = 0; i < topics->n; i++) {
        int32_t n = topics->items[i].metadata->n_partitions;
        ranges[i] = admin_items(admin, n, span_range);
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
