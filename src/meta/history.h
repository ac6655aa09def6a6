/* The controller's side of chronik/meta/history.h. */
#ifndef CHRONIK_SRC_META_HISTORY_H
#define CHRONIK_SRC_META_HISTORY_H

#include <chronik/base/arena.h>
#include <chronik/meta/command.h>
#include <chronik/meta/history.h>

/* Returns the command that begins a timeline with the next entry. The first timeline gives the
 * history its id. */
struct command_change_configs
history_begin_timeline(const struct image *image, const struct uuid *timeline, struct arena *arena);

#endif
