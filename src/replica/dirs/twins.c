/* Replicas that have no log, because their directory would be that of a topic whose name differs
 * only by case (store_find_twin()).
 *
 * Such a replica is offline, and its log directory stays online. It gets a log once the other
 * topic's replica has left the directory. */
#include "internal.h"

#include <inttypes.h>

enum { TWINS_RETRY_S = 1, TWINS_PER_RETRY = 1000, TWINS_WARNING_S = 10 };

void replica_note_twin(struct partition *p)
{
    struct replicas *r = p->replicas;
    struct twins *twins = &r->log_dirs.twins;
    const struct log *twin =
        p->log == NULL ? store_find_twin(p->dir.store, text_of(p->topic->name), p->index) : NULL;
    uint32_t left_out;
    list_remove(&p->dir.twin_link);
    if (twin == NULL) {
        return;
    }
    p->dir.twin_id = *log_topic_id(twin);
    list_push_back(&twins->refused, &p->dir.twin_link);
    if (!timer_is_set(&twins->retry)) {
        timer_set_in(&twins->retry, TWINS_RETRY_S * NS_PER_S);
    }
    if (diag_allow(&twins->warnings, loop_now_ns(r->loop), TWINS_WARNING_S * NS_PER_S, &left_out)) {
        diag_error(r->diag, DIAG_REPLICA,
                   "the topic %s gets no log, because the file system ignores case, and the topic "
                   "%.*s has that directory: delete one of the two topics partition=%" PRId32
                   " data=%s not_shown=%" PRIu32,
                   p->topic->name, TEXT_ARG(log_topic(twin)), p->index, store_path(p->dir.store),
                   left_out);
    }
}

/* A replica whose log is fetched again has no log for a moment, and keeps its directory's name. */
static bool twin_is_gone(const struct partition *p)
{
    const struct partition *twin = replicas_partition(p->replicas, &p->dir.twin_id, p->index);
    return (twin == NULL || twin->dir.store != p->dir.store) &&
           store_find_twin(p->dir.store, text_of(p->topic->name), p->index) == NULL;
}

static void twins_retry(struct timer *timer)
{
    struct twins *twins = container_of(timer, struct twins, retry);
    for (unsigned n = 0; n < TWINS_PER_RETRY && !list_empty(&twins->refused); n++) {
        struct list *link = list_pop_front(&twins->refused);
        struct partition *p = container_of(link, struct partition, dir.twin_link);
        list_push_back(&twins->refused, link);
        if (twin_is_gone(p)) {
            partition_reopen(p);
        }
    }
    if (!list_empty(&twins->refused)) {
        timer_set_in(timer, TWINS_RETRY_S * NS_PER_S);
    }
}

void log_dirs_init_twins(struct replicas *r)
{
    list_init(&r->log_dirs.twins.refused);
    timer_init(&r->log_dirs.twins.retry, r->loop, twins_retry);
}
