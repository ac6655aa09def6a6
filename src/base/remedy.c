/* Expands the patterns of remedies (chronik/base/remedy.h). Only a pattern is searched for
 * variables and backticks, so no name can add a command. */
#include <chronik/base/remedy.h>

#include <chronik/base/bytes.h>
#include <chronik/base/json.h>

#include <inttypes.h>

static struct text remedy_view(const struct buf *buf)
{
    return buf->len > 0 ? text_part((const char *)buf->data, buf->len) : text_of("");
}

static void remedy_put_nodes(const struct problem_subject *subjects, size_t n, struct buf *out)
{
    struct buf ids = { 0 };
    unsigned n_ids = 0;
    for (size_t i = 0; i < n; i++) {
        size_t first = 0;
        while (subjects[first].node != subjects[i].node) {
            first++;
        }
        if (first == i && subjects[i].node >= 0) {
            buf_printf(&ids, "%s %" PRId32, n_ids++ > 0 ? "," : "", subjects[i].node);
        }
    }
    buf_printf(out, "%s", n_ids == 0 ? "the node" : n_ids == 1 ? "node" : "nodes");
    buf_put(out, ids.data, ids.len);
    buf_release(&ids);
}

/* Replaces the variables without quoting. Returns false if the value is missing. */
static bool remedy_expand(struct text pattern, const struct problem_subject *subjects, size_t n,
                          struct buf *out)
{
    bool is_complete = true;
    while (pattern.len > 0) {
        struct text plain = text_cut(&pattern, '{'), name = text_cut(&pattern, '}');
        buf_put(out, plain.data, plain.len);
        if (text_is(name, "nodes")) {
            remedy_put_nodes(subjects, n, out);
        } else if (text_is(name, "node")) {
            text_put_i64(subjects->node, out);
        } else if (text_is(name, "path")) {
            buf_put(out, subjects->path.data, subjects->path.len);
        } else if (text_is(name, "value") && subjects->value.data == NULL) {
            buf_printf(out, "NAME");
            is_complete = false;
        } else if (text_is(name, "value")) {
            buf_put(out, subjects->value.data, subjects->value.len);
        } else if (text_is(name, "end")) {
            text_put_i64(subjects->end, out);
        } else {
            check(name.len == 0);
        }
    }
    return is_complete;
}

/* Appends a space and the quoted word. Leading dashes need no quotes. */
static void remedy_put_word(struct text word, struct buf *out)
{
    buf_put_u8(out, ' ');
    while (word.len > 1 && word.data[0] == '-') {
        buf_put_u8(out, '-');
        word = text_part(word.data + 1, word.len - 1);
    }
    text_put_shell(word, out);
}

/* Appends each topic once, to `late` if any operand so far looks like a flag. Returns false if no
 * topic is known. */
static bool remedy_put_topics(const struct problem_subject *subjects, size_t n, struct buf *out,
                              struct buf *late)
{
    for (size_t i = 0; i < n; i++) {
        out = late->len > 0 || text_starts_with(subjects[i].topic, "-") ? late : out;
    }
    size_t len = out->len;
    for (size_t i = 0; i < n; i++) {
        size_t first = 0;
        while (!text_equal(subjects[first].topic, subjects[i].topic)) {
            first++;
        }
        if (first == i && subjects[i].topic.len > 0) {
            remedy_put_word(subjects[i].topic, out);
        }
    }
    if (out->len == len) {
        buf_printf(out, " TOPIC");
        return false;
    }
    return true;
}

/* Returns false if the command cannot be run as it is. No argument can contain a null byte. */
static bool remedy_put_command(struct text pattern, const struct problem_subject *subjects,
                               size_t n, struct buf *out)
{
    struct buf late = { 0 }, expanded = { 0 };
    struct text word = text_cut(&pattern, ' ');
    bool is_complete = true;
    buf_put(out, word.data, word.len);
    while (pattern.len > 0) {
        bool is_operand = !text_starts_with(word, "-");
        word = text_cut(&pattern, ' ');
        if (text_is(word, "{topics}")) {
            is_complete &= remedy_put_topics(subjects, n, out, &late);
        } else if (memchr(word.data, '{', word.len) == NULL) {
            buf_printf(out, " %.*s", TEXT_ARG(word));
        } else {
            buf_clear(&expanded);
            is_complete &= remedy_expand(word, subjects, n, &expanded);
            struct text name = remedy_view(&expanded);
            bool is_late = is_operand && (late.len > 0 || text_starts_with(name, "-"));
            is_complete &= memchr(name.data, '\0', name.len) == NULL;
            remedy_put_word(name, is_late ? &late : out);
        }
    }
    if (late.len > 0) {
        buf_printf(out, " --%.*s", TEXT_ARG(remedy_view(&late)));
    }
    buf_release(&late);
    buf_release(&expanded);
    return is_complete;
}

struct remedy remedy_format(const char *pattern, const struct problem_subject *subjects, size_t n,
                            struct arena *arena)
{
    struct remedy remedy = REMEDY_EMPTY;
    struct buf text = { 0 };
    check(n > 0);
    for (struct text rest = text_of(pattern); rest.len > 0;) {
        remedy_expand(text_cut(&rest, '`'), subjects, n, &text);
        size_t at = text.len;
        if (rest.len > 0 && remedy_put_command(text_cut(&rest, '`'), subjects, n, &text)) {
            remedy_add_commands(&remedy, text_part((char *)text.data + at, text.len - at), arena);
        }
    }
    remedy.text = arena_printf(arena, "%.*s", TEXT_ARG(remedy_view(&text)));
    buf_release(&text);
    return remedy;
}

struct remedy remedy_join(struct remedy first, const char *separator, struct remedy second,
                          struct arena *arena)
{
    if (first.text.len == 0 || second.text.len == 0) {
        return second.text.len == 0 ? first : second;
    }
    struct remedy both = {
        .text = arena_printf(arena, "%.*s%s%.*s", TEXT_ARG(first.text), separator,
                             TEXT_ARG(second.text)),
        .commands = first.commands,
    };
    remedy_add_commands(&both, second.commands, arena);
    return both;
}

bool remedy_has_command(const struct remedy *remedy, struct text command)
{
    for (struct text rest = remedy->commands; rest.len > 0;) {
        if (text_equal(text_cut(&rest, '\n'), command)) {
            return true;
        }
    }
    return false;
}

void remedy_add_commands(struct remedy *remedy, struct text commands, struct arena *arena)
{
    while (commands.len > 0) {
        struct text command = text_cut(&commands, '\n');
        if (remedy->commands.len == 0) {
            remedy->commands = arena_text(arena, command);
        } else if (!remedy_has_command(remedy, command)) {
            remedy->commands =
                arena_printf(arena, "%.*s\n%.*s", TEXT_ARG(remedy->commands), TEXT_ARG(command));
        }
    }
}

void remedy_put_commands(struct json_writer *w, const char *name, struct text commands)
{
    json_begin_array(w, name);
    while (commands.len > 0) {
        json_put_text(w, NULL, text_cut(&commands, '\n'));
    }
    json_end_array(w);
}
