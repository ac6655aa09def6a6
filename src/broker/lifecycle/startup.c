/* Startup, from closed directories to a serving broker: STARTUP_STEPS, from top to bottom.
 *
 * A step ends with startup_next(), perhaps at once. A step that has to wait sets `step_again`. A
 * step that refuses the node publishes a plan (chronik/broker/consent.h). The only way back is a
 * rejoin, which closes the metadata and returns to STARTUP_JOIN (membership/rejoin.c). */
#include "broker/audit.h"
#include "broker/internal.h"
#include "broker/membership/discovery.h"

#include <chronik/base/problem.h>
#include <chronik/broker/inventory.h>
#include <inttypes.h>

enum { UNFENCE_WAIT_S = 3600 };

/* ---- joining ----------------------------------------------------------------------------------*/

/* Returns the initial voters of the metadata group: this node alone if it knows no others. */
static struct meta_voter *voters(const struct broker *broker, unsigned *ret_n)
{
    unsigned n = broker->membership.n_voters > 0 ? broker->membership.n_voters : 1;
    struct meta_voter *members = mem_zalloc_array(n, sizeof *members);
    members[0] = (struct meta_voter){ .id = broker->node_id, .address = "localhost" };
    for (unsigned i = 0; i < broker->membership.n_voters; i++) {
        members[i].id = broker->membership.voters[i].id;
        members[i].address = broker->membership.voters[i].host;
    }
    *ret_n = n;
    return members;
}

static bool broker_may_vote(const struct broker *broker)
{
    struct config_layers layers = options_layers(broker->options);
    return config_list_has(config_text(&layers, SETTING_PROCESS_ROLES), "controller");
}

static void startup_open_metadata(struct broker *broker)
{
    struct meta_config config = {
        .node_id = broker->node_id,
        .incarnation = broker->incarnation,
        .joined = !broker->membership.founder,
        .level = broker->options->level,
        .may_vote = broker_may_vote(broker),
        .directory = store_identity(broker->store)->directory_id,
        .cluster_id = broker->options->cluster_id,
        .file = &broker->options->settings,
        .election_ms =
            (unsigned)broker_setting(broker, SETTING_CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS),
        .session_ms = (unsigned)broker_setting(broker, SETTING_BROKER_SESSION_TIMEOUT_MS),
        .default_partitions = (int32_t)broker_setting(broker, SETTING_NUM_PARTITIONS),
        .default_replication = (int16_t)broker_setting(broker, SETTING_DEFAULT_REPLICATION_FACTOR),
        .diag = broker->diag,
        .transport = broker->peers ? &CLUSTER_META : NULL,
        .transport_arg = broker,
    };
    struct meta_voter *members = voters(broker, &config.n_voters);
    config.voters = members;
    broker->api.node_id = broker->replicas.node_id = broker->node_id;
    broker->meta =
        meta_open(broker->loop, broker->options->raft_dir, &config, &BROKER_META_EVENTS, broker);
    free(members);
    meta_expect_index(broker->meta, stamps_newest_index(broker),
                      diagnosis_accepts_older_metadata(broker, PROBLEM_METADATA_OLDER));
    if (diagnosis_accepts_older_metadata(broker, PROBLEM_VOTER_ROLLED_BACK)) {
        meta_skip_survey(broker->meta);
    }
    broker->api.meta = broker->meta;
    meta_metrics(broker->meta, &broker->cluster_metrics);
    meta_metrics_init(&broker->meta_metrics, broker->meta, &broker->cluster_metrics);
}

static void identity_written(void *arg, int error)
{
    struct broker *broker = arg;
    if (broker->state != BROKER_JOINING) {
        return;
    }
    if (error != 0) {
        diag_error(broker->diag, DIAG_BROKER,
                   "cannot write meta.properties: %s; check the directory", strerror(-error));
        broker_fail(broker, EXIT_STORAGE);
        return;
    }
    startup_next(broker);
}

static void startup_write_identity(struct broker *broker)
{
    const char *cluster_id = image_cluster_id(meta_image(broker->meta));
    check(cluster_id[0] != '\0'); /* the registration has been applied */
    directories_set_identity(broker, cluster_id, identity_written);
}

/* ---- reporting --------------------------------------------------------------------------------*/

static void startup_keep_forked(struct broker *broker)
{
    stray_logs_move_forked(broker, startup_next);
}

/* Returns true if the logs may have acknowledged records that the leaders lack. */
static bool startup_has_returned(const struct broker *broker)
{
    uint64_t unknown = report_unknown_stores(broker);
    /* An interrupted start may have replaced the stamp that showed another history. */
    bool returned = (unknown & 1) != 0 && stamps_mark(broker, broker->store).data != NULL &&
                    stores_log_bytes(&broker->stores) > 0;
    for (size_t i = 0; i < broker->stores.n; i++) {
        const struct store *store = broker->stores.items[i];
        enum history_case relation = stamps_compare(broker, store);
        returned |= (unknown & 1) == 0 && (unknown >> i & 1) != 0 && !store_recovery(store)->fresh;
        if (history_outcome(HISTORY_LOG_DIRECTORY, relation) != HISTORY_USE) {
            returned = true;
            diag_warn(broker->diag, DIAG_STORE,
                      "the log directory does not match the metadata, as after a restore from a "
                      "backup: its logs are compared with the other replicas, and records that "
                      "differ are kept%s data=%s stamp=%s",
                      relation == HISTORY_NEWER
                          ? "; check recent changes of users, ACLs and settings"
                          : "",
                      store_path(store), history_case_name(relation));
        }
    }
    return returned || broker->membership.rejoins;
}

static void startup_stamp(struct broker *broker)
{
    broker->replicas.returned = startup_has_returned(broker);
    stamps_start(broker, startup_next);
}

static void startup_restore(struct broker *broker)
{
    if (!restore_start(broker)) {
        startup_next(broker);
    }
}

static void startup_replicas_started(void *arg)
{
    startup_next(arg);
}

static void startup_start_replicas(struct broker *broker)
{
    broker->replicas.had_bucket = inventory_has_bucket(broker);
    replicas_start(&broker->replicas, &broker->stores, broker->meta, startup_replicas_started,
                   broker);
}

static void unfenced(void *arg, enum kafka_error error, const void *response)
{
    struct broker *broker = arg;
    const struct meta_broker_state_response *answer = response;
    if (broker->state != BROKER_REPORTING) {
        return;
    }
    if (error == KAFKA_NONE && answer->error == KAFKA_BROKER_ID_NOT_REGISTERED) {
        return; /* the voters have been recovered: superseded() follows */
    }
    if (error != KAFKA_NONE || answer->error != KAFKA_NONE) {
        diag_error(broker->diag, DIAG_BROKER,
                   "the controller did not unfence this broker, which stops: see the controller's "
                   "log, then start it again error=%s",
                   kafka_error_name(error != KAFKA_NONE ? error : (enum kafka_error)answer->error));
        broker_fail(broker, EXIT_FATAL);
        return;
    }
    startup_next(broker);
}

static void startup_unfence(struct broker *broker)
{
    struct meta_broker_state_request request = {
        .epoch = meta_broker_epoch(broker->meta),
        .fenced = false,
        .stamped = stamps_index(broker),
    };
    coord_start(&broker->coord, broker->meta);
    broker->api.mirrors =
        mirrors_new(&broker->replicas, &broker->coord, broker->ca.secret,
                    broker->options->previous_secret, broker->options->http_proxy);
    log_ends_report_all(broker, &request);
    meta_broker_state(broker->meta, &request, loop_now_ns(broker->loop) + UNFENCE_WAIT_S * NS_PER_S,
                      unfenced, broker);
    free(request.ends);
}

/* ---- serving ----------------------------------------------------------------------------------*/

static void log_serving(struct broker *broker)
{
    const struct store_recovery *recovery = store_recovery(broker->store);
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        const struct options_listener *l = &broker->options->listeners[i];
        diag_info(broker->diag, DIAG_BROKER, "listening name=%s at=%s:%u advertised=%s:%u tls=%s",
                  l->name, l->host[0] ? l->host : "*", broker->ports[i], l->advertised_host,
                  l->advertised_port ? l->advertised_port : broker->ports[i],
                  l->tls != NULL ? "yes" : "no");
    }
    diag_info(broker->diag, DIAG_BROKER,
              "serving cluster=%s node=%" PRId32 " data=%s logs=%" PRIu64 " start_ms=%" PRIu64
              " recovery_ms=%" PRIu64 " io=%s",
              image_cluster_id(meta_image(broker->meta)), broker->node_id,
              broker->options->data_dir, directories_count_logs(broker),
              (loop_clock_ns(broker->loop) - broker->started_ns) / NS_PER_MS,
              recovery->duration_ns / NS_PER_MS,
              loop_backend(broker->loop) == LOOP_URING ? "io_uring" : "threads");
    if (first_user_has_file(broker->options)) {
        diag_info(broker->diag, DIAG_BROKER,
                  "clients have to log in; the first node's data directory has admin.properties, "
                  "which creates settings for other users: "
                  "chronikctl --command-config admin.properties client-config --user NAME");
    }
}

static void startup_serve(struct broker *broker)
{
    broker_audit_start(broker);
    consent_expire(broker);
    addresses_stop(broker);
    if (!broker->membership.abandons) {
        callers_forget(broker);
    }
    reached_save(broker);
    broker->membership.admitted_history = UUID_ZERO;
    timer_cancel(&broker->watchdog);
    struct config_layers config = api_config(&broker->api);
    broker_configure_threads(broker, &config);
    api_start(&broker->api);
    broker_retention_start(broker);
    log_serving(broker);
    broker_features_changed(broker);
    fencing_start(broker);
    readiness_start(broker);
    backup_writer_start(broker);
    registry_listener_start(broker);
    log_ends_report_soon(broker); /* partitions may have become undecided meanwhile */
}

/* ---- the steps --------------------------------------------------------------------------------*/

/* What the earlier steps have achieved. Each value includes the values before it. */
enum startup_progress {
    HAS_NOTHING,
    HAS_STORES,
    HAS_METADATA,
    HAS_IDENTITY,
    HAS_STAMPS,
    HAS_REPLICAS
};

static const struct {
    enum broker_state state;
    enum startup_progress needs;
    void (*run)(struct broker *broker);
    const char *text;
    void (*explain)(const struct broker *broker, struct buf *to); /* continues the text; optional */
} STARTUP_STEPS[] = {
    [STARTUP_OPEN_DIRECTORIES] = {
        .state = BROKER_RECOVERING,
        .needs = HAS_NOTHING,
        .run = broker_open_stores,
        .text = "recovering the log directory",
    },
    [STARTUP_CHECK_IDENTITY] = {
        .state = BROKER_RECOVERING,
        .needs = HAS_STORES,
        .run = directories_check_identity,
        .text = "checking the identity of the log directories",
    },
    [STARTUP_FIND_METADATA] = {
        .state = BROKER_RECOVERING,
        .needs = HAS_STORES,
        .run = diagnosis_find_metadata,
        .text = "looking for the metadata",
    },
    [STARTUP_JOIN] = {
        .state = BROKER_JOINING,
        .needs = HAS_STORES,
        .run = discovery_join,
        .text = "asking to join a cluster",
        .explain = join_client_explain,
    },
    [STARTUP_OPEN_METADATA] = {
        .state = BROKER_JOINING,
        .needs = HAS_STORES,
        .run = startup_open_metadata,
        .text = "opening the metadata",
    },
    [STARTUP_LISTEN] = {
        .state = BROKER_JOINING,
        .needs = HAS_METADATA,
        .run = discovery_listen,
        .text = "looking for other nodes",
    },
    [STARTUP_REGISTER] = {
        .state = BROKER_JOINING,
        .needs = HAS_METADATA,
        .run = registration_start,
        .text = "waiting for a leader of the metadata group",
        .explain = registration_explain,
    },
    [STARTUP_WRITE_IDENTITY] = {
        .state = BROKER_JOINING,
        .needs = HAS_METADATA,
        .run = startup_write_identity,
        .text = "writing meta.properties",
    },
    [STARTUP_KEEP_FORKED] = {
        .state = BROKER_REPORTING,
        .needs = HAS_IDENTITY,
        .run = startup_keep_forked,
        .text = "setting aside the logs of a lost history",
    },
    [STARTUP_STAMP] = {
        .state = BROKER_REPORTING,
        .needs = HAS_IDENTITY,
        .run = startup_stamp,
        .text = "stamping the log directories",
    },
    [STARTUP_REPORT] = {
        .state = BROKER_REPORTING,
        .needs = HAS_STAMPS,
        .run = report_start,
        .text = "waiting until the topics in the log directories are adopted",
        .explain = report_explain,
    },
    [STARTUP_RESTORE] = {
        .state = BROKER_REPORTING,
        .needs = HAS_STAMPS,
        .run = startup_restore,
        .text = "the cluster is being restored from the bucket",
    },
    [STARTUP_START_REPLICAS] = {
        .state = BROKER_REPORTING,
        .needs = HAS_STAMPS,
        .run = startup_start_replicas,
        .text = "starting the replicas",
    },
    [STARTUP_AWAIT_CALLS] = {
        .state = BROKER_REPORTING,
        .needs = HAS_REPLICAS,
        .run = discovery_await_calls,
        .text = "waiting for calls from other nodes",
    },
    [STARTUP_UNFENCE] = {
        .state = BROKER_REPORTING,
        .needs = HAS_REPLICAS,
        .run = startup_unfence,
        .text = "waiting for the controller to unfence this broker",
    },
    [STARTUP_SERVE] = {
        .state = BROKER_SERVING,
        .needs = HAS_REPLICAS,
        .run = startup_serve,
        .text = "serving",
    },
};

static void startup_check(const struct broker *broker, enum startup_progress needs)
{
    check((broker->stores.n > 0) == (needs >= HAS_STORES));
    check((broker->meta != NULL) == (needs >= HAS_METADATA));
    check(needs < HAS_IDENTITY || store_identity(broker->store)->node_id == broker->node_id);
    check(needs < HAS_IDENTITY || broker->consent.exit_code == 0);
    check(broker->stamps.is_running == (needs >= HAS_STAMPS));
    check(broker->replicas.started == (needs >= HAS_REPLICAS));

    /* No earlier step is still at work. */
    check(broker->directories.n_opening == 0 && !timer_is_set(&broker->step_again));
    check(broker->membership.join_client == NULL && !broker->membership.disconnecting);
    check(broker->state_request == NULL && broker->restore == NULL);
}

void startup_run(struct broker *broker)
{
    if (broker->state >= BROKER_STOPPING) {
        return;
    }
    check(broker->state != BROKER_SERVING && broker->step < countof(STARTUP_STEPS));
    startup_check(broker, STARTUP_STEPS[broker->step].needs);
    if (broker->state != STARTUP_STEPS[broker->step].state) {
        broker_move(broker, STARTUP_STEPS[broker->step].state);
    }
    diag_debug(broker->diag, DIAG_BROKER, "startup: %s", STARTUP_STEPS[broker->step].text);
    STARTUP_STEPS[broker->step].run(broker);
}

void startup_next(struct broker *broker)
{
    broker->step++;
    startup_run(broker);
}

static bool startup_is_refused(const struct broker *broker)
{
    return (broker->step <= STARTUP_REGISTER && broker->consent.judged != NULL) ||
           callers_hold_node(broker);
}

const char *startup_text(const struct broker *broker)
{
    if (broker->state >= BROKER_STOPPING) {
        return broker->state == BROKER_STOPPING ? "stopping" : "stopped";
    }
    return startup_is_refused(broker) ? "waiting for a disk or for the operator"
                                      : STARTUP_STEPS[broker->step].text;
}

/* A node with --join never creates metadata, so it has no plan to offer for this state. */
static bool startup_waits_for_lost_metadata(const struct broker *broker)
{
    return !broker->options->may_found && broker->stamps.lacks_metadata &&
           broker->state == BROKER_JOINING && broker->consent.n_ticks_stalled > 0 &&
           directories_identity(broker).cluster_id[0] != '\0';
}

void startup_explain(const struct broker *broker, struct buf *to)
{
    buf_printf(to, "%s", startup_text(broker));
    if (broker->state >= BROKER_SERVING) {
        return;
    }
    if (!startup_is_refused(broker) && STARTUP_STEPS[broker->step].explain != NULL) {
        STARTUP_STEPS[broker->step].explain(broker, to);
    }
    if (startup_waits_for_lost_metadata(broker)) {
        buf_printf(to, "; if no voter has the metadata, follow " PROBLEM_MANUAL
                       "#all-copies-of-the-metadata");
    }
    if (broker->consent.shown_id[0] != '\0') {
        buf_printf(to, "; see: ");
        consent_put_command(broker, to);
    }
}
