/* This node's part in mirroring other clusters (docs/develop/mirroring.md).
 *
 * The layer follows the metadata (meta/mirror.h). Leaders copy their partitions, coordinators their
 * groups' offsets, and the controller's node topics, settings and access rules. Without a mirror it
 * has no timer and no connection. */
#ifndef CHRONIK_MIRROR_MIRRORS_H
#define CHRONIK_MIRROR_MIRRORS_H

#include <chronik/meta/meta.h>
#include <chronik/meta/mirror.h>

struct alter_mirrors_request;
struct coord;
struct describe_mirrors_request;
struct describe_mirrors_response;
struct forward_proxy;
struct mirrors;
struct replicas;

/* Replicas and coordinators must have started. The cluster's secrets are copied; NULL: none.
 * The proxy, which is for token requests, is kept by reference. */
struct mirrors *mirrors_new(struct replicas *replicas, struct coord *coord, const char *secret,
                            const char *previous_secret, const struct forward_proxy *proxy);

/* Call before replicas, coordinators and metadata close. */
void mirrors_free(struct mirrors *all);

/* Applied changes of the metadata, after the replicas have taken them. `all` may be NULL. */
void mirrors_changed(struct mirrors *all); /* a mirror, or the controller */
void mirrors_partition_changed(struct mirrors *all, const struct image_topic *topic, int32_t index);

/* Merges the request's settings with those that the mirror has, checks them, and fills in epoch,
 * settings and seals of `to`. `*message` gets the reason for an error, or a warning, or NULL. */
enum kafka_error mirrors_seal(const struct mirrors *all, const struct alter_mirrors_request *from,
                              struct arena *arena, struct meta_alter_mirror_request *to,
                              const char **message);

/* Answers DescribeMirrors, with copies in the arena. Sorts the request's topics. */
void mirrors_describe(const struct mirrors *all, const struct describe_mirrors_request *request,
                      struct arena *arena, struct describe_mirrors_response *response);

#endif
