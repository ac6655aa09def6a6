/* The duty that moves replicas: moves.c chooses them, and the elector makes the changes.
 *
 * Leaders come first: a resting or draining broker hands over the partitions that others can lead.
 * Then moves that can finish do so, since each makes room for another; then new moves begin. */
#include "moves.h"

/* Finishes the moves that waited for a remaining replica to come in sync, or to serve. */
static void finish_moves(struct controller *c, struct elector *e)
{
    for (size_t t = 0; t < image_topic_count(c->image); t++) {
        const struct image_topic *topic = image_topic_at(c->image, t);
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct image_partition *now = &topic->partitions[i];
            if (now->n_adding + now->n_removing > 0 && now->leader >= 0) {
                elector_finish_move(e, topic, i);
            }
        }
    }
}

void controller_move(struct controller *c, struct decision *d)
{
    enum { CHANGES_MAX = 1000 };
    struct elector e;
    if (c->moves.scan != SCAN_DUE || d->level < LEVEL_OF_MOVES) {
        return;
    }
    controller_elector(c, d, &e);
    elector_evacuate_leaders(&e, CHANGES_MAX);
    if (e.n == 0 && image_reassignment_count(c->image) > 0) {
        finish_moves(c, &e);
    }
    bool has_more = e.n > 0; /* scan again once these changes are applied */
    if (e.n == 0) {
        struct moves *moves = arena_zalloc(d->arena, sizeof *moves);
        moves_plan(c, &e, moves);
        for (size_t i = 0; i < moves->n; i++) {
            const struct next_move *next = &moves->next[i];
            elector_reassign(&e, next->topic, next->partition, next->replicas, next->n,
                             MOVE_BY_CONTROLLER);
        }
        d->moves = moves;
    }
    c->moves.scan = scan_state_after(&e, has_more);
    controller_add_changes(c, d, &e);
}
