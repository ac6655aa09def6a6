/* Consequences of a change that its preview does not show. Each function prints notes, and none
 * fails the command: what the user may not read is left out. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_WARNINGS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_WARNINGS_H

#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

/* For each internal topic among them, says what is lost with its records. `cause` is the subject of
 * that sentence: "deleting it". */
void warn_of_internal_topics(struct ctl *ctl, const struct topics *topics, const char *cause);

/* Explains why the cluster will refuse a setting like retention=7, or any setting_mistake(). */
void warn_of_setting(struct ctl *ctl, struct text name, struct text value);

/* Warns if a name that is taken literally looks like a pattern. `place` is "FILE:LINE: " or "". */
void warn_of_pattern(struct ctl *ctl, const char *place, const char *noun, struct text name);

/* Like warn_of_pattern(), unless a group has exactly this name. */
void warn_of_group_pattern(struct ctl *ctl, const char *place, struct text name);

/* Warns if the ACL is futile, or has a star that is no wildcard. */
void warn_of_acl(struct ctl *ctl, const char *place, const struct acl_rule *rule);

/* Warns if the topic would not keep dead letters. */
void warn_of_dead_letter_queue(struct ctl *ctl, struct text name);

/* Warns if the users of the command line include the caller, or super users. */
void warn_of_deleted_users(struct ctl *ctl);

/* Warns if the cluster has SCRAM users, and "User:NAME" is none of them. */
void warn_of_unknown_user(struct ctl *ctl, struct text principal);

#endif
