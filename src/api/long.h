/* Long requests (private to the api layer). */
#ifndef CHRONIK_SRC_API_LONG_H
#define CHRONIK_SRC_API_LONG_H

#include <chronik/api/api.h>

/* Passes a long request to its handler in parts. Returns false if the request is short enough to be
 * handled whole. */
bool long_begin(struct request *request);

/* Returns a link that all parts of a long request have in common, and that leaves its list when the
 * whole request ends: with it a handler keeps a reservation from one part to the next. */
struct list *long_reservation(const struct request *part);

#endif
