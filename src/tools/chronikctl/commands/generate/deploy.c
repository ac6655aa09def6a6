/* chronikctl generate compose, manifests, systemd: what runs nodes elsewhere than in a shell. */
#include "deployment.h"

#include "tools/chronikctl/ctl.h"

static void deploy_print(struct ctl *ctl, enum deployment which)
{
    buf_put(&ctl->shell.out, deployments[which], strlen(deployments[which]));
}

void run_generate_compose(struct ctl *ctl)
{
    deploy_print(ctl, DEPLOY_COMPOSE);
}

void run_generate_manifests(struct ctl *ctl)
{
    deploy_print(ctl, DEPLOY_KUBERNETES);
}

void run_generate_systemd(struct ctl *ctl)
{
    deploy_print(ctl, DEPLOY_SYSTEMD);
}
