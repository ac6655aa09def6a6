/* The forward proxy of a profile. */
#include "profile_proxy.h"

#include <chronik/io/process.h>

const struct forward_proxy *profile_proxy_in(struct shell *shell, struct text content,
                                             struct text *ret_why)
{
    struct text value = profile_setting_in(shell, content, FORWARD_PROXY_SETTING);
    const struct forward_proxy_source source = {
        .value = value.data != NULL ? value : profile_setting(shell, FORWARD_PROXY_SETTING),
        .name = FORWARD_PROXY_SETTING " in the properties file",
        .variable = process_variable, /* the platform of a console's visitor has no variables */
    };
    const char *why;
    const struct forward_proxy *proxy = forward_proxy_read(&source, &shell->line, &why);
    if (proxy == NULL) {
        *ret_why = arena_printf(&shell->line, FORWARD_PROXY_SETTING ": %s", why);
    }
    return proxy;
}

const struct forward_proxy *profile_proxy(struct shell *shell)
{
    struct text why;
    const struct forward_proxy *proxy = profile_proxy_in(shell, shell->settings, &why);
    if (proxy == NULL) {
        shell_fail(shell, CTL_MISCONFIGURED, "%.*s", TEXT_ARG(why));
    }
    return proxy;
}
