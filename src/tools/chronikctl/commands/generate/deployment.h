/* The files of packaging that run a node or a cluster, as texts. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GENERATE_DEPLOYMENT_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_GENERATE_DEPLOYMENT_H

enum deployment { DEPLOY_COMPOSE, DEPLOY_KUBERNETES, DEPLOY_SYSTEMD, DEPLOYMENTS };

extern const char *const deployments[DEPLOYMENTS];

#endif
