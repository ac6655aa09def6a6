/* What the formats share: their table, the budget and diagnostics of a work, and the levels. */
#include <chronik/registry/format.h>

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

enum { FORMAT_MESSAGE_MAX = 1000 }; /* bytes: messages quote names of any length */

static const struct format *const FORMATS[] = {
    &format_avro,
    &format_json_schema,
    &format_protobuf,
    NULL,
};

const struct format *format_find(struct text name)
{
    for (const struct format *const *format = FORMATS; *format != NULL; format++) {
        if (text_is(name.len > 0 ? name : text_of("AVRO"), (*format)->name)) {
            return *format;
        }
    }
    return NULL;
}

/* ---- a work -----------------------------------------------------------------------------------*/

void format_work_init(struct format_work *work, struct arena *arena)
{
    *work = (struct format_work){ .arena = arena, .steps_left = FORMAT_STEPS_MAX };
}

bool format_spend(struct format_work *work, size_t steps)
{
    work->steps_left -= (int64_t)min_u64(steps, INT32_MAX);
    if (work->steps_left < 0) {
        return format_fail(work, "too large to process within the limit of %d steps",
                           FORMAT_STEPS_MAX);
    }
    if (work->arena->used > FORMAT_MEMORY_MAX) {
        return format_fail(work, "too large to process within the limit of %d MiB",
                           FORMAT_MEMORY_MAX >> 20);
    }
    return true;
}

__attribute__((format(printf, 2, 0))) static struct text format_message(struct arena *arena,
                                                                        const char *fmt, va_list ap)
{
    char line[FORMAT_MESSAGE_MAX + 8];
    vsnprintf(line, sizeof line, fmt, ap);
    struct text head = text_head(text_of(line), FORMAT_MESSAGE_MAX);
    return arena_printf(arena, "%.*s", TEXT_ARG(head));
}

bool format_fail(struct format_work *work, const char *fmt, ...)
{
    if (work->error.data == NULL) {
        va_list ap;
        va_start(ap, fmt);
        work->error = format_message(work->arena, fmt, ap);
        va_end(ap);
    }
    return false;
}

void format_add_reason(struct format_work *work, const char *kind, const char *fmt, ...)
{
    if (work->n_reasons < FORMAT_REASONS_MAX) {
        va_list ap;
        va_start(ap, fmt);
        work->reasons[work->n_reasons++] =
            (struct format_reason){ kind, format_message(work->arena, fmt, ap) };
        va_end(ap);
    }
}

/* ---- levels -----------------------------------------------------------------------------------*/

static const struct format_level FORMAT_LEVELS[] = {
    { .name = "NONE" },
    { .name = "BACKWARD", .backward = true },
    { .name = "BACKWARD_TRANSITIVE", .backward = true, .is_transitive = true },
    { .name = "FORWARD", .forward = true },
    { .name = "FORWARD_TRANSITIVE", .forward = true, .is_transitive = true },
    { .name = "FULL", .backward = true, .forward = true },
    { .name = "FULL_TRANSITIVE", .backward = true, .forward = true, .is_transitive = true },
};

const struct format_level *format_find_level(struct text name)
{
    for (size_t i = 0; name.len > 0 && i < countof(FORMAT_LEVELS); i++) {
        const struct format_level *level = &FORMAT_LEVELS[i];
        if (name.len == strlen(level->name) && strncasecmp(name.data, level->name, name.len) == 0) {
            return level;
        }
    }
    return NULL;
}

enum format_verdict format_check(struct format_work *work, const struct format_level *level,
                                 bool is_lenient, const struct format_schema *old,
                                 const struct format_schema *proposed)
{
    const struct format_comparison backward = { proposed, old, "new", "old", is_lenient };
    const struct format_comparison forward = { old, proposed, "old", "new", is_lenient };
    enum format_verdict verdict = FORMAT_COMPATIBLE;

    if (old->format != proposed->format && (level->backward || level->forward)) {
        format_add_reason(work, "SCHEMA_TYPE_CHANGED",
                          "Incompatible because of different schema type: the old schema is %s, "
                          "the new one %s",
                          old->format->name, proposed->format->name);
        return FORMAT_INCOMPATIBLE;
    }
    if (level->backward) {
        verdict = old->format->compare(work, &backward);
    }
    if (level->forward && verdict == FORMAT_COMPATIBLE) {
        verdict = old->format->compare(work, &forward);
    }
    return verdict;
}
