/* The forward proxy of a profile. */
#ifndef CHRONIK_SRC_TOOLS_SHELL_PROFILE_PROXY_H
#define CHRONIK_SRC_TOOLS_SHELL_PROFILE_PROXY_H

#include "profile.h"

#include <chronik/io/forward_proxy.h>

/* Reads the setting from the text of a file, and else from the shell's own file. The result lives
 * as long as the command line. Returns NULL, with `*ret_why`, if the setting is invalid. */
const struct forward_proxy *profile_proxy_in(struct shell *shell, struct text content,
                                             struct text *ret_why);

/* Like profile_proxy_in(), for the shell's own file. A failure is reported. */
const struct forward_proxy *profile_proxy(struct shell *shell);

#endif
