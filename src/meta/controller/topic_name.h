/* Validation of topic names. */
#ifndef CHRONIK_SRC_META_CONTROLLER_TOPIC_NAME_H
#define CHRONIK_SRC_META_CONTROLLER_TOPIC_NAME_H

#include <chronik/base/arena.h>
#include <chronik/meta/config.h>
#include <chronik/meta/image.h>

/* The topic names of an image as they appear in metrics, where '.' and '_' are the same. Filled on
 * first use, so that a request with many topics scans them once. */
struct metric_names {
    const struct image *image;
    struct arena *arena;
    struct metric_name *names; /* sorted; NULL: not filled */
    size_t n;
};

/* Returns KAFKA_NONE, or INVALID_TOPIC_EXCEPTION with a message. If `taken` is NULL, collisions are
 * not checked. */
enum kafka_error topic_name_check(struct text name, struct metric_names *taken, struct arena *arena,
                                  struct text *ret_message);

#endif
