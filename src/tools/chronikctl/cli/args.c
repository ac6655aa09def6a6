/* Accessors of a parsed command line. */
#include "args.h"

const char *args_value(const struct args *args, enum flag_key key)
{
    const char *value = NULL;
    for (size_t i = 0; i < args->n_flags; i++) {
        if (args->flags[i].key == key) {
            value = args->flags[i].value;
        }
    }
    return value;
}

const struct column *args_columns(const struct args *args)
{
    const struct command *command = args->command;
    return command->other_columns != NULL && args_has(args, command->other_flag)
               ? command->other_columns
               : command->columns;
}

bool args_has(const struct args *args, enum flag_key key)
{
    return args_value(args, key) != NULL;
}

int32_t args_number(const struct args *args, enum flag_key key, int32_t without)
{
    const char *value = args_value(args, key);
    int64_t n = without;
    if (value != NULL) {
        text_to_i64(text_of(value), &n);
    }
    return (int32_t)n;
}

static void args_put_names(const struct args *args, struct buf *out)
{
    for (size_t i = 0; i < args->n_names; i++) {
        buf_put_u8(out, ' ');
        text_put_shell(text_of(args->names[i]), out);
    }
    if (args->n_names < args->command->names_min) {
        buf_printf(out, " %s", command_name_word(args->command));
    }
}

void args_put_line(const struct args *args, struct buf *out)
{
    bool has_dash = false; /* a name would be taken for a flag: names go last, behind "--" */
    for (size_t i = 0; i < args->n_names; i++) {
        has_dash = has_dash || args->names[i][0] == '-';
    }
    buf_printf(out, "chronikctl ");
    command_put_name(args->command, out);
    if (!has_dash) {
        args_put_names(args, out);
    }
    for (size_t i = 0; i < args->n_flags; i++) {
        const struct flag *flag = &flags[args->flags[i].key];
        buf_printf(out, " --%s", flag->name);
        if (flag->argument != NULL) {
            buf_put_u8(out, ' ');
            text_put_shell(text_of(args->flags[i].value), out);
        }
    }
    if (has_dash) {
        buf_printf(out, " --");
        args_put_names(args, out);
    }
}
