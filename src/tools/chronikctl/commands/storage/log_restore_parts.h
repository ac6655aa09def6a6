/* What the files of log_restore.h offer each other. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_LOG_RESTORE_PARTS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_STORAGE_LOG_RESTORE_PARTS_H

#include "log_restore.h"
#include "tools/admin/polling.h"

/* The wait for a node that makes no progress. */
#define LOG_RESTORE_STALL ((struct polling_rule){ .pause_ms = 20, .limit_ms = 30000 })

/* ---- log_restore_topic.c ----------------------------------------------------------------------*/

/* Returns NULL if the responding node does not know the partition. */
const struct metadata_response_partition *log_restore_describe(const struct log_restore *r,
                                                               int32_t partition);

/* Gives the lead back to the node with the log. The next step shows the result. */
void log_restore_elect(const struct log_restore *r, const struct stray_row *row);

/* Returns false after reporting a failure. */
bool log_restore_open(const struct log_restore *r);

/* ---- log_restore_room.c -----------------------------------------------------------------------*/

/* Returns false after reporting that a node lacks the room for its replicas in `all`. With --plan,
 * the copy then counts against the room of the following restores. */
bool log_restore_has_room(const struct log_restore *restore, const struct log_layout *layout,
                          const struct create_topics_request_assignment *all);

/* Call before each step of a copy. Returns false if the copy has to stop. `*p` caches the
 * partition's replicas, and is NULL at first. */
bool log_restore_keeps_room(struct log_restore *r, int32_t partition,
                            const struct metadata_response_partition **p);

/* ---- log_restore_holds.c ----------------------------------------------------------------------*/

/* Returns false after reporting a failure. */
bool log_restore_hold(struct log_restore *r, const struct stray_row *row);

/* Renews the holds that are due. The following restores report the errors of their own sources. */
void log_restore_keep_holds(struct log_restore *r);

/* Returns true if the unfinished topic is proved to have no record that its deletion would lose. */
bool log_restore_is_redundant(const struct log_restore *r);

/* ---- log_restore_walk.c -----------------------------------------------------------------------*/

/* Sends one request to the row's node, or without a row to the leader. */
struct alter_stray_response log_restore_step(const struct log_restore *r,
                                             const struct stray_row *row,
                                             const struct alter_stray_request *request);

/* Ends when the source is done, yields or fails, and notes in the source where it continues. */
int16_t log_restore_walk(struct log_restore *r, struct log_source *source,
                         struct alter_stray_request request);

/* Returns true for the errors of a step that does not know the outcome of a transaction. */
bool log_restore_lacks_outcome(int16_t error);

#endif
