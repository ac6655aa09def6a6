/* The process and its messages, as far as a simulated one has them. */
#include <chronik/io/process.h>

#include "io_internal.h"

uint64_t process_raise_file_limit(void)
{
    return MACHINE_FILES_MAX;
}

bool process_lacks_descriptors(void)
{
    return world->running != NULL && world->running->out_of_files;
}

const char *process_variable(const char *name)
{
    (void)name;
    return NULL;
}

void *token_map(const struct uuid *name)
{
    struct machine *machine = world->running;
    if (!uuid_equal(&machine->token_name, name)) {
        machine->token_name = *name;
        memset(machine->token, 0, sizeof machine->token);
    }
    return machine->token;
}

void token_unmap(void *token)
{
    (void)token;
}

void process_ignore_sigpipe(void)
{
}

void process_usage(struct process_usage *ret_usage)
{
    *ret_usage = (struct process_usage){ 0 };
}

unsigned process_processors(void)
{
    return 1;
}

uint64_t process_memory_total(void)
{
    return world->running->manners.memory_bytes;
}

void process_notify(const char *state)
{
    note("%s: %s", world->running->name, state);
}

static void sink(struct diag *diag, enum diag_level level, enum diag_module module,
                 const char *message)
{
    (void)diag;
    note("%s %s [%s] %s", world->running->name, diag_level_name(level), diag_module_name(module),
         message);
    /* The replica recovers from this, but no life has enough faults to justify it (rule 14). */
    if (level == DIAG_ERROR && strstr(message, "lacks committed records") != NULL) {
        world_fail("truncation: %s: %s", world->running->name, message);
    }
}

void process_log_init(struct process_log *log, bool json, enum diag_level level)
{
    diag_init(&log->diag, level, sink);
    log->json = json;
    log->journal = false;
}
