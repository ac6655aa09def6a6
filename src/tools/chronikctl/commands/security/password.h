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

/* Fills in what the cluster keeps of a password, but for the user's name. Takes some 10 ms. */
void password_salt(struct ctl *ctl, enum sasl_mechanism mechanism, int32_t rounds,
                   struct text password, struct alter_user_scram_credentials_request_upsertion *to);

#endif
