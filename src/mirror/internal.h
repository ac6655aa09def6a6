/* What the parts of the mirror layer share. */
#ifndef CHRONIK_SRC_MIRROR_INTERNAL_H
#define CHRONIK_SRC_MIRROR_INTERNAL_H

#include <chronik/base/pattern.h>
#include <chronik/client/client.h>
#include <chronik/mirror/mirrors.h>
#include <chronik/replica/replicas.h>

struct mirrors {
    struct loop *loop;
    struct diag *diag;
    struct meta *meta;
    struct replicas *replicas;
    struct coord *coord;
    const struct forward_proxy *proxy;
    char *secret, *previous_secret; /* of the cluster; "" and NULL: none */
    struct list running;            /* of struct mirror */
    struct copiers *copiers;
    struct timer reseal;
    struct meta_request *resealing;
};

/* A mirror with one version of its settings: it is stopped and started anew when they change. */
struct mirror {
    struct list link;
    struct mirrors *all;
    char *name;
    int64_t epoch;
    char *settings[MIRROR_SETTINGS];           /* with defaults and secrets; never NULL */
    struct pattern *patterns[MIRROR_SETTINGS]; /* of the settings that are patterns */
    int64_t throttled_rate, refresh_ms;
    struct tls *tls;           /* NULL until a client needs it */
    struct oauth *oauth;       /* made by the first client that needs it */
    struct kerberos *kerberos; /* likewise */
    bool is_in_copy;           /* the cluster is a copy, which locks the mirror */
    bool is_locked;            /* this node cannot open the secrets, or read the settings */

    char *problem; /* why the source cannot be used; NULL: it can */
    struct diag_limit problem_log;
    uint64_t heard_ns; /* when the source last responded; 0: never */

    struct offset_sync *offsets;
    struct router *router;       /* NULL until this node has led one of its partitions */
    struct discovery *discovery; /* on the controller's node */
};

/* ---- mirrors.c --------------------------------------------------------------------------------*/

/* Returns NULL if there is no such mirror, or `name` is NULL. */
struct mirror *mirrors_find(const struct mirrors *all, const char *name);

/* Returns the mirror in the current metadata. */
const struct image_mirror *mirror_metadata(const struct mirror *m);

/* Returns true if one of the setting's patterns matches the name. */
bool mirror_matches(const struct mirror *m, enum mirror_setting setting, struct text name);

enum source_identity { SOURCE_TOPIC_SAME, SOURCE_TOPIC_OTHER, SOURCE_TOPIC_UNKNOWN };

/* Tells whether the source's topic with this id is the one that `topic` copies. Old sources have no
 * ids. */
enum source_identity mirror_identify(const struct image_topic *topic, const struct uuid *id);

/* Returns the time until the next look at the source: `usual_ms`, or less while a promotion or a
 * failback waits for it. */
uint64_t mirror_interval_ns(const struct mirror *m, int64_t usual_ms);

/* Returns the bytes per second that this node may copy for all mirrors together. */
int64_t mirrors_throttled_rate(const struct mirrors *all);

/* ---- describe.c -------------------------------------------------------------------------------*/

enum { DESCRIBE_PAGE_PARTITIONS = 4000, DESCRIBE_PAGE_TOPICS = 1000 };

struct describe_mirrors_response_partition;
void describe_partition(const struct mirrors *all, const struct image_topic *topic, int32_t index,
                        struct describe_mirrors_response_partition *to);

/* Returns the time since `then_ns` of the loop's clock; -1 if that is 0. */
int64_t describe_age_ms(const struct mirrors *all, uint64_t then_ns);

/* ---- offset_sync.c ----------------------------------------------------------------------------*/

struct describe_mirrors_response_mirror;

/* Returns NULL for a locked mirror; the other functions take that. */
struct offset_sync *offset_sync_new(struct mirror *m);
void offset_sync_free(struct offset_sync *sync);
void offset_sync_wake(struct offset_sync *sync); /* begins a round, unless one runs */
void offset_sync_describe(const struct offset_sync *sync, struct arena *arena,
                          struct describe_mirrors_response_mirror *to);

/* ---- discovery.c ------------------------------------------------------------------------------*/

/* Starts or stops discovery: it runs on the controller's node, unless the mirror is paused. */
void discovery_follow(struct mirror *m);
void discovery_stop(struct mirror *m);
void discovery_wake(struct mirror *m); /* begins a round, unless one runs */

/* Returns why the last whole round would not have created this topic of the mirror with all its
 * records, or NULL. `m` may be NULL. */
const char *discovery_obstacle(const struct mirror *m, const struct image_topic *topic);

struct describe_mirrors_response_mirror;
void discovery_describe(const struct mirror *m, struct arena *arena,
                        struct describe_mirrors_response_mirror *to);

/* ---- secrets.c --------------------------------------------------------------------------------*/

/* Gets a mirror's settings, null where they are not set. Secret ones are views of `plain`, which
 * the caller passes to secrets_wipe(). Returns false, without those, if no seal opens. */
bool secrets_open(const struct mirrors *all, const struct image_mirror *mirror,
                  struct text values[MIRROR_SETTINGS], struct buf *plain);
void secrets_wipe(struct buf *plain);

/* The callback of `mirrors.reseal`. */
void secrets_reseal(struct timer *timer);

/* ---- source.c ---------------------------------------------------------------------------------*/

/* Returns a client with connections of its own, which logs in, checks each address and the source's
 * cluster id (R9), and keeps `problem` and `heard_ns`. NULL: the mirror is locked, or its settings
 * are unusable. client_abort() ends the client, after which no `done` is called. */
struct client *mirror_client_new(struct mirror *m, unsigned timeout_ms);

#endif
