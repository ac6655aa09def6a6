/* A simulated company: the nodes n1 to n3 with topics, groups and schemas, the identity provider
 * "idp", and a workstation. Setting it up takes seconds, so that happens once, and each input runs
 * in a forked copy. With CHRONIK_FUZZ_TRACE set, the logs and the tools' output are printed. */
#ifndef CHRONIK_TESTS_FUZZ_SITE_H
#define CHRONIK_TESTS_FUZZ_SITE_H

#include "../sim/world/node.h"
#include "workstation.h"

#define SITE_LOGIN "bootstrap.servers=n1:9094,n2:9094,n3:9094\nsecurity.protocol=SASL_PLAINTEXT\n"

/* The user "app" has the password "sesame". */
void site_open(void);

/* Starts m1, which is a cluster of its own. */
struct node *site_add_cluster(void);

/* Runs a command that has to succeed. */
void site_prepare(const char *bootstrap, const char *command);

/* Returns a signed token of the provider. */
const char *site_token(struct text nonce);

/* Calls `run` in a child process, and takes over its coverage. Aborts if the child fails. */
void site_fork(void (*run)(struct bytes in), struct bytes in);

#endif
