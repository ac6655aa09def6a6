/* Lists of names in messages and remedies. */
#include "health_names.h"

#include <chronik/meta/topic_kind.h>
#include <inttypes.h>

enum { NAMES_IN_MESSAGE = 3 };

void health_names_add(struct health_report *report, struct health_names *names, const char *topic,
                      int32_t partition)
{
    size_t at = names->n_items;
    names->n++;
    while (at > 0 && !topic_name_is_internal(text_of(topic)) &&
           topic_name_is_internal(text_of(names->topics[at - 1]))) {
        at--;
    }
    if (at == NAMES_IN_COMMAND || !health_may_name(report, topic)) {
        return;
    }
    names->n_items = min_u64(names->n_items + 1, NAMES_IN_COMMAND);
    for (size_t i = names->n_items - 1; i > at; i--) {
        names->topics[i] = names->topics[i - 1];
        names->partitions[i] = names->partitions[i - 1];
        names->items[i] = names->items[i - 1];
    }
    names->topics[at] = topic;
    names->partitions[at] = partition;
    names->items[at] =
        partition < 0 ? topic : arena_printf(report->arena, "%s-%" PRId32, topic, partition).data;
}

void health_about_names(struct health_report *report, enum problem problem,
                        const struct health_names *names, const char *value)
{
    for (size_t i = 0; i < names->n_items; i++) {
        struct describe_health_response_fact *fact = health_about(report, problem);
        fact->topic = arena_text(report->arena, text_of(names->topics[i]));
        fact->partition = names->partitions[i];
        fact->value = text_of(value);
    }
    if (names->n_items == 0) {
        health_about(report, problem)->value = text_of(value);
    }
}

const char *health_names_text(struct arena *arena, const struct health_names *names)
{
    size_t n_named = min_u64(names->n_items, NAMES_IN_MESSAGE);
    const char *text = n_named > 0 ? names->items[0] : "what you may not describe";
    for (size_t i = 1; i < n_named; i++) {
        text = arena_printf(arena, "%s, %s", text, names->items[i]).data;
    }
    return n_named == 0 || names->n == n_named
               ? text
               : arena_printf(arena, "%s and %zu more", text, names->n - n_named).data;
}

struct remedy health_names_advice(struct arena *arena, const struct health_names *names,
                                  enum advice advice)
{
    struct problem_subject subjects[NAMES_IN_COMMAND];
    for (size_t i = 0; i < names->n_items; i++) {
        subjects[i] = (struct problem_subject){ .topic = text_of(names->topics[i]) };
    }
    return names->n_items > 0 ? advice_for(advice, subjects, names->n_items, arena)
                              : advice_of(ADVICE_ASK_WITH_RIGHTS, arena);
}
