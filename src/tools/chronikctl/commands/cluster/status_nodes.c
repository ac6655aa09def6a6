/* The checks of chronikctl status for the nodes, the controller quorum, the disks and the format
 * level. */
#include "status.h"

#include "tools/shell/units.h"

#include <chronik/meta/acl.h>
#include <chronik/meta/features.h>
#include <errno.h>

enum {
    DISK_FULL = 95,    /* % */
    SILENT_MS = 10000, /* after which a voter counts as missing */
    HEARD_MS = 2000,   /* the same for a voter that cannot be reached from here */
};

/* A node that is not there for all work, or has none. */
static bool status_note_duty(struct status *s, const struct node_view *node, int64_t n_replicas)
{
    bool is_asked = node->duty.len > 0 && !text_is(node->duty, "active");
    bool is_here = !node->is_offline && node->error == 0;
    if (is_here && text_starts_with(node->duty, "draining") && node->holds == 0) {
        buf_printf(&s->what, "; node %d is drained", node->id);
        status_advise(s, ADVISE(ADVICE_END_DRAIN, &s->ctl->admin.arena, .node = node->id));
    } else if (is_asked) {
        buf_printf(&s->what, "; node %d is %s", node->id,
                   text_is(node->duty, "resting") && is_here ? "cordoned"
                                                             : cluster_view_state(node));
    } else if (is_here && node->holds == 0 && n_replicas >= 2 * (int64_t)s->view.n_nodes) {
        buf_printf(&s->what, "; node %d has no replicas yet", node->id);
        status_advise(s, advice_of(ADVICE_BALANCE, &s->ctl->admin.arena));
    } else {
        return false;
    }
    return true;
}

/* Returns true if both nodes are online, and clients get the same address for them. */
static bool status_share_address(const struct node_view *a, const struct node_view *b)
{
    return a != b && !a->is_offline && !b->is_offline && a->port == b->port &&
           text_equal(a->host, b->host);
}

/* Returns true if the node shares its address. The first such node names them all. */
static bool status_note_shared_address(struct status *s, const struct node_view *node)
{
    bool is_shared = false;
    for (const struct node_view *other = s->view.nodes; other < s->view.nodes + s->view.n_nodes;
         other++) {
        if (!status_share_address(node, other)) {
            continue;
        }
        if (other < node) {
            return true;
        }
        if (!is_shared) {
            buf_printf(&s->what, "; nodes %d", node->id);
        }
        buf_printf(&s->what, ", %d", other->id);
        is_shared = true;
    }
    if (is_shared) {
        buf_printf(&s->what, " advertise the same address %.*s:%d, so clients reach only one node",
                   TEXT_ARG(node->host), node->port);
    }
    return is_shared;
}

/* Returns true if the node answers at the bootstrap address. A node checks the ids in ApiVersions
 * (KIP-1242), unless it is starting, and then it has no finalized features. */
static bool status_answers_at_bootstrap(struct status *s, const struct node_view *node)
{
    enum { NODE_ID_SINCE = 5 };
    const struct api_versions_request request = {
        .client_software_name = text_of(ADMIN_CLIENT_NAME),
        .client_software_version = text_of(CHRONIK_VERSION),
        .cluster_id = s->view.cluster_id,
        .node_id = node->id,
    };
    struct admin *admin = &s->ctl->admin;
    const struct client_call *call =
        admin_begin(admin, &wire_api_versions, NODE_ID_SINCE, CLIENT_ANY, &request);
    const struct api_versions_response *response = admin_try(admin, call);
    return response != NULL && response->error == KAFKA_NONE &&
           response->n_finalized_features > 0 && call->from != node->id;
}

static void status_note_unreachable(struct status *s, const struct node_view *node)
{
    struct admin *admin = &s->ctl->admin;
    bool is_misadvertised = node->error != -ECONNRESET && status_answers_at_bootstrap(s, node);
    const char *cause = client_node_problem(admin->client, node->id, node->error);
    buf_printf(&s->what, "; unreachable from here: ");
    cluster_view_put_node(node, &s->what);
    buf_printf(&s->what, ": %s%s", cause != NULL ? cause : client_error_text(node->error),
               is_misadvertised ? ", although the node answers at the bootstrap address" : "");
    status_name_led(s, node->id);
    if (cause != NULL) {
        status_find(s, PROBLEM_NODE_UNREACHABLE, node->id)->advice =
            advice_of(ADVICE_CORRECT_LISTENER, &admin->arena);
    } else if (is_misadvertised || (node->error == -EADDRNOTAVAIL && s->view.controller >= 0)) {
        status_find(s, PROBLEM_NODE_UNREACHABLE, node->id)->advice =
            advice_of(ADVICE_ADVERTISE_REACHABLE, &admin->arena);
    } else { /* without a controller, a node that has stopped is not fenced */
        status_find(s, s->view.controller < 0 ? PROBLEM_NODE_OFFLINE : PROBLEM_NODE_UNREACHABLE,
                    node->id);
    }
}

void status_check_nodes(struct status *s)
{
    int64_t offline = 0, removed = 0, unreachable = 0, unfenced = 0, n_replicas = 0;
    bool is_noted = false;
    struct buf names = { 0 };
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct node_view *node = &s->view.nodes[i];
        n_replicas += node->holds;
        removed += node->is_removed;
        unfenced += node->error != 0 && s->view.controller < 0;
        if (node->is_offline && !node->is_removed) {
            buf_printf(&names, offline++ > 0 ? ", " : "");
            cluster_view_put_node(node, &names);
            status_find(s, PROBLEM_NODE_OFFLINE, node->id);
        }
    }
    size_t n = s->view.n_nodes - (size_t)removed;
    buf_printf(&s->what, "%zu of %zu are online", n - (size_t)(offline + unfenced), n);
    if (offline > 0) {
        buf_printf(&s->what, "; offline: %.*s", (int)names.len, (char *)names.data);
    }
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct node_view *node = &s->view.nodes[i];
        is_noted = status_note_duty(s, node, n_replicas) || is_noted;
        if (status_note_shared_address(s, node)) {
            status_find(s, PROBLEM_NODE_UNREACHABLE, node->id)->advice =
                advice_of(ADVICE_SEPARATE_ADDRESSES, &s->ctl->admin.arena);
            unreachable++;
        } else if (node->error != 0) {
            status_note_unreachable(s, node);
            unreachable++;
        }
    }
    buf_release(&names);
    bool is_bad = offline + unreachable > 0;
    status_put(s, is_bad ? HEALTH_NODE_OFFLINE : HEALTH_NODE_IDLE, is_bad || is_noted,
               offline + unreachable);
}

void status_check_controller(struct status *s)
{
    bool is_there = s->view.controller >= 0;
    if (is_there) {
        buf_printf(&s->what, "node %d", s->view.controller);
    } else {
        status_find(s, PROBLEM_NO_CONTROLLER, -1);
        buf_printf(&s->what,
                   "the cluster has no controller, so leaders, topics and settings cannot change");
    }
    status_put(s, HEALTH_NO_CONTROLLER, !is_there, !is_there);
}

/* The latest fetch time of any voter, which is close to the leader's clock. */
static int64_t status_newest_ms(const struct describe_quorum_response_partition *quorum)
{
    int64_t newest = -1;
    for (int32_t i = 0; i < quorum->n_current_voters; i++) {
        newest = max_i64(newest, quorum->current_voters[i].last_fetch_timestamp);
    }
    return newest;
}

/* Returns the number of voters that the controller works towards, at least. */
static int64_t status_voters_wanted(const struct cluster_view *view)
{
    int64_t n_able = 0, configured = 0;
    for (size_t i = 0; view->level >= LEVEL_OF_VOTERS && i < view->n_nodes; i++) {
        const struct node_view *node = &view->nodes[i];
        n_able += node->vote.len > 0 && !node->is_only_broker && !text_is(node->vote, "never") &&
                  !text_starts_with(node->duty, "draining");
        configured = max_i64(configured, node->n_voters);
    }
    if (configured > 0 && configured <= n_able) {
        return configured;
    }
    return n_able >= 3 ? 3 : 1;
}

void status_check_voters(struct status *s)
{
    const struct describe_quorum_response_partition *quorum = s->view.quorum;
    if (quorum == NULL) {
        if (s->has_report) { /* else an older broker, or a user without the right */
            buf_printf(&s->what, "unknown: no controller has described them");
            status_find(s, PROBLEM_VOTER_MISSING, -1)->advice = REMEDY_EMPTY;
            status_put(s, HEALTH_VOTER_MISSING, true, 0);
        }
        return;
    }
    int32_t n = quorum->n_current_voters, missing = 0, lost = -1, removed = -1;
    int64_t newest = status_newest_ms(quorum);
    for (int32_t i = 0; i < n; i++) {
        const struct describe_quorum_response_replica_state *v = &quorum->current_voters[i];
        const struct node_view *node = cluster_view_node(&s->view, v->replica_id);
        bool is_silent = v->last_fetch_timestamp >= 0 && v->replica_id != quorum->leader_id &&
                         newest - v->last_fetch_timestamp > SILENT_MS;
        bool is_heard =
            v->replica_id == quorum->leader_id ||
            (v->last_fetch_timestamp >= 0 && newest - v->last_fetch_timestamp < HEARD_MS);
        lost = cluster_view_is_lost(&s->view, v) && !node->is_offline ? v->replica_id : lost;
        removed = node->is_removed ? v->replica_id : removed;
        missing += node->is_offline || (node->error != 0 && !is_heard) || is_silent ||
                   cluster_view_is_lost(&s->view, v);
    }
    int32_t spare = n - missing - (n / 2 + 1);
    bool is_two = n == 2 && s->view.n_nodes > 2 && s->view.level >= LEVEL_OF_VOTERS;
    bool is_only_one = n == 1 && missing == 0 && s->view.n_nodes > 1 && s->view.level >= 0;
    for (int32_t i = 0; i < n; i++) {
        buf_printf(&s->what, "%s%d",
                   i > 0   ? ", "
                   : n > 1 ? "nodes "
                           : "node ",
                   quorum->current_voters[i].replica_id);
    }
    buf_printf(&s->what, ": %d of %d are online; ", n - missing, n);
    if (spare > 0) {
        buf_printf(&s->what, "%d may fail", spare);
    } else {
        buf_printf(&s->what, spare == 0 ? "none may fail" : "no majority");
    }
    if (lost >= 0) {
        buf_printf(&s->what, "; node %d lost its vote with its disk, and another one is given soon",
                   lost);
    }
    if (removed >= 0) {
        buf_printf(&s->what, "; node %d was removed, and its vote is being replaced", removed);
    }
    int64_t n_lacking = max_i64(status_voters_wanted(&s->view) - n, 0);
    if (n_lacking > 0) {
        buf_printf(&s->what, "; %lld more should vote", (long long)n_lacking);
    } else if (is_two || is_only_one) {
        buf_printf(&s->what, "%s", is_only_one ? "; no other node has the metadata" : "");
        status_advise(s, s->view.level < LEVEL_OF_VOTERS
                             ? advice_of(ADVICE_UPGRADE, &s->ctl->admin.arena)
                             : ADVISE(ADVICE_ADD_NODES, &s->ctl->admin.arena, .end = 3));
    }
    if (n_lacking > 0) {
        status_find(s, PROBLEM_VOTER_MISSING, -1);
    } else if (missing > 0) {
        status_find(s, PROBLEM_VOTER_MISSING, -1)->advice = REMEDY_EMPTY;
    }
    bool is_bad = missing + n_lacking > 0;
    status_put(s, is_bad ? HEALTH_VOTER_MISSING : HEALTH_FEW_VOTERS,
               is_bad || is_only_one || is_two, missing + n_lacking);
}

void status_check_disks(struct status *s)
{
    int64_t n_bad = 0, n_filling = 0, fullest = -1;
    const struct node_view *at = NULL, *refusing = NULL;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct node_view *node = &s->view.nodes[i];
        int64_t used = node->used;
        bool refuses = status_report_has(&s->reports[i], PROBLEM_DISK_FULL, node->id);
        if (node->disk_error != KAFKA_NONE) {
            buf_printf(&s->what, "failed on node %d; ", node->id);
            status_find(s, PROBLEM_DIRECTORY_OFFLINE, node->id);
            n_bad++;
        } else if (refuses || used > min_i64(node->disk_limit, DISK_FULL)) {
            refusing = refuses ? node : refusing;
            status_find(s, PROBLEM_DISK_FULL, node->id)->fact.path = node->fullest;
            n_filling++;
        }
        at = used > fullest ? node : at;
        fullest = max_i64(used, fullest);
    }
    if (at != NULL && at->n_dirs > 1) {
        buf_printf(&s->what, "at most %lld %% full (node %d, %.*s)", (long long)fullest, at->id,
                   TEXT_ARG(at->fullest));
    } else if (at != NULL) {
        buf_printf(&s->what, "at most %lld %% full (node %d)", (long long)fullest, at->id);
    }
    if (fullest > DISK_FULL) {
        buf_printf(&s->what, "; a full disk takes no records");
    } else if (refusing != NULL) {
        buf_printf(&s->what, "; node %d reserves the remaining space, and takes no records",
                   refusing->id);
    }
    if (s->what.len > 0 && s->kept_bytes > 0) {
        buf_printf(&s->what, "; kept data takes another %s, which chronikctl kept drop frees",
                   units_bytes(s->kept_bytes, &s->ctl->admin.arena));
    }
    if (s->what.len > 0) {
        bool is_bad = n_bad > 0 || fullest > DISK_FULL || refusing != NULL;
        status_put(s, is_bad ? HEALTH_DISK_UNUSABLE : HEALTH_DISK_FILLING, is_bad || n_filling > 0,
                   n_bad + n_filling);
    }
}

/* Nodes up to release 1.2 do not name their release. */
static void status_put_release(struct status *s)
{
    const struct text *first = NULL;
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        const struct describe_health_response *report = &s->reports[i];
        if (report->threads < 0 && report->release.len == 0) {
            continue; /* no report */
        }
        if (first != NULL && text_compare(*first, report->release) != 0) {
            buf_printf(&s->what, "; the nodes run different releases: chronikctl node list");
            return;
        }
        first = &report->release;
    }
    if (first != NULL && first->len > 0) {
        buf_printf(&s->what, "; release %.*s", TEXT_ARG(*first));
    }
}

void status_check_level(struct status *s)
{
    int16_t lowest = INT16_MAX;
    if (s->view.level < 0) {
        return; /* a cluster of Apache Kafka */
    }
    for (size_t i = 0; i < s->view.n_nodes; i++) {
        lowest = (int16_t)min_i64(lowest, s->view.nodes[i].level);
    }
    bool may_rise = lowest > s->view.level;
    buf_printf(&s->what, "chronik.version %d", s->view.level);
    if (may_rise) {
        buf_printf(&s->what, "; all nodes support %d", lowest);
        status_advise(s, advice_of(ADVICE_UPGRADE, &s->ctl->admin.arena));
    }
    status_put_release(s);
    status_put(s, HEALTH_LEVEL_LOW, may_rise, may_rise);
}
