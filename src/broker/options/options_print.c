/* --print-config, which writes all effective settings as an equivalent properties file; and the
 * hiding of passwords on the command line. */
#include "internal.h"

#include <chronik/base/properties.h>

void options_print(const struct options *o, struct buf *out)
{
    size_t n;
    const struct config_def *table = config_table(CONFIG_BROKER, &n);
    for (size_t i = 0; i < n; i++) {
        const char *where = config_set_get(&o->origins, text_of(table[i].name));
        const char *written = config_set_get(&o->written, text_of(table[i].name));
        struct text value =
            written != NULL ? text_of(written) : options_get(o, (enum broker_setting)i);
        if (where != NULL) {
            buf_printf(out, "# %s\n", where);
        }
        if (table[i].type == CONFIG_PASSWORD) {
            buf_printf(out, "# %s is %s\n", table[i].name, value.data ? "set (hidden)" : "not set");
        } else if (value.data == NULL) {
            buf_printf(out, "# %s is not set\n", table[i].name);
        } else {
            properties_put(out, table[i].name, value);
        }
    }

    /* Per-listener settings are not in the table of settings. */
    for (size_t i = 0; i < o->settings.n; i++) {
        const char *name = o->settings.items[i].name;
        const struct config_def *def = config_of_listener(text_of(name));
        const char *written = config_set_get(&o->written, text_of(name));
        if (def == NULL) {
            continue;
        }
        buf_printf(out, "# %s\n", options_origin(o, name));
        if (def->type == CONFIG_PASSWORD) {
            buf_printf(out, "# %s is set (hidden)\n", name);
        } else {
            properties_put(out, name, text_of(written ? written : o->settings.items[i].value));
        }
    }
}

/* A setting that is not ours, or is misspelt, is judged by its name. */
static bool options_is_secret(struct text name)
{
    static const char *const WORDS[] = { "password", "secret", "jaas" };
    const struct config_def *def = config_find(CONFIG_BROKER, name);
    def = def != NULL ? def : config_of_listener(name);
    bool is_foreign = def == NULL && name.len > 0 && name.data[0] != '-';
    for (size_t i = 0; is_foreign && i < countof(WORDS); i++) {
        if (memmem(name.data, name.len, WORDS[i], strlen(WORDS[i])) != NULL) {
            return true;
        }
    }
    return def != NULL && def->type == CONFIG_PASSWORD;
}

void options_hide_passwords(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        struct text value = text_of(argv[i]), name = text_cut(&value, '=');
        if (text_is(name, "--override")) {
            name = text_cut(&value, '=');
        }
        if (options_is_secret(name) && value.len > 0) {
            memset((char *)value.data, '*', value.len);
        }
    }
}
