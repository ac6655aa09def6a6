/* Checking a link's large frames on the network threads, while the loop is busy (io/offload.h).
 *
 * The check is only a head start: every frame still reaches the handler's `received`, in order. The
 * handler itself has to check a frame that has not passed. */
#ifndef CHRONIK_SERVER_LINK_CHECK_H
#define CHRONIK_SERVER_LINK_CHECK_H

#include <chronik/server/peers.h>

/* Sets the check for an open link. It may run on any thread, and must only read the frame. */
void link_check_frames(struct peer_link *link, bool (*passes)(struct bytes frame));

/* During `received`: returns true if the frame has passed the check. */
bool link_frame_has_passed(const struct peer_link *link);

#endif
