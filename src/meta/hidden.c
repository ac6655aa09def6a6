/* The steps of a partition's hidden records (chronik/meta/hidden.h). */
#include <chronik/meta/hidden.h>

#include <chronik/meta/image.h>

const struct image_hidden *image_hidden_of(const struct image_partition *p)
{
    static const struct image_hidden NONE;
    return p != NULL && p->hidden != NULL ? p->hidden : &NONE;
}

bool hidden_is_valid(const struct image_hidden *hidden)
{
    bool is_valid = hidden->version > 0 && hidden->version < INT64_MAX / 2 && hidden->epoch >= 0 &&
                    hidden->released >= 0 && hidden->held_ms >= 0 && hidden->n_steps >= 0 &&
                    hidden->n_steps <= HIDDEN_STEPS_MAX;
    for (int32_t i = 0; is_valid && i < hidden->n_steps; i++) {
        is_valid = hidden->ends[i] > (i > 0 ? hidden->ends[i - 1] : hidden->released) &&
                   hidden->since_ms[i] >= 0;
    }
    return is_valid;
}

bool hidden_equal(const struct image_hidden *a, const struct image_hidden *b)
{
    size_t len = (size_t)a->n_steps * sizeof *a->ends;
    return a->version == b->version && a->epoch == b->epoch && a->released == b->released &&
           uuid_equal(&a->holder, &b->holder) && a->held_ms == b->held_ms &&
           a->n_steps == b->n_steps && memcmp(a->ends, b->ends, len) == 0 &&
           memcmp(a->since_ms, b->since_ms, len) == 0;
}

/* Merges each step from before `before_ms` into its predecessor in the same span. */
static void hidden_merge(struct image_hidden *hidden, int64_t before_ms, int64_t span_ms)
{
    int32_t n = 0;
    for (int32_t i = 0; i < hidden->n_steps; i++) {
        int64_t ms = hidden->since_ms[i];
        if (n == 0 || ms >= before_ms || ms / span_ms != hidden->since_ms[n - 1] / span_ms) {
            hidden->since_ms[n++] = ms;
        }
        hidden->ends[n - 1] = hidden->ends[i];
    }
    hidden->n_steps = n;
}

void hidden_raise(struct image_hidden *hidden, int64_t end, int64_t now_ms, int64_t span_ms,
                  int64_t fresh_ms)
{
    check(now_ms > 0 && span_ms > 0);
    if (end <= hidden_end(hidden)) {
        return;
    }
    int64_t last_ms = hidden->n_steps > 0 ? hidden->since_ms[hidden->n_steps - 1] : 0;
    now_ms = max_i64(now_ms, last_ms); /* the clock may have gone back */
    bool joins = hidden->n_steps > 0 && last_ms / span_ms == now_ms / span_ms &&
                 (fresh_ms < 0 || now_ms - last_ms <= fresh_ms / 2);
    if (!joins && fresh_ms >= 0) {
        hidden_merge(hidden, now_ms - hidden_fresh_age_ms(fresh_ms), span_ms);
    }
    hidden->n_steps += !joins && hidden->n_steps < HIDDEN_STEPS_MAX;
    hidden->ends[hidden->n_steps - 1] = end;
    hidden->since_ms[hidden->n_steps - 1] = joins && fresh_ms >= 0 ? last_ms : now_ms;
}

/* Keeps `n` steps from the step `first` on. A hold ends with the last step. */
static void hidden_keep_steps(struct image_hidden *hidden, int32_t first, int32_t n)
{
    memmove(hidden->ends, hidden->ends + first, (size_t)n * sizeof *hidden->ends);
    memmove(hidden->since_ms, hidden->since_ms + first, (size_t)n * sizeof *hidden->since_ms);
    hidden->n_steps = n;
    if (n == 0) {
        hidden->holder = UUID_ZERO;
        hidden->held_ms = 0;
    }
}

void hidden_lower(struct image_hidden *hidden, int64_t end)
{
    int32_t n = 0;
    for (int64_t start = hidden->released; n < hidden->n_steps && start < end; n++) {
        start = hidden->ends[n];
        hidden->ends[n] = min_i64(start, end);
    }
    hidden->released = min_i64(hidden->released, end);
    hidden_keep_steps(hidden, 0, n);
}

void hidden_release(struct image_hidden *hidden, int64_t offset)
{
    int32_t first = 0;
    hidden->released = max_i64(hidden->released, min_i64(offset, hidden_end(hidden)));
    while (first < hidden->n_steps && hidden->ends[first] <= hidden->released) {
        first++;
    }
    hidden_keep_steps(hidden, first, hidden->n_steps - first);
}

void hidden_forget_times(struct image_hidden *hidden)
{
    memset(hidden->since_ms, 0, sizeof hidden->since_ms);
}
