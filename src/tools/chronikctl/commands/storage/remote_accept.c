/* chronikctl remote accept, and remote drop-strays: orders to the controller about its bucket. */
#include "tools/chronikctl/ctl.h"
#include "tools/admin/requests.h"

#include <chronik/meta/bucket_record.h>

static bool remote_send_order(struct ctl *ctl, const char *order)
{
    struct incremental_alter_configs_request_config config = { .name = text_of(BUCKET_ORDER_CONFIG),
                                                               .value = text_of(order) };
    const struct admin_resources of = admin_resource(&ctl->admin, RESOURCE_BROKER, text_of(""));
    const struct incremental_alter_configs_response *response =
        admin_alter_configs(&ctl->admin, of, &config, 1, false);
    if (response == NULL || response->n_responses != 1) {
        return false;
    }
    if (response->responses->error != KAFKA_NONE) {
        ctl_refused(ctl, "remote", config.value, response->responses->error,
                    response->responses->error_message);
        return false;
    }
    return true;
}

void run_remote_accept(struct ctl *ctl)
{
    if (ctl_confirm(ctl, "go on with the bucket that the controller sees, as it is") &&
        remote_send_order(ctl, BUCKET_ORDER_ACCEPT)) {
        ctl_note(ctl, "The bucket is accepted. chronikctl status names what it lacks.");
    }
}

void run_remote_drop_strays(struct ctl *ctl)
{
    if (ctl_confirm(ctl, "delete the stray objects and backups in the bucket for good") &&
        remote_send_order(ctl, BUCKET_ORDER_DROP_STRAYS)) {
        ctl_note(ctl, "The strays go within twice chronik.remote.delete.delay.ms.");
    }
}
