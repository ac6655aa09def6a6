/* Nodes read no files for a mirror: a client's properties, with their stores and references, become
 * plain settings here. */
#ifndef CHRONIK_TOOLS_SHELL_MIRROR_LOGIN_H
#define CHRONIK_TOOLS_SHELL_MIRROR_LOGIN_H

#include "shell.h"

#include <chronik/meta/mirror.h>

/* Sets the address and the login with which the shell has connected; the values live as long as the
 * shell. Reports a login that a mirror cannot use. */
void mirror_login_of(struct shell *shell, struct text values[MIRROR_SETTINGS]);

#endif
