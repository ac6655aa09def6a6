/* Rows about a view of the cluster. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLUSTER_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_CLUSTER_H

#include "tools/admin/cluster_view.h"
#include "tools/chronikctl/ctl.h"

/* A state or duty for this output: "resting", which JSON keeps, is "cordoned" in a table. */
struct text cluster_view_word(const struct output *output, const char *word);

/* status.c: puts a row for each check of the cluster's health. Returns false if something is
 * bad. */
bool cluster_view_put_checks(struct ctl *ctl, const struct cluster_view *view);

/* cluster.c: puts a row for each node. */
void cluster_view_put_nodes(struct ctl *ctl, const struct cluster_view *view);

#endif
