/* chronikctl kept restore --in-place: lowers the visible start of a topic's partitions
 * (docs/develop/hidden-records.md).
 *
 * Every running node plans the partitions that it leads, and then shows their records. Both steps
 * are safe to repeat, so the command outlasts a change of leader. A partition that stays without a
 * leader does not hold up the other partitions for long, and makes the command fail. */
#include "in_place.h"

#include "tools/admin/polling.h"
#include "tools/admin/seek.h"

#include <inttypes.h>

/* A node that is silent for this long is asked again only if the metadata still has it. */
enum { IN_PLACE_CALL_MS = 2000 };

static const struct polling_rule IN_PLACE_ELECTION = { .pause_ms = 50,
                                                       .n_pauses = 5,
                                                       .limit_ms = 10000 };

static bool in_place_returns(const struct in_place_partition *p)
{
    return p->stage != IN_PLACE_UNKNOWN && p->start < p->end;
}

static bool in_place_has_failed(const struct in_place *undo, uint64_t n_errors)
{
    return undo->ctl->admin.n_errors > n_errors;
}

/* Pauses, and reads the running nodes again. Returns false if the wait has ended. */
static bool in_place_retry(struct in_place *undo, struct polling *polling)
{
    if (!polling_pause(polling)) {
        return false;
    }
    const struct metadata_response *cluster = topics_read_brokers(&undo->ctl->admin);
    undo->cluster = cluster != NULL ? cluster : undo->cluster;
    return cluster != NULL;
}

/* ---- the plan ---------------------------------------------------------------------------------*/

void in_place_list(struct in_place *undo, enum stray_listing listing,
                   void (*take)(struct in_place *undo, int32_t node,
                                const struct describe_strays_response *page))
{
    struct admin *admin = &undo->ctl->admin;
    const struct metadata_response *cluster = undo->cluster;
    struct in_place_cursor {
        struct describe_strays_request request;
        struct client_call *call;
    } *cursors = admin_items(admin, cluster->n_brokers, in_place_cursor);
    for (int32_t i = 0; i < cluster->n_brokers; i++) {
        cursors[i].request = (struct describe_strays_request){
            .after = text_of(""),
            .topic_id = undo->topic->metadata->topic_id,
            .listing = (int8_t)listing,
            .is_confined = true,
        };
    }
    for (bool has_more = true; has_more;) {
        for (int32_t i = 0; i < cluster->n_brokers; i++) {
            if (cursors[i].request.directory >= 0) {
                cursors[i].call = admin_begin(admin, &wire_describe_strays, 1,
                                              cluster->brokers[i].node_id, &cursors[i].request);
                client_set_timeout(cursors[i].call,
                                   (uint64_t)polling_limit_ms(admin, IN_PLACE_CALL_MS) * NS_PER_MS);
            }
        }
        admin_wait(admin);
        has_more = false;
        for (int32_t i = 0; i < cluster->n_brokers; i++) {
            struct in_place_cursor *cursor = &cursors[i];
            if (cursor->request.directory < 0) {
                continue;
            }
            const struct describe_strays_response *page = cursor->call->response;
            cursor->request.directory = -1;
            if (cursor->call->error == 0 && page->error == KAFKA_NONE) {
                take(undo, cluster->brokers[i].node_id, page);
                cursor->request.directory = page->directory;
                cursor->request.place = page->place;
                has_more |= page->directory >= 0;
                continue;
            }
            if (client_error_is_final(cursor->call->error)) {
                admin_response(admin, cursor->call);
            }
        }
    }
}

static void in_place_take_spans(struct in_place *undo, int32_t node,
                                const struct describe_strays_response *page)
{
    for (int32_t i = 0; i < page->n_spans; i++) {
        const struct describe_strays_response_span *span = &page->spans[i];
        if (span->partition >= 0 && span->partition < undo->n_partitions) {
            struct in_place_partition *p = &undo->partitions[span->partition];
            p->stage = IN_PLACE_PLANNED;
            p->leader = node;
            p->restorable = span->restorable;
            p->start = min_i64(max_i64(span->start, p->wanted_start), span->end);
            p->end = span->end;
        }
    }
}

static bool in_place_is_planned(const struct in_place *undo)
{
    for (int32_t i = 0; i < undo->n_partitions; i++) {
        if (undo->partitions[i].stage == IN_PLACE_UNKNOWN) {
            return false;
        }
    }
    return true;
}

/* Returns false after reporting a failure. Some partitions may stay unknown without a failure. */
static bool in_place_plan(struct in_place *undo)
{
    struct admin *admin = &undo->ctl->admin;
    struct polling polling = polling_begin(admin, IN_PLACE_ELECTION);
    uint64_t n_errors = admin->n_errors;
    bool has_spans = false, has_groups = false;
    do {
        if (!has_spans) {
            in_place_list(undo, STRAY_LISTS_SPANS, in_place_take_spans);
            has_spans = in_place_is_planned(undo);
        }
        has_groups = has_groups || in_place_read_groups(undo);
    } while (!(has_spans && has_groups) && !in_place_has_failed(undo, n_errors) &&
             in_place_retry(undo, &polling));
    if (in_place_has_failed(undo, n_errors)) {
        return false;
    }
    in_place_read_share_groups(undo);
    return true;
}

/* ---- the change -------------------------------------------------------------------------------*/

/* Returns the call for the next waiting partitions that the node leads, or NULL. */
static struct client_call *in_place_begin_show(struct in_place *undo, int32_t node)
{
    struct alter_stray_request request = {
        .path = text_of(""),
        .action = STRAY_SHOW,
        .topic = undo->topic->metadata->name,
        .topic_id = undo->topic->metadata->topic_id,
        .spans = ctl_items(undo->ctl, min_i64(undo->n_partitions, STRAY_SPANS_MAX),
                           alter_stray_request_span),
    };
    for (int32_t i = 0; i < undo->n_partitions && request.n_spans < STRAY_SPANS_MAX; i++) {
        const struct in_place_partition *p = &undo->partitions[i];
        if (p->stage == IN_PLACE_PLANNED && in_place_returns(p) && p->leader == node) {
            request.spans[request.n_spans++] = (struct alter_stray_request_span){ .partition = i,
                                                                                  .start = p->start,
                                                                                  .end = p->end };
        }
    }
    return request.n_spans > 0
               ? admin_begin(&undo->ctl->admin, &wire_alter_stray, 1, node, &request)
               : NULL;
}

/* Returns true if a partition has finished. */
static bool in_place_take_results(struct in_place *undo, const struct client_call *call)
{
    const struct alter_stray_request *request = call->request;
    const struct alter_stray_response *response = call->response;
    bool has_progress = false;
    if (call->error != 0) {
        if (client_error_is_final(call->error)) {
            admin_response(&undo->ctl->admin, call);
        }
        return false;
    }
    if (response->error != KAFKA_NONE) {
        admin_refused(&undo->ctl->admin, "topic", request->topic, response->error, TEXT_NULL);
    }
    for (int32_t i = 0; i < response->n_results && i < request->n_spans; i++) {
        const struct alter_stray_response_result *result = &response->results[i];
        struct in_place_partition *p = &undo->partitions[request->spans[i].partition];
        if (result->error == KAFKA_NONE && result->start < p->end) {
            p->stage = IN_PLACE_SHOWN;
            p->start = result->start;
        } else if (result->error == KAFKA_NONE || result->error == KAFKA_OFFSET_OUT_OF_RANGE) {
            p->stage = IN_PLACE_OUTDATED;
        }
        has_progress |= p->stage != IN_PLACE_PLANNED;
    }
    return has_progress;
}

static void in_place_take_leaders(struct in_place *undo, int32_t node,
                                  const struct describe_strays_response *page)
{
    for (int32_t i = 0; i < page->n_spans; i++) {
        int32_t index = page->spans[i].partition;
        if (index >= 0 && index < undo->n_partitions &&
            undo->partitions[index].stage == IN_PLACE_PLANNED) {
            undo->partitions[index].leader = node;
        }
    }
}

static void in_place_show(struct in_place *undo)
{
    struct admin *admin = &undo->ctl->admin;
    struct polling polling = polling_begin(admin, IN_PLACE_ELECTION);
    for (uint64_t n_errors = admin->n_errors;;) {
        int32_t n_nodes = undo->cluster->n_brokers;
        struct client_call **calls =
            arena_zalloc_array(&admin->arena, (size_t)n_nodes, sizeof(struct client_call *));
        bool has_progress = false, waits = false;
        for (int32_t i = 0; i < n_nodes; i++) {
            calls[i] = in_place_begin_show(undo, undo->cluster->brokers[i].node_id);
        }
        admin_wait(admin);
        for (int32_t i = 0; i < n_nodes; i++) {
            has_progress |= calls[i] != NULL && in_place_take_results(undo, calls[i]);
        }
        for (int32_t i = 0; i < undo->n_partitions; i++) {
            const struct in_place_partition *p = &undo->partitions[i];
            waits |= p->stage == IN_PLACE_PLANNED && in_place_returns(p);
        }
        if (has_progress) {
            polling_restart(&polling);
        }
        if (!waits || in_place_has_failed(undo, n_errors) || !in_place_retry(undo, &polling)) {
            return;
        }
        in_place_list(undo, STRAY_LISTS_SPANS, in_place_take_leaders);
    }
}

/* ---- the result -------------------------------------------------------------------------------*/

static void in_place_put_row(const struct in_place *undo, int32_t index, int64_t start, int64_t end,
                             const char *state)
{
    struct output *output = &undo->ctl->output;
    const struct in_place_partition *p = &undo->partitions[index];
    if (start < end || p->stage == IN_PLACE_UNKNOWN) {
        output_text(output, text_of(undo->topic->name));
        output_number(output, index);
        output_number(output, p->stage != IN_PLACE_UNKNOWN ? p->leader : -1);
        output_number(output, start);
        output_number(output, end);
        output_text(output, text_of(state));
        output_text(output, TEXT_NULL);
    }
}

static void in_place_put_partitions(const struct in_place *undo)
{
    struct ctl *ctl = undo->ctl;
    const char *name = undo->topic->name;
    bool is_plan = args_has(&ctl->args, FLAG_PLAN);
    for (int32_t i = 0; i < undo->n_partitions; i++) {
        const struct in_place_partition *p = &undo->partitions[i];
        if (p->stage == IN_PLACE_UNKNOWN) {
            in_place_put_row(undo, i, -1, -1, "missing");
            ctl_fail(ctl, CTL_FAILED,
                     "%s-%d has no leader, or its leader cannot read the bucket: see chronikctl "
                     "status, and repeat the command",
                     name, i);
            continue;
        }
        bool is_missing = !is_plan && in_place_returns(p) && p->stage != IN_PLACE_SHOWN;
        in_place_put_row(undo, i, 0, p->restorable, "gone");
        in_place_put_row(undo, i, p->restorable, p->start, "hidden");
        in_place_put_row(undo, i, p->start, p->end,
                         is_missing ? "missing"
                         : is_plan  ? "planned"
                                    : "restored");
        if (is_missing) {
            ctl_fail(ctl, CTL_FAILED, "%s-%d: offsets %" PRId64 " to %" PRId64 " %s", name, i,
                     p->start, p->end - 1,
                     p->stage == IN_PLACE_OUTDATED
                         ? "have not returned, because records were hidden or released during the "
                           "command: check the retention, and repeat the command"
                         : "may still be hidden: see chronikctl status, and repeat the command");
        }
    }
}

/* Reports that the present retention would expire all hidden records again. */
static void in_place_refuse(const struct in_place *undo)
{
    static const char *const LIMITS[] = { "retention.ms", "retention.bytes" };
    struct ctl *ctl = undo->ctl;
    struct topic topic = *undo->topic;
    const struct topics one = { .metadata = undo->cluster, .items = &topic, .n = 1 };
    struct buf limits = { 0 };
    ctl->admin.is_quiet = true; /* the user may lack DescribeConfigs */
    for (size_t i = 0; i < countof(LIMITS); i++) {
        const struct text *value = topics_setting(&ctl->admin, &one, LIMITS[i]);
        struct text shown = value != NULL && value->data != NULL ? *value : text_of("unknown");
        if (!text_is(shown, "-1")) {
            buf_printf(&limits, "%s=%.*s ", LIMITS[i], TEXT_ARG(shown));
        }
    }
    ctl->admin.is_quiet = false;
    ctl_fail(ctl, CTL_FAILED,
             "%s: nothing was restored, because the present retention would expire all hidden "
             "records again. The topic has %.*sand a cleanup.policy with delete. Correct the wrong "
             "setting first: chronikctl topic alter %s SETTING=VALUE --yes",
             topic.name, (int)limits.len, limits.len > 0 ? (const char *)limits.data : "",
             topic.name);
    buf_release(&limits);
}

/* Returns false if the topic certainly has no hidden records. */
static bool in_place_run(struct in_place *undo)
{
    struct ctl *ctl = undo->ctl;
    if (!in_place_plan(undo)) {
        return true;
    }
    int32_t n_returning = 0, n_staying = 0, n_gone = 0;
    for (int32_t i = 0; i < undo->n_partitions; i++) {
        n_returning += in_place_returns(&undo->partitions[i]);
    }
    if (n_returning > 0 && !args_has(&ctl->args, FLAG_PLAN)) {
        in_place_show(undo);
    }
    for (int32_t i = 0; i < undo->n_partitions; i++) {
        const struct in_place_partition *p = &undo->partitions[i];
        n_staying += max_i64(p->restorable, p->wanted_start) < p->start;
        n_gone += p->restorable > p->wanted_start;
    }
    in_place_put_partitions(undo);
    if (n_returning == 0 && n_staying > 0) {
        in_place_refuse(undo);
    } else if (n_staying > 0) {
        ctl_note(ctl,
                 "%s: records stay hidden in %d of %d partitions, because the present retention "
                 "would expire them. To restore them too, raise the retention and repeat the "
                 "command",
                 undo->topic->name, n_staying, undo->n_partitions);
    }
    if (n_gone > 0) {
        ctl_note(ctl,
                 "%s: the oldest records are gone in %d of %d partitions. They have expired, were "
                 "dropped, or have given up their space",
                 undo->topic->name, n_gone, undo->n_partitions);
    }
    return n_returning > 0 || n_staying > 0 || !in_place_is_planned(undo);
}

struct client_call *in_place_ask_level(struct ctl *ctl)
{
    const struct describe_strays_request request = {
        .after = text_of(""), .directory = INT32_MAX, .lists_topics = true, .is_confined = true
    };
    return admin_begin(&ctl->admin, &wire_describe_strays, 0, CLIENT_ANY, &request);
}

void in_place_note_undo(struct ctl *ctl, const char *first_step, struct remedy undo)
{
    if (undo.text.len > 0) {
        ctl_note(ctl, "To undo this while chronikctl kept list shows the records, %srun: %s",
                 first_step, admin_offer(&ctl->admin, undo).data);
    }
}

/* Returns false after reporting that --start has no offsets of these topics' partitions. */
static bool in_place_read_starts(struct ctl *ctl, const struct topics *topics,
                                 struct in_place *undos)
{
    const char *starts = args_value(&ctl->args, FLAG_START);
    struct seek_list list = { .rest = text_of(starts),
                              .topic = text_of(topics->n == 1 ? topics->items->name : "") };
    bool is_valid = true;
    while (is_valid && seek_next_offset(&list)) {
        const struct topic *topic = topics_find(topics, list.topic);
        is_valid = topic != NULL && list.partition < topic->metadata->n_partitions;
        if (is_valid) {
            undos[topic - topics->items].partitions[list.partition].wanted_start = list.offset;
        }
    }
    if (!is_valid || list.rest.data != NULL) {
        ctl_fail(ctl, CTL_USAGE,
                 "--start %s: expected offsets in the partitions of the named topics, such as "
                 "orders:0=12,1=7",
                 starts);
    }
    return ctl->shell.code == CTL_OK;
}

/* Returns false after reporting that the cluster or the user's ACLs do not allow the undo. */
static bool in_place_is_allowed(struct ctl *ctl, const struct topics *topics)
{
    const struct describe_strays_response *page =
        admin_finish(&ctl->admin, in_place_ask_level(ctl));
    if (page == NULL) {
        return false;
    }
    if (!page->hides_records) {
        ctl_fail(ctl, CTL_FAILED,
                 "--in-place needs format level 16: see chronikctl upgrade. Records that a lower "
                 "level has kept return in a new topic: %s",
                 ctl_offer(ctl, "`chronikctl kept restore {topics}`",
                           .topic = text_of(topics->items->name)));
        return false;
    }
    struct rights needed = { .n = 0 };
    for (size_t i = 0; i < topics->n; i++) {
        rights_add(&ctl->admin, &needed, ACL_TOPIC, topics->items[i].metadata->name, ACL_READ);
        rights_add(&ctl->admin, &needed, ACL_TOPIC, topics->items[i].metadata->name, ACL_DELETE);
    }
    return !admin_lacks(&ctl->admin, ACL_ALTER) || ctl_require(ctl, &needed, &wire_alter_stray);
}

void in_place_restore(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    struct topics topics;
    if (args_has(args, FLAG_AS) || args_has(args, FLAG_REPLACE) || args_has(args, FLAG_REPLICAS) ||
        args_has(args, FLAG_PARTITIONS) || args_has(args, FLAG_FORCE)) {
        ctl_fail(ctl, CTL_USAGE,
                 "--in-place creates no topic, and goes only with --start and --plan");
        return;
    }
    if ((!args_has(args, FLAG_PLAN) && !admin_may_change(&ctl->admin)) ||
        !topics_read(&ctl->admin, ctl_names(ctl), &topics) || ctl->shell.code != CTL_OK ||
        topics.n == 0 || !in_place_is_allowed(ctl, &topics)) {
        return;
    }
    struct in_place *undos = ctl_items(ctl, topics.n, in_place);
    size_t n_idle = 0;
    for (size_t i = 0; i < topics.n; i++) {
        int32_t n = topics.items[i].metadata->n_partitions;
        undos[i] = (struct in_place){ .ctl = ctl,
                                      .topic = &topics.items[i],
                                      .partitions = ctl_items(ctl, n, in_place_partition),
                                      .n_partitions = n };
    }
    if (!in_place_read_starts(ctl, &topics, undos)) {
        return;
    }
    for (size_t i = 0; i < topics.n; i++) {
        const struct topic *topic = &topics.items[i];
        undos[i].cluster = i > 0 ? undos[i - 1].cluster : topics.metadata;
        /* A pattern may also match topics that need no undo. */
        if (!in_place_run(&undos[i]) &&
            (++n_idle == topics.n || !names_have_pattern(ctl_names(ctl)))) {
            ctl_fail(ctl, CTL_FAILED,
                     "%s has no hidden records%s. If chronikctl kept list shows records that "
                     "format level 15 has kept, copy them to a new topic: %s",
                     topic->name, args_has(args, FLAG_START) ? " from these offsets on" : "",
                     ctl_offer(ctl, "`chronikctl kept restore {topics}`",
                               .topic = text_of(topic->name)));
        }
    }
    in_place_put_groups(undos, topics.n);
    for (size_t i = 0; i < topics.n; i++) {
        buf_release(&undos[i].readers);
    }
}
