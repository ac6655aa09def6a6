/* Validation of single settings: name, value and origin. */
#include "internal.h"

#include <chronik/base/encoding.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- raw settings -----------------------------------------------------------------------------*/

void options_give(struct options *o, const char *where, struct text name, struct text value,
                  bool refers)
{
    o->given = mem_realloc_array(o->given, o->n_given + 1, sizeof *o->given);
    o->given[o->n_given++] =
        (struct options_given){ mem_strdup(where), text_dup(name), text_dup(value), refers };
}

void options_forget_given(struct options *o, size_t first)
{
    while (o->n_given > first) {
        const struct options_given *g = &o->given[--o->n_given];
        free(g->where);
        free(g->name);
        free(g->value);
    }
}

const char *options_given_value(const struct options *o, const char *name)
{
    for (size_t i = o->n_given; i-- > 0;) {
        if (strcmp(o->given[i].name, name) == 0) {
            return o->given[i].value;
        }
    }
    return NULL;
}

/* ---- messages ---------------------------------------------------------------------------------*/

void options_log(struct options *o, enum diag_level level, const char *fmt, ...)
{
    char line[1024];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    o->messages = mem_realloc_array(o->messages, o->n_messages + 1, sizeof *o->messages);
    o->messages[o->n_messages++] = (struct options_message){ level, mem_strdup(line) };
}

bool options_failed(const struct options *o)
{
    for (size_t i = 0; i < o->n_messages; i++) {
        if (o->messages[i].level == DIAG_ERROR) {
            return true;
        }
    }
    return false;
}

/* Returns the definition of a setting, or NULL. */
static const struct config_def *option_row(const char *name)
{
    const struct config_def *def = config_find(CONFIG_BROKER, text_of(name));
    return def != NULL ? def : config_of_listener(text_of(name));
}

/* Returns the value for messages: unexpanded, since what ${…} stands for may be a secret. */
static struct text displayed_value(const struct options *o, const char *name)
{
    const struct config_def *def = option_row(name);
    const char *written = config_set_get(&o->written, text_of(name));
    if (def != NULL && def->type == CONFIG_PASSWORD) {
        return TEXT_NULL;
    }
    const char *value = config_set_get(&o->settings, text_of(name));
    return written != NULL ? text_of(written)
           : value != NULL ? text_of(value)
           : def != NULL   ? text_of(def->value)
                           : options_foreign(o, name);
}

/* Replaces the expanded value by the unexpanded one, in case the message quotes it. */
static char *hide(const struct options *o, const char *name, const char *problem)
{
    const char *written = config_set_get(&o->written, text_of(name));
    const char *value = config_set_get(&o->settings, text_of(name));
    const char *at = written && value && value[0] != '\0' ? strstr(problem, value) : NULL;
    return at != NULL
               ? mem_sprintf("%.*s%s%s", (int)(at - problem), problem, written, at + strlen(value))
               : mem_strdup(problem);
}

void options_complain(struct options *o, enum diag_level level, const char *name, const char *fmt,
                      ...)
{
    char problem[512];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(problem, sizeof problem, fmt, ap);
    va_end(ap);
    struct text value = displayed_value(o, name);
    char *hidden = hide(o, name, problem);
    options_log(o, level, "%s: %s%s%.*s: %s", options_origin(o, name), name,
                value.data != NULL ? "=" : "", TEXT_ARG(value), hidden);
    free(hidden);
}

static void warn_unknown_setting(struct options *o, const char *where, struct text name)
{
    const char *nearest = config_suggest(name);
    enum diag_level level = o->strict ? DIAG_ERROR : DIAG_WARN;
    const char *ignored = o->strict ? "" : ", ignored";
    if (nearest != NULL) {
        options_log(o, level, "%s: unknown setting %.*s%s: did you mean %s?", where, TEXT_ARG(name),
                    ignored, nearest);
    } else {
        options_log(o, level,
                    "%s: unknown setting %.*s%s: docs/operate/config.md lists those there are",
                    where, TEXT_ARG(name), ignored);
    }
}

/* ---- settings ---------------------------------------------------------------------------------*/

struct text options_get(const struct options *o, enum broker_setting setting)
{
    struct config_layers layers = options_layers(o);
    return config_text(&layers, setting);
}

struct text options_foreign(const struct options *o, const char *name)
{
    return text_of(config_set_get(&o->foreign, text_of(name)));
}

const char *options_origin(const struct options *o, const char *name)
{
    const char *where = config_set_get(&o->origins, text_of(name));
    return where != NULL ? where : "the default";
}

static void refuse_value(struct options *o, const struct options_given *g, const char *name,
                         struct text problem)
{
    const struct config_def *def = option_row(name);
    bool secret = def != NULL && def->type == CONFIG_PASSWORD;
    options_log(o, DIAG_ERROR, "%s: %s%s%s: %.*s", g->where, name, secret ? "" : "=",
                secret ? "" : g->value, TEXT_ARG(problem));
}

/* Returns advice if the value shows a habit from other formats, or NULL: as in Apache Kafka, quotes
 * and what looks like a comment are part of the value. */
static const char *value_syntax_hint(const char *value)
{
    size_t len = strlen(value);
    if (len >= 2 && (value[0] == '"' || value[0] == '\'') && value[len - 1] == value[0]) {
        return "leave the quotes out";
    }
    return strstr(value, " #") != NULL ? "a comment needs a line of its own" : NULL;
}

static void keep_value(struct options *o, const struct options_given *g, const char *name,
                       struct text value)
{
    const struct config_def *def = option_row(name);
    const char *habit = value_syntax_hint(g->value);
    struct buf parsed = { 0 };
    bool ok = config_parse(def, value, &parsed);
    if (!ok) {
        buf_clear(&parsed);
        ok = config_parse(def, text_visible(value), &parsed);
    }
    if (!ok && habit != NULL) {
        buf_printf(&parsed, "; %s", habit);
    }
    buf_put_u8(&parsed, '\0');
    if (!ok) {
        refuse_value(o, g, name, text_of((char *)parsed.data));
    } else {
        config_set_put(&o->settings, text_of(name), text_of((char *)parsed.data));
    }
    if (ok && habit != NULL && def->type != CONFIG_PASSWORD) {
        options_log(o, DIAG_WARN, "%s: all of this is the value of %s: %s", g->where, name, habit);
    }
    buf_release(&parsed);
}

/* Returns true for settings outside chronikd's table that are still read, mostly ones that Apache
 * Kafka has dropped. */
static bool is_legacy_setting(const char *name)
{
    static const char *const READ[] = { "advertised.host.name", "advertised.port", "host.name",
                                        "port" };
    for (unsigned i = 0; i < countof(READ); i++) {
        if (strcmp(name, READ[i]) == 0) {
            return true;
        }
    }
    return text_starts_with(text_of(name), "config.providers");
}

/* Returns true if the setting is for the listener for other nodes, whose links need no keys. It
 * uses the raw settings, since it runs before the listeners are derived. */
static bool is_node_listener_setting(const struct options *o, const char *name)
{
    static const char PREFIX[] = "listener.name.";
    const char *given = options_given_value(o, "controller.listener.names");
    struct text nodes = text_of(given != NULL ? given : "CONTROLLER"), rest = text_of(name),
                listener;
    if (!text_starts_with(rest, PREFIX)) {
        return false;
    }
    rest = text_part(name + strlen(PREFIX), rest.len - strlen(PREFIX));
    listener = text_cut(&rest, '.');
    while (nodes.data != NULL) {
        if (options_same_name(text_trim(text_cut(&nodes, ',')), listener)) {
            return true;
        }
    }
    return false;
}

static void option_validate(struct options *o, char *const *env, const struct options_given *g,
                            const char *name)
{
    if (strcmp(name, g->name) != 0) {
        options_log(o, DIAG_WARN, "%s: %s is read as %s: correct the spelling", g->where, g->name,
                    name);
    }

    const char *before = config_set_get(&o->origins, text_of(name));
    size_t len = o->file != NULL ? strlen(o->file) : 0;
    const struct config_def *def = option_row(name);
    bool repeats_line = len > 0 && before != NULL && strncmp(before, o->file, len) == 0 &&
                        strncmp(g->where, o->file, len) == 0;
    if (def == config_broker_setting(SETTING_CHRONIK_OAUTH_REQUIRED_CLAIMS) &&
        (repeats_line || (before != NULL && strcmp(before, g->where) == 0))) {
        options_log(o, DIAG_ERROR,
                    "%s: %s is set at %s already, and ignoring those claims could admit unwanted "
                    "clients: set it once, with commas between the claims",
                    g->where, name, before);
    } else if (repeats_line) {
        options_log(o, DIAG_WARN, "%s: %s is set at %s already: this line wins", g->where, name,
                    before);
    }

    config_set_put(&o->origins, text_of(name), text_of(g->where));

    /* Stores the value with its ${…} references expanded. */
    bool counts = def != NULL ? def->unused == NULL && !is_node_listener_setting(o, name)
                              : is_legacy_setting(name);
    struct buf resolved = { 0 };
    bool ok = !g->has_references || options_resolve(o, env, text_of(g->value), &resolved);
    struct text value =
        g->has_references ? text_part((char *)resolved.data, resolved.len) : text_of(g->value);
    config_set_remove(&o->written, text_of(name));
    if (g->has_references && value.len > 0 && !text_is(value, g->value)) {
        config_set_put(&o->written, text_of(name), text_of(g->value));
    }
    if (!ok && counts) {
        refuse_value(o, g, name, value);
    } else if (!ok) {
        config_set_put(&o->foreign, text_of(name), text_of(g->value));
    } else if (g->has_references && !text_is_utf8(value)) {
        options_log(o, DIAG_ERROR,
                    "%s: the value of %s is not in UTF-8: save the file in that encoding", g->where,
                    name);
    } else if (def != NULL) {
        keep_value(o, g, name, value);
    } else {
        config_set_put(&o->foreign, text_of(name), text_trim(value));
    }
    buf_release(&resolved);
}

void options_validate(struct options *o, char *const *env)
{
    struct buf name = { 0 };
    for (size_t i = 0; i < o->n_given; i++) {
        const struct options_given *g = &o->given[i];
        buf_clear(&name);
        bool known = config_meant(text_of(g->name), &name);
        buf_put_u8(&name, '\0');
        if (known) {
            options_note_replaced_secret(o, g);
            option_validate(o, env, g, (char *)name.data);
        } else if (!options_refuse_unknown_guard(o, g->where, text_of(g->name),
                                                 text_of(g->value))) {
            warn_unknown_setting(o, g->where, text_of(g->name));
        }
    }
    buf_release(&name);
}

void options_secure(struct options *o, enum broker_setting setting, struct text value)
{
    struct text name = text_of(config_broker_setting(setting)->name);
    if (options_is_secure(o) && !options_is_set(o, setting)) {
        config_set_put(&o->settings, name, value);
        config_set_put(&o->origins, name, text_of("chronik.secure"));
    }
}

/* ---- settings without effect ------------------------------------------------------------------*/

void options_note_unused(struct options *o)
{
    struct buf names = { 0 };
    unsigned n = 0;
    for (size_t i = 0; i < o->origins.n; i++) {
        const char *name = o->origins.items[i].name;
        const struct config_def *def = option_row(name);
        if (def == NULL ? !is_legacy_setting(name) : def->unused != NULL) {
            buf_printf(&names, "%s%s", n++ > 0 ? ", " : "", name);
        }
    }
    if (n > 0) {
        options_log(o, DIAG_INFO, "%u setting%s of Apache Kafka change%s nothing here: %.*s", n,
                    n == 1 ? "" : "s", n == 1 ? "s" : "", (int)names.len, (char *)names.data);
    }
    buf_release(&names);
}
