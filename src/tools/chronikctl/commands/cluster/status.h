/* The table that chronikctl status builds, a row for each check. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_STATUS_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_CLUSTER_STATUS_H

#include "findings.h"
#include "tools/admin/cluster_view.h"
#include "tools/chronikctl/ctl.h"

enum { STATUS_NAMED_MAX = 5 }; /* partitions or warnings, before the others are only counted */

struct status {
    struct ctl *ctl;
    struct cluster_view view;
    int64_t kept_bytes;  /* on all nodes */
    struct buf what;     /* of the current check */
    struct remedy *next; /* its pieces from status_advise() */
    size_t n_next;
    struct buf remedies; /* printed below the table */
    struct buf advised;  /* those remedies, each between newlines */
    struct buf *fault;   /* gets the first bad check; may be NULL */
    bool is_bad;
    bool is_silent; /* only the findings are wanted */
    struct findings findings;
    size_t n_put; /* findings of earlier checks */
    /* For each node of the view; empty if the node has sent none. */
    struct describe_health_response *reports;
    bool has_report;
    struct buf reported; /* the checks of these that have a row, each between newlines */
};

/* Runs all checks without printing them. If the node that is asked waits for a majority, that is
 * the only finding, and `view` is left as it is. Returns false after reporting a failure. */
bool status_examine(struct ctl *ctl, struct cluster_view *view, struct findings *findings);

/* ---- status_table.c ---------------------------------------------------------------------------*/

/* Adds an item to a list in which each item is between newlines. Returns false if it was there. */
bool status_add_once(struct status *s, struct buf *list, struct text item);

/* Adds advice for what is no problem to the current check. */
void status_advise(struct status *s, struct remedy advice);

/* Adds the row of a check, with the text in `what`, the advice for its findings, and `next`. */
void status_put_row(struct status *s, const char *check, enum health_severity severity, int64_t n);

/* Adds the row of the condition's check, which has the table's severity if the condition holds. */
void status_put(struct status *s, enum health_condition condition, bool holds, int64_t n);

/* Adds a finding to the current check, and returns it. Unless the caller gives the finding a
 * message, it gets the state and the message of the check's row. `node` -1: none. */
struct finding *status_find(struct status *s, enum problem problem, int32_t node);

/* Prints the verdict and the advice below the table. */
void status_put_remedies(struct status *s);

/* ---- status_nodes.c ---------------------------------------------------------------------------*/

void status_check_nodes(struct status *s);
void status_check_controller(struct status *s);
void status_check_voters(struct status *s);
void status_check_disks(struct status *s);
void status_check_level(struct status *s);

/* ---- status_partitions.c ----------------------------------------------------------------------*/

void status_check_leaders(struct status *s);
void status_check_min_isr(struct status *s);
void status_check_replicas(struct status *s);
void status_check_moves(struct status *s);
void status_check_balance(struct status *s);

/* Appends the partitions that a node leads to `what`. Without a controller, a node that does not
 * serve keeps its leaderships. */
void status_name_led(struct status *s, int32_t node);

/* ---- status_reports.c -------------------------------------------------------------------------*/

/* Returns true if the report names the problem, for that node unless `node` is -1. */
bool status_report_has(const struct describe_health_response *report, enum problem problem,
                       int32_t node);

/* A node without a lease may have outdated metadata. If `report` comes from such a node, this
 * leaves the client at a node that has a lease, if there is any. */
void status_leave_fenced(struct ctl *ctl, const struct describe_health_response *report);

/* Collects the nodes' reports, and adds a row if one is missing. Apache Kafka and older releases
 * have no DescribeHealth: then its checks are left out. */
void status_check_reports(struct status *s);

/* Replaces the reports of the nodes that answer again. */
void status_refresh_reports(struct status *s);

/* Adds the rows of the collected reports. */
void status_check_warnings(struct status *s);

/* ---- status_consumers.c -----------------------------------------------------------------------*/

/* Adds a row for the group with the largest lag, and a row for each kind of warning about
 * groups. The checks are left out for a user that may not list groups. */
void status_check_lag(struct status *s);

/* Adds a row if a transaction hangs, or is overdue. It needs the reports. */
void status_check_transactions(struct status *s);

#endif
