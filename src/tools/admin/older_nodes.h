/* Nodes up to release 1.1 send only English text where later nodes also send a code. These
 * functions derive the codes from the released texts. No other code may interpret a node's text. */
#ifndef CHRONIK_TOOLS_ADMIN_OLDER_NODES_H
#define CHRONIK_TOOLS_ADMIN_OLDER_NODES_H

#include "admin.h"

#include <chronik/base/health_checks.h>

/* Returns the report's code, or derives it. */
enum node_wait older_nodes_wait(const struct describe_health_response *report);

/* Sets `remedy_kind` and `commands`, unless the node has sent them. A text may contain names that
 * users chose, so no command is copied from it. */
void older_nodes_complete(struct describe_health_response_warning *warning, struct arena *arena);

/* The member "denied" of an error of the schema registry, which ?explainDenial=true requests. */
struct registry_denial {
    struct text user, operation, type, name;
};

/* Returns null texts if the message is not such a denial. */
struct registry_denial older_nodes_denial(struct text message);

#endif
