/* The handlers, one for each row of table.c (private to the api layer). Each is in a file named by
 * its key (those of access rules are in acls.c, of delegation tokens in tokens.c), whose head says
 * how the API behaves and what its versions change. */
#ifndef CHRONIK_SRC_API_HANDLERS_HANDLERS_H
#define CHRONIK_SRC_API_HANDLERS_HANDLERS_H

#include <chronik/api/api.h>
#include <chronik/coord/coord.h>
#include <chronik/coord/groups.h>
#include <chronik/coord/heartbeat.h>
#include <chronik/coord/share_group.h>
#include <chronik/coord/transactions.h>
#include <chronik/wire/api.h>

void handle_produce(struct request *request);
size_t produce_count_items(const void *body);
void handle_fetch(struct request *request);
void handle_list_offsets(struct request *request);
void handle_metadata(struct request *request);
void handle_offset_commit(struct request *request);
void handle_offset_fetch(struct request *request);
void handle_find_coordinator(struct request *request);
void handle_join_group(struct request *request);
void handle_heartbeat(struct request *request);
void handle_leave_group(struct request *request);
void handle_sync_group(struct request *request);
void handle_describe_groups(struct request *request);
void handle_list_groups(struct request *request);
void handle_sasl_handshake(struct request *request);
void handle_api_versions(struct request *request);
void handle_create_topics(struct request *request);
void handle_delete_topics(struct request *request);
void handle_delete_records(struct request *request);
void handle_init_producer_id(struct request *request);
void handle_offset_for_leader_epoch(struct request *request);
void handle_add_partitions_to_txn(struct request *request);
void handle_add_offsets_to_txn(struct request *request);
void handle_end_txn(struct request *request);
void handle_write_txn_markers(struct request *request);
void handle_txn_offset_commit(struct request *request);
void handle_describe_acls(struct request *request);
void handle_create_acls(struct request *request);
void handle_delete_acls(struct request *request);
void handle_describe_configs(struct request *request);
void handle_alter_configs(struct request *request);
void handle_alter_replica_log_dirs(struct request *request);
void handle_describe_log_dirs(struct request *request);
void handle_sasl_authenticate(struct request *request);
void handle_create_partitions(struct request *request);
void handle_create_delegation_token(struct request *request);
void handle_renew_delegation_token(struct request *request);
void handle_expire_delegation_token(struct request *request);
void handle_describe_delegation_token(struct request *request);
void handle_delete_groups(struct request *request);
void handle_elect_leaders(struct request *request);
void handle_alter_partition_reassignments(struct request *request);
void handle_list_partition_reassignments(struct request *request);
void handle_incremental_alter_configs(struct request *request);
void handle_offset_delete(struct request *request);
void handle_describe_client_quotas(struct request *request);
void handle_alter_client_quotas(struct request *request);
void handle_describe_user_scram_credentials(struct request *request);
void handle_alter_user_scram_credentials(struct request *request);
void handle_describe_quorum(struct request *request);
void handle_update_features(struct request *request);
void handle_describe_cluster(struct request *request);
void handle_describe_producers(struct request *request);
void handle_unregister_broker(struct request *request);
void handle_describe_transactions(struct request *request);
void handle_list_transactions(struct request *request);
void handle_consumer_group_heartbeat(struct request *request);
void handle_consumer_group_describe(struct request *request);
void handle_get_telemetry_subscriptions(struct request *request);
void handle_push_telemetry(struct request *request);
void handle_list_config_resources(struct request *request);
void handle_describe_topic_partitions(struct request *request);
void handle_share_group_heartbeat(struct request *request);
void handle_share_group_describe(struct request *request);
void handle_share_fetch(struct request *request);
void handle_share_acknowledge(struct request *request);
void handle_add_raft_voter(struct request *request);
void handle_remove_raft_voter(struct request *request);
void handle_streams_group_heartbeat(struct request *request);
void handle_streams_group_describe(struct request *request);
void handle_describe_share_group_offsets(struct request *request);
void handle_alter_share_group_offsets(struct request *request);
void handle_delete_share_group_offsets(struct request *request);
void handle_unregister_controller(struct request *request);
void handle_reset_offsets(struct request *request);
void handle_describe_usage(struct request *request);
void handle_describe_access(struct request *request);
void handle_describe_connections(struct request *request);
void handle_describe_health(struct request *request);
void handle_repair_partition(struct request *request);
void handle_describe_strays(struct request *request);
void handle_alter_stray(struct request *request);
void handle_describe_remote(struct request *request);
void handle_alter_mirrors(struct request *request);
void handle_describe_mirrors(struct request *request);
void handle_describe_events(struct request *request);

/* Returns the id of the token that a request creates, renews or expires; null if there is none. */
struct text tokens_changed_id(const struct request *request);

/* Applies the ACLs of DeleteTopics and delete.topic.enable to a topic that another request would
 * delete. A refusal comes with a static message. */
enum kafka_error delete_topics_check_name(struct request *request, struct text name,
                                          const char **ret_message);

/* Names the client for the controller's mutation quota; `since` is the first version that knows
 * THROTTLING_QUOTA_EXCEEDED. api_throttle() applies the resulting delay. */
#define API_ASK_AS(request, since, ask)                                                            \
    do {                                                                                           \
        struct text client_ = (request)->header.client_id;                                         \
        (ask)->user = (request)->principal.name;                                                   \
        (ask)->client = client_.data != NULL ? client_ : text_of("");                              \
        (ask)->may_refuse = (request)->header.api_version >= (since);                              \
    } while (0)
void api_throttle(struct request *request, int32_t throttle_ms);

/* Copies the controller's result for one item to the reply. `from` is not evaluated if the whole
 * request has failed. */
#define API_PUT_RESULT(request, failure, from, to)                                                 \
    do {                                                                                           \
        (to)->error = (int16_t)(failure);                                                          \
        if ((failure) == KAFKA_NONE) {                                                             \
            (to)->error = (from)->error;                                                           \
            (to)->error_message = api_message(request, (from)->message);                           \
        }                                                                                          \
    } while (0)

/* Copies a struct api_replicas to a partition of the reply. */
#define API_PUT_REPLICAS(sets, to)                                                                 \
    do {                                                                                           \
        (to)->replica_nodes = (sets)->replicas;                                                    \
        (to)->n_replica_nodes = (sets)->n_replicas;                                                \
        (to)->isr_nodes = (sets)->isr;                                                             \
        (to)->n_isr_nodes = (sets)->n_isr;                                                         \
        (to)->offline_replicas = (sets)->offline;                                                  \
        (to)->n_offline_replicas = (sets)->n_offline;                                              \
    } while (0)

/* Like api_repeats(), for the text `field` of each of `n` structs. */
#define API_REPEATS_BY(request, items, n, field)                                                   \
    api_field_repeats(request, items, n, sizeof *(items), offsetof(__typeof__(*(items)), field))
const uint8_t *api_field_repeats(struct request *request, const void *items, size_t n, size_t size,
                                 size_t field_at);

/* Authorizes the operation, and returns the shard that coordinates the group here. Otherwise NULL
 * and the error (coord_state_if_sure()). */
struct groups *api_groups(struct request *request, struct text group, enum acl_operation operation,
                          enum kafka_error *ret_error);

/* KAFKA_NONE if the cluster offers groups of that type. Else UNSUPPORTED_VERSION, with a message
 * if the cluster needs an upgrade. Kafka sends no message for a disabled type, which is logged. */
enum kafka_error api_check_group_type(struct request *request, enum group_type type,
                                      struct text *ret_message);

/* Fills in a heartbeat for the coordinator, and takes the request's `state`, `hurry` and `cancel`.
 * The heartbeat's `arg` is the request. */
void api_heartbeat_init(struct request *request, struct group_heartbeat *heartbeat,
                        void (*done)(struct group_heartbeat *heartbeat, enum kafka_error error));

/* The error to send for the coordinator's result. Access rules may have changed while the heartbeat
 * was parked, and a coordinator that may have been replaced must not fence a member. */
enum kafka_error api_heartbeat_result(struct group_heartbeat *heartbeat, struct text group_id,
                                      enum kafka_error error);

/* Like api_groups(), for a request about a share group. Some errors come with a message. */
struct groups *api_share_groups(struct request *request, struct text group,
                                enum acl_operation operation, enum kafka_error *ret_error,
                                struct text *ret_message);

/* Authorizes the operation, and looks up the topic's id; that is zero after an error. */
enum kafka_error api_share_topic(struct request *request, struct text name,
                                 enum acl_operation operation, struct uuid *id);

/* A change of a share group with room for so many offsets. Its `arg` is the request. */
struct share_admin *
api_share_admin(struct request *request, enum share_admin_op op, struct text group,
                size_t n_offsets, void (*done)(struct share_admin *admin, enum kafka_error error));

/* The message if there is one, else the error's own text; null without an error. */
struct text api_share_message(struct text message, enum kafka_error error);

/* As api_groups(), for the transactions of an id. */
struct transactions *api_transactions(struct request *request, struct text id,
                                      enum acl_operation operation, enum kafka_error *ret_error);

/* Returns true if the client may restore and hold a topic's kept data, and drop its hidden records.
 * Read alone would show records that the owner has withdrawn, and Delete alone would let every
 * client that can make a mistake also end its grace period. */
static inline bool permits_kept(struct request *request, struct text topic)
{
    return permits_cluster(request, ACL_ALTER) || (permits(request, ACL_TOPIC, topic, ACL_READ) &&
                                                   permits(request, ACL_TOPIC, topic, ACL_DELETE));
}

/* Returns true if the cluster's level has transactions. */
bool api_has_transactions(const struct api *api);

/* An error as clients of the request's version know it: below `since` there is no
 * PRODUCER_FENCED. */
enum kafka_error txn_error_for(const struct request *request, enum kafka_error error,
                               int16_t since);

/* What the coordinator has answered to a struct txn_ask, as clients of the request's version know
 * it: TRANSACTION_ABORTABLE and CONCURRENT_TRANSACTIONS exist since these. `again`: what makes them
 * come again when nothing is decided. */
enum kafka_error txn_ask_error(const struct request *request, enum kafka_error error,
                               int16_t abortable_since, int16_t concurrent_since,
                               enum kafka_error again);

#endif
