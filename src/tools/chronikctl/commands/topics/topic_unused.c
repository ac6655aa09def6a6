/* chronikctl topic unused. Scripts delete what this command lists, so it lists a topic only if
 * every node has observed the topic for the whole time. */
#include "tools/admin/nodes.h"
#include "tools/admin/topics.h"
#include "tools/chronikctl/commands/cluster/clients_survey.h"
#include "tools/shell/units.h"

#include <chronik/meta/registry_record.h>

#define UNUSED_DEFAULT "7d"

void run_topic_unused(struct ctl *ctl)
{
    const char *idle =
        args_has(&ctl->args, FLAG_IDLE) ? args_value(&ctl->args, FLAG_IDLE) : UNUSED_DEFAULT;
    bool lists_all = args_has(&ctl->args, FLAG_ALL);
    int64_t idle_ms;
    struct topics topics;
    if (!units_parse_time(text_of(idle), &idle_ms) || idle_ms <= 0) {
        ctl_fail(ctl, CTL_USAGE, "--idle needs a time above 0, such as " UNUSED_DEFAULT);
        return;
    }
    const struct metadata_response *metadata = nodes_read_running(&ctl->admin);
    if (metadata == NULL || !topics_read(&ctl->admin, ctl_names(ctl), &topics)) {
        return;
    }
    struct survey survey = survey_begin(ctl, metadata, false);
    const struct topic_uses uses = survey_read_topics(&survey);
    if (!lists_all && survey.horizon_ms < idle_ms) {
        ctl->shell.is_unsupported = survey.unsupported >= 0;
        ctl_fail(ctl, CTL_FAILED,
                 "cannot tell which topics were unused for %s: uses are known for %s, because %s; "
                 "to see the known uses, run: %s",
                 idle, units_time(survey.horizon_ms, &ctl->admin.arena), survey.limit,
                 ctl_offer(ctl, "`chronikctl topic unused --all`", .value = TEXT_NULL));
        return;
    }
    topics_measure(&ctl->admin, &topics);
    for (const struct topic *topic = topics.items; topic < topics.items + topics.n; topic++) {
        struct describe_connections_response_topic use =
            survey_find_topic(&survey, &uses, topic->metadata->name);
        int64_t used_ms = survey_latest(use.write_age_ms, use.read_age_ms);
        /* The broker reads its own topics without fetching. */
        bool is_used = topic->metadata->is_internal || text_is(use.name, registry_topic.name) ||
                       (used_ms >= 0 && used_ms < idle_ms);
        bool is_unused = !is_used && use.known_ms >= idle_ms;
        if (is_unused || lists_all) {
            output_text(&ctl->output, use.name);
            output_text(&ctl->output, text_of(is_used ? "used" : is_unused ? "unused" : "unknown"));
            output_number(&ctl->output, use.write_age_ms);
            output_number(&ctl->output, use.read_age_ms);
            output_number(&ctl->output, use.known_ms);
            output_number(&ctl->output, topic_size(topic));
        }
    }
    survey_note_horizon(&survey);
}
