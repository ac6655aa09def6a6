/* Whether a cluster is the original, a declared copy, or possibly an undeclared copy
 * (docs/operate/backups.md). A copy has the original's ids and secret, and its metadata names the
 * original's addresses and bucket.
 *
 *     original --- --copy ------------------------> copy  --- replace ---> original
 *              --- no voter has kept its address -> moved --- replace ---> original
 *
 * The record shares the resource of bucket_record.h, so it needs no level. */
#ifndef CHRONIK_META_SITE_H
#define CHRONIK_META_SITE_H

#include <chronik/base/map.h>
#include <chronik/meta/image.h>

struct meta;

/* All members are Raft indexes; 0 means never. */
struct site_record {
    int64_t copied_at;  /* registrations up to this index have the original's addresses */
    int64_t ended_copy; /* the `copied_at` of the last copy that has become the replacement */
    int64_t moved_at;   /* no voter has registered at its former address since this index */
};

struct site_record site_record_of(const struct image *image);

static inline bool site_is_copy(struct site_record site)
{
    return site.copied_at > site.ended_copy;
}

/* A recovery of the voters raises every broker's epoch without a registration. */
static inline bool site_has_registered_since(const struct image_broker *broker, int64_t index)
{
    return broker->epoch > index && !uuid_is_zero(&broker->incarnation);
}

/* Returns the index after which the node has last registered at a new address, or 0. */
int64_t site_node_moved_at(const struct image *image, int32_t node);

/* What a node knows from its settings and files. The view counts while it is the controller. */
struct site_view {
    int64_t copied_at;   /* 0: the node is not part of a copy; INT64_MAX: of a new copy */
    bool address_varies; /* an ordinary restart may change the address */
    uint64_t path_hash;  /* of the log directory's path and inode; 0 if runs leave no trace */
    uint64_t last_run;   /* the result of meta_last_run() */
};

/* Identifies a process together with the path of its directory. */
static inline uint64_t site_run_hash(uint64_t path_hash, const struct uuid *incarnation)
{
    return hash_bytes(path_hash, incarnation->bytes, sizeof incarnation->bytes) | 1;
}

/* A voter saves site_run_hash() of its registered process in its token, which no snapshot contains.
 * meta_last_run() returns 0 after a reboot, and on any other machine. */
uint64_t meta_last_run(const struct meta *meta);
void meta_save_run(const struct meta *meta, uint64_t run);

/* Like meta_last_run(), for the hash of the directory whose saved addresses this voter has used. */
uint64_t meta_last_place(const struct meta *meta);
void meta_save_place(const struct meta *meta, uint64_t place);

/* Call it before the node registers, and whenever the view changes. */
void meta_note_site(struct meta *meta, struct site_view view);

#endif
