/* The authorities that sign the cluster's own certificates. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_AUTHORITIES_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_AUTHORITIES_H

#include "tools/chronikctl/ctl.h"

/* The CA certificates in PEM, the signing one first. Empty: there are none, or this user may not
 * see them. Null: no broker responds (reported). */
struct text authorities_read(struct ctl *ctl);

#endif
