/* The tools' platform has no environment, and three records on its standard input. */
#include "tool_main.h"

#include "input.h"
#include "tools/chronikctl/ctl.h"
#include "tools/console/console.h"
#include "tools/kafka/tool.h"

#include <chronik/io/process.h>
#include <stdio.h>

enum { TOOL_WORDS_MAX = 32 };

static struct bytes tool_input;
static bool tool_prints;

static void tool_print(struct bytes bytes)
{
    if (tool_prints && bytes.len > 0) {
        fwrite(bytes.data, 1, bytes.len, stderr);
    }
}

static int64_t tool_read(void *to, size_t len)
{
    struct bytes taken = input_bytes(&tool_input, len);
    if (taken.len > 0) {
        memcpy(to, taken.data, taken.len);
    }
    return (int64_t)taken.len;
}

int tool_main(const char *line, bool is_screen, bool prints)
{
    static const char RECORDS[] = "{\"id\":1}\n{\"id\":2}\n{\"id\":3}\n";
    const struct front_ends front_ends = { .scripts = &kafka_scripts, .console = console_run };
    const struct platform platform = { .print = tool_print,
                                       .print_error = tool_print,
                                       .read = tool_read,
                                       .variable = process_variable,
                                       .is_screen = is_screen,
                                       .width = is_screen ? 80 : 0 };
    char *words[TOOL_WORDS_MAX] = { NULL };
    size_t n = 0;
    tool_input = bytes_of(RECORDS, strlen(RECORDS));
    tool_prints = prints;
    for (struct text rest = text_of(line); rest.len > 0;) {
        words[n++] = text_dup(text_cut(&rest, ' '));
    }
    const char *script = kafka_script(words[0]);
    return script != NULL ? kafka_run(&platform, script, n - 1, words + 1)
                          : ctl_run(&platform, &front_ends, n, words);
}
