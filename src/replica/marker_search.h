/* Finds the outcome of a transaction in this node's replica of a partition.
 *
 * The producer's next marker decides. The index of aborted transactions is no substitute, because a
 * replica that has never had the transaction's records has no entry for it. */
#ifndef CHRONIK_SRC_REPLICA_MARKER_SEARCH_H
#define CHRONIK_SRC_REPLICA_MARKER_SEARCH_H

#include <chronik/replica/stray_copy.h>

/* Searches the source's partition from the source's end on, and calls stray_copy_decide() in a
 * later turn. */
void marker_search_start(struct stray_copy *copy);

#endif
