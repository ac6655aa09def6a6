/* The broker: all state of one process (private to the daemon).
 *
 * Its states, in order (startup.h divides the first three into steps):
 *
 *   RECOVERING   listeners are open; the stores recover their directories
 *   JOINING      the metadata's Raft replica runs; the broker's registration waits for a leader
 *   REPORTING    a directory that the cluster does not know reports its topics for adoption
 *   SERVING      requests are answered
 *   STOPPING     connections, then the stores, then the metadata are closed
 *
 * Nothing is proposed before there is a Raft leader; requests that need metadata wait until the
 * broker is SERVING. */
#ifndef CHRONIK_BROKER_BROKER_H
#define CHRONIK_BROKER_BROKER_H

#include <chronik/api/api.h>
#include <chronik/broker/backup.h>
#include <chronik/broker/health.h>
#include <chronik/broker/cluster_ca.h>
#include <chronik/broker/consent.h>
#include <chronik/broker/directories.h>
#include <chronik/broker/fencing.h>
#include <chronik/broker/lease.h>
#include <chronik/broker/log_ends.h>
#include <chronik/broker/membership.h>
#include <chronik/broker/options.h>
#include <chronik/broker/readiness.h>
#include <chronik/broker/registry.h>
#include <chronik/broker/retention.h>
#include <chronik/broker/shutdown.h>
#include <chronik/broker/stamps.h>
#include <chronik/broker/startup.h>
#include <chronik/broker/vitals.h>
#include <chronik/coord/coord.h>
#include <chronik/mirror/mirrors.h>
#include <chronik/http/server.h>
#include <chronik/io/process.h>
#include <chronik/meta/metrics.h>
#include <chronik/server/peers.h>
#include <chronik/server/server.h>

enum broker_state {
    BROKER_RECOVERING,
    BROKER_JOINING,
    BROKER_REPORTING,
    BROKER_SERVING,
    BROKER_STOPPING,
    BROKER_STOPPED,
};

struct broker {
    unsigned state; /* enum broker_state */
    struct loop *loop;
    struct process_log *log;
    struct diag *diag;
    const struct options *options;
    int32_t node_id;
    struct uuid incarnation;
    uint64_t started_ns;

    /* The layers. */
    struct store *store;  /* of the first log directory, which identifies the node */
    struct stores stores; /* those in use; empty until all are open */
    struct producer_pool producers;
    struct meta *meta;
    struct replicas replicas;
    struct coord coord;
    struct api api;
    struct server *server;
    struct peers *peers;             /* links to other nodes; NULL if none can be made */
    uint16_t *ports;                 /* the bound port of each of options->listeners */
    struct login_rules *login_rules; /* of each of options->listeners */

    /* The broker's own parts, each with a header of its name. */
    struct broker_directories directories;
    struct stamps stamps;
    struct membership membership;
    struct lease lease;
    struct fencing fencing;
    struct vitals_meter vitals;
    struct readiness readiness;
    struct log_end_reporter log_ends;
    struct broker_retention retention;
    struct cluster_ca ca;
    struct registry_listener registry;
    struct shutdown shutdown;
    struct backup_writer backup;
    struct restore *restore;           /* NULL unless the cluster is being restored */
    struct first_user *first_user;     /* NULL unless the first user is being created */
    struct listed_users *listed_users; /* NULL unless the settings' users are being checked */
    bool has_checked_users;

    /* Monitoring (admin/). */
    struct metrics metrics;
    struct metrics cluster_metrics; /* of `peers` and `meta`, which a rejoin recreates */
    struct meta_metrics_cache meta_metrics;
    struct health health;
    struct {
        uint64_t idle_total, active_total;
        struct diag_limit log_limit;
    } http_displaced; /* connections of both HTTP listeners */
    struct http_server *http;
    struct timer http_retry;           /* while the default port is in use */
    struct list scrapes;               /* responses to /metrics that are being written */
    struct metric_window work;         /* CPU time of the loop's thread, in seconds */
    struct metric_window network_work; /* busy time of the network threads, in seconds */

    /* Start and stop (lifecycle/). */
    enum startup_step step;
    struct timer step_again; /* repeats a step that has to wait */
    struct consent consent;
    struct timer watchdog; /* logs what a start waits for; limits the duration of a stop */
    struct meta_request *state_request; /* to register, be fenced or be unfenced; or NULL */
    bool restarts;   /* after this stop the same process starts the broker again */
    bool stays_down; /* a stop was requested during that restart */
    int exit_code;
};

/* Opens the listeners and begins the startup; the loop does the rest. Returns 0, or the exit code
 * after logging the reason. */
int broker_start(struct broker *broker, struct loop *loop, struct process_log *log,
                 const struct options *options);

/* Checks the bucket's settings and environment as a start does, and sends nothing. Returns 0, or
 * the exit code after logging the reason. */
int broker_check_bucket(struct loop *loop, const struct options *options, struct diag *diag);

/* Begins a clean stop (SIGTERM); a second call ends the loop at once. */
void broker_stop(struct broker *broker);

/* Frees everything after loop_run(), and returns the exit code. */
int broker_finish(struct broker *broker);

/* The HTTP listener: /livez, /readyz, /metrics. */
int admin_open(struct broker *broker);
void admin_close(struct broker *broker);

/* Logs the broker's state: a few lines, and one for each of up to STATE_PARTITIONS_MAX partitions,
 * unhealthy ones first. */
enum { STATE_PARTITIONS_MAX = 500 };
void state_dump(struct broker *broker);

#endif
