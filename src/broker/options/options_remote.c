/* The settings of tiered storage. The bucket itself is first contacted when the node serves. */
#include "internal.h"

#include <chronik/bucket/url.h>

void options_check_remote(struct options *o)
{
    struct text text = options_get(o, SETTING_CHRONIK_REMOTE);
    struct bucket_url url;
    const char *fault = text.len > 0 ? bucket_url_parse(text, &url) : NULL;
    const struct config_layers layers = { .file = &o->settings };
    if (fault != NULL) {
        options_log(o, DIAG_ERROR, "chronik.remote is not valid: %s", fault);
    } else if (text.len == 0 && config_bool(&layers, SETTING_REMOTE_LOG_STORAGE_SYSTEM_ENABLE)) {
        options_refuse(o, "remote.log.storage.system.enable",
                       "name the bucket with chronik.remote=s3://BUCKET; Kafka's plugins and their "
                       "settings (rsm.config.*) are not used, and their objects are not read");
    }
}
