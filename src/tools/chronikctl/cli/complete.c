/* Completion. Each shell's script passes the words so far to `chronikctl complete`, which reads the
 * table, and gets names from the cluster if that responds within LIVE_MS. */
#include "tools/shell/profile.h"
#include "tools/chronikctl/ctl.h"
#include "tools/admin/requests.h"

#include <chronik/io/file.h>
#include <chronik/meta/acl.h>
#include <chronik/meta/config.h>

enum { LIVE_MS = 200 };

static const char BASH[] =
    "# bash completion of chronikctl\n"
    "_chronikctl() {\n"
    "    mapfile -t COMPREPLY < <(\"$1\" complete \"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null |\n"
    "        cut -f 1)\n"
    "}\n"
    "complete -o default -F _chronikctl chronikctl\n";

static const char ZSH[] =
    "#compdef chronikctl\n"
    "# zsh completion of chronikctl\n"
    "_chronikctl() {\n"
    "    local -a found\n"
    "    found=(\"${(@f)$(\"$words[1]\" complete \"${(@)words[2,CURRENT]}\" 2>/dev/null)}\")\n"
    "    found=(\"${(@)found//:/\\\\:}\")\n"
    "    found=(\"${(@)found/$'\\t'/:}\")\n"
    "    [[ -n \"$found\" ]] && _describe chronikctl found || _files\n"
    "}\n"
    "if [[ \"$funcstack[1]\" = _chronikctl ]]; then\n"
    "    _chronikctl \"$@\"\n"
    "else\n"
    "    compdef _chronikctl chronikctl\n"
    "fi\n";

static const char FISH[] =
    "# fish completion of chronikctl\n"
    "complete -c chronikctl -f -a '(chronikctl complete (commandline -opc)[2..] (commandline -ct) "
    "2>/dev/null)'\n";

static const struct {
    const char *name, *script;
} SHELLS[] = { { "bash", BASH }, { "fish", FISH }, { "zsh", ZSH } };

void run_completion(struct ctl *ctl)
{
    const char *name = ctl->args.names[0];
    for (size_t i = 0; i < countof(SHELLS); i++) {
        if (strcmp(SHELLS[i].name, name) == 0) {
            buf_printf(&ctl->shell.out, "%s", SHELLS[i].script);
            return;
        }
    }
    ctl_fail(ctl, CTL_USAGE, "there is no completion for %s: bash, fish, zsh", name);
}

/* ---- what may come next -----------------------------------------------------------------------*/

struct completion {
    struct ctl *ctl;
    const char *begun; /* the incomplete last word */
};

static void complete_offer(struct completion *c, const char *word, const char *text)
{
    if (strncmp(word, c->begun, strlen(c->begun)) == 0) {
        buf_printf(&c->ctl->shell.out, "%s%s%s\n", word, text[0] ? "\t" : "", text);
    }
}

/* The shell interprets the completed line, so names with special characters are not offered. */
static void complete_offer_name(struct completion *c, struct text name)
{
    if (text_is_plain_word(name)) {
        char *word = text_dup(name);
        complete_offer(c, word, "");
        free(word);
    }
}

static void complete_groups(struct completion *c, const struct metadata_response *response)
{
    struct client_call **calls = admin_list_groups(&c->ctl->admin, response);
    for (int32_t i = 0; i < response->n_brokers; i++) {
        const struct list_groups_response *groups = admin_response(&c->ctl->admin, calls[i]);
        for (int32_t k = 0; groups != NULL && k < groups->n_groups; k++) {
            complete_offer_name(c, groups->groups[k].group_id);
        }
    }
}

/* Names of topics, nodes or groups, from the cluster. */
static void complete_live(struct completion *c, enum name_kind kind)
{
    const struct cluster_choice cluster = ctl_cluster(c->ctl);
    c->ctl->shell.is_quiet = true;
    if (!shell_connect(&c->ctl->shell, &cluster, LIVE_MS)) {
        return;
    }
    const struct metadata_response *response = kind == NAME_TOPIC
                                                   ? admin_metadata(&c->ctl->admin, NULL, 0)
                                                   : topics_read_brokers(&c->ctl->admin);
    for (int32_t i = 0; response != NULL && i < response->n_topics; i++) {
        complete_offer_name(c, response->topics[i].name);
    }
    for (int32_t i = 0; response != NULL && kind == NAME_NODE && i < response->n_brokers; i++) {
        complete_offer_name(c,
                            arena_printf(&c->ctl->admin.arena, "%d", response->brokers[i].node_id));
    }
    if (response != NULL && kind == NAME_GROUP) {
        complete_groups(c, response);
    }
}

static void complete_settings(struct completion *c)
{
    for (enum config_scope scope = CONFIG_TOPIC; scope <= CONFIG_BROKER; scope++) {
        size_t n;
        const struct config_def *table = config_table(scope, &n);
        for (size_t i = 0; i < n; i++) {
            if (!table[i].hidden) {
                complete_offer(c, table[i].name, "");
            }
        }
    }
}

static void complete_each(struct completion *c, const char *words)
{
    for (struct text rest = text_of(words); rest.len > 0;) {
        complete_offer_name(c, text_cut(&rest, ' '));
    }
}

/* Offers the nouns, or the verbs of one. */
static void complete_commands(struct completion *c, const char *noun)
{
    const char *last = "";
    for (const struct command *command = commands; command < commands + n_commands; command++) {
        bool has_verb = command->verb[0] != '\0';
        if (noun != NULL && has_verb && strcmp(command->noun, noun) == 0) {
            complete_offer(c, command->verb, command->brief);
        } else if (noun == NULL && strcmp(command->noun, last) != 0) {
            complete_offer(c, command->noun, has_verb ? "" : command->brief);
            last = command->noun;
        }
    }
}

static void complete_profiles(struct completion *c)
{
    struct dir_entry *entries = NULL;
    const char *folder = profile_folder(&c->ctl->shell);
    size_t n = 0, suffix = strlen(PROFILE_SUFFIX);
    if (folder != NULL && dir_list(folder, &entries, &n) == 0) {
        for (size_t i = 0; i < n; i++) {
            size_t len = strlen(entries[i].name);
            if (len > suffix && strcmp(entries[i].name + len - suffix, PROFILE_SUFFIX) == 0) {
                complete_offer_name(c, text_part(entries[i].name, len - suffix));
            }
        }
        dir_list_free(entries, n);
    }
}

static void complete_names(struct completion *c, const struct command *command)
{
    switch ((enum name_kind)command->name_kind) {
    case NAME_TOPIC_PAIR:
        complete_live(c, NAME_TOPIC);
        break;
    case NAME_TOPIC:
    case NAME_NODE:
    case NAME_GROUP:
        complete_live(c, command->name_kind);
        break;
    case NAME_SETTING:
    case NAME_PAIR:
        complete_settings(c);
        break;
    case NAME_SHELL:
        complete_each(c, "bash fish zsh");
        break;
    case NAME_RULE:
        for (int i = ACL_ALL; i <= ACL_TWO_PHASE_COMMIT; i++) {
            complete_offer(c, acl_operation_word(i), "operation");
        }
        for (int i = ACL_TOPIC; i <= ACL_USER; i++) {
            complete_offer(c, acl_type_word(i), "type of resource");
        }
        break;
    case NAME_PROFILE:
        complete_profiles(c);
        break;
    case NAME_VIEW:
        complete_each(c, "nodes topics clients groups");
        break;
    case NAME_WORD:
        complete_commands(c, c->ctl->args.n_names > 0 ? c->ctl->args.names[0] : NULL);
        break;
    case NAME_CLIENT:
    case NAME_NONE:
    case NAME_FILE: /* left to the shell */
    case NAME_TEXT:
    case NAME_PREFIX:
    case NAME_URL:
    case NAME_MOUNT:
    case NAME_MIRROR:
    case NAME_MIRRORED:
    case NAME_MIRRORED_GROUP:
    case NAME_KEPT:
    case NAME_STRAY:
    case NAME_FOLDER:
    case NAME_PARTITION:
    case NAME_MOVE:
    case NAME_LIMIT:
    case NAME_QUOTA:
    case NAME_SUBJECT:
    case NAME_SUBJECT_VERSION:
    case NAME_SUBJECT_FILE:
    case NAME_TOPIC_FILE:
    case NAME_TOKEN:
    case NAME_TRANSACTION:
    case NAME_USER:
        break;
    }
}

static void complete_flags(struct completion *c, const struct command *command)
{
    for (unsigned i = 0; i < FLAG_COUNT; i++) {
        if (command != NULL ? command_takes(command, i) : flags[i].is_global) {
            char *word = mem_sprintf("--%s", flags[i].name);
            complete_offer(c, word, flags[i].text);
            free(word);
        }
    }
}

static void complete_value(struct completion *c, const struct args *args)
{
    enum flag_key key = (enum flag_key)(args->pending - flags);
    if (key == FLAG_TOPIC || key == FLAG_GROUP || key == FLAG_BROKER) {
        complete_live(c, key == FLAG_TOPIC   ? NAME_TOPIC
                         : key == FLAG_GROUP ? NAME_GROUP
                                             : NAME_NODE);
    } else if (key == FLAG_OFFSET || key == FLAG_UNTIL || key == FLAG_TO || key == FLAG_BEFORE) {
        complete_each(c, "earliest latest");
    } else if (key == FLAG_PROFILE) {
        complete_profiles(c);
    } else if (args->pending->is_for_lists && key != FLAG_LIMIT && args->command != NULL) {
        for (const struct column *at = args_columns(args); at != NULL && at->name != NULL; at++) {
            complete_offer(c, at->name, at->text);
        }
    }
}

void complete_words(struct ctl *ctl, size_t argc, char *const *argv)
{
    struct completion c = { .ctl = ctl, .begun = argc > 0 ? argv[argc - 1] : "" };
    struct buf why = { 0 };
    const struct args *args = &ctl->args;
    args_parse(&ctl->args, ctl->front_ends->scripts, argc > 0 ? argc - 1 : 0, argv,
               &ctl->shell.line, &why); /* the line is incomplete */
    buf_release(&why);
    if (args->pending != NULL) {
        complete_value(&c, args);
    } else if (c.begun[0] == '-') {
        complete_flags(&c, args->command);
    } else if (args->command != NULL && args->noun == NULL) {
        complete_names(&c, args->command);
    } else {
        complete_commands(&c, args->noun);
    }
    ctl->shell.platform->print(buf_bytes(&ctl->shell.out));
}
