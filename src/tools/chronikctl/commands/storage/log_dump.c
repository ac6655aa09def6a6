/* chronikctl log dump and check: what a data directory holds, whether its broker runs or not. */
#include "tools/admin/topics.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/storage/dump_print.h>

static bool log_write(void *arg, struct bytes out)
{
    const struct platform *platform = arg;
    if (out.len > 0) {
        platform->print(out); /* exits if the pipe is closed */
    }
    return true;
}

static void log_look(struct ctl *ctl, bool only_faults)
{
    const struct args *args = &ctl->args;
    const char *name = args_value(args, FLAG_PARTITION);
    struct dump_print dump = { .dir = args->names[0],
                               .records = args_has(args, FLAG_RECORDS),
                               .json = args_has(args, FLAG_JSON),
                               .only_faults = only_faults,
                               .print = log_write,
                               .arg = (void *)ctl->shell.platform };
    struct dump_outcome outcome;
    struct text topic, rest;
    char *message = NULL;
    if (name != NULL) {
        if (!partition_read(name, &topic, &dump.partition, &rest) || rest.data != NULL) {
            ctl_fail(ctl, CTL_USAGE, "--partition %s: it has to be TOPIC-N", name);
            return;
        }
        dump.topic = arena_printf(&ctl->admin.arena, "%.*s", TEXT_ARG(topic)).data;
    }
    int error = dump_print(&dump, &outcome, &message);
    ctl->shell.has_printed = true;
    if (error != 0) {
        ctl_fail(ctl, CTL_FAILED, "%s", message);
    } else if (outcome.is_missing) {
        ctl_fail(ctl, CTL_FAILED, "there is no partition %s in %s", name, dump.dir);
    } else if (outcome.is_damaged) {
        ctl->shell.code = CTL_CHECK_FAILED;
    } else if (only_faults) {
        ctl_note(ctl, "No damage was found.");
    }
    free(message);
}

void run_log_dump(struct ctl *ctl)
{
    log_look(ctl, false);
}

void run_log_check(struct ctl *ctl)
{
    log_look(ctl, true);
}
