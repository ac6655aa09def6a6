/* What the links need to keep a copy of a cluster apart from its original. */
#ifndef CHRONIK_SRC_BROKER_MEMBERSHIP_SITE_H
#define CHRONIK_SRC_BROKER_MEMBERSHIP_SITE_H

#include "broker/internal.h"

/* Reads the setting and the file. Call it before anything is dialled. */
void site_load(struct broker *broker);

/* Resolves the path of the log directory, which must exist. */
void site_locate(struct broker *broker);

/* Passes this node's view to its metadata layer, and to the request handlers. */
void site_publish(struct broker *broker);

/* Returns true if this node's settings are newer than the broker's registered address. */
bool site_prefers_settings(const struct broker *broker, const struct image_broker *b);

/* The callbacks `site` and `is_forked` of struct peers_handler. */
struct peer_site site_describe(void *arg);
bool site_is_forked(void *arg, int32_t peer, const struct peer_site *site);

/* Returns a hash of the data directory's path, device and inode; 0 if these prove nothing. */
uint64_t site_place(const struct broker *broker);

#endif
