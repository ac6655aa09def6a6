/* Opens the bucket of tiered storage from the node's static settings. No request can change them,
 * so no client can have records sent elsewhere. */
#include "internal.h"

enum { TIERING_MEMORY_MAX = 128 << 20 }; /* bytes for uploads, and as many for downloads */

static const char *tiering_setting(const struct config_layers *config, enum broker_setting setting,
                                   struct arena *arena)
{
    return arena_printf(arena, "%.*s", TEXT_ARG(config_text(config, setting))).data;
}

struct text broker_bucket_url(const struct broker *broker)
{
    const struct config_layers config = { .file = &broker->options->settings };
    return config_text(&config, SETTING_CHRONIK_REMOTE);
}

int broker_open_bucket(struct broker *broker, uint64_t memory)
{
    const struct config_layers config = { .file = &broker->options->settings };
    if (broker_bucket_url(broker).len == 0) {
        return 0;
    }
    struct arena arena = { 0 };
    const struct bucket_options options = {
        .url = tiering_setting(&config, SETTING_CHRONIK_REMOTE, &arena),
        .region = tiering_setting(&config, SETTING_CHRONIK_REMOTE_REGION, &arena),
        .truststore = tiering_setting(&config, SETTING_CHRONIK_REMOTE_TRUSTSTORE, &arena),
        .access_key = tiering_setting(&config, SETTING_CHRONIK_REMOTE_ACCESS_KEY, &arena),
        .secret_key = tiering_setting(&config, SETTING_CHRONIK_REMOTE_SECRET_KEY, &arena),
        .credentials = tiering_setting(&config, SETTING_CHRONIK_REMOTE_CREDENTIALS, &arena),
        .credentials_endpoint =
            tiering_setting(&config, SETTING_CHRONIK_REMOTE_CREDENTIALS_ENDPOINT, &arena),
        .variable = process_variable,
    };
    struct bucket *bucket;
    struct buf why = { 0 };
    int error = bucket_open(broker->loop, &options, &why, &bucket);
    arena_release(&arena);
    if (error != 0) {
        diag_error(broker->diag, DIAG_BROKER, "chronik.remote: %.*s", (int)why.len,
                   (char *)why.data);
        buf_release(&why);
        return EXIT_CONFIG;
    }
    if (bucket_status(bucket).is_exposed) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "records are sent to the bucket unencrypted: use https:// in chronik.remote");
    }
    remote_storage_use(&broker->replicas, bucket, min_u64(memory / 8, TIERING_MEMORY_MAX),
                       &broker->metrics);
    return 0;
}
