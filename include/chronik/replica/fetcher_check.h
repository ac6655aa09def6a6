/* Checking the batches in a leader's frame before the frame reaches the loop. */
#ifndef CHRONIK_REPLICA_FETCHER_CHECK_H
#define CHRONIK_REPLICA_FETCHER_CHECK_H

#include <chronik/replica/replicas.h>

/* Returns true if the records of every partition in the frame are whole batches with valid CRCs and
 * rising offsets. Any thread may call it. */
bool fetcher_frame_is_intact(struct bytes frame);

/* Like fetcher_receive(), for a frame that fetcher_frame_is_intact() has accepted. */
int fetcher_receive_intact(struct replicas *replicas, int32_t leader, enum fetcher_kind kind,
                           struct bytes frame);

#endif
