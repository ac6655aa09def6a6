/* The registry's row of coord_machines, and the functions that answer its calls. */
#ifndef CHRONIK_COORD_REGISTRY_REGISTRY_H
#define CHRONIK_COORD_REGISTRY_REGISTRY_H

#include <chronik/coord/coord.h>
#include <chronik/meta/registry_record.h>

struct registry;

/* `state` is a struct registry. */
void *registry_new(struct coord_log *log);
void registry_free(void *state);
const char *registry_refusal(const void *state, const struct coord_batch *batch);
const void *registry_parse(struct arena *arena, const struct coord_record *record);
void registry_apply(void *state, const struct coord_record *record);
void registry_loaded(void *state);
uint64_t registry_hash(const void *state);

/* Answers a call of registry.api; with a retriable error unless the registry is loaded here. */
void registry_answer(struct coord *coord, struct coord_asked *call);

/* Answers such a call from that state, now or later. */
void registry_serve(struct registry *registry, const struct registry_authorizer *authorizer,
                    struct coord_asked *call);

/* Returns the state that answers while this node knows of no `_schemas`; else NULL. */
struct registry *empty_registry_of(struct coord *coord);
void empty_registry_free(struct coord *coord);

void registry_state_metrics(struct coord *coord, struct metrics *metrics);

#endif
