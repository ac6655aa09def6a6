/* kafka-cluster-mirrors.sh, with the options that KIP-1279 proposes. Apache Kafka 4.4 does not have
 * it. A new mirror copies only the topics that its file or --start names, and --stop is a
 * failover. */
#include "tool.h"
#include "tools/admin/mirrors.h"
#include "tools/admin/requests.h"
#include "tools/shell/mirror_login.h"
#include "tools/shell/profile.h"
#include "topic_filter.h"

#include <chronik/base/json.h>

static const struct kafka_option CLUSTER_MIRRORS_OPTIONS[] = {
    { "create", NULL, KAFKA_SWITCH, '\0', "Create a mirror from --mirror-config." },
    { "start", NULL, KAFKA_SWITCH, '\0', "Copy these topics too, now and when they appear." },
    { "stop", NULL, KAFKA_SWITCH, '\0', "Make topics writable, without what is not copied yet." },
    { "pause", NULL, KAFKA_SWITCH, '\0', "Pause the copying of topics." },
    { "resume", NULL, KAFKA_SWITCH, '\0', "Resume paused topics." },
    { "recover", NULL, KAFKA_SWITCH, '\0', "Try failed partitions again. No record is removed." },
    { "delete", NULL, KAFKA_SWITCH, '\0', "Delete a mirror whose topics have stopped." },
    { "list", NULL, KAFKA_SWITCH, '\0', "List the mirrors." },
    { "describe", NULL, KAFKA_SWITCH, '\0', "Show the lag and the state of each partition." },
    { "mirror", "NAME", KAFKA_TEXT, '\0', "The mirror." },
    { "mirror-config", "FILE", KAFKA_TEXT, '\0', "The source's brokers, a login, and settings." },
    { "topics", "REGEX,...", KAFKA_TEXT, '\0', "The topics." },
    { "exclude", "REGEX,...", KAFKA_TEXT, '\0', "With --start: topics to leave out." },
    { "json", NULL, KAFKA_SWITCH, '\0', "With --describe: print JSON." },
    { NULL, NULL, 0, '\0', NULL },
};

/* ---- changing ---------------------------------------------------------------------------------*/

/* Sends the request for the mirror of the command line; `done` begins the line of success. */
static void mirrors_send(struct kafka *k, struct alter_mirrors_request request, const char *done)
{
    request.mirror = text_of(kafka_value(k, "mirror"));
    const struct alter_mirrors_response *response = admin_alter_mirror(&k->admin, &request);
    if (response == NULL) {
        return;
    }
    if (response->message.len > 0) {
        kafka_error_line(k, "Warning: %.*s", TEXT_ARG(response->message));
    }
    buf_printf(&k->shell.out, "%s mirror %s\n", done, request.mirror.data);
}

/* Null values are left as they are. */
static void mirrors_configure(struct kafka *k, enum mirror_action action,
                              const struct text values[MIRROR_SETTINGS], const char *done)
{
    struct alter_mirrors_request_setting settings[MIRROR_SETTINGS];
    struct alter_mirrors_request request = { .action = (int8_t)action, .settings = settings };
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (values[i].len > MIRROR_VALUE_MAX) {
            kafka_failed(k, "%s has %zu bytes, and may have %d.", mirror_setting_name(i),
                         values[i].len, MIRROR_VALUE_MAX);
            return;
        }
        if (values[i].data != NULL) {
            settings[request.n_settings].name = text_of(mirror_setting_name(i));
            settings[request.n_settings++].value = values[i];
        }
    }
    mirrors_send(k, request, done);
}

/* Logs in at the source, for its cluster id. Failures are reported to that shell. */
static void mirrors_read_source(struct shell *source, const char *file, int64_t timeout_ms,
                                struct text values[MIRROR_SETTINGS])
{
    struct profile_summary summary = { .bootstrap = TEXT_NULL };
    if (profile_summarize(source, file, &summary) && summary.bootstrap.len == 0) {
        shell_fail(source, CTL_MISCONFIGURED, "%s lacks the source's bootstrap.servers.", file);
        return;
    }
    const struct cluster_choice choice = { .file = file,
                                           .content = summary.content,
                                           .is_foreign = true };
    const struct metadata_response *cluster =
        shell_connect(source, &choice, timeout_ms) ? admin_cluster_id(source->admin) : NULL;
    if (cluster == NULL) {
        return;
    }
    struct text id = profile_setting(source, mirror_setting_name(MIRROR_SOURCE_CLUSTER_ID));
    if (id.len > 0 && !text_equal(id, cluster->cluster_id)) {
        shell_fail(source, CTL_MISCONFIGURED, "The source has another id than source.cluster.id.");
    }
    values[MIRROR_SOURCE_CLUSTER_ID] = cluster->cluster_id;
    mirror_login_of(source, values);
    for (enum mirror_setting i = MIRROR_TOPICS_INCLUDE; i < MIRROR_SETTINGS; i++) {
        values[i] = profile_setting(source, mirror_setting_name(i));
    }
    if (values[MIRROR_TOPICS_INCLUDE].data == NULL) {
        values[MIRROR_TOPICS_INCLUDE] = text_of("");
    }
}

static void mirrors_create(struct kafka *k)
{
    struct text values[MIRROR_SETTINGS] = { 0 };
    struct shell source = { 0 };
    struct admin admin = { 0 };
    shell_init(&source, k->shell.platform, &admin);
    mirrors_read_source(&source, kafka_value(k, "mirror-config"), k->shell.timeout_ms, values);
    if (source.code == CTL_OK) {
        mirrors_configure(k, MIRROR_CREATE, values, "Created");
    } else {
        kafka_failed(k, "The source of --mirror-config cannot be used.");
    }
    shell_release(&source);
}

/* Returns the setting's patterns followed by the option's; null without the option. */
static struct text mirrors_extend(struct kafka *k,
                                  const struct describe_mirrors_response_mirror *mirror,
                                  enum mirror_setting setting, const char *option)
{
    struct text before = admin_mirror_setting(mirror, setting);
    if (!kafka_has(k, option)) {
        return TEXT_NULL;
    }
    return arena_printf(&k->shell.line, "%.*s%s%s", TEXT_ARG(before), before.len > 0 ? "," : "",
                        kafka_value(k, option));
}

/* Reads the mirror, or all, with the topics that --topics selects. NULL: a failure was reported. */
static const struct describe_mirrors_response *mirrors_select(struct kafka *k)
{
    struct topic_filter filter = { .pattern = NULL };
    struct describe_mirrors_response *all = NULL;
    if (topic_filter_begin(&filter, k, kafka_value(k, "topics"))) {
        all = admin_describe_mirrors(&k->admin, kafka_value(k, "mirror"));
    }
    if (all != NULL) {
        int32_t n = 0;
        for (int32_t i = 0; i < all->n_topics; i++) {
            const struct describe_mirrors_response_topic *topic = &all->topics[i];
            if (topic->mirror.len > 0 && topic_filter_allows(&filter, topic->name, false)) {
                all->topics[n++] = *topic;
            }
        }
        all->n_topics = n;
    }
    topic_filter_end(&filter);
    return all;
}

static void mirrors_add_topics(struct kafka *k)
{
    const struct describe_mirrors_response *all = mirrors_select(k);
    struct text values[MIRROR_SETTINGS] = { 0 };
    if (all == NULL) {
        return;
    }
    for (int32_t i = 0; i < all->n_topics; i++) {
        if (all->topics[i].state >= MIRROR_STOPPING) {
            kafka_error_line(k, "Warning: %.*s has stopped, and is not copied again.",
                             TEXT_ARG(all->topics[i].name));
        }
    }
    values[MIRROR_TOPICS_INCLUDE] =
        mirrors_extend(k, all->mirrors, MIRROR_TOPICS_INCLUDE, "topics");
    values[MIRROR_TOPICS_EXCLUDE] =
        mirrors_extend(k, all->mirrors, MIRROR_TOPICS_EXCLUDE, "exclude");
    mirrors_configure(k, MIRROR_CONFIGURE, values, "Added the patterns to");
}

/* --stop, --pause, --resume and --recover. Only --stop touches a topic that is being promoted. */
static void mirrors_move_topics(struct kafka *k)
{
    const struct describe_mirrors_response *all = mirrors_select(k);
    struct alter_mirrors_request request = { .action = MIRROR_RESUME };
    const char *done = "Resumed";
    if (all == NULL) {
        return;
    }
    if (kafka_has(k, "stop")) {
        request.action = MIRROR_FAILOVER;
        done = "Stopped";
    } else if (kafka_has(k, "pause")) {
        request.action = MIRROR_PAUSE;
        done = "Paused";
    }
    request.topics =
        arena_zalloc_array(&k->shell.line, (size_t)all->n_topics, sizeof *request.topics);
    for (int32_t i = 0; i < all->n_topics; i++) {
        int8_t state = all->topics[i].state;
        if (request.action == MIRROR_FAILOVER || state == MIRROR_ACTIVE ||
            (state == MIRROR_PAUSED && !kafka_has(k, "recover"))) {
            request.topics[request.n_topics++].name = all->topics[i].name;
        }
    }
    if (request.n_topics == 0) { /* such a request would mean all */
        kafka_failed(k, "No topic that the mirror copies matches --topics: see --describe.");
        return;
    }
    done = arena_printf(&k->shell.line, "%s %d topic(s) of", done, request.n_topics).data;
    mirrors_send(k, request, done);
}

static void mirrors_delete(struct kafka *k)
{
    mirrors_send(k, (struct alter_mirrors_request){ .action = MIRROR_DELETE }, "Deleted");
}

/* ---- showing ----------------------------------------------------------------------------------*/

static void mirrors_list(struct kafka *k)
{
    const struct describe_mirrors_response *all = mirrors_select(k);
    if (all == NULL) {
        return;
    }
    buf_printf(&k->shell.out, "%-20s TOPICS SOURCE-CLUSTER-ID      SOURCE-BOOTSTRAP\n", "MIRROR");
    for (int32_t i = 0; i < all->n_mirrors; i++) {
        const struct describe_mirrors_response_mirror *mirror = &all->mirrors[i];
        int n_topics = 0;
        for (int32_t t = 0; t < all->n_topics; t++) {
            n_topics += text_equal(all->topics[t].mirror, mirror->name);
        }
        buf_printf(&k->shell.out, "%-20.*s %-6d %-22.*s %.*s\n", TEXT_ARG(mirror->name), n_topics,
                   TEXT_ARG(admin_mirror_setting(mirror, MIRROR_SOURCE_CLUSTER_ID)),
                   TEXT_ARG(admin_mirror_setting(mirror, MIRROR_BOOTSTRAP_SERVERS)));
    }
}

static const char *mirrors_state_name(const struct describe_mirrors_response_topic *topic,
                                      const struct describe_mirrors_response_partition *p)
{
    if (topic->state >= MIRROR_STOPPING) {
        return p->stage == MIRROR_STAGE_STOPPED ? "STOPPED" : "STOPPING";
    }
    if (topic->fault != MIRROR_FAULT_NONE || p->fault != MIRROR_FAULT_NONE) {
        return "FAILED";
    }
    if (topic->state == MIRROR_PAUSED) {
        return "PAUSED";
    }
    return p->stage == MIRROR_STAGE_WAITING ? "WAITING" : "MIRRORING";
}

/* `w` NULL: as rows of a table. Figures that are unknown are -1. */
static void mirrors_put_topic(struct kafka *k, const struct describe_mirrors_response_topic *topic,
                              struct json_writer *w)
{
    bool has_lag = admin_mirror_progress(topic).lag >= 0;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct describe_mirrors_response_partition *p = &topic->partitions[i];
        const char *state = mirrors_state_name(topic, p);
        int64_t copied = p->mirrored_end >= 0 ? p->mirrored_end : p->high_watermark;
        int64_t lag = has_lag && p->source_end >= 0 ? max_i64(p->source_end - copied, 0) : -1;
        if (w == NULL) {
            buf_printf(&k->shell.out, "%-20.*s %-30.*s %-9d %-13lld %-18lld %-9lld %s\n",
                       TEXT_ARG(topic->mirror), TEXT_ARG(topic->name), i, (long long)p->source_end,
                       (long long)copied, (long long)lag, state);
            continue;
        }
        json_begin_object(w, NULL);
        json_put_text(w, "mirror", topic->mirror);
        json_put_text(w, "topic", topic->name);
        json_put_int(w, "partition", i);
        json_put_int(w, "sourceOffset", p->source_end);
        json_put_int(w, "destinationOffset", copied);
        json_put_int(w, "lag", lag);
        json_put_text(w, "state", text_of(state));
        json_end_object(w);
    }
}

static void mirrors_put_partitions(struct kafka *k)
{
    const struct describe_mirrors_response *all = mirrors_select(k);
    struct json_writer w = { .out = &k->shell.out };
    bool is_json = kafka_has(k, "json");
    if (all == NULL) {
        return;
    }
    if (is_json) {
        json_begin_array(&w, NULL);
    } else {
        buf_printf(w.out,
                   "%-20s %-30s PARTITION SOURCE-OFFSET DESTINATION-OFFSET LAG       STATE\n",
                   "MIRROR", "TOPIC");
    }
    for (int32_t i = 0; i < all->n_topics; i++) {
        mirrors_put_topic(k, &all->topics[i], is_json ? &w : NULL);
    }
    if (is_json) {
        json_end_array(&w);
        buf_put_u8(w.out, '\n');
    }
}

static void cluster_mirrors_run(struct kafka *k)
{
    static const struct {
        const char *option, *needs[2];
        void (*run)(struct kafka *k);
    } ACTIONS[] = {
        { "create", { "mirror", "mirror-config" }, mirrors_create },
        { "start", { "mirror", "topics" }, mirrors_add_topics },
        { "stop", { "mirror", "topics" }, mirrors_move_topics },
        { "pause", { "mirror", "topics" }, mirrors_move_topics },
        { "resume", { "mirror", "topics" }, mirrors_move_topics },
        { "recover", { "mirror", "topics" }, mirrors_move_topics },
        { "delete", { "mirror" }, mirrors_delete },
        { "list", { NULL }, mirrors_list },
        { "describe", { NULL }, mirrors_put_partitions },
    };
    int action = KAFKA_ACTION(k, ACTIONS);
    if (action < 0) {
        kafka_usage_error(k, "Command must include exactly one action: --create, --start, --stop, "
                             "--pause, --resume, --recover, --delete, --list or --describe.");
        return;
    }
    for (size_t i = 0; i < countof(ACTIONS[0].needs); i++) {
        if (ACTIONS[action].needs[i] != NULL && !kafka_needs(k, ACTIONS[action].needs[i])) {
            return;
        }
    }
    if (kafka_excludes(k, "exclude", "create stop pause resume recover delete list describe") &&
        kafka_excludes(k, "topics", "create delete") && kafka_needs(k, "bootstrap-server") &&
        kafka_connect(k)) {
        ACTIONS[action].run(k);
    }
}

const struct kafka_tool kafka_cluster_mirrors = {
    .name = "cluster-mirrors",
    .text = "Creates mirrors of other clusters, and starts and stops their topics, with the "
            "options proposed in KIP-1279.",
    .options = CLUSTER_MIRRORS_OPTIONS,
    .run = cluster_mirrors_run,
};
