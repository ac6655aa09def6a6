/* The registry of a cluster without `_schemas`. It answers as an empty one, and its first write
 * creates the topic. So a health check or a consumer leaves the name free for a mirror. */
#include "registry.h"

struct empty_registry {
    struct coord_log log;
    struct coord *coord;
    struct coord_want want;
    struct registry *state;
};

static void empty_topic_created(struct coord_want *want)
{
    list_init(&want->link);
}

/* The request is retried until the topic has a leader. */
static enum kafka_error empty_append(struct coord_log *log, const struct coord_batch *batch)
{
    struct empty_registry *empty = container_of(log, struct empty_registry, log);
    (void)batch;
    if (list_empty(&empty->want.link)) {
        coord_topic_want(empty->coord, COORD_REGISTRY, &empty->want);
    }
    return KAFKA_NOT_COORDINATOR;
}

static const struct image *empty_image(struct coord_log *log)
{
    return meta_image(container_of(log, struct empty_registry, log)->coord->meta);
}

static bool empty_is_active(struct coord_log *log)
{
    return image_topic(empty_image(log), text_of(registry_topic.name)) == NULL;
}

struct registry *empty_registry_of(struct coord *coord)
{
    static const struct coord_log_ops OPS = {
        .append = empty_append,
        .is_active = empty_is_active,
        .image = empty_image,
    };
    struct empty_registry *empty = coord->empty_registry;
    if (empty == NULL) {
        empty = coord->empty_registry = mem_alloc(sizeof *empty);
        *empty = (struct empty_registry){
            .log = { .loop = coord->loop,
                     .diag = coord->diag,
                     .accounts = &coord->accounts,
                     .ops = &OPS },
            .coord = coord,
            .want.done = empty_topic_created,
        };
        list_init(&empty->want.link);
        empty->state = registry_new(&empty->log);
    }
    return empty_is_active(&empty->log) ? empty->state : NULL;
}

void empty_registry_free(struct coord *coord)
{
    struct empty_registry *empty = coord->empty_registry;
    if (empty != NULL) {
        list_remove(&empty->want.link);
        registry_free(empty->state);
        free(empty);
        coord->empty_registry = NULL;
    }
}
