/* --join @FILE: an invitation, as `chronikctl invite` writes it.
 *
 * It is a properties file with three settings: the addresses of members, the cluster id, and the
 * cluster secret. Users mail it and open it in editors, so it is read like any properties file.
 * Anything else is rejected here with its cause, since a truncated or wrong file would lead to an
 * obscure rejection by the cluster. */
#include "internal.h"

#include <chronik/base/encoding.h>
#include <chronik/base/properties.h>
#include <chronik/io/file.h>
#include <chronik/io/process.h>

enum { INVITATION_BYTES_MAX = 64 << 10 };

static const enum broker_setting INVITATION[] = {
    SETTING_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS,
    SETTING_CLUSTER_ID,
    SETTING_CHRONIK_CLUSTER_SECRET,
};

/* Returns the setting's index in INVITATION; countof(INVITATION) if it is none of them. */
static unsigned invitation_find(struct text name)
{
    struct buf meant = { 0 };
    unsigned at = countof(INVITATION);
    bool known = config_meant(name, &meant);
    for (unsigned i = 0; known && i < countof(INVITATION); i++) {
        if (text_is(text_part((char *)meant.data, meant.len),
                    config_broker_setting(INVITATION[i])->name)) {
            at = i;
        }
    }
    buf_release(&meant);
    return at;
}

/* Finds the three values. Returns false, after reporting the reason, if the file is no
 * invitation. */
static bool invitation_parse(struct options *o, const char *path, struct text content,
                             struct arena *arena, struct text *values)
{
    struct properties properties = { .rest = content };
    struct text name, value;
    while (properties_next(&properties, arena, &name, &value)) {
        unsigned at = invitation_find(text_visible(name));
        value = text_visible(text_trim(value));
        if (at == countof(INVITATION)) {
            options_log(o, DIAG_ERROR,
                        "%s:%u: this is not an invitation: it has to be the file that `chronikctl "
                        "invite` writes, with nothing else in it",
                        path, properties.line);
            return false;
        }
        if (memchr(value.data, '\0', value.len) != NULL) {
            options_log(o, DIAG_ERROR, "%s:%u: it contains NUL bytes: the file is damaged", path,
                        properties.line);
            return false;
        }
        values[at] = value;
    }
    for (unsigned i = 0; i < countof(INVITATION); i++) {
        if (values[i].len == 0) {
            options_log(o, DIAG_ERROR,
                        "%s: %s is missing: the invitation is not complete; have `chronikctl "
                        "invite` write it once more",
                        path, config_broker_setting(INVITATION[i])->name);
            return false;
        }
    }
    return true;
}

void options_read_invitation(struct options *o, const char *path)
{
    struct text values[countof(INVITATION)] = { { 0 } };
    struct buf content = { 0 }, hint = { 0 };
    struct arena arena;
    arena_init(&arena, 0);
    int error = file_load(path, INVITATION_BYTES_MAX, &content);
    encoding_to_utf8(&content);
    struct text text = text_part(content.len > 0 ? (char *)content.data : "", content.len);
    if (error != 0) {
        process_explain_access(path, error, &hint);
        options_log(o, DIAG_ERROR, "--join @%s: cannot read the invitation: %s%.*s", path,
                    strerror(-error), (int)hint.len, (char *)hint.data);
    } else if (text_trim(text).len == 0) {
        options_log(
            o, DIAG_ERROR,
            "%s: the file is empty: run `chronikctl invite` again, and read its error message",
            path);
    } else if (invitation_parse(o, path, text, &arena, values)) {
        for (unsigned i = 0; i < countof(INVITATION); i++) {
            options_give(o, "--join", text_of(config_broker_setting(INVITATION[i])->name),
                         values[i], false);
        }
        /* A secret file from another source would otherwise take precedence. */
        options_give(o, "--join",
                     text_of(config_broker_setting(SETTING_CHRONIK_CLUSTER_SECRET_FILE)->name),
                     text_of(""), false);
    }
    arena_release(&arena);
    buf_release(&content);
    buf_release(&hint);
}

void options_note_replaced_secret(struct options *o, const struct options_given *g)
{
    if (strcmp(g->where, "--join") != 0 ||
        strcmp(g->name, config_broker_setting(SETTING_CHRONIK_CLUSTER_SECRET_FILE)->name) != 0) {
        return;
    }
    struct text path = options_get(o, SETTING_CHRONIK_CLUSTER_SECRET_FILE);
    if (path.len > 0) {
        free(o->replaced_secret_file);
        o->replaced_secret_file = text_dup(path);
    }
}
