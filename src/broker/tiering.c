/* Opens the bucket of tiered storage from the node's static settings. No request can change them,
 * so no client can have records sent elsewhere. */
#include "internal.h"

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

int broker_new_bucket(struct loop *loop, const struct options *from, struct diag *diag,
                      struct bucket **ret_bucket)
{
    const struct config_layers config = options_layers(from);
    struct arena arena = { 0 };
    const struct bucket_options options = {
        .url = tiering_setting(&config, SETTING_CHRONIK_REMOTE, &arena),
        .region = tiering_setting(&config, SETTING_CHRONIK_REMOTE_REGION, &arena),
        .truststore = tiering_setting(&config, SETTING_CHRONIK_REMOTE_TRUSTSTORE, &arena),
        .access_key = tiering_setting(&config, SETTING_CHRONIK_REMOTE_ACCESS_KEY, &arena),
        .secret_key = tiering_setting(&config, SETTING_CHRONIK_REMOTE_SECRET_KEY, &arena),
        .account_key = tiering_setting(&config, SETTING_CHRONIK_REMOTE_AZURE_ACCOUNT_KEY, &arena),
        .sas_token = tiering_setting(&config, SETTING_CHRONIK_REMOTE_AZURE_SAS_TOKEN, &arena),
        .credentials = tiering_setting(&config, SETTING_CHRONIK_REMOTE_CREDENTIALS, &arena),
        .credentials_endpoint =
            tiering_setting(&config, SETTING_CHRONIK_REMOTE_CREDENTIALS_ENDPOINT, &arena),
        .addressing = tiering_setting(&config, SETTING_CHRONIK_REMOTE_ADDRESSING, &arena),
        .headers = tiering_setting(&config, SETTING_CHRONIK_REMOTE_HEADERS, &arena),
        .proxy = tiering_setting(&config, SETTING_CHRONIK_HTTP_PROXY, &arena),
        .variable = process_variable,
    };
    struct buf why = { 0 };
    int error = bucket_open(loop, &options, &why, ret_bucket);
    arena_release(&arena);
    if (error != 0) {
        diag_error(diag, DIAG_BROKER, "chronik.remote: %.*s", (int)why.len, (char *)why.data);
        buf_release(&why);
        return EXIT_CONFIG;
    }
    /* No error: a node serves without its bucket, and its clock may be wrong. */
    struct bucket_status status = bucket_status(*ret_bucket);
    if (status.sas_expiry_ms > 0 && status.sas_expiry_ms < status.now_ms) {
        diag_warn(diag, DIAG_BROKER,
                  "the SAS for chronik.remote has expired, by this machine's clock: put a new one "
                  "into chronik.remote.azure.sas.token or AZURE_STORAGE_SAS_TOKEN");
    }
    return 0;
}

int broker_check_bucket(struct loop *loop, const struct options *options, struct diag *diag)
{
    const struct config_layers config = options_layers(options);
    struct bucket *bucket = NULL;
    if (config_text(&config, SETTING_CHRONIK_REMOTE).len == 0) {
        return 0;
    }
    int exit_code = broker_new_bucket(loop, options, diag, &bucket);
    bucket_close(bucket);
    return exit_code;
}

int broker_open_bucket(struct broker *broker, uint64_t memory)
{
    struct bucket *bucket;
    if (broker_bucket_url(broker).len == 0) {
        return 0;
    }
    int exit_code = broker_new_bucket(broker->loop, broker->options, broker->diag, &bucket);
    if (exit_code != 0) {
        return exit_code;
    }
    if (bucket_status(bucket).is_exposed) {
        diag_warn(broker->diag, DIAG_BROKER,
                  "records are sent to the bucket unencrypted: use https:// in chronik.remote");
    }
    /* Uploads and downloads get half of the share each. */
    remote_storage_use(&broker->replicas, bucket, budget_bytes(memory, BUDGET_TRANSFERS) / 2,
                       &broker->metrics);
    return 0;
}
