/* Declarations that are private to src/broker. */
#ifndef CHRONIK_SRC_BROKER_INTERNAL_H
#define CHRONIK_SRC_BROKER_INTERNAL_H

#include <chronik/base/arena.h>
#include <chronik/broker/broker.h>
#include <chronik/server/peer_message.h>

void broker_move(struct broker *broker, enum broker_state state);

/* This broker in the image; NULL if it is not registered. */
static inline const struct image_broker *broker_self(const struct broker *broker)
{
    return image_broker(meta_image(broker->meta), broker->node_id);
}

/* Returns true if no other log of the same partition counts instead of this one. */
static inline bool broker_log_counts(const struct broker *broker, const struct log *log)
{
    const struct uuid *id = log_topic_id(log);
    const struct image_partition *p =
        image_partition(meta_image(broker->meta), id, log_partition(log));
    return log_dirs_find(&broker->stores, broker_self(broker), p, id, log_partition(log)) == log;
}

/* The value of a static numeric setting. */
int64_t broker_setting(const struct broker *broker, enum broker_setting which);

/* Returns chronik.memory.bytes, or its default for this machine. */
uint64_t broker_memory_bytes(const struct broker *broker);

/* Applies num.network.threads. */
void broker_configure_threads(struct broker *broker, const struct config_layers *layers);

/* The first step of the start. */
void broker_open_stores(struct broker *broker);

/* Passes the events of the metadata on to the layers (lifecycle/meta_events.c). */
extern const struct meta_events BROKER_META_EVENTS;

/* Enables what the cluster's format level allows. `arg` is the broker. */
void broker_features_changed(void *arg);

/* The step that registers the broker with the controller (lifecycle/registration.c). */
void registration_start(struct broker *broker);

/* Appends why the registration has no controller. */
void registration_explain(const struct broker *broker, struct buf *to);

/* The step that looks for the metadata of the log directories (lifecycle/diagnosis.c). */
void diagnosis_find_metadata(struct broker *broker);

/* Refuses a founder whose metadata is not that of the cluster at its addresses, or restarts the
 * founder without that metadata if the operator has consented. */
void diagnosis_refuse_founder(struct broker *broker);

/* Returns true if the operator has accepted the older metadata. `problem` is PROBLEM_METADATA_OLDER
 * or PROBLEM_VOTER_ROLLED_BACK. */
bool diagnosis_accepts_older_metadata(const struct broker *broker, enum problem problem);

/* Returns true if new metadata waits for brokers that the operator has not given up. */
bool diagnosis_awaits_nodes(const struct broker *broker);

/* Runs every second. Returns the plan of a node that waits, which the caller frees; or NULL. May
 * restart the broker to follow an accepted plan. */
struct node_plan *diagnosis_tick(struct broker *broker);

/* Returns true if this node is the controller, and a broker's directory has yet to be adopted. */
bool diagnosis_expects_adoption(const struct broker *broker);

/* Gives up the missing nodes of a Kafka cluster if `id` is that of the current plan. Returns
 * false if this node waits for no such nodes. */
bool diagnosis_give_up_kafka_nodes(struct broker *broker, const char *id);

/* After the stop, sets aside the files that an accepted plan gives up. */
void diagnosis_finish(struct broker *broker);

/* Carries the metadata's frames over the links to other nodes (membership/links.c). */
extern const struct meta_transport CLUSTER_META;

/* The list of voters (membership/voters.c). It is loaded from the settings or from an observer's
 * VOTERS_FILE, and refreshed from the metadata. voters_save() writes that file and the secret, then
 * calls `done`. */
void voters_load(struct broker *broker);
void voters_clear(struct broker *broker);
void voters_refresh(struct broker *broker);

/* Appends the content of VOTERS_FILE. */
void voters_format(const struct options_voter *voters, unsigned n, struct buf *to);

/* Takes the next valid entry from such a list. Returns false at the end. */
bool voters_parse_next(struct text *list, int32_t *ret_id, struct text *ret_host,
                       uint16_t *ret_port);

/* Returns a voter's address from the settings; NULL if they do not name it. */
const struct options_voter *voters_find_configured(const struct broker *broker, int32_t id);

/* Returns a voter's last known address; NULL if it is not in the list. */
const struct options_voter *voters_find(const struct broker *broker, int32_t id);
void voters_save(struct broker *broker, void (*done)(struct broker *broker, int error));

/* Convert the list to and from a message. voters_update() returns false if nothing has changed. */
void voters_encode(struct broker *broker, struct peer_join_response *to, struct arena *arena);
bool voters_update(struct broker *broker, const struct peer_join_response *said);

/* Generates the secret of a new cluster and stores it in the data directory; the caller frees it.
 * Returns NULL, after logging, if it cannot be stored. */
char *cluster_make_secret(struct broker *broker);

/* This node asks to join a cluster (membership/join_client.c), and continues with startup_next().
 * At other times, it asks a link on PEER_JOIN only for the voters. */
void join_client_start(struct broker *broker);
void join_client_stop(struct broker *broker);
void join_client_opened(struct broker *broker, struct peer_link *link);
int join_client_receive(struct broker *broker, struct peer_link *link, struct bytes frame);
void join_client_closed(struct broker *broker, const struct peer_link *link);
void join_client_contact(struct broker *broker, const struct peer_contact *contact);

/* Makes this node drop its metadata and ask to join again (membership/rejoin.c); `why` is logged.
 * Returns false if it is too late for that, or it was done before. */
bool rejoin_start(struct broker *broker, const char *why);

/* Returns true if the cluster has nothing that its users would miss (membership/abandon.c). */
bool abandon_loses_nothing(const struct broker *broker);

/* Restarts this node without its metadata, to join the cluster of that node, or of none (-1);
 * `host` may be NULL.
 * abandon_finish() saves that address, after the metadata was set aside. */
void abandon_cluster_for(struct broker *broker, int32_t node, const char *host, uint16_t port);
void abandon_finish(struct broker *broker);

/* Returns true if the last response to the join came from a controller. */
bool join_client_has_controller(const struct broker *broker);

/* Appends what the join is waiting for. */
void join_client_explain(const struct broker *broker, struct buf *to);

/* Serves a node that asks to join the cluster (membership/join_server.c). */
struct join_server *join_server_new(struct broker *broker, struct peer_link *link);
void join_server_free(struct join_server *server);
int join_server_receive(struct join_server *server, struct bytes frame);

/* Creates the first user if clients have to authenticate and the cluster has no users
 * (first_user.c). */
void first_user_start(struct broker *broker);

/* Returns true if the first user is made up, and written to admin.properties. */
bool first_user_has_file(const struct options *options);

/* Responds with all metrics, asynchronously (admin/scrape.c); with `each`, per partition.
 * scrapes_end() drops the requests that are still pending. */
void scrape_start(struct broker *broker, struct http_request *request, bool each);
void scrapes_end(struct broker *broker);

/* Answers DescribeHealth with the pages /readyz and /metrics. scrape_describe() adds the metrics,
 * and finishes the request. */
void admin_describe_pages(struct broker *broker, struct request *request);
void scrape_describe(struct broker *broker, struct request *request);

/* report.c. report_start() reports the topics of a directory that the cluster does not know, and
 * ends the step when they are adopted. report_explain() appends what the adoption waits for. */
void report_start(struct broker *broker);

/* Returns the path of Apache Kafka's metadata log, beside raft/; the caller frees it. */
char *report_kafka_dir(const struct broker *broker);

/* Returns the mask of the stores whose directories the cluster does not know. */
uint64_t report_unknown_stores(const struct broker *broker);
void report_explain(const struct broker *broker, struct buf *to);

/* Appends the voters that have not registered yet, such as "2, 3". */
void report_name_missing(const struct broker *broker, struct buf *to);

/* Stray logs: those in a reported directory that the cluster does not adopt (stray.c). Before the
 * report, _expect() records that there may be some, and returns 0 or -errno. After it, _move()
 * moves their files aside, then ends the step. `answer` has the reasons for rejected topics; it
 * is NULL if the response was never received. */
int stray_logs_expect(const struct broker *broker);
void stray_logs_move(struct broker *broker, const struct meta_report_directory_response *answer);

/* Moves aside the logs of newer or foreign directories whose partitions have
 * gone on without them; then calls `done`. */
void stray_logs_move_forked(struct broker *broker, void (*done)(struct broker *broker));

/* Stops the broker, which the process then starts again. */
void broker_restart(struct broker *broker, enum restart_action action);

/* Begins to stop because of an error that has been logged. */
void broker_fail(struct broker *broker, int exit_code);

/* Logs that a write to the data directory failed with -errno, and begins to stop. */
void broker_fail_write(struct broker *broker, int error);

/* Logs and counts a displaced connection of an HTTP listener. `arg` is the broker. */
void admin_note_displaced(void *arg, const struct net_address *peer, bool was_idle);

/* Averages of the last minutes (admin.c). */
struct broker_load {
    double loop_busy;    /* part of the time, 0 to 1 */
    unsigned threads;    /* network threads */
    double threads_busy; /* of these */
};

struct broker_load admin_load(struct broker *broker, const struct process_usage *usage);

/* ---- tiering.c --------------------------------------------------------------------------------*/

/* Opens the bucket of chronik.remote, if that is set. Returns 0, or the exit code after logging the
 * reason. `memory`: the node's, in bytes. */
int broker_open_bucket(struct broker *broker, uint64_t memory);

/* The same without a broker; chronik.remote must be set. */
int broker_new_bucket(struct loop *loop, const struct options *from, struct diag *diag,
                      struct bucket **ret_bucket);

/* Returns chronik.remote, or "". */
struct text broker_bucket_url(const struct broker *broker);

#endif
