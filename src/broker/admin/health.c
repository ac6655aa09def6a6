/* Health checks.
 *
 * Each check looks at the state of the broker when it is asked, and adds warnings to a report. The
 * same report answers DescribeHealth and is counted for /metrics, so that the two always agree.
 * Checks of the whole cluster run on the controller alone. */
#include "broker/internal.h"
#include "broker/membership/discovery.h"
#include "health_report.h"

#include <chronik/base/version.h>
#include <chronik/meta/bucket_record.h>
#include <chronik/meta/history.h>
#include <chronik/meta/site.h>
#include <chronik/storage/repair.h>
#include <chronik/storage/stats.h>
#include <chronik/wire/api.h>
#include <inttypes.h>
#include <math.h>

enum {
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S,
    WEEK_S = 7 * DAY_S,
    CLOCK_OFFSET_MAX_S = 5, /* far above the delay of a message between busy nodes */
    FINDINGS_MAX = 32,      /* notes of one check in a response, and as many faults */
};

struct describe_health_response_fact *health_about(struct health_report *report,
                                                   enum problem problem)
{
    size_t n = (size_t)report->n_facts++;
    struct describe_health_response_fact *fact;
    if ((n & (n - 1)) == 0) { /* the capacity is a power of two */
        void *grown = arena_zalloc_array(report->arena, max_u64(2 * n, 1), sizeof *fact);
        report->facts = n > 0 ? memcpy(grown, report->facts, n * sizeof *fact) : grown;
    }
    fact = &report->facts[n];
    *fact = describe_health_response_fact_default;
    fact->problem = text_of(problem_info(problem)->id);
    fact->node = report->broker->node_id;
    return fact;
}

struct remedy health_advice(const struct health_report *report)
{
    size_t n = (size_t)report->n_facts;
    struct problem_subject *subjects = arena_alloc_array(report->arena, n, sizeof *subjects);
    check(n > 0);
    for (size_t i = 0; i < n; i++) {
        subjects[i] = PROBLEM_SUBJECT(&report->facts[i]);
    }
    return problem_advice(problem_find(report->facts->problem), subjects, n, true, report->arena);
}

static enum remedy_kind health_remedy_kind(const struct health_report *report,
                                           const struct remedy *remedy)
{
    if (report->n_facts == 0 || (int)problem_find(report->facts->problem) != remedy->problem) {
        return REMEDY_SPECIFIC;
    }
    return remedy->has_last_resort ? REMEDY_LAST_RESORT : REMEDY_STANDARD;
}

void health_warn(struct health_report *report, enum health_condition condition, struct text message,
                 struct remedy remedy)
{
    check(strcmp(health_conditions[condition].check, report->check) == 0);
    bool is_fault = health_conditions[condition].severity == SEVERITY_FAULT;
    int32_t *n = is_fault ? &report->n_faults : &report->n_notes;
    if (++*n <= FINDINGS_MAX && report->request != NULL) {
        struct describe_health_response *out = report->request->reply;
        out->warnings[out->n_warnings++] = (struct describe_health_response_warning){
            .check = text_of(report->check),
            .message = message,
            .remedy = remedy.text,
            .remedy_kind = (int8_t)health_remedy_kind(report, &remedy),
            .commands = remedy.commands.len > 0 ? remedy.commands : text_of(""),
            .is_fault = is_fault,
            .facts = report->facts,
            .n_facts = report->n_facts,
        };
    }
    report->n_facts = 0;
}

void health_pass(struct health_report *report, struct text message)
{
    if (report->request != NULL) {
        struct describe_health_response *out = report->request->reply;
        check(out->n_passes == 0 || !text_is(out->passes[out->n_passes - 1].check, report->check));
        out->passes[out->n_passes++] = (struct describe_health_response_pass){
            .check = text_of(report->check),
            .message = message,
        };
    }
}

bool health_may_name(const struct health_report *report, const char *topic)
{
    return report->request != NULL &&
           permits(report->request, ACL_TOPIC, text_of(topic), ACL_DESCRIBE);
}

bool health_covers(const struct health_report *report, const char *topic)
{
    return report->request == NULL || health_may_name(report, topic);
}

const char *health_duration(struct arena *arena, double seconds)
{
    static const struct {
        double seconds;
        const char *name;
    } UNITS[] = { { DAY_S, "days" }, { HOUR_S, "hours" }, { 60, "minutes" }, { 1, "seconds" } };
    size_t i = 0;
    while (i + 1 < countof(UNITS) && seconds < 1.99 * UNITS[i].seconds) {
        i++;
    }
    return arena_printf(arena, "%.0f %s", seconds / UNITS[i].seconds, UNITS[i].name).data;
}

/* ---- this node --------------------------------------------------------------------------------*/

/* By how much this node's clock is ahead of the other nodes', in seconds. Of two medians the nearer
 * one counts: among three nodes, only the one that differs from both others has an offset. */
static double health_clock_offset_s(const void *arg)
{
    enum { HEARD_WITHIN_S = 60 };
    const struct broker *broker = arg;
    const struct trusted_clock *clock = &broker->retention.clock;
    uint64_t now_ns = loop_clock_ns(broker->loop);
    int64_t wall_ms = loop_wall_ms(broker->loop), offsets_ms[countof(clock->peers)];
    unsigned n = 0;
    for (unsigned i = 0; i < clock->n_peers; i++) {
        uint64_t age_ns = now_ns - clock->peers[i].reading.at_ns;
        int64_t offset_ms =
            wall_ms - clock->peers[i].reading.wall_ms - (int64_t)(age_ns / NS_PER_MS);
        if (age_ns < HEARD_WITHIN_S * NS_PER_S) {
            unsigned at = n++;
            for (; at > 0 && offsets_ms[at - 1] > offset_ms; at--) {
                offsets_ms[at] = offsets_ms[at - 1];
            }
            offsets_ms[at] = offset_ms;
        }
    }
    if (n == 0) {
        return 0;
    }
    int64_t low = offsets_ms[(n - 1) / 2], high = offsets_ms[n / 2];
    return (double)(llabs(low) < llabs(high) ? low : high) / 1000;
}

static void health_check_clock(struct health_report *report)
{
    int32_t id = report->broker->node_id;
    double offset_s = health_clock_offset_s(report->broker);
    if (fabs(offset_s) > CLOCK_OFFSET_MAX_S) {
        health_warn(report, HEALTH_CLOCK_DIFFERS,
                    arena_printf(report->arena, "node %" PRId32 " is %s %s the other nodes", id,
                                 health_duration(report->arena, fabs(offset_s)),
                                 offset_s > 0 ? "ahead of" : "behind"),
                    advice_of(ADVICE_CORRECT_CLOCK, report->arena));
    }
    int64_t now_ms, ahead_ms;
    if (trusted_clock_check(&report->broker->retention.clock, &now_ms, &ahead_ms) ==
        CLOCK_UNCONFIRMED) {
        health_warn(
            report, HEALTH_CLOCK_UNCONFIRMED,
            arena_printf(report->arena,
                         "node %" PRId32 " was off or its clock has jumped by %s, so its "
                         "older data expires late until chronik.clock.patience.ms has passed",
                         id, health_duration(report->arena, (double)ahead_ms / 1000)),
            advice_of(ADVICE_CORRECT_CLOCK, report->arena));
    }
}

static struct disk_sample health_disk_sample(const struct broker *broker)
{
    return (struct disk_sample){ loop_now_ns(broker->loop), stores_visible_bytes(&broker->stores) };
}

static double health_disk_full_in_s(const void *arg)
{
    const struct broker *broker = arg;
    if (broker->state != BROKER_SERVING) {
        return INFINITY;
    }
    struct store_space space = stores_space(&broker->stores);
    return space.total == 0 ? INFINITY /* not measured yet */
                            : disk_history_forecast_s(&broker->health.disk,
                                                      health_disk_sample(broker), space.available);
}

/* A cluster gives up its bucket by turning off the backup, and then gets no warning. */
static void health_log_unset_bucket(struct broker *broker)
{
    const struct config_layers config = api_config(&broker->api);
    if (broker_bucket_url(broker).len == 0 &&
        bucket_record_of(meta_image(broker->meta)).stamp.index > 0 &&
        config_bool(&config, SETTING_CHRONIK_REMOTE_BACKUP_ENABLE)) {
        const struct problem_info *info = problem_info(PROBLEM_BUCKET_UNSET);
        const struct problem_subject self = { .node = broker->node_id };
        struct arena arena = { 0 };
        diag_warn(broker->diag, DIAG_BROKER, "[%s] %s %s", info->id, info->cause,
                  problem_remedy(PROBLEM_BUCKET_UNSET, &self, 1, &arena).text.data);
        arena_release(&arena);
    }
}

static void health_tick(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, health.sample_timer);
    if (broker->state == BROKER_SERVING) {
        health_log_unset_bucket(broker);
        disk_history_add(&broker->health.disk, health_disk_sample(broker));
        for (size_t i = 0; i < broker->stores.n; i++) {
            store_verify_suspects(broker->stores.items[i]);
        }
        timer_set_in(timer, DISK_SAMPLE_NS);
    } else if (broker->state < BROKER_SERVING) {
        timer_set_in(timer, NS_PER_S);
    }
    if (broker->state < BROKER_SERVING) {
        health_watch_start(broker);
    }
}

static void health_check_disk(struct health_report *report)
{
    double full_in_s = health_disk_full_in_s(report->broker);
    if (full_in_s < WEEK_S && !report->has_full_disk) {
        health_warn(report, HEALTH_DISK_GROWTH,
                    arena_printf(
                        report->arena, "the disk of node %" PRId32 " is full in %s at today's rate",
                        report->broker->node_id, health_duration(report->arena, full_in_s)),
                    problem_advice_for(PROBLEM_DISK_FULL, report->broker->node_id, report->arena));
    }
}

static void health_check_certificates(struct health_report *report)
{
    const struct broker *broker = report->broker;
    int64_t now_s = loop_wall_ms(broker->loop) / 1000;
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        const char *listener = broker->options->listeners[i].name;
        int64_t expiry_s = server_certificate_expiry(broker->server, listener);
        if (expiry_s == 0 || expiry_s > now_s + WEEK_S) {
            continue;
        }
        const char *span = health_duration(report->arena, fabs((double)(expiry_s - now_s)));
        bool has_expired = expiry_s <= now_s;
        if (has_expired) {
            health_about(report, PROBLEM_CERTIFICATE_EXPIRED);
        }
        health_warn(report, has_expired ? HEALTH_CERTIFICATE_EXPIRED : HEALTH_CERTIFICATE_EXPIRING,
                    arena_printf(report->arena,
                                 "the certificate of listener %s on node %" PRId32 " %s %s%s",
                                 listener, broker->node_id, has_expired ? "expired" : "expires in",
                                 span, has_expired ? " ago" : ""),
                    advice_of(cluster_ca_certifies(broker, listener) ? ADVICE_RENEW_AUTHORITY
                                                                     : ADVICE_REPLACE_CERTIFICATE,
                              report->arena));
    }
}

/* Earlier keys do no harm until the issuer signs with a new key. */
static void health_check_keys(struct health_report *report)
{
    enum { UNVERIFIED_S = 60 }; /* a token counts for this long; clients retry more often */
    const struct broker *broker = report->broker;
    for (unsigned i = 0; i < broker->options->n_listeners; i++) {
        const struct issuer *issuer = broker->login_rules[i].issuer;
        if (issuer == NULL) {
            continue;
        }
        const struct issuer_status status = issuer_status(issuer);
        if (status.has_keys && status.problem == NULL) {
            continue;
        }
        bool is_fault = !status.has_keys || (status.unverified_ns != 0 &&
                                             loop_now_ns(broker->loop) <
                                                 status.unverified_ns + UNVERIFIED_S * NS_PER_S);
        const char *effect = !status.has_keys ? "has no keys to verify OAuth tokens"
                             : is_fault       ? "cannot verify OAuth tokens that have a new key"
                                              : "verifies OAuth tokens with earlier keys";
        struct text message = arena_printf(
            report->arena, "listener %s on node %" PRId32 " %s, because it cannot read %s: %s",
            broker->options->listeners[i].name, broker->node_id, effect,
            issuer_config(issuer)->place,
            status.problem != NULL ? status.problem : "there is no response yet");
        if (is_fault) {
            health_about(report, PROBLEM_KEYS_MISSING);
        }
        health_warn(report, is_fault ? HEALTH_KEYS_MISSING : HEALTH_KEYS_STALE, message,
                    problem_advice_for(PROBLEM_KEYS_MISSING, broker->node_id, report->arena));
    }
}

/* A client id as one word of a shell. */
static const char *health_quote(struct arena *arena, const char *client_id)
{
    struct buf word = { 0 };
    text_put_shell(text_of(client_id != NULL ? client_id : ""), &word);
    const char *quoted = arena_printf(arena, "%.*s", (int)word.len, (char *)word.data).data;
    buf_release(&word);
    return quoted;
}

static void health_check_clients(struct health_report *report)
{
    struct broker *broker = report->broker;
    struct connections *connections = &broker->api.connections;
    struct arena *arena = report->arena;
    uint64_t now_ns = loop_now_ns(broker->loop);
    struct api_connection *worst;
    char host[NET_ADDRESS_TEXT];

    size_t n = connections_hammering(connections, now_ns, &worst);
    if (n > 0) {
        const char *client = health_quote(arena, worst->client_id);
        struct text id = text_of(worst->client_id != NULL ? worst->client_id : "");
        if (text_is(id, "*")) {
            id = TEXT_NULL; /* the command would set the default quota of all clients */
        }
        health_warn(report, HEALTH_CLIENT_FLOODS,
                    arena_printf(arena,
                                 "client %s at %s sends node %" PRId32
                                 " %.0f requests a second without data (%s)%s",
                                 client, net_format_ip(&worst->address, host), broker->node_id,
                                 traffic_rates(&worst->traffic, now_ns).requests,
                                 worst->last_api->wire->name,
                                 n > 1 ? "; so do other connections" : ""),
                    ADVISE(ADVICE_LIMIT_REQUESTS, arena, .value = id));
    }
    double closes = traffic_rates(&connections->churn.closes, now_ns).requests;
    if (connections->churn.closes.previous.requests >
        HAMMER_CLOSES_PER_S * (TRAFFIC_WINDOW_NS / NS_PER_S)) {
        net_format_ip(&connections->churn.address, host);
        health_warn(report, HEALTH_CLIENT_FLOODS,
                    arena_printf(arena,
                                 "node %" PRId32 " gets %.0f short connections a second, among "
                                 "them those of client %s at %s",
                                 broker->node_id, closes,
                                 health_quote(arena, connections->churn.client_id), host),
                    ADVISE(ADVICE_LIMIT_CONNECTIONS, arena, .value = text_of(host)));
    }
}

/* ---- the cluster ------------------------------------------------------------------------------*/

static void health_check_size(struct health_report *report)
{
    if (image_broker_count(report->image) == 2) {
        health_warn(report, HEALTH_TWO_NODES,
                    text_of("with two nodes, writes stop while one of them is down"),
                    ADVISE(ADVICE_ADD_NODES, report->arena, .end = 3));
    }
}

/* If there is a bucket, the bucket's check reports the copy. */
static void health_check_site(struct health_report *report)
{
    if (site_is_copy(site_record_of(report->image)) && broker_bucket_url(report->broker).len == 0) {
        health_warn(report, HEALTH_CLUSTER_COPY,
                    text_of("this cluster is a copy: it never contacts the original's nodes"),
                    REMEDY_EMPTY);
    }
}

/* Returns true in the last quarter of a token's life, if the token expires within an hour, or
 * within a day and cannot be renewed. Tokens that are renewed daily never get there. */
static bool health_token_expires_soon(const struct image_token *token, int64_t now_ms)
{
    int64_t left_ms = token->expires_ms - now_ms;
    int64_t notice_s = token->expires_ms >= token->max_ms ? DAY_S : HOUR_S;
    return left_ms > 0 && left_ms < notice_s * 1000 &&
           left_ms < (token->expires_ms - token->issued_ms) / 4;
}

/* Names no token: the caller may lack the right to describe them. */
static void health_check_tokens(struct health_report *report)
{
    int64_t now_ms = loop_wall_ms(report->broker->loop), first_ms = INT64_MAX;
    size_t n = 0;
    for (size_t i = 0; i < image_token_count(report->image); i++) {
        const struct image_token *token = image_token_at(report->image, i);
        if (health_token_expires_soon(token, now_ms)) {
            first_ms = min_i64(first_ms, token->expires_ms);
            n++;
        }
    }
    if (n > 0) {
        health_warn(
            report, HEALTH_TOKEN_EXPIRING,
            arena_printf(report->arena, "%zu delegation %s in %s", n,
                         n == 1 ? "token expires" : "tokens expire soon, the first",
                         health_duration(report->arena, (double)(first_ms - now_ms) / 1000)),
            advice_of(ADVICE_RENEW_TOKENS, report->arena));
    }
}

static void health_check_producers(struct health_report *report)
{
    const struct producer_pool *pool = &report->broker->producers;
    if (pool->refused_ns == 0 || loop_now_ns(pool->loop) - pool->refused_ns > MEMORY_WAIT_LONG_NS) {
        return;
    }
    health_about(report, PROBLEM_MEMORY_EXHAUSTED);
    health_warn(report, HEALTH_MEMORY_EXHAUSTED,
                arena_printf(report->arena,
                             "new idempotent producers wait on node %" PRId32
                             ", because the producers of the last %d minutes fill their memory",
                             report->broker->node_id, PRODUCER_RETRY_MS / 60000),
                advice_of(ADVICE_KEEP_PRODUCERS, report->arena));
}

static void health_check_memory(struct health_report *report)
{
    health_check_producers(report);
    for (enum memory_kind kind = 0; kind < MEMORY_KINDS; kind++) {
        const struct memory_wait *wait = &server_counters(report->broker->server)->waits[kind];
        if (wait->longest_ns >= MEMORY_WAIT_LONG_NS) {
            health_about(report, PROBLEM_MEMORY_EXHAUSTED);
            health_warn(report, HEALTH_MEMORY_EXHAUSTED,
                        arena_printf(report->arena,
                                     "clients of node %" PRId32 " have been waiting up to %" PRIu64
                                     " s for memory for %s",
                                     report->broker->node_id, wait->longest_ns / NS_PER_S,
                                     memory_kind_name(kind)),
                        advice_of(ADVICE_RAISE_MEMORY, report->arena));
        }
    }
}

/* ---- reports ----------------------------------------------------------------------------------*/

static const struct {
    const char *name;
    void (*run)(struct health_report *report);
    bool is_cluster_wide;
} HEALTH_CHECKS[] = {
    { "disk-writes", health_check_disk_writes, false },
    { "impairments", health_check_impairments, true },
    { "catch-up", health_check_catch_up, false },
    { "leaders", health_check_leaders, false },
    { "coordinators", health_check_coordinators, false },
    { "commits", health_check_commits, false },
    { "damage", health_check_damage, false },
    { "spare-replicas", health_check_spare_replicas, true },
    { "clocks", health_check_clock, false },
    { "other-cluster", health_check_conflict, false },
    { "rejoin", health_check_rejoin, false },
    { "cluster-size", health_check_size, true },
    { "cluster-copy", health_check_site, true },
    { "disk-growth", health_check_disk, false },
    { "log-directories", health_check_directories, false },
    { "strays", health_check_strays, false },
    { "restores", health_check_restores, true },
    { "certificates", health_check_certificates, false },
    { "oauth-keys", health_check_keys, false },
    { "defaults", defaults_check_health, false },
    { "restorable", restorable_check_health, true },
    { "mounts", mounts_check_health, false },
    { "mirrors", mirrors_check_health, false },
    { "bucket", bucket_check_health, false },
    { "backup", backup_check_health, true },
    { "audit", audit_check_health, false },
    { "acls", health_check_acls, true },
    { "tokens", health_check_tokens, true },
    { "dead-letters", queues_check_health, true },
    { "clients", health_check_clients, false },
    { "logins", health_check_logins, false },
    { "memory", health_check_memory, false },
    { "limits", health_check_limits, false },
    { "throttles", health_check_throttles, true },
    { "copies", health_check_copies, true },
};

static void health_run(struct health_report *report, size_t i)
{
    const struct broker *broker = report->broker;
    if (broker->state == BROKER_SERVING &&
        (!HEALTH_CHECKS[i].is_cluster_wide || meta_is_controller(broker->meta))) {
        report->image = meta_image(broker->meta);
        report->check = HEALTH_CHECKS[i].name;
        report->n_notes = report->n_faults = 0;
        HEALTH_CHECKS[i].run(report);
        check(report->n_facts == 0);
    }
}

static void health_collect(struct buf *out, void *arg)
{
    static const char WARNINGS[] = "chronikd_health_warnings", FAULTS[] = "chronikd_health_faults";
    struct buf faults = { 0 };
    struct arena arena;
    arena_init(&arena, 0);
    metrics_write_head(out, WARNINGS, "gauge",
                       "Warnings and faults of chronikctl status, by their check.");
    metrics_write_head(&faults, FAULTS, "gauge",
                       "Faults that make chronikctl status fail, by their check.");
    for (size_t i = 0; i < countof(HEALTH_CHECKS); i++) {
        struct health_report report = { .broker = arg, .arena = &arena };
        const char *labels = arena_printf(&arena, "check=\"%s\"", HEALTH_CHECKS[i].name).data;
        health_run(&report, i);
        metrics_write_value(out, WARNINGS, labels, report.n_notes + report.n_faults);
        metrics_write_value(&faults, FAULTS, labels, report.n_faults);
    }
    buf_put(out, faults.data, faults.len);
    buf_release(&faults);
    arena_release(&arena);
}

void health_name_missing_voters(const struct broker *broker, struct buf *to)
{
    unsigned n_missing = 0, n_refusing = 0;
    int32_t missing[META_VOTERS_MAX];
    for (unsigned i = 0; i < broker->membership.n_voters && n_missing < countof(missing); i++) {
        int32_t id = broker->membership.voters[i].id;
        if (id != broker->node_id && cluster_link(broker, id) == NULL) {
            missing[n_missing++] = id;
            n_refusing += addresses_refusal_by(broker, id) != PEER_ACCEPTED;
        }
    }
    unsigned n_present = broker->membership.n_voters - n_missing,
             majority = broker->membership.n_voters / 2 + 1;
    if (n_missing == 0 || n_present >= majority) {
        if (broker->meta != NULL) {
            meta_explain_survey(broker->meta, to);
        }
        return;
    }
    unsigned n_needed = majority - n_present;
    if (n_refusing >= n_needed) {
        buf_printf(to, ": enough voters run, but the links with them are refused");
        addresses_blame(broker, PEER_ACCEPTED, to);
        return;
    }
    buf_printf(to, ": start ");
    if (n_needed > 1 && n_needed < n_missing) {
        buf_printf(to, "%u of ", n_needed);
    }
    buf_printf(to, n_needed > 1 ? "nodes " : "node ");
    for (unsigned i = 0; i < n_missing; i++) {
        const char *last = n_needed == 1 ? " or " : " and ";
        buf_printf(to, "%s%" PRId32, i == 0 ? "" : i + 1 < n_missing ? ", " : last, missing[i]);
    }
}

/* chronikctl up to release 1.1 recognizes these texts by their first words. */
static enum node_wait health_explain_wait(struct broker *broker, struct buf *to)
{
    if (broker->state > BROKER_SERVING) {
        buf_printf(to, "the end of its shutdown");
        return NODE_WAIT_SHUTDOWN;
    }
    if (broker->state == BROKER_RECOVERING) {
        buf_printf(to, "the recovery of its log directory");
        return NODE_WAIT_RECOVERY;
    }
    if (broker->membership.join_client != NULL) {
        buf_printf(to, "its admission to a cluster");
        return NODE_WAIT_ADMISSION;
    }
    if (callers_hold_node(broker)) {
        buf_printf(to, "its admission to a cluster, since it is empty. %s",
                   broker->membership.call.text);
        return NODE_WAIT_EMPTY;
    }
    if (broker->state == BROKER_JOINING) {
        buf_printf(to, "a majority of the voters");
        health_name_missing_voters(broker, to);
        return NODE_WAIT_MAJORITY;
    }
    buf_printf(to, "the other nodes to report the topics in their directories");
    return NODE_WAIT_REPORTS;
}

void health_respond(struct request *request)
{
    struct broker *broker = container_of(request->api, struct broker, api);
    struct describe_health_response *out = request->reply;
    struct health_report report = { .broker = broker,
                                    .request = request,
                                    .arena = &request->arena };
    if (broker->state != BROKER_SERVING) {
        struct buf reason = { 0 };
        out->wait = (int8_t)health_explain_wait(broker, &reason);
        out->waiting_for = arena_text(&request->arena, text_part((char *)reason.data, reason.len));
        buf_release(&reason);
    }
    out->warnings =
        request_alloc(request, countof(HEALTH_CHECKS) * 2 * FINDINGS_MAX, sizeof *out->warnings);
    out->passes = request_alloc(request, countof(HEALTH_CHECKS), sizeof *out->passes);
    for (size_t i = 0; i < countof(HEALTH_CHECKS); i++) {
        health_run(&report, i);
    }
    if (broker->state == BROKER_SERVING) {
        struct process_usage usage;
        process_usage(&usage);
        struct broker_load load = admin_load(broker, &usage);
        out->loop_busy = load.loop_busy;
        out->threads = (int32_t)load.threads;
        out->threads_busy = load.threads_busy;
    }
    request_reply(request);
}

static void health_describe(struct request *request)
{
    struct broker *broker = container_of(request->api, struct broker, api);
    const struct describe_health_request *in = request->body;
    struct describe_health_response *out = request->reply;
    out->release = text_of(version_of_build);
    if (in->identifies) {
        request_reply(request);
    } else if (in->pages && broker->api.ready) { /* ACLs are not checked earlier */
        admin_describe_pages(broker, request);
    } else if (in->probes && broker->state == BROKER_SERVING) {
        health_probe_disks(broker, request);
    } else {
        health_respond(request);
    }
}

void health_start(struct broker *broker)
{
    broker->api.describe_health = health_describe;
    list_init(&broker->health.probes);
    list_init(&broker->health.probe_waits);
    metrics_collector(&broker->metrics, health_collect, broker);
    metrics_collector(&broker->metrics, health_collect_impairments, broker);
    metrics_gauge(&broker->metrics, "chronikd_clock_offset_seconds",
                  "By how much this node's clock is ahead of the other nodes'; negative: behind.",
                  "", health_clock_offset_s, broker);
    metrics_gauge(
        &broker->metrics, "chronikd_disk_full_in_seconds",
        "Time until the disk is full at the current rate, or +Inf if the logs do not grow.", "",
        health_disk_full_in_s, broker);
    metrics_counter(&broker->metrics, "chronikd_nodes_set_aside_total",
                    "How often this node was set aside as full, slow or unreachable.", "",
                    &broker->vitals.n_set_aside);
    timer_init(&broker->health.sample_timer, broker->loop, health_tick);
    timer_set_in(&broker->health.sample_timer, NS_PER_S);
}

void health_stop(struct broker *broker)
{
    timer_cancel(&broker->health.sample_timer);
    health_release_probes(&broker->health);
}
