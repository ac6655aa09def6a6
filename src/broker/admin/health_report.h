/* What a health check uses to add its findings to the report of this node.
 *
 * A check is a function in any file of src/broker, with its declaration below, a row in
 * HEALTH_CHECKS (health.c), and its conditions in base/health_checks.def. It runs on the loop while
 * the node serves, for every DescribeHealth and every scrape, so it reads only memory.
 *
 * A message names the node where that matters. A remedy comes from the table (base/problem.h): that
 * of a problem is health_advice(), and any other is an entry of advice.def. A remedy is empty if
 * that of another finding applies. Texts are constants, or lie in the report's arena. */
#ifndef CHRONIK_SRC_BROKER_ADMIN_HEALTH_REPORT_H
#define CHRONIK_SRC_BROKER_ADMIN_HEALTH_REPORT_H

#include <chronik/base/arena.h>
#include <chronik/base/health_checks.h>
#include <chronik/base/problem.h>
#include <chronik/broker/broker.h>
#include <chronik/wire/api.h>

struct health_report {
    struct broker *broker;
    const struct image *image;
    struct arena *arena;

    bool has_full_disk; /* set by health_check_disk_writes(), for the checks after it */

    /* Private to health.c. */
    struct request *request; /* NULL: the findings are only counted */
    const char *check;       /* that is running */
    int32_t n_notes, n_faults;
    struct describe_health_response_fact *facts; /* of the next note or fault */
    int32_t n_facts;
};

/* Adds a fact to the next note or fault, from which `chronikctl recover` makes its plans. The fact
 * names this node; the caller fills in the rest before it adds another fact. */
struct describe_health_response_fact *health_about(struct health_report *report,
                                                   enum problem problem);

/* Returns the advice of the table of problems for the facts of the next note or fault. */
struct remedy health_advice(const struct health_report *report);

/* Reports a condition of the running check, as a note or a fault according to the table. */
void health_warn(struct health_report *report, enum health_condition condition, struct text message,
                 struct remedy remedy);

/* What the check's row says if no node has a note or a fault; at most once per check. Without it, a
 * check that finds nothing has no row. */
void health_pass(struct health_report *report, struct text message);

/* Returns true if the reader of the report may learn the topic's name. */
bool health_may_name(const struct health_report *report, const char *topic);

/* Returns true if the report includes a note that cannot do without the topic's name. The metrics
 * count all such notes, because they show no text. */
bool health_covers(const struct health_report *report, const char *topic);

/* "3 days", "90 minutes": the largest unit of which there are two. */
const char *health_duration(struct arena *arena, double seconds);

/* Runs all checks, and finishes a DescribeHealth request. */
void health_respond(struct request *request);

/* health_disks.c: writes to each disk, then calls health_respond(). */
void health_probe_disks(struct broker *broker, struct request *request);
void health_release_probes(struct health *health);
void health_check_disk_writes(struct health_report *report);

/* Returns a remedy that needs disk space; on a full disk it first asks for that. */
struct remedy health_remedy_with_space(const struct health_report *report, struct remedy remedy);

/* Call every second of a start: it goes on without further disks that hang, and names others. */
void health_watch_start(struct broker *broker);

/* health_partitions.c */
void health_check_leaders(struct health_report *report);
void health_check_coordinators(struct health_report *report);
void health_check_damage(struct health_report *report);
void health_check_throttles(struct health_report *report);
void health_check_copies(struct health_report *report);
void health_check_spare_replicas(struct health_report *report);

/* ---- the checks of other modules --------------------------------------------------------------*/

void health_check_directories(struct health_report *report);
void health_check_strays(struct health_report *report);
void health_check_restores(struct health_report *report);

/* health_nodes.c */
void health_check_impairments(struct health_report *report);
void health_check_catch_up(struct health_report *report);
void health_check_conflict(struct health_report *report);
void health_check_rejoin(struct health_report *report);
void health_collect_impairments(struct buf *out, void *arg); /* `arg` is struct broker */

/* health_acls.c */
void health_check_acls(struct health_report *report);

/* health_commits.c */
void health_check_commits(struct health_report *report);

/* health_limits.c */
void health_check_limits(struct health_report *report);

/* health_logins.c */
void health_check_logins(struct health_report *report);

/* health_mirrors.c */
void mirrors_check_health(struct health_report *report);

/* ../audit.c */
void audit_check_health(struct health_report *report);

/* health_queues.c */
void queues_check_health(struct health_report *report);

/* health_restore.c */
void defaults_check_health(struct health_report *report);
void restorable_check_health(struct health_report *report);
void mounts_check_health(struct health_report *report);

/* backup/bucket_health.c */
void bucket_check_health(struct health_report *report);
void backup_check_health(struct health_report *report);

#endif
