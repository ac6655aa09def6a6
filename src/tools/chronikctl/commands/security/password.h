/* Passwords come from a file or a prompt, never from the command line, which other users can
 * see. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_PASSWORD_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_SECURITY_PASSWORD_H

#include "tools/chronikctl/ctl.h"

/* Returns the first line of the file, or null after reporting a failure. `what` names the secret in
 * messages. */
struct text password_read(struct ctl *ctl, const char *what, const char *path);

/* Asks for the user's password at the terminal, or takes the first line of standard input; null: it
 * is empty (reported). */
struct text password_ask(struct ctl *ctl, const char *user);

#endif
