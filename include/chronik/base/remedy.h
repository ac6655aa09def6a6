/* Remedies: a sentence for people and its commands for scripts, both made from one pattern.
 *
 * A pattern has each complete command between backticks, and may have these variables:
 *
 *   {nodes}                  "node 2" or "nodes 2, 3"
 *   {topics}                 the topics, as words of a command
 *   {path}, {value}, {end}   those of the first subject
 *   {node}                   the id of its node
 *
 * In a command, names are quoted for a shell, and operands that look like flags move behind "--".
 * A missing topic or value becomes TOPIC or NAME, and the command is then only in the sentence. */
#ifndef CHRONIK_BASE_REMEDY_H
#define CHRONIK_BASE_REMEDY_H

#include <chronik/base/arena.h>

/* What a remedy is about. The fields are those of a fact in DescribeHealth. */
struct problem_subject {
    int32_t node; /* -1: none */
    struct text topic, path, value;
    int64_t end;
};

struct remedy {
    struct text text;
    struct text commands; /* separated by newlines, which no command contains; may be null */
    int problem;          /* the enum problem whose unchanged advice this is; otherwise 0 */
    bool has_last_resort; /* of that problem */
};

/* For a finding that the remedy of another finding solves. */
#define REMEDY_EMPTY ((struct remedy){ .text = text_of("") })

/* Expands a pattern for `n` subjects. The text is terminated. */
struct remedy remedy_format(const char *pattern, const struct problem_subject *subjects, size_t n,
                            struct arena *arena);

/* Like remedy_format(), for one subject: REMEDY("`chronikctl drain {node}`", arena, .node = 2) */
#define REMEDY(pattern, arena, ...)                                                                \
    remedy_format(pattern, &(const struct problem_subject){ __VA_ARGS__ }, 1, arena)

/* Returns both remedies, with the separator between them unless a text is empty. */
struct remedy remedy_join(struct remedy first, const char *separator, struct remedy second,
                          struct arena *arena);

/* Compares whole commands. */
bool remedy_has_command(const struct remedy *remedy, struct text command);

/* Appends the commands that the remedy lacks. */
void remedy_add_commands(struct remedy *remedy, struct text commands, struct arena *arena);

struct json_writer;

/* Writes the commands as an array of strings. */
void remedy_put_commands(struct json_writer *w, const char *name, struct text commands);

#endif
