/* The metadata layer's side of chronik/meta/history.h. */
#ifndef CHRONIK_SRC_META_HISTORY_H
#define CHRONIK_SRC_META_HISTORY_H

#include <chronik/base/arena.h>
#include <chronik/meta/command.h>
#include <chronik/meta/history.h>

/* Returns the command that begins a timeline with the next entry. The first timeline gives the
 * history its id. */
struct command_change_configs
history_begin_timeline(const struct image *image, const struct uuid *timeline, struct arena *arena);

/* A checksum of the timelines that have begun up to an index. The zero digest fits every image. */
struct history_digest {
    uint64_t index;
    uint32_t crc;
};

struct history_digest history_digest_of(const struct image *image);

/* Returns true if the image, which must have reached the digest's index, got there through other
 * timelines. Returns false if it has forgotten some of them. */
bool history_diverges(const struct image *image, struct history_digest digest);

#endif
