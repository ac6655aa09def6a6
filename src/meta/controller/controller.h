/* The controller's decisions: requests in, commands out.
 *
 * The controller is the leader of the metadata group. It decides one request at a time, on the
 * image that the previous decision has produced, so its input cannot be stale when the result is
 * applied. Everything here is pure: it reads the image, may reject, and produces a response and the
 * commands of one Raft entry. Nothing changes before that entry is applied.
 *
 * A request has items (topics, resources, …), and each item leads to one command at most. The
 * command carries the item's sequence number, and its result becomes the item's. For a duplicate of
 * a request the result is found in the image, and nothing is done twice.
 *
 *   controller.c         the table of requests; encoding of decisions
 *   controller_duties.c  work without a request: fencing, elections, leader balance
 *   brokers/             registration, admission, removal, log directories, impaired nodes
 *   topics/              creation, deletion, settings, features, policies, kept topics
 *   elections/           leaders and ISRs: the elector, and the requests of leaders and operators
 *   moves/               placement of new replicas, reassignments, drains
 *   access/              credentials, ACLs, tokens, certificate authorities, quotas, the trail
 *   bucket/              tiered storage, restores from a backup, mounted topics
 *   mirror/              mirrors of other clusters
 *   adoption/            the topics, users and rules that are found in log directories */
#ifndef CHRONIK_SRC_META_CONTROLLER_CONTROLLER_H
#define CHRONIK_SRC_META_CONTROLLER_CONTROLLER_H

#include "meta/controller/adoption/kafka_brokers.h"
#include "meta/controller/brokers/controller_watch.h"
#include "meta/controller/elections/elector.h"
#include "meta/image/command_kind.h"
#include "meta/message.h"

#include <chronik/base/arena.h>
#include <chronik/base/random.h>
#include <chronik/meta/kept.h>
#include <chronik/meta/bucket_record.h>
#include <chronik/meta/site.h>
#include <chronik/meta/token_bucket.h>
#include <chronik/meta/command.h>
#include <chronik/meta/config.h>
#include <chronik/meta/features.h>
#include <chronik/meta/history.h>
#include <chronik/meta/meta.h>
#include <chronik/meta/topic_kind.h>

/* The reason for an automatic reassignment; the first that applies wins. */
enum move_reason {
    MOVE_BACK,    /* the broker that a replica was leaving is back */
    MOVE_REMOVED, /* a broker was removed */
    MOVE_ABSENT,  /* a broker has been absent for too long */
    MOVE_DRAIN,   /* a broker is draining */
    MOVE_GROWTH,  /* there are now enough brokers for the topic's default replication factor */
    MOVE_NONE,
};

/* The controller's view of a node (liveness.c). */
struct controller_node {
    int32_t id;
    bool votes;
    struct meta_quorum_voter progress; /* of an observer; filled for DescribeQuorum */
    struct uuid incarnation;           /* of the connected process; zero if unknown */
    bool gone;                         /* its process has ended, or it was silent for a session */
    bool silent;      /* not heard since this node became the leader, so it may be dead */
    int16_t level;    /* the highest that its release supports; -1 if it has not connected */
    uint64_t applied; /* index of its image, as it reports; 0 if it has not */
    uint64_t disk_bytes, disk_free; /* of its log directory's file system; 0: not known */
    uint64_t disk_logs;             /* bytes of that file system that its logs take */
    /* The last process that registered after a clean shutdown, and the broker epoch since which all
     * shutdowns were clean. An older copy of a disk cannot have recorded the latest shutdown. */
    struct uuid clean_incarnation;
    int64_t clean_since;
    struct node_watch watch;
};

/* A node that asked to register before the cluster was formed. */
struct controller_registrant {
    int32_t node;
    char cluster_id[64]; /* of its directories; "": none */
    bool restores;
};

/* A node's report of a directory that is not known yet; borrowed from its request. */
struct controller_report {
    int32_t node;
    const struct meta_report_directory_request *request;
};

/* ---- the state of each duty -------------------------------------------------------------------*/

/* A duty that scans the partitions. */
enum scan_state {
    SCAN_IDLE,
    SCAN_WAITS, /* it becomes due when a former leader may have learned of its successor */
    SCAN_DUE,
};

struct controller_formation {
    struct controller_registrant *registrants;
    size_t n_registrants, registrants_cap;
    bool voters_timed_out; /* form the cluster with the majority that has asked */
};

struct controller_adoption {
    struct controller_report *reports;
    size_t n_reports;
    struct kafka_brokers kafka;
    bool awaits_reports;      /* the first topics wait for adoption, so the voters must stay */
    bool is_recovered;        /* the metadata stems from an unsafe recovery */
    bool has_elected_unclean; /* of all partitions: the operator waits for no broker */
};

enum election_state {
    ELECTIONS_IDLE,
    ELECTIONS_DUE,     /* leaderless partitions may be waiting for an election */
    ELECTIONS_OVERDUE, /* their grace period for missing reports is over */
};

struct controller_elections {
    enum election_state state;
    struct log_ends *ends; /* as brokers have reported them */
    size_t n_ends, ends_cap;
};

struct controller_balance {
    bool is_due;    /* a preferred leader election */
    bool is_wanted; /* a replica has joined an ISR, so that election is due after a delay */
    struct handovers handovers;
};

struct controller_moves {
    enum scan_state scan;
    int32_t *overdue; /* brokers that have been absent for too long (auto_reassign.c) */
    size_t n_overdue;
};

/* The partitions that impaired brokers still have. */
struct controller_relief {
    enum scan_state scan;
    uint64_t scanned_at; /* the image's index at the last scan */
};

/* Returns the state of a duty after a scan with this elector. */
static inline enum scan_state scan_state_after(const struct elector *e, bool has_more)
{
    return has_more ? SCAN_DUE : e->outcome.awaits_former_leader ? SCAN_WAITS : SCAN_IDLE;
}

struct controller {
    const struct image *image; /* the applied image */
    int32_t node_id;
    struct controller_node *nodes; /* unordered; includes this node */
    size_t n_nodes, nodes_cap;
    unsigned n_voters;                /* among those nodes */
    const struct image_configs *file; /* this node's properties file; NULL: empty */
    char *bucket_fault; /* why the bucket has not accepted a write of this node; or NULL */
    struct bucket_view bucket;
    struct site_view site;
    bool seals_backups;
    struct image *lost_image; /* see meta_note_lost_topics() */
    int64_t lost_at;          /* 0: there is nothing to do */
    int32_t default_partitions;
    int16_t default_replication;
    uint64_t snapshot_and_log_bytes; /* of the last snapshot, and of all entries since */
    struct prng prng;                /* for ids, and for the starting point of placement */
    struct token_buckets *buckets;   /* for controller_mutation_rate; NULL: no limits */
    uint64_t now_ns;                 /* loop time of the decision */
    int64_t wall_ms;                 /* wall clock time of the decision */
    size_t changes_max;              /* in one entry of controller_batch_elector(); 0: any number */

    /* Volatile state, which is lost when another node becomes the controller. */
    struct meta_quorum quorum; /* filled for DescribeQuorum */
    struct controller_formation formation;
    struct controller_adoption adoption;
    struct elector_cursor cursor; /* where the last batch of any duty has ended */
    enum scan_state stops;        /* for the partitions that stopping brokers still have */
    struct controller_elections elections;
    struct controller_balance balance;
    struct controller_moves moves;
    struct controller_relief relief;
    struct cluster_watch watch;
};

/* Makes the election of leaderless partitions due. A grace period that is over stays over. */
void controller_want_election(struct controller *c);

/* Clears the volatile state; call it when this node becomes the controller or ceases to be. */
void controller_forget(struct controller *c);

void controller_release(struct controller *c);

/* A pointer to a node is valid until one is added or dropped. controller_find_node() returns NULL
 * for an unknown id. */
struct controller_node *controller_find_node(const struct controller *c, int32_t id);
struct controller_node *controller_add_node(struct controller *c, int32_t id, bool votes);
void controller_drop_node(struct controller *c, int32_t id);

/* The partitions that a decision creates and deletes for a client (KIP-599). */
struct mutations {
    struct text user, client; /* null if no quota applies */
    bool may_refuse, has_refused;
    int64_t n;
};

/* A decision in progress. */
struct decision {
    struct arena *arena;
    struct command_id id; /* of the request's first item */
    struct command_entry_command *commands;
    size_t n, cap;
    uint64_t bytes; /* of the commands */
    bool *waits;    /* per item: it has a command, whose result is pending */
    size_t n_items;
    const struct wire_struct *item_schema; /* of the request's items */
    int16_t level;                         /* at which commands are written */
    int64_t n_partitions;                  /* that the request asks for so far */
    int64_t n_placed;                      /* those of them that have got replicas */
    struct topic_use *growths; /* of each policy, by the accepted items; NULL before the first */
    bool is_partial; /* the commands are proposed, and then the request is decided again */
    struct mutations mutations;
    const struct moves *moves; /* the result of a duty's scan; NULL if there was none */
    struct text stall;         /* a log message on what elections wait for; null if none */
};

enum decide_result {
    DECIDE_DONE,
    DECIDE_LATER, /* something must happen first: decide again after the next change */
};

/* Returns the number of a request's items, each of which takes one sequence number. */
size_t meta_request_items(enum meta_request_kind kind, const void *request);

/* Decides a request of the node `d->id.node`, and allocates and fills the response. Items that lead
 * to a command have no error yet, and wait for its result. */
enum decide_result controller_decide(struct controller *c, enum meta_request_kind kind,
                                     const void *request, struct decision *d, void **ret_response);

/* Puts the result of an item's command into the response. */
void meta_response_set_result(enum meta_request_kind kind, void *response, size_t item,
                              struct apply_result result);

/* Returns NULL for an unknown kind. */
const struct wire_api *meta_request_schema(enum meta_request_kind kind);

/* ---- decisions --------------------------------------------------------------------------------*/

/* Commands are written at level 0 until `level` is set. */
void decision_init(struct decision *d, struct arena *arena, const struct command_id *id,
                   size_t n_items);
void decision_release(struct decision *d);

/* Adds a command. With `item` -1 it is the controller's own; otherwise that item waits for its
 * result. */
void decision_add(struct decision *d, enum command_kind kind, int item, const void *command);

/* Returns a command whose fields are copied by name from an item of the request. */
void *decision_command_of(const struct decision *d, enum command_kind kind, const void *item);

/* Nodes send each other the whole image in a frame of at most 256 MiB, so requests that make the
 * image grow are rejected before that size. */
enum { CONTROLLER_IMAGE_MAX = 192 << 20 };
bool controller_has_room(const struct controller *c, const struct decision *d);
#define NO_ROOM                                                                                    \
    "the metadata is as large as it may be: delete topics, settings, users, rules or quotas that " \
    "are not needed"

/* Returns true if the item's command was already applied; the requester then only waits until it
 * has applied that command itself. */
bool decision_is_duplicate(struct controller *c, struct decision *d, size_t item);

/* Appends the decision as a Raft entry. */
void decision_encode(const struct decision *d, uint64_t base, struct buf *to);

/* ---- helpers for the deciding functions -------------------------------------------------------*/

/* Sets `error` and `message` of a rejected item. */
#define REFUSE_ITEM(d, item, code, ...)                                                            \
    ((item)->error = (code), (item)->message = arena_printf((d)->arena, __VA_ARGS__))

/* Returns true if the topic's kind allows the operation; otherwise sets an item's error and
 * message. */
bool decide_topic_op(struct decision *d, const struct image_topic *topic, enum topic_op op,
                     int16_t *error, struct text *message);

/* Like decide_topic_op(), for changes of settings that delete records of a protected topic. */
bool decide_protection_allows(const struct controller *c, struct decision *d,
                              const struct meta_change_configs_request_resource *asked,
                              const struct config_changes *changes,
                              struct meta_change_configs_response_resource *out);

/* Like decide_topic_op(), for deleting or growing a topic that the schema registry may be using. */
bool decide_registry_allows(const struct controller *c, struct decision *d,
                            const struct image_topic *topic, int16_t *error, struct text *message);

/* Returns true, and decides it, if the item changes the registry's record (registry_record.h). */
bool controller_take_registry_record(const struct controller *c, struct decision *d,
                                     const struct meta_change_configs_request_resource *in,
                                     int32_t item);

/* The client whose quota a request is charged to. */
#define MUTATIONS_OF(request)                                                                      \
    ((struct mutations){ .user = (request)->user,                                                  \
                         .client = (request)->client,                                              \
                         .may_refuse = (request)->may_refuse })

/* Returns true if the client's quota allows `n` more partition mutations, and adds them to the
 * decision. */
bool controller_may_mutate(const struct controller *c, struct decision *d, int32_t n);
#define OVER_QUOTA "controller_mutation_rate is reached: try again after throttle_time_ms."

/* controller_throttle_ms() returns the client's throttle time after this decision. The quota is
 * charged only when the decision is final, since a request may be decided more than once. */
int32_t controller_throttle_ms(const struct controller *c, const struct decision *d);
void controller_charge(const struct controller *c, const struct decision *d);

struct config_layers controller_layers(const struct controller *c);

/* A duty: records what this node has noted about the bucket. */
void controller_record_bucket(struct controller *c, struct decision *d);

/* Records what a registration shows about the cluster's site. */
void controller_note_site(const struct controller *c,
                          const struct meta_register_broker_request *request, struct decision *d);

/* Has a successor keep the strays of the cluster that it takes over. */
void controller_inherit_strays(struct decision *d, const struct image *backup);

/* Returns true, and decides it, if the item is an order (BUCKET_ORDER_CONFIG). */
bool controller_take_bucket_order(const struct controller *c, struct decision *d,
                                  const struct meta_change_configs_request *request, int32_t item,
                                  struct meta_change_configs_response_resource *out);

/* Sets whether the target, a topic, may be tiered in this cluster. */
void controller_offer_tiering(const struct controller *c, struct decision *d,
                              struct config_target *target);

/* If the request's topic is to be undeleted (UNDELETE_CONFIG), sets `*ret_deleted`, and gives the
 * request the partitions and configs of that one. Returns false, with the error in `out`, if there
 * is none. */
bool controller_find_deleted(const struct controller *c, struct decision *d,
                             struct meta_create_topics_request_topic *topic,
                             struct command_create_partitions_made *made,
                             struct meta_create_topics_response_topic *out,
                             const struct image_topic **ret_deleted);

/* Returns the topic that the request's restore is to displace (UNDELETE_CONFIG), or NULL. */
const struct image_topic *
controller_find_displaced(const struct controller *c, const struct decision *d,
                          const struct meta_create_topics_request_topic *topic);

/* Returns false after refusing to displace the topic. */
bool controller_may_displace(const struct controller *c, struct decision *d,
                             const struct image_topic *topic,
                             struct meta_create_topics_response_topic *out);

/* Deletes the topic, and begins its restore under a free name (kept_displaced_name()). */
void controller_displace(struct controller *c, struct decision *d, const struct image_topic *topic);

/* Records the time if the changes lower the retention of a topic, or its default. */
void controller_note_lowered(const struct controller *c, struct decision *d,
                             const struct meta_change_configs_request_resource *asked,
                             const struct config_changes *changes);

/* Like controller_note_lowered(), for a file that differs from the remembered defaults. */
void controller_note_lowered_file(const struct controller *c, struct decision *d);

/* If the request's topic is to be mounted (MOUNT_CONFIG), fills in `made`, and gives the request
 * the configs of one. Returns false, with the error in `out`, if that is impossible. */
bool controller_prepare_mount(const struct controller *c, struct decision *d,
                              struct meta_create_topics_request_topic *topic,
                              struct command_create_partitions_made *made,
                              struct meta_create_topics_response_topic *out);

/* Returns false, with the error, if the changes give chronik.leader.racks a value that is
 * refused. */
bool decide_leader_racks(struct decision *d, const struct config_target *target,
                         const struct config_changes *changes, int16_t *error,
                         struct text *message);
void controller_sync_leader_racks(struct controller *c, struct decision *d);

/* Place the partitions of a request. The second returns NULL, with the error in `out`, if the
 * topic's numbers of partitions and replicas are impossible. */
struct placement;
void controller_begin_placement(struct controller *c, struct decision *d, struct placement *ret_p);

/* Places `n` partitions with `replication` replicas each; returns NULL if that is impossible. */
struct command_create_partitions_partition *controller_place(const struct controller *c,
                                                             struct decision *d,
                                                             struct placement *placement, int32_t n,
                                                             int32_t replication);
struct command_create_partitions_partition *
controller_place_replicas(struct controller *c, struct decision *d, struct placement *placement,
                          const struct meta_create_topics_request_topic *topic,
                          struct meta_create_topics_response_topic *out);

/* The leader epoch of an added partition. Lower ones are those of the topic's origins or source. */
static inline int32_t controller_added_epoch(const struct image_topic *topic)
{
    return (int32_t)max_i64(image_first_epoch(topic), topic->first_epoch);
}

/* A size for messages, such as "3.6 TB". */
const char *controller_size_text(struct arena *arena, uint64_t bytes);

/* Returns the highest level supported by every node that has connected so far. */
int16_t controller_level_max(const struct controller *c);

/* Returns true if the requester has this broker epoch; otherwise the request is from an earlier
 * incarnation. */
bool controller_epoch_is(const struct controller *c, const struct decision *d, int64_t epoch);

/* Returns true if the node is registered, and has no directory left to report. */
bool controller_has_report_of(const struct controller *c, int32_t node);

/* Returns a broker that has not reported its logs since an unsafe recovery, or NULL. */
const struct image_broker *controller_awaited_broker(const struct controller *c);

/* Returns for each name whether it occurs more than once. Null names are ignored. */
bool *find_repeated(struct arena *arena, const struct text *names, size_t n);

/* Returns true if the broker is registered, unfenced and not shutting down. */
bool broker_usable(const struct image *image, int32_t id);

bool controller_is_voter(const struct controller *c, int32_t id);

/* Returns true if no other broker is known to have all of the partition. A broker whose disk was
 * replaced has nothing. */
bool controller_is_last_copy(const struct controller *c, const struct image_partition *p,
                             int32_t broker);

/* Returns the broker that has the request's address and directory path; -1 if there is none. */
int32_t controller_find_by_path(const struct controller *c,
                                const struct meta_admit_node_request *request);

/* Returns true if the node may join with this directory; otherwise the response has the reason.
 * `replaced` is the broker that registered with another directory under the same id, or NULL. */
bool controller_admit_directory(const struct controller *c, const struct image_broker *replaced,
                                const struct meta_admit_node_request *request, struct decision *d,
                                struct meta_admit_node_response *r);

/* Returns true if the registering broker has, or had, more than one log directory. */
bool controller_has_several_directories(const struct controller *c, const struct decision *d,
                                        const struct meta_register_broker_request *request);

/* Judges the directories of a registration, and fills them into its command. Returns false if the
 * registration has to wait, or is refused; the response then has the reason for the refusal. */
struct registered_directories {
    const enum directory_fate *fates; /* of the directories that the broker has in the image */
    bool has_consent;
};
bool controller_register_directories(const struct controller *c,
                                     const struct meta_register_broker_request *request,
                                     struct decision *d, struct meta_register_broker_response *r,
                                     struct command_register_broker *command,
                                     struct registered_directories *ret_directories);

/* Returns true if the broker's registered process has ended, or has been silent for a session. */
bool controller_broker_is_gone(const struct controller *c, const struct image_broker *broker);

/* Returns true while an unfenced broker may have ended: under a new controller that has not heard
 * it yet, or in a copy of the metadata. */
bool controller_fencing_may_be_due(const struct controller *c);

/* Initialises an elector with the controller's knowledge of the brokers' liveness. */
void controller_elector(const struct controller *c, struct decision *d, struct elector *ret_e);

/* Like controller_elector(), for an event that may take several entries from LEVEL_OF_SCALE on.
 * These events are the controller's own choices, in which brokers on probation rest. */
void controller_batch_elector(const struct controller *c, struct decision *d,
                              struct elector *ret_e);

/* Adds the changes that precede the fencing of the elector's `down` brokers, and releases it.
 * Returns false if more will follow. The brokers are `stopping` until then, so that no leader takes
 * them back; one that turns out to be alive asks to serve again, as after being fenced. */
bool controller_prepare_fencing(struct controller *c, struct decision *d, struct elector *e);

/* Validates a client's list of replicas, of which there must be `n_expected` (-1: any number).
 * Returns an error message, or NULL. */
const char *controller_check_replicas(const struct controller *c, struct arena *arena,
                                      const int32_t *ids, int32_t n, int32_t n_expected);

/* Adds all of the elector's changes as one command of the controller's own, and releases the
 * elector. */
void controller_add_changes(struct controller *c, struct decision *d, struct elector *e);

/* Like controller_add_changes(), as the command of one item of the request. */
void decision_add_changes(struct decision *d, int item, struct elector *e);

/* Records the log ends that a broker reports: all of them after its start, later only some. */
void controller_note_ends(struct controller *c, int32_t node,
                          const struct meta_broker_state_request *request);

/* Adds commands that import users, ACLs and quotas from Apache Kafka's metadata, or a backup. */
void controller_take_over(const struct controller *c, struct decision *d,
                          const struct image *kafka);

/* ---- duties -----------------------------------------------------------------------------------*/

/* Adds the commands of the controller's most urgent duty, if there is one. */
void controller_decide_duty(struct controller *c, struct decision *d);

/* The duty that copies min.insync.replicas from the controller's file into the metadata. */
void controller_sync_min_isr(struct controller *c, struct decision *d);

/* Stores the defaults of the controller's file that decide what is deleted (meta/defaults.h). */
void controller_remember_defaults(struct controller *c, struct decision *d);

/* The duty that moves replicas. */
void controller_move(struct controller *c, struct decision *d);

/* Returns true if the changes of an item are acceptable as far as they concern a broker's duty or
 * vote; otherwise the response has the reason. */
bool controller_check_duty(struct controller *c, struct decision *d,
                           const struct meta_change_configs_request *request, int32_t item,
                           const struct config_changes *changes,
                           struct meta_change_configs_response_resource *out);

enum decide_result decide_register_broker(struct controller *c, const void *request,
                                          struct decision *d, void *response);
enum decide_result decide_admit_node(struct controller *c, const void *request, struct decision *d,
                                     void *response);
enum decide_result decide_broker_state(struct controller *c, const void *request,
                                       struct decision *d, void *response);
enum decide_result decide_report_directory(struct controller *c, const void *request,
                                           struct decision *d, void *response);
enum decide_result decide_update_directories(struct controller *c, const void *request,
                                             struct decision *d, void *response);
enum decide_result decide_create_topics(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_delete_topics(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_create_partitions(struct controller *c, const void *request,
                                            struct decision *d, void *response);
enum decide_result decide_change_configs(struct controller *c, const void *request,
                                         struct decision *d, void *response);
enum decide_result decide_set_features(struct controller *c, const void *request,
                                       struct decision *d, void *response);
enum decide_result decide_change_isr(struct controller *c, const void *request, struct decision *d,
                                     void *response);
enum decide_result decide_allocate_producer_ids(struct controller *c, const void *request,
                                                struct decision *d, void *response);
enum decide_result decide_reassign(struct controller *c, const void *request, struct decision *d,
                                   void *response);
enum decide_result decide_remove_broker(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_change_users(struct controller *c, const void *request,
                                       struct decision *d, void *response);
enum decide_result decide_add_rules(struct controller *c, const void *request, struct decision *d,
                                    void *response);
enum decide_result decide_remove_rules(struct controller *c, const void *request,
                                       struct decision *d, void *response);
enum decide_result decide_change_tokens(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_set_authorities(struct controller *c, const void *request,
                                          struct decision *d, void *response);
enum decide_result decide_change_quotas(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_set_hidden(struct controller *c, const void *request, struct decision *d,
                                     void *response);

/* Gives a topic that is created from a backup the hidden records of its tiered partitions. */
void controller_inherit_hidden(struct decision *d, const struct image_topic *from,
                               const struct command_create_partitions *created);

enum decide_result decide_set_remote(struct controller *c, const void *request, struct decision *d,
                                     void *response);
enum decide_result decide_purge_topic(struct controller *c, const void *request, struct decision *d,
                                      void *response);
enum decide_result decide_append_events(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_restore(struct controller *c, const void *request, struct decision *d,
                                  void *response);
enum decide_result decide_report_damage(struct controller *c, const void *request,
                                        struct decision *d, void *response);
enum decide_result decide_elect_leaders(struct controller *c, const void *request,
                                        struct decision *d, void *response);

#endif
