/* The controller's automatic changes of the set of voters. */
#ifndef CHRONIK_META_NODE_VOTER_RECONFIG_H
#define CHRONIK_META_NODE_VOTER_RECONFIG_H

#include <chronik/meta/meta.h>

void meta_reconfig_init(struct meta *meta);

/* Starts the periodic check when this node becomes the controller, and stops it afterwards.
 * Continues a series of changes. */
void meta_reconfig_work(struct meta *meta);

#endif
