/* References to files and to the environment in settings; and the list of key files. */
#include "internal.h"

#include <chronik/io/references.h>

struct resolving {
    const struct options *options;
    char *const *env;
};

static const char *resolve_variable(void *arg, const char *name)
{
    const struct resolving *r = arg;
    return options_env(r->env, name);
}

static const char *resolve_setting(void *arg, const char *name)
{
    const struct resolving *r = arg;
    return options_given_value(r->options, name);
}

bool options_resolve(const struct options *o, char *const *env, struct text value, struct buf *out)
{
    struct resolving resolving = { o, env };
    const struct references refs = { resolve_variable, resolve_setting, &resolving, false };
    return references_resolve(&refs, value, out);
}

void options_each_key_file(const struct options *options,
                           void (*visit)(void *arg, const char *path), void *arg)
{
    struct resolving resolving = { .options = options };
    const struct references refs = { .setting = resolve_setting, .arg = &resolving };
    for (size_t i = 0; i < options->settings.n; i++) {
        const struct image_config *setting = &options->settings.items[i];
        const char *written = config_set_get(&options->written, text_of(setting->name));
        const struct config_def *def = config_of_listener(text_of(setting->name));
        if (text_starts_with(text_of(def != NULL ? def->name : setting->name), "ssl.")) {
            references_each_file(&refs, text_of(written != NULL ? written : ""), visit, arg);
            if (strstr(setting->name, "store.location") != NULL) {
                visit(arg, setting->value);
            }
        }
    }
}
