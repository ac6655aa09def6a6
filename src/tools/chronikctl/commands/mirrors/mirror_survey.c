/* The checks before a mirror starts, made with the mirror's own login. A broker that cannot be
 * reached or a missing right refuses the start; what is merely not copied is printed. */
#include "mirror.h"

#include <chronik/base/pattern.h>
#include <chronik/meta/config.h>
#include <chronik/meta/mirror_omissions.h>
#include <errno.h>

enum { SURVEY_BATCH = 500 }; /* topics in a request for settings */

struct mirror_survey {
    struct ctl *ctl;
    struct mirror_source *source;
    struct pattern *patterns[MIRROR_SETTINGS]; /* of the settings that are patterns */
    struct topics theirs, ours;
    const struct describe_mirrors_response *their_mirrors, *our_mirrors; /* may be NULL */
    struct alter_mirrors_request *attach;
    struct mirror_omissions omissions;
    bool has_tiered, has_switchover;
};

static bool survey_matches(const struct mirror_survey *s, enum mirror_setting setting,
                           struct text name)
{
    return s->patterns[setting] != NULL && pattern_matches(s->patterns[setting], name);
}

/* ---- groups -----------------------------------------------------------------------------------*/

/* Asks every broker, and so tries each advertised address. Returns the number of groups. */
static int64_t survey_groups(const struct mirror_survey *s)
{
    struct admin *admin = &s->source->admin;
    struct client_call **calls = admin_list_groups(admin, s->theirs.metadata);
    int64_t n = 0;
    for (int32_t i = 0; i < s->theirs.metadata->n_brokers; i++) {
        const struct list_groups_response *listed = admin_response(admin, calls[i]);
        if (listed == NULL || listed->n_groups == 0) {
            continue;
        }
        struct describe_groups_request request = { .groups =
                                                       admin_items(admin, listed->n_groups, text) };
        for (int32_t k = 0; k < listed->n_groups; k++) {
            struct text id = listed->groups[k].group_id;
            if (text_is(listed->groups[k].group_type, "share")) {
                ctl_note(s->ctl, "%.*s: a share group is not copied", TEXT_ARG(id));
            } else if (survey_matches(s, MIRROR_GROUPS_INCLUDE, id) &&
                       !survey_matches(s, MIRROR_GROUPS_EXCLUDE, id)) {
                request.groups[request.n_groups++] = id;
            } else {
                ctl_note(s->ctl, "%.*s: the group is left out by groups.include or groups.exclude",
                         TEXT_ARG(id));
            }
        }
        n += request.n_groups;
        const struct describe_groups_response *described = admin_try(
            admin, admin_begin(admin, &wire_describe_groups, 0, calls[i]->node, &request));
        for (int32_t k = 0; described != NULL && k < described->n_groups; k++) {
            if (described->groups[k].error == KAFKA_GROUP_AUTHORIZATION_FAILED) {
                ctl_fail(s->ctl, CTL_DENIED,
                         "the login lacks Describe on the group %.*s: grant it at the source, or "
                         "set groups.exclude",
                         TEXT_ARG(described->groups[k].group_id));
            }
        }
    }
    return n;
}

/* ---- topics -----------------------------------------------------------------------------------*/

static void survey_lacks(const struct mirror_survey *s, const char *right, struct text topic)
{
    ctl_fail(s->ctl, CTL_DENIED,
             "the login lacks %s on the topic %.*s: grant it at the source, or narrow --topics",
             right, TEXT_ARG(topic));
}

/* Kafka before 2.3 does not tell the rights; a missing one then shows in the mirror's status. */
static void survey_read_rights(const struct mirror_survey *s)
{
    struct admin *admin = &s->source->admin;
    const struct client_metadata wanted = { .of_all_topics = true,
                                            .with_rights = true,
                                            .min_version = CLIENT_METADATA_RIGHTS };
    const struct metadata_response *response =
        admin_try(admin, admin_begin_metadata(admin, wanted));
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        int32_t rights = response->topics[i].topic_authorized_operations;
        if (rights > 0 && (rights & 1 << ACL_READ) == 0 &&
            topics_find(&s->theirs, response->topics[i].name) != NULL) {
            survey_lacks(s, "Read", response->topics[i].name);
        }
    }
}

/* Returns the source's mirror that is copying the topic from this cluster, or NULL. */
static const struct describe_mirrors_response_mirror *
survey_follower(const struct mirror_survey *s, const struct describe_mirrors_response_topic *there)
{
    for (int32_t i = 0; there->state < MIRROR_STOPPING && i < s->their_mirrors->n_mirrors; i++) {
        const struct describe_mirrors_response_mirror *mirror = &s->their_mirrors->mirrors[i];
        if (text_equal(mirror->name, there->mirror) &&
            text_equal(admin_mirror_setting(mirror, MIRROR_SOURCE_CLUSTER_ID),
                       s->ours.metadata->cluster_id)) {
            return mirror;
        }
    }
    return NULL;
}

/* Returns what becomes of the topic. It fails back if the source's is a copy of ours, unless ours
 * has followed that one since: each attachment raises the first epoch. */
static const char *survey_plan(struct mirror_survey *s, const struct metadata_response_topic *topic)
{
    const struct topic *ours = topics_find(&s->ours, topic->name);
    const struct describe_mirrors_response_topic *there, *here;
    there = admin_mirrored_topic(s->their_mirrors, topic->name);
    here = admin_mirrored_topic(s->our_mirrors, topic->name);
    if (there != NULL && ours == NULL && survey_follower(s, there) != NULL) {
        return "skip: fail over there first";
    }
    if (ours == NULL) {
        return "copy";
    }
    if (here != NULL && here->state != MIRROR_STOPPED) {
        return "skip: a mirror has it";
    }
    if (there == NULL || !uuid_equal(&there->source_topic_id, &ours->metadata->topic_id) ||
        (here != NULL && here->first_epoch > there->first_epoch)) {
        return "skip: the name is taken here";
    }
    struct alter_mirrors_request_topic *to = &s->attach->topics[s->attach->n_topics++];
    to->name = topic->name;
    to->source_topic_id = there->id;
    to->source_epoch = there->first_epoch;
    for (int32_t i = 0; i < there->n_partitions; i++) {
        to->source_epoch = (int32_t)max_i64(to->source_epoch, there->partitions[i].leader_epoch);
    }
    s->has_switchover |= there->state < MIRROR_STOPPING;
    return there->state < MIRROR_STOPPING ? "switch over" : "fail back";
}

/* Returns true if the setting is not copied, and the operator should know. */
static bool survey_omits_setting(const struct mirror_survey *s,
                                 const struct describe_configs_response_config *config)
{
    if (!mirror_copies_setting(config->name) ||
        survey_matches(s, MIRROR_PROPERTIES_EXCLUDE, config->name)) {
        return config->config_source == CONFIG_FROM_TOPIC;
    }
    struct buf parsed = { 0 };
    bool is_valid = config->value.data != NULL &&
                    config_parse(config_find(CONFIG_TOPIC, config->name),
                                 mirror_translate_setting(config->name, config->value), &parsed);
    buf_release(&parsed);
    return !is_valid;
}

static bool survey_enables_tiering(const struct describe_configs_response_config *config)
{
    return text_is(config->value, "true") && (text_is(config->name, "remote.storage.enable") ||
                                              text_is(config->name, "confluent.tier.enable") ||
                                              text_is(config->name, "redpanda.remote.read"));
}

static void survey_note_space(const struct mirror_survey *s)
{
    struct admin *admin = &s->ctl->admin;
    for (int32_t i = 0; i < s->ours.metadata->n_brokers; i++) {
        int32_t node = s->ours.metadata->brokers[i].node_id;
        const struct describe_log_dirs_response *dirs =
            admin_try(admin, admin_begin_describe_log_dirs(admin, node, NULL, 0));
        for (int32_t k = 0; dirs != NULL && k < dirs->n_results; k++) {
            if (dirs->results[k].usable_bytes >= 0) {
                ctl_note(s->ctl, "node %d has %lld MiB free in %.*s", node,
                         (long long)(dirs->results[k].usable_bytes >> 20),
                         TEXT_ARG(dirs->results[k].log_dir));
            }
        }
    }
}

/* `settings` is NULL if the source lacks DescribeConfigs. */
static void survey_put_topic(struct mirror_survey *s, const struct topic *topic,
                             const struct describe_configs_response *settings)
{
    struct output *output = &s->ctl->output;
    struct buf omitted = { 0 };
    bool is_described = false, is_tiered = false;
    int64_t size = topic_size(topic);
    for (int32_t i = 0; settings != NULL && i < settings->n_results; i++) {
        const struct describe_configs_response_result *result = &settings->results[i];
        if (!text_is(result->resource_name, topic->name)) {
            continue;
        }
        if (result->error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            survey_lacks(s, "DescribeConfigs", result->resource_name);
        }
        is_described = result->error == KAFKA_NONE;
        for (int32_t k = 0; k < result->n_configs; k++) {
            is_tiered |= survey_enables_tiering(&result->configs[k]);
            if (survey_omits_setting(s, &result->configs[k])) {
                buf_printf(&omitted, "%s%.*s", omitted.len > 0 ? ", " : "",
                           TEXT_ARG(result->configs[k].name));
            }
        }
    }
    if (!is_described) {
        mirror_omit(&s->omissions, OMITTED_SETTINGS, topic->metadata->name);
    }
    if (is_tiered) {
        s->has_tiered = true;
        size = topic->remote_size >= 0 ? max_i64(size, topic->remote_size) : -1;
        ctl_note(
            s->ctl,
            "%s is tiered at the source, and the records in its bucket are copied to the disks "
            "here. To tier it here too: %s",
            topic->name,
            ctl_offer(s->ctl, "`chronikctl topic alter {topics} remote.storage.enable=true`",
                      .topic = text_of(topic->name)));
    }
    output_text(output, text_of(topic->name));
    output_number(output, topic->metadata->n_partitions);
    output_number(output, topic_records(topic));
    output_number(output, size);
    output_text(output, text_of(survey_plan(s, topic->metadata)));
    output_text(output, text_part((char *)omitted.data, omitted.len));
    buf_release(&omitted);
}

static void survey_topics(struct mirror_survey *s)
{
    struct admin *admin = &s->source->admin;
    size_t n = 0;
    for (size_t i = 0; i < s->theirs.n; i++) {
        const struct metadata_response_topic *topic = s->theirs.items[i].metadata;
        if (!mirror_omits_topic(&s->omissions, topic->name, topic->is_internal,
                                survey_matches(s, MIRROR_TOPICS_INCLUDE, topic->name),
                                survey_matches(s, MIRROR_TOPICS_EXCLUDE, topic->name))) {
            s->theirs.items[n++] = s->theirs.items[i];
        }
    }
    s->theirs.n = n;
    s->attach->topics = ctl_items(s->ctl, n, alter_mirrors_request_topic);
    s->our_mirrors = admin_describe_mirrors(&s->ctl->admin, NULL);
    s->source->is_quiet = true; /* only chronikd has mirrors */
    s->their_mirrors = admin_describe_mirrors(admin, NULL);
    s->source->is_quiet = false;
    survey_read_rights(s);
    topics_measure(admin, &s->theirs);
    topics_measure_remote(admin, &s->theirs);
    for (size_t at = 0; at < n; at += SURVEY_BATCH) {
        const struct topics batch = { .items = s->theirs.items + at,
                                      .n = min_u64(n - at, SURVEY_BATCH) };
        const struct client_call *call = admin_begin_describe_configs(
            admin, admin_topic_resources(admin, &batch), NULL, 0, false);
        const struct describe_configs_response *settings = admin_try(admin, call);
        if (call->error != -EPROTONOSUPPORT && admin_response(admin, call) == NULL) {
            return;
        }
        for (size_t i = 0; i < batch.n; i++) {
            survey_put_topic(s, &batch.items[i], settings);
        }
    }
    if (s->has_tiered) {
        survey_note_space(s);
    }
}

/* ---- failing back -----------------------------------------------------------------------------*/

/* Compares two values of a limit of retention, or of cleanup.policy. */
static bool survey_keeps_less(struct text theirs, struct text ours)
{
    int64_t their_limit, our_limit;
    if (!text_to_i64(theirs, &their_limit) || !text_to_i64(ours, &our_limit)) {
        return !text_equal(theirs, ours);
    }
    return their_limit >= 0 && (our_limit < 0 || their_limit < our_limit);
}

static void survey_compare_setting(const struct mirror_survey *s, const struct topics *theirs,
                                   const struct topics *ours, const char *name)
{
    const struct text *there = topics_setting(&s->source->admin, theirs, name);
    const struct text *here = topics_setting(&s->ctl->admin, ours, name);
    for (size_t i = 0; there != NULL && here != NULL && i < ours->n; i++) {
        if (survey_keeps_less(there[i], here[i])) {
            ctl_fail(s->ctl, CTL_CHECK_FAILED,
                     "%s: %s is %.*s at the source, and would delete records that %.*s keeps here: "
                     "change it there, or add --force",
                     ours->items[i].name, name, TEXT_ARG(there[i]), TEXT_ARG(here[i]));
        }
    }
}

/* A topic that fails back gets the source's log start and settings. Refuses if that would delete
 * records of its own. */
static void survey_failback(const struct mirror_survey *s)
{
    size_t n = (size_t)s->attach->n_topics;
    const struct topics theirs = { s->theirs.metadata, ctl_items(s->ctl, n, topic), n };
    const struct topics ours = { s->ours.metadata, ctl_items(s->ctl, n, topic), n };
    for (size_t i = 0; i < n; i++) {
        theirs.items[i] = *topics_find(&s->theirs, s->attach->topics[i].name);
        ours.items[i] = *topics_find(&s->ours, s->attach->topics[i].name);
    }
    survey_compare_setting(s, &theirs, &ours, "cleanup.policy");
    survey_compare_setting(s, &theirs, &ours, "retention.ms");
    survey_compare_setting(s, &theirs, &ours, "retention.bytes");
    topics_measure(&s->ctl->admin, &ours);
    for (size_t i = 0; i < n; i++) {
        const struct topic *there = &theirs.items[i], *here = &ours.items[i];
        for (int32_t k = 0;
             k < min_i64(there->metadata->n_partitions, here->metadata->n_partitions); k++) {
            int64_t start = here->stats[k].start;
            int64_t below = min_i64(there->stats[k].start, here->stats[k].end);
            if (start < 0 || below < 0) {
                ctl_fail(
                    s->ctl, CTL_FAILED,
                    "%s-%d lacks a leader in one of the clusters: try again, or narrow --topics",
                    here->name, k);
            } else if (start < below) {
                ctl_fail(s->ctl, CTL_CHECK_FAILED,
                         "%s-%d: the source has deleted offsets %lld to %lld, which are still "
                         "here; --force deletes them here too",
                         here->name, k, (long long)start, (long long)below - 1);
            }
        }
    }
}

/* A switchover makes the topics read-only here until the source promotes them. Refuses if the
 * source could not promote all selected topics now. */
static void survey_switchover(const struct mirror_survey *s)
{
    const struct describe_mirrors_response_mirror *follower = NULL;
    struct describe_mirrors_response selected = {
        .topics = ctl_items(s->ctl, s->their_mirrors->n_topics, describe_mirrors_response_topic),
    };
    for (int32_t i = 0; i < s->their_mirrors->n_topics; i++) {
        const struct describe_mirrors_response_topic *there = &s->their_mirrors->topics[i];
        const struct describe_mirrors_response_mirror *mirror = survey_follower(s, there);
        if (mirror == NULL || !survey_matches(s, MIRROR_TOPICS_INCLUDE, there->name) ||
            survey_matches(s, MIRROR_TOPICS_EXCLUDE, there->name)) {
            continue;
        }
        follower = mirror;
        selected.topics[selected.n_topics++] = *there;
        int8_t fault = admin_mirror_progress(there).fault;
        struct text obstacle = promote_doubt(mirror, there);
        if (fault != MIRROR_FAULT_NONE) {
            obstacle = arena_printf(&s->ctl->admin.arena, "it has failed there (%s)",
                                    mirror_fault_text(fault));
        } else if (mirror->is_paused) {
            obstacle = text_of("its mirror is paused");
        } else if (mirror->problem.len > 0 && admin_mirror_progress(there).lag < 0) {
            obstacle = text_of("its mirror cannot use this cluster");
        }
        if (obstacle.len > 0) {
            ctl_fail(
                s->ctl, CTL_CHECK_FAILED,
                "%.*s: the other cluster could not promote the topic, because %.*s. Nothing was "
                "changed. "
                "Run chronikctl mirror status %.*s there, or leave the topic out with --topics",
                TEXT_ARG(there->name), TEXT_ARG(obstacle), TEXT_ARG(mirror->name));
        }
    }
    if (follower != NULL && s->ctl->shell.code == CTL_OK) {
        mirror_warn_of_split_groups(s->ctl, follower, &selected, "in the other cluster");
        ctl_note(s->ctl, "producers that still write here after a switchover get the permanent "
                         "error POLICY_VIOLATION");
    }
}

/* ---- access rules -----------------------------------------------------------------------------*/

static int survey_compare_names(const void *a, const void *b)
{
    return text_compare(*(const struct text *)a, *(const struct text *)b);
}

/* Prints the users among the principals that have no password here. */
static void survey_users(const struct mirror_survey *s, struct text *principals, size_t n)
{
    struct admin *admin = &s->ctl->admin;
    const struct describe_user_scram_credentials_response *users =
        admin_try(admin, admin_begin_describe_users(admin, NULL, 0));
    struct buf missing = { 0 };
    qsort(principals, n, sizeof *principals, survey_compare_names);
    for (size_t i = 0; users != NULL && i < n; i++) {
        struct text user = principals[i];
        bool is_missing = text_is(text_cut(&user, ':'), "User") && !text_is(user, "*") &&
                          (i == 0 || !text_equal(principals[i], principals[i - 1]));
        for (int32_t k = 0; is_missing && k < users->n_results; k++) {
            is_missing = !text_equal(users->results[k].user, user);
        }
        if (is_missing) {
            buf_printf(&missing, "%s%.*s", missing.len > 0 ? ", " : "", TEXT_ARG(user));
        }
    }
    if (missing.len > 0) {
        ctl_note(s->ctl,
                 "users of the rules without a password here (chronikctl user create): %.*s",
                 (int)missing.len, (char *)missing.data);
    }
    buf_release(&missing);
}

static struct acl_rule survey_rule(const struct describe_acls_response_resource *of, int32_t i)
{
    return (struct acl_rule){ .type = of->resource_type,
                              .pattern = of->pattern_type,
                              .name = of->resource_name,
                              .operation = of->acls[i].operation,
                              .permission = of->acls[i].permission_type,
                              .principal = of->acls[i].principal,
                              .host = of->acls[i].host };
}

static bool survey_omits_rule(struct mirror_survey *s, const struct acl *source,
                              const struct acl_rule *rule)
{
    bool is_own = mirror_rule_names_topic(rule) && topics_find(&s->ours, rule->name) != NULL;
    for (int32_t i = 0; is_own && i < s->attach->n_topics; i++) {
        is_own = !text_equal(s->attach->topics[i].name, rule->name);
    }
    if (is_own) {
        mirror_omit_rule(&s->omissions, OMITTED_ACL_OWN_TOPIC, rule);
    }
    return is_own || mirror_omits_rule(&s->omissions, source, rule,
                                       survey_matches(s, MIRROR_ACLS_INCLUDE, rule->name));
}

/* Returns the number of rules that are copied. */
static size_t survey_rules(struct mirror_survey *s)
{
    const struct acl_rule any = { .type = ACL_ANY_TYPE,
                                  .pattern = ACL_ANY_PATTERN,
                                  .principal = mirror_principal_filter(s->source->cluster_id),
                                  .operation = ACL_ANY_OPERATION,
                                  .permission = ACL_ANY_PERMISSION };
    const struct describe_acls_response *response = admin_describe_acls(&s->source->admin, &any);
    struct text *principals = NULL;
    struct acl *source = acl_new();
    size_t n = 0, cap = 0;
    if (response != NULL && response->error == KAFKA_SECURITY_DISABLED) {
        ctl_fail(s->ctl, CTL_FAILED, "the source has no authorizer: leave out --acls");
    } else if (response != NULL && response->error != KAFKA_NONE) {
        ctl_fail(s->ctl, CTL_DENIED,
                 "the login lacks Describe on the cluster: grant it at the source, or leave out "
                 "--acls");
    }
    for (int32_t i = 0; response != NULL && i < response->n_resources; i++) {
        const struct describe_acls_response_resource *of = &response->resources[i];
        for (int32_t k = 0; k < of->n_acls; k++) {
            struct acl_rule rule = survey_rule(of, k);
            if (mirror_may_bring(&rule) && !acl_has(source, &rule)) {
                acl_add(source, &rule);
            }
        }
        for (int32_t k = 0; k < of->n_acls; k++) {
            struct acl_rule rule = survey_rule(of, k);
            if (!survey_omits_rule(s, source, &rule)) {
                principals = mem_grow(principals, &cap, n + 1, sizeof *principals);
                principals[n++] = rule.principal;
            }
        }
    }
    acl_free(source);
    if (n > 0) {
        survey_users(s, principals, n);
    }
    free(principals);
    return n;
}

bool mirror_survey(struct mirror_source *source, const struct text settings[MIRROR_SETTINGS],
                   struct alter_mirrors_request *attach)
{
    struct ctl *ctl = source->ctl;
    struct mirror_survey s = {
        .ctl = ctl, .source = source, .attach = attach, .omissions.is_unbounded = true
    };
    if (!topics_read_all(&source->admin, &s.theirs) || !topics_read_all(&ctl->admin, &s.ours)) {
        return false;
    }
    for (enum mirror_setting i = MIRROR_TOPICS_INCLUDE; i <= MIRROR_PROPERTIES_EXCLUDE; i++) {
        struct text list =
            settings[i].data != NULL ? settings[i] : text_of(mirror_setting_default(i));
        s.patterns[i] = list.len > 0 ? mirror_pattern_new(list) : NULL;
    }
    int64_t n_groups = survey_groups(&s);
    if (ctl->shell.code != CTL_UNREACHABLE) {
        survey_topics(&s);
        ctl_flush(ctl);
        if (attach->n_topics > 0 && !args_has(&ctl->args, FLAG_FORCE)) {
            survey_failback(&s);
        }
        if (s.has_switchover && !args_has(&ctl->args, FLAG_FORCE)) {
            survey_switchover(&s);
        }
        size_t n_rules = s.patterns[MIRROR_ACLS_INCLUDE] != NULL ? survey_rules(&s) : 0;
        struct text *messages;
        int32_t n_messages = mirror_omissions_describe(&s.omissions, &ctl->admin.arena, &messages);
        for (int32_t i = 0; i < n_messages; i++) {
            ctl_note(ctl, "%.*s", TEXT_ARG(messages[i]));
        }
        ctl_note(
            ctl,
            "topics: %zu, groups: %lld, access rules: %zu. Those on which the login lacks "
            "Describe are hidden.\nNever copied: passwords, tokens, quotas, transactional ids, "
            "share groups, role bindings and IAM policies. ACLs are copied only with --acls.",
            s.theirs.n, (long long)n_groups, n_rules);
    }
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        pattern_free(s.patterns[i]);
    }
    mirror_omissions_release(&s.omissions);
    return ctl->shell.code == CTL_OK;
}
