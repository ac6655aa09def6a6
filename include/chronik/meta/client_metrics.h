/* Subscriptions to metrics of clients (KIP-714): resources of the kind IMAGE_CLIENT_METRICS, each
 * with a few settings of its own.
 *
 *     metrics       prefixes of their names, separated by commas; "*": all; none: nothing
 *     interval.ms   between two pushes
 *     match         which clients: client_id=web.*,client_software_name=librdkafka; none: all */
#ifndef CHRONIK_META_CLIENT_METRICS_H
#define CHRONIK_META_CLIENT_METRICS_H

#include <chronik/meta/config.h>

enum { CLIENT_METRICS_INTERVAL_MS = 5 * 60 * 1000 }; /* default of interval.ms */

/* The key under which DescribeConfigs lists the clients that push metrics. */
#define CLIENT_METRICS_ALL_CLIENTS "clients"

struct client_metrics_setting {
    const char *name, *value; /* default */
    enum config_type type;
    const char *doc;
};

enum { CLIENT_METRICS_SETTINGS = 3 };
extern const struct client_metrics_setting client_metrics_settings[CLIENT_METRICS_SETTINGS];

/* The client properties that `match` can refer to. */
enum client_trait {
    CLIENT_ID,
    CLIENT_INSTANCE_ID,
    CLIENT_SOFTWARE_NAME,
    CLIENT_SOFTWARE_VERSION,
    CLIENT_SOURCE_ADDRESS,
    CLIENT_SOURCE_PORT,
    CLIENT_TRAITS
};

/* Returns true if the subscription matches a client with these traits. */
bool client_metrics_match(const struct image_configs *subscription,
                          const struct text traits[CLIENT_TRAITS]);

/* As config_alter() and config_replace(), for a subscription. */
enum kafka_error client_metrics_alter(const struct image_configs *own, bool replace,
                                      const struct config_op *ops, size_t n_ops,
                                      struct arena *arena, struct config_changes *ret_changes,
                                      struct text *ret_message);

#endif
