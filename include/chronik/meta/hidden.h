/* The records of a partition that a trim or a lowered retention has hidden from clients, and that
 * are deleted after a grace period. docs/develop/hidden-records.md has the rules H1 to H8. */
#ifndef CHRONIK_META_HIDDEN_H
#define CHRONIK_META_HIDDEN_H

#include <chronik/base/uuid.h>

struct image_partition;

enum { HIDDEN_STEPS_MAX = 8 };

/* A zeroed struct hides nothing. The members have the names of the set `hidden` in fields.api. */
struct image_hidden {
    int64_t version;    /* rises by one with each change (rule H2) */
    int32_t epoch;      /* the records of later leader epochs are never hidden (rule H3) */
    int64_t released;   /* the records below this offset may be deleted (rule H4) */
    struct uuid holder; /* the topic into which a restore copies the records; zero: none is known */
    int64_t held_ms;    /* wall clock time of that restore's last sign of life; 0: no hold */
    /* Step i has the records from the end of the previous step, or from `released`, to ends[i].
     * They were hidden at the wall clock time since_ms[i]; 0: the next leader sets the time. */
    int32_t n_steps;
    int64_t ends[HIDDEN_STEPS_MAX], since_ms[HIDDEN_STEPS_MAX];
};

/* Returns the offset below which clients see no records. */
static inline int64_t hidden_end(const struct image_hidden *hidden)
{
    return hidden->n_steps > 0 ? hidden->ends[hidden->n_steps - 1] : hidden->released;
}

/* Returns the partition's hidden records. Accepts NULL, and never returns NULL. */
const struct image_hidden *image_hidden_of(const struct image_partition *p);

/* Returns true if the metadata may have this value. A zeroed struct is not valid. */
bool hidden_is_valid(const struct image_hidden *hidden);

/* Compares the members, and ignores the steps that are not in use. */
bool hidden_equal(const struct image_hidden *a, const struct image_hidden *b);

/* Hides the records below `end`, if that offset is higher. A step has only records from one
 * multiple of `span_ms`, and the time of the first of them. Records join a step for half of
 * `fresh_ms`, and the steps of a span merge when they are no longer fresh. With a negative
 * `fresh_ms`, or if no step is free, the records join the last step, which takes their time. */
void hidden_raise(struct image_hidden *hidden, int64_t end, int64_t now_ms, int64_t span_ms,
                  int64_t fresh_ms);

/* Returns the age up to which a step may have records that are younger than `fresh_ms`. */
static inline int64_t hidden_fresh_age_ms(int64_t fresh_ms)
{
    return fresh_ms + fresh_ms / 2;
}

/* Lowers all offsets to at most `end`. */
void hidden_lower(struct image_hidden *hidden, int64_t end);

/* Releases the hidden records below `offset`. */
void hidden_release(struct image_hidden *hidden, int64_t offset);

/* Has all grace periods begin anew, because the metadata may have lost an undo. */
void hidden_forget_times(struct image_hidden *hidden);

/* Points a generated struct with the set `hidden` to `from`, which has to outlive that struct. */
#define HIDDEN_EXPORT(to, from)                                                                    \
    do {                                                                                           \
        (to)->version = (from)->version;                                                           \
        (to)->epoch = (from)->epoch;                                                               \
        (to)->released = (from)->released;                                                         \
        (to)->holder = (from)->holder;                                                             \
        (to)->held_ms = (from)->held_ms;                                                           \
        (to)->ends = (int64_t *)(from)->ends;                                                      \
        (to)->since_ms = (int64_t *)(from)->since_ms;                                              \
        (to)->n_ends = (to)->n_since_ms = (from)->n_steps;                                         \
    } while (0)

#endif
