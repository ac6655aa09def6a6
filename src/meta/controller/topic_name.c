/* Validates the names of new topics: each must be legal (chronik/wire/topic_name.h), and no two may
 * differ only in '.' and '_', since metrics write both as '_'. (Kafka documentation, "Adding and
 * removing topics".) */
#include "topic_name.h"

struct metric_name {
    char *metric;
    const char *topic;
};

static char *in_metrics(struct arena *arena, struct text name)
{
    char *metric = arena_alloc(arena, name.len + 1);
    for (size_t i = 0; i < name.len; i++) {
        metric[i] = (char)(name.data[i] == '.' ? '_' : name.data[i]);
    }
    metric[name.len] = '\0';
    return metric;
}

static int by_metric(const void *a, const void *b)
{
    const struct metric_name *x = a, *y = b;
    return strcmp(x->metric, y->metric);
}

static void topic_name_fill(struct metric_names *taken)
{
    taken->n = image_topic_count(taken->image);
    taken->names = arena_zalloc_array(taken->arena, taken->n + 1, sizeof *taken->names);
    for (size_t i = 0; i < taken->n; i++) {
        const char *name = image_topic_at(taken->image, i)->name;
        taken->names[i].topic = name;
        taken->names[i].metric = in_metrics(taken->arena, text_of(name));
    }
    qsort(taken->names, taken->n, sizeof *taken->names, by_metric);
}

static const char *find_collision(struct metric_names *taken, struct text name)
{
    if (memchr(name.data, '.', name.len) == NULL && memchr(name.data, '_', name.len) == NULL) {
        return NULL;
    }
    if (taken->names == NULL) {
        topic_name_fill(taken);
    }
    const struct metric_name key = { .metric = in_metrics(taken->arena, name) };
    const struct metric_name *found = bsearch(&key, taken->names, taken->n, sizeof key, by_metric);
    return found != NULL ? found->topic : NULL;
}

enum kafka_error topic_name_check(struct text name, struct metric_names *taken, struct arena *arena,
                                  struct text *ret_message)
{
    const char *fault = topic_name_fault(name);
    if (fault != NULL) {
        *ret_message = arena_printf(arena, "Topic name is invalid: %s", fault);
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    const char *other = taken != NULL ? find_collision(taken, name) : NULL;
    if (other != NULL) {
        *ret_message = arena_printf(arena, "Topic '%.*s' collides with existing topic: %s",
                                    TEXT_ARG(name), other);
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    return KAFKA_NONE;
}
