/* Creates a mirror, and changes its settings. */
#include "mirror.h"

#include "tools/shell/mirror_login.h"
#include "tools/shell/profile.h"
#include "tools/shell/units.h"
#include "tools/chronikctl/commands/warnings.h"

enum {
    START_WAIT_MS = 20000,
    START_PROBLEM_MS = 2000, /* one bootstrap address may be down */
};

struct mirror_changes {
    struct text values[MIRROR_SETTINGS]; /* null: the default */
    bool is_given[MIRROR_SETTINGS];
};

static void changes_set(struct mirror_changes *changes, enum mirror_setting setting,
                        struct text value)
{
    changes->values[setting] = value;
    changes->is_given[setting] = true;
}

static bool changes_is_login(enum mirror_setting setting)
{
    return setting < MIRROR_TOPICS_INCLUDE;
}

/* Replaces the address and the whole login; the file may have further settings of the mirror. */
static void changes_take_source(struct mirror_changes *changes, struct mirror_source *source)
{
    struct shell *shell = &source->shell;
    struct text *values = changes->values;
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (changes_is_login(i)) {
            changes_set(changes, i, TEXT_NULL);
        } else if (!changes->is_given[i]) {
            values[i] = profile_setting(shell, mirror_setting_name(i));
            changes->is_given[i] = values[i].data != NULL;
        }
    }
    values[MIRROR_SOURCE_CLUSTER_ID] = source->cluster_id;
    mirror_login_of(shell, values);
    /* Nodes without Kerberos or OAuth refuse these names, even to unset them. */
    changes->is_given[MIRROR_KERBEROS_SERVICE] = shell->login.kerberos != NULL;
    for (enum mirror_setting i = MIRROR_OAUTH_URL; i <= MIRROR_OAUTH_TRUSTED; i++) {
        changes->is_given[i] = shell->login.oauth != NULL;
    }
}

static bool changes_take_flags(struct mirror_changes *changes, struct ctl *ctl)
{
    struct arena *arena = &ctl->shell.line;
    for (size_t i = 0; i < ctl->args.n_flags; i++) {
        enum flag_key key = ctl->args.flags[i].key;
        struct text value = text_of(ctl->args.flags[i].value);
        enum mirror_setting setting;
        int64_t rate = 0;
        if (key == FLAG_FROM) {
            changes_set(changes, MIRROR_BOOTSTRAP_SERVERS, value);
        } else if (key == FLAG_TOPICS) {
            struct text before = changes->values[MIRROR_TOPICS_INCLUDE];
            changes_set(changes, MIRROR_TOPICS_INCLUDE,
                        arena_printf(arena, "%.*s%s%s", TEXT_ARG(before), before.len > 0 ? "," : "",
                                     value.data));
        } else if (key == FLAG_ACLS) {
            changes_set(changes, MIRROR_ACLS_INCLUDE, text_of(".*"));
        } else if (key == FLAG_RATE) {
            if (!units_parse_bytes(value, &rate)) {
                ctl_fail(ctl, CTL_USAGE, "--rate takes bytes per second, as in 100M");
            }
            changes_set(changes, MIRROR_THROTTLED_RATE,
                        arena_printf(arena, "%lld", (long long)rate));
        } else if (key == FLAG_SETTING || key == FLAG_UNSET) {
            struct text name = text_cut(&value, '=');
            if (!mirror_setting_find(name, &setting)) {
                ctl_fail(ctl, CTL_USAGE,
                         "a mirror has no setting %.*s: see chronikctl help mirror alter",
                         TEXT_ARG(name));
            } else if (changes_is_login(setting)) {
                ctl_fail(ctl, CTL_USAGE, "%.*s comes from --from and --source-config",
                         TEXT_ARG(name));
            } else {
                warn_of_setting(ctl, name, value);
                changes_set(changes, setting,
                            key == FLAG_UNSET ? TEXT_NULL : setting_value(name, value, arena));
            }
        }
    }
    return ctl->shell.code == CTL_OK;
}

static bool changes_send(const struct mirror_changes *changes, struct ctl *ctl,
                         enum mirror_action action, bool validate_only)
{
    struct alter_mirrors_request request = {
        .mirror = text_of(ctl->args.names[0]),
        .action = (int8_t)action,
        .validate_only = validate_only,
        .settings = ctl_items(ctl, MIRROR_SETTINGS, alter_mirrors_request_setting),
    };
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (changes->values[i].len > MIRROR_VALUE_MAX) {
            ctl_fail(ctl, CTL_MISCONFIGURED, "%s has %zu bytes, and may have %d%s",
                     mirror_setting_name(i), changes->values[i].len, MIRROR_VALUE_MAX,
                     i == MIRROR_SSL_TRUSTED
                         ? ": keep only the source's authorities in the truststore"
                         : "");
        } else if (changes->is_given[i]) {
            request.settings[request.n_settings].name = text_of(mirror_setting_name(i));
            request.settings[request.n_settings++].value = changes->values[i];
        }
    }
    if (request.n_settings == 0) {
        ctl_fail(ctl, CTL_USAGE, "no change is given: see chronikctl help mirror alter");
    }
    if (ctl->shell.code != CTL_OK) {
        return false;
    }
    const struct alter_mirrors_response *response = admin_alter_mirror(&ctl->admin, &request);
    if (response != NULL && response->message.len > 0 && !validate_only) {
        ctl_note(ctl, "warning: %.*s", TEXT_ARG(response->message));
    }
    return response != NULL;
}

/* The nodes may have another view of the network than this machine. */
static void start_await_contact(struct ctl *ctl)
{
    struct mirror_view view;
    if (!mirror_open(ctl, mirror_operands(ctl), &view)) {
        return;
    }
    int64_t began_ms = view.asked_ms;
    while (view.mirror->discovered_ms < 0 &&
           view.asked_ms - began_ms <
               (view.mirror->problem.len > 0 ? START_PROBLEM_MS : START_WAIT_MS)) {
        if (!mirror_poll(&view, "the controller to create the topics")) {
            return;
        }
    }
    if (view.mirror->discovered_ms < 0 && view.mirror->problem.len > 0) {
        ctl_fail(ctl, CTL_FAILED,
                 "the mirror exists and keeps trying, but a node cannot use the source: %.*s",
                 TEXT_ARG(view.mirror->problem));
    } else {
        mirror_note_findings(&view);
        ctl_note(ctl, "the mirror runs; next: chronikctl mirror status %s", view.name);
    }
}

static bool start_confirm(struct ctl *ctl, const struct alter_mirrors_request *attach)
{
    ctl_flush(ctl);
    if (attach->n_topics == 0) {
        return !args_has(&ctl->args, FLAG_PLAN);
    }
    return ctl_confirm(ctl, "make the topics that fail back or switch over read-only here");
}

/* Topics fail back one by one, and a first start may have ended before it attached them. So a
 * mirror that exists takes more of them; its settings stay. */
static void start_again(struct ctl *ctl, struct mirror_changes *changes,
                        const struct describe_mirrors_response_mirror *mirror)
{
    struct alter_mirrors_request attach = { .mirror = mirror->name, .action = MIRROR_ATTACH };
    struct mirror_source *source =
        mirror_source_open(ctl, args_value(&ctl->args, FLAG_SOURCE_CONFIG), mirror);
    for (enum mirror_setting i = 0; i < MIRROR_SETTINGS; i++) {
        if (!changes->is_given[i]) {
            changes->values[i] = admin_mirror_setting(mirror, i);
        }
    }
    if (source != NULL && mirror_survey(source, changes->values, &attach)) {
        if (attach.n_topics == 0) {
            ctl_fail(ctl, CTL_FAILED,
                     "there is a mirror %.*s already: chronikctl mirror alter changes it",
                     TEXT_ARG(mirror->name));
        } else if (start_confirm(ctl, &attach) &&
                   admin_alter_mirror(&ctl->admin, &attach) != NULL) {
            ctl_note(ctl, "the mirror keeps its settings; next: chronikctl mirror status %.*s",
                     TEXT_ARG(mirror->name));
        }
    }
    mirror_source_close(source);
}

void run_mirror_start(struct ctl *ctl)
{
    struct mirror_changes changes = { .is_given = { false } };
    struct alter_mirrors_request attach = { .mirror = text_of(ctl->args.names[0]),
                                            .action = MIRROR_ATTACH };
    const struct describe_mirrors_response *all;
    if (!changes_take_flags(&changes, ctl) ||
        (all = admin_describe_mirrors(&ctl->admin, NULL)) == NULL) {
        return;
    }
    for (int32_t i = 0; i < all->n_mirrors; i++) {
        if (text_equal(all->mirrors[i].name, attach.mirror)) {
            start_again(ctl, &changes, &all->mirrors[i]);
            return;
        }
    }
    struct mirror_source *source =
        mirror_source_open(ctl, args_value(&ctl->args, FLAG_SOURCE_CONFIG), NULL);
    if (source == NULL) {
        return;
    }
    changes_take_source(&changes, source);
    if (changes_send(&changes, ctl, MIRROR_CREATE, true) &&
        mirror_survey(source, changes.values, &attach) && start_confirm(ctl, &attach) &&
        changes_send(&changes, ctl, MIRROR_CREATE, false) &&
        (attach.n_topics == 0 || admin_alter_mirror(&ctl->admin, &attach) != NULL)) {
        start_await_contact(ctl);
    }
    mirror_source_close(source);
}

void run_mirror_alter(struct ctl *ctl)
{
    const char *file = args_value(&ctl->args, FLAG_SOURCE_CONFIG);
    struct mirror_changes changes = { .is_given = { false } };
    struct mirror_source *source = NULL;
    struct mirror_view view;
    if (!changes_take_flags(&changes, ctl) || !mirror_open(ctl, mirror_operands(ctl), &view)) {
        return;
    }
    if (file != NULL) {
        source = mirror_source_open(ctl, file, view.mirror);
        if (source == NULL) {
            return;
        }
        changes_take_source(&changes, source);
    }
    if (changes_send(&changes, ctl, MIRROR_CONFIGURE, false)) {
        ctl_note(ctl, "the mirror %s is changed", view.name);
    }
    mirror_source_close(source);
}
