/* Splits a request with very long lists into several requests of the same shape, and merges their
 * replies.
 *
 * A part holds a range of items. If one item has an inner list that is too long, a part holds that
 * item with a range of the inner list: a topic with its next partitions. Only structs are copied:
 * the parts share lists, text and records with the whole request. */
#ifndef CHRONIK_WIRE_PARTS_H
#define CHRONIK_WIRE_PARTS_H

#include <chronik/base/arena.h>
#include <chronik/wire/schema.h>

/* The path of a list in the request, and of the matching list in the reply: "topics.partitions"
 * means the partitions of all topics. An API's array of these ends with NULLs. */
struct wire_list {
    const char *in, *out;
};

enum { PARTS_DEPTH = 3 }; /* nesting of lists: groups.topics.partitions */

struct parts {
    const struct wire_api *api;
    const struct wire_list *lists, *list; /* all lists, and the current one */
    const void *whole;
    int32_t n, max;  /* innermost items: in the whole (capped at PARTS_COUNT_MAX), and per part */
    int32_t n_outer; /* items of the outermost lists */
    unsigned depth;
    struct {
        const struct wire_field *in, *out;
        int32_t n, at; /* item count, and the next item */
    } levels[PARTS_DEPTH];
};

enum { PARTS_COUNT_MAX = 10001 };

/* A part, with what parts_join() needs to merge its reply. */
struct parts_piece {
    void *body;
    unsigned split_level; /* the level that holds a range; each level above holds one item */
    struct {
        const struct wire_field *out;
        int32_t reply_capacity; /* capacity of the list in the merged reply */
        bool continues;         /* continues an item of the previous part */
    } levels[PARTS_DEPTH];
};

/* `whole` is the decoded request, and must stay valid. Returns false if it has at most `max` items,
 * and need not be split. */
bool parts_init(struct parts *parts, const struct wire_api *api, const struct wire_list *lists,
                const void *whole, int32_t max);

/* Builds the next part in the arena: a smaller request with the next range of the whole one's
 * items. Returns true if more parts follow. */
bool parts_cut(struct parts *parts, struct arena *arena, struct parts_piece *ret_part);

/* Merges a part's reply into the whole reply, which starts out with its defaults. Call it in the
 * order of the parts. Fields outside the lists come from the first part with an error, or else the
 * latest part. The lists are allocated in the arena; the data that they refer to is not copied. */
void parts_join(const struct parts_piece *part, const struct wire_api *api, const void *reply,
                struct arena *arena, void *whole);

#endif
