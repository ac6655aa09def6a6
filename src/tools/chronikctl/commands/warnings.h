/* Consequences of a change that its preview does not show. Each function prints notes, and none
 * fails the command: what the user may not read is left out. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_WARNINGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_WARNINGS_H

#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

/* For each internal topic among them, says what is lost with its records. `cause` is the subject of
 * that sentence: "deleting it". */
void warn_of_internal_topics(struct ctl *ctl, const struct topics *topics, const char *cause);

/* Explains why the cluster will refuse a setting like retention=7. */
void warn_of_missing_unit(struct ctl *ctl, struct text name, struct text value);

/* Warns if the topic would not keep dead letters. */
void warn_of_dead_letter_queue(struct ctl *ctl, struct text name);

/* Warns if the users of the command line include the caller, or super users. */
void warn_of_deleted_users(struct ctl *ctl);

/* Warns if the cluster has SCRAM users, and "User:NAME" is none of them. */
void warn_of_unknown_user(struct ctl *ctl, struct text principal);

#endif
