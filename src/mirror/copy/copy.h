/* The copying of records: each leader of a mirrored partition fetches from the source, compares,
 * appends, and seals its log when the mirror stops. */
#ifndef CHRONIK_SRC_MIRROR_COPY_COPY_H
#define CHRONIK_SRC_MIRROR_COPY_COPY_H

#include "mirror/internal.h"

struct describe_mirrors_response_partition;

/* Takes up the mirrored partitions that this node leads. */
struct copiers *copiers_new(struct mirrors *all);

/* The mirrors must have stopped. */
void copiers_free(struct copiers *copiers);

/* Call when the replica has taken a change of its metadata. */
void copiers_follow(struct copiers *copiers, struct partition *p);

/* Call when a mirror stops. Its partitions go on with the next mirror of that name. */
void copiers_disconnect(struct mirror *m);

/* Fills in the figures from `source_end` on, as far as they are known. */
void copier_describe(struct copier *c, struct describe_mirrors_response_partition *to);

#endif
