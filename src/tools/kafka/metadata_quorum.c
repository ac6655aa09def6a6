/* kafka-metadata-quorum.sh */
#include "metadata_quorum.h"

#include "tools/admin/topics.h"
#include "tools/admin/requests.h"

#include <chronik/wire/topic_name.h>

static const struct kafka_option METADATA_QUORUM_OPTIONS[] = {
    { "status", NULL, KAFKA_SWITCH, '\0', "With describe: the quorum in a few lines." },
    { "replication", NULL, KAFKA_SWITCH, '\0', "With describe: each replica in a line." },
    { "human-readable", NULL, KAFKA_SWITCH, '\0', "With --replication: how long ago." },
    { "controller-id", "ID", KAFKA_NUMBER, 'i', "With remove-controller: its node." },
    { "controller-directory-id", "ID", KAFKA_TEXT, 'd', "With remove-controller: its directory." },
    { "dry-run", NULL, KAFKA_SWITCH, '\0', "Only say what would be done." },
    KAFKA_CONTROLLERS('\0'),
    { NULL, NULL, 0, '\0', NULL },
};

/* The response of the quorum's leader, which is current; NULL after reporting a failure. */
static const struct describe_quorum_response *metadata_quorum_read(struct kafka *k)
{
    const struct describe_quorum_response *response =
        admin_finish(&k->admin, admin_begin_describe_quorum(&k->admin, false));
    if (response == NULL) {
        return NULL;
    }
    int16_t error = response->error;
    struct text message = response->error_message;
    if (error == KAFKA_NONE && response->n_topics == 1 && response->topics->n_partitions == 1) {
        error = response->topics->partitions->error;
        message = response->topics->partitions->error_message;
    } else if (error == KAFKA_NONE) {
        error = KAFKA_UNKNOWN_SERVER_ERROR;
        message = text_of("The response does not describe exactly one quorum.");
    }
    if (error != KAFKA_NONE) {
        kafka_threw(k, error, message);
        return NULL;
    }
    return response;
}

static const struct describe_quorum_response_replica_state *
metadata_quorum_leader(const struct describe_quorum_response_partition *p)
{
    for (int32_t i = 0; i < p->n_current_voters; i++) {
        if (p->current_voters[i].replica_id == p->leader_id) {
            return &p->current_voters[i];
        }
    }
    return NULL;
}

/* ---- --status ---------------------------------------------------------------------------------*/

static void metadata_quorum_put_replicas(const struct describe_quorum_response *response,
                                         const struct describe_quorum_response_replica_state *r,
                                         int32_t n, struct buf *out)
{
    buf_printf(out, "[");
    for (int32_t i = 0; i < n; i++) {
        char id[UUID_TEXT_LEN + 1];
        bool has_id = !uuid_is_zero(&r[i].replica_directory_id);
        buf_printf(out, "%s{\"id\": %d, \"directoryId\": %s%s%s", i > 0 ? ", " : "",
                   r[i].replica_id, has_id ? "\"" : "",
                   has_id ? uuid_format(&r[i].replica_directory_id, id) : "null",
                   has_id ? "\"" : "");
        for (int32_t node = 0; node < response->n_nodes; node++) {
            const struct describe_quorum_response_node *at = &response->nodes[node];
            for (int32_t l = 0; at->node_id == r[i].replica_id && l < at->n_listeners; l++) {
                buf_printf(out, "%s\"%.*s://%.*s:%d\"%s", l == 0 ? ", \"endpoints\": [" : ", ",
                           TEXT_ARG(at->listeners[l].name), TEXT_ARG(at->listeners[l].host),
                           at->listeners[l].port, l == at->n_listeners - 1 ? "]" : "");
            }
        }
        buf_printf(out, "}");
    }
    buf_printf(out, "]\n");
}

static void metadata_quorum_put_status(struct kafka *k)
{
    struct buf *out = &k->shell.out;
    const struct metadata_response *cluster = admin_cluster_id(&k->admin);
    const struct describe_quorum_response *response =
        cluster != NULL ? metadata_quorum_read(k) : NULL;
    if (response == NULL) {
        return;
    }
    const struct describe_quorum_response_partition *p = response->topics->partitions;
    const struct describe_quorum_response_replica_state *leader = metadata_quorum_leader(p);
    const struct describe_quorum_response_replica_state *last = leader;
    int64_t late = -1;
    for (int32_t i = 0; i < p->n_current_voters; i++) {
        last = last == NULL || p->current_voters[i].log_end_offset < last->log_end_offset
                   ? &p->current_voters[i]
                   : last;
    }
    if (last == leader) {
        late = 0;
    } else if (leader != NULL && leader->last_caught_up_timestamp >= 0 &&
               last->last_caught_up_timestamp >= 0) {
        late = leader->last_caught_up_timestamp - last->last_caught_up_timestamp;
    }
    buf_printf(
        out,
        "ClusterId:              %.*s\nLeaderId:               %d\n"
        "LeaderEpoch:            %d\nHighWatermark:          %lld\n"
        "MaxFollowerLag:         %lld\nMaxFollowerLagTimeMs:   %lld\n"
        "CurrentVoters:          ",
        TEXT_ARG(cluster->cluster_id), p->leader_id, p->leader_epoch, (long long)p->high_watermark,
        (long long)(leader ? leader->log_end_offset - last->log_end_offset : -1), (long long)late);
    metadata_quorum_put_replicas(response, p->current_voters, p->n_current_voters, out);
    buf_printf(out, "CurrentObservers:       ");
    metadata_quorum_put_replicas(response, p->observers, p->n_observers, out);
}

/* ---- --replication ----------------------------------------------------------------------------*/

static struct text metadata_quorum_time(struct kafka *k, int64_t time_ms)
{
    if (time_ms < 0 || !kafka_has(k, "human-readable")) {
        return arena_printf(&k->admin.arena, "%lld", (long long)time_ms);
    }
    return arena_printf(&k->admin.arena, "%lld ms ago",
                        (long long)max_i64(0, loop_wall_ms(k->admin.loop) - time_ms));
}

static size_t metadata_quorum_add_row(struct kafka *k, int64_t end,
                                      const struct describe_quorum_response_replica_state *r,
                                      const char *status, struct text *cells)
{
    char id[UUID_TEXT_LEN + 1];
    size_t n = 0;
    cells[n++] = arena_printf(&k->admin.arena, "%d", r->replica_id);
    cells[n++] = arena_printf(&k->admin.arena, "%s", uuid_format(&r->replica_directory_id, id));
    cells[n++] = arena_printf(&k->admin.arena, "%lld", (long long)r->log_end_offset);
    cells[n++] = arena_printf(&k->admin.arena, "%lld", (long long)(end - r->log_end_offset));
    cells[n++] = metadata_quorum_time(k, r->last_fetch_timestamp);
    cells[n++] = metadata_quorum_time(k, r->last_caught_up_timestamp);
    cells[n++] = text_of(status);
    return n;
}

static void metadata_quorum_put_replication(struct kafka *k)
{
    static const char *const HEADINGS[] = {
        "NodeId", "DirectoryId",        "LogEndOffset",
        "Lag",    "LastFetchTimestamp", "LastCaughtUpTimestamp",
        "Status",
    };
    const struct describe_quorum_response *response = metadata_quorum_read(k);
    if (response == NULL) {
        return;
    }
    const struct describe_quorum_response_partition *p = response->topics->partitions;
    const struct describe_quorum_response_replica_state *leader = metadata_quorum_leader(p);
    int64_t end = leader != NULL ? leader->log_end_offset : p->high_watermark;
    size_t n = 0, output = (size_t)p->n_current_voters + (size_t)p->n_observers;
    struct text *cells = admin_items(&k->admin, output * countof(HEADINGS), text);
    if (leader != NULL) {
        n += metadata_quorum_add_row(k, end, leader, "Leader", cells + n);
    }
    for (int32_t i = 0; i < p->n_current_voters; i++) {
        if (&p->current_voters[i] != leader) {
            n += metadata_quorum_add_row(k, end, &p->current_voters[i], "Follower", cells + n);
        }
    }
    for (int32_t i = 0; i < p->n_observers; i++) {
        n += metadata_quorum_add_row(k, end, &p->observers[i], "Observer", cells + n);
    }
    kafka_put_table(k, HEADINGS, countof(HEADINGS), cells, n);
}

/* ---- the tool ---------------------------------------------------------------------------------*/

static void metadata_quorum_remove(struct kafka *k)
{
    struct remove_raft_voter_request request = remove_raft_voter_request_default;
    const char *directory = kafka_value(k, "controller-directory-id");
    request.cluster_id = TEXT_NULL; /* any */
    request.voter_id = (int32_t)kafka_number(k, "controller-id", -1);
    if (!uuid_parse(text_of(directory), &request.voter_directory_id)) {
        kafka_wrong(k, "Failed to parse --controller-directory-id: %s", directory);
        return;
    }
    if (!kafka_has(k, "dry-run")) {
        const struct remove_raft_voter_response *response =
            admin_request(&k->admin, &wire_remove_raft_voter, 0, CLIENT_CONTROLLER, &request);
        if (response != NULL && response->error != KAFKA_NONE) {
            kafka_threw(k, response->error, response->error_message);
        }
        if (response == NULL || response->error != KAFKA_NONE) {
            return;
        }
    }
    buf_printf(&k->shell.out, "%s KRaft controller %d with directory id %s\n",
               kafka_has(k, "dry-run") ? "DRY RUN of removing " : "Removed ", request.voter_id,
               directory);
}

static void metadata_quorum_run(struct kafka *k)
{
    const char *command = kafka_command(k, "describe add-controller remove-controller");
    if (command == NULL || !kafka_needs(k, "bootstrap-server")) {
        return;
    }
    if (strcmp(command, "add-controller") == 0) {
        metadata_quorum_add(k);
    } else if (strcmp(command, "remove-controller") == 0) {
        if (kafka_needs(k, "controller-id") && kafka_needs(k, "controller-directory-id") &&
            kafka_connect(k)) {
            metadata_quorum_remove(k);
        }
    } else if (kafka_has(k, "status") == kafka_has(k, "replication")) {
        kafka_wrong(k, kafka_has(k, "status")
                           ? "Only one of --status or --replication should be specified with "
                             "describe sub-command"
                           : "One of --status or --replication must be specified with describe "
                             "sub-command");
    } else if (kafka_connect(k)) {
        (kafka_has(k, "status") ? metadata_quorum_put_status : metadata_quorum_put_replication)(k);
    }
}

const struct kafka_tool kafka_metadata_quorum = {
    .name = "metadata-quorum",
    .text = "Shows and changes the controller quorum: describe, add-controller, "
            "remove-controller.",
    .options = METADATA_QUORUM_OPTIONS,
    .run = metadata_quorum_run,
};
