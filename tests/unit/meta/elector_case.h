/* The steps of tests of elections. */
#ifndef CHRONIK_TESTS_UNIT_META_ELECTOR_CASE_H
#define CHRONIK_TESTS_UNIT_META_ELECTOR_CASE_H

#include "image_case.h"

#include "meta/controller/elections/elector.h"

struct elector_case {
    struct image *image;
    struct arena arena;
    struct elector e;
    struct config_layers layers;
};

static inline void begin(struct elector_case *t, unsigned brokers)
{
    *t = (struct elector_case){ .image = image_with_brokers(brokers, NULL) };
    arena_init(&t->arena, 0);
}

static inline void end(struct elector_case *t)
{
    arena_release(&t->arena);
    image_free(t->image);
}

/* A fresh elector, for the image as it is now. */
static inline struct elector *elect_on(struct elector_case *t)
{
    t->layers = config_layers_of(t->image, 1, NULL);
    elector_init(&t->e, t->image, &t->arena, &t->layers);
    return &t->e;
}

/* Applies what was worked out, before (a broker goes) or after (a broker comes) it changes
 * state. */
static inline void apply_changes(struct elector_case *t)
{
    if (t->e.n > 0) {
        struct command_change_partitions c = elector_command(&t->e);
        assert_int_equal(apply_one(t->image, COMMAND_CHANGE_PARTITIONS, &c).error, KAFKA_NONE);
    }
    elector_release(&t->e);
}

static inline void fence(struct elector_case *t, int32_t broker)
{
    elector_take_down(elect_on(t), broker);
    elector_fence(&t->e);
    apply_changes(t);
    apply_state(t->image, broker, true);
}

static inline void unfence(struct elector_case *t, int32_t broker)
{
    elector_unfence(elect_on(t), broker);
    apply_state(t->image, broker, false);
    apply_changes(t);
}

static inline void restart(struct elector_case *t, int32_t broker, bool proven)
{
    elector_restart(elect_on(t),
                    &(struct elector_restart){ .broker = broker, .is_proven = proven });
    apply_changes(t);
    apply_register(t->image, broker, 2, NULL);
}

static inline void set_isr(struct elector_case *t, const int32_t *ids, int32_t n)
{
    elector_set_isr(
        elect_on(t), image_topic(t->image, text_of("t")), 0,
        &(struct elector_isr){ .members = ids, .n_members = n, .recovery = IMAGE_RECOVERED });
    apply_changes(t);
}

static inline void unfence_with_ends(struct elector_case *t, int32_t broker,
                                     const struct log_ends *ends, size_t n)
{
    elect_on(t)->ends = ends;
    t->e.n_ends = n;
    elector_unfence(&t->e, broker);
    apply_state(t->image, broker, false);
    apply_changes(t);
}

static const int32_t ABC[] = { 1, 2, 3 };

#endif
