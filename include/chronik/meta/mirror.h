/* Mirrors in the metadata: their settings, and the states of their topics and partitions
 * (docs/develop/mirroring.md).
 *
 * A topic's state is what the operator has ordered. A partition's stage is how far its leader has
 * come. The numbers of states, stages, faults, actions and events are in formats and requests. */
#ifndef CHRONIK_META_MIRROR_H
#define CHRONIK_META_MIRROR_H

#include <chronik/base/problem.h>
#include <chronik/meta/image.h>

enum {
    MIRRORS_MAX = 64,
    MIRROR_NAME_MAX = 64,
    MIRROR_VALUE_MAX = INT16_MAX, /* bytes of a setting */
    MIRROR_RULES_MAX = 100000,    /* access rules that a mirror brings */
    MIRROR_EPOCH_GAP = 1 << 20,   /* between the source's leader epochs and ours (R4) */
    MIRROR_EPOCH_MAX = 1 << 29,   /* the highest first epoch, which leaves room for restores */
};

/* The first mirror moves the cluster's producer ids to a random place above this. */
#define MIRROR_PRODUCER_IDS_FROM (INT64_C(1) << 48)

enum mirror_state {
    MIRROR_NONE, /* the topic was never mirrored */
    MIRROR_ACTIVE,
    MIRROR_PAUSED,
    MIRROR_DRAINING, /* still copied; producers get a retriable error */
    MIRROR_STOPPING, /* each partition takes writes once it is sealed */
    MIRROR_STOPPED,
    MIRROR_STATES,
};

enum mirror_stage {
    MIRROR_STAGE_COPYING,
    MIRROR_STAGE_WAITING, /* failback: the log is our own, and has not joined the source's yet */
    MIRROR_STAGE_FAILED,
    MIRROR_STAGE_SEALING, /* the mirrored end is recorded; the seal follows */
    MIRROR_STAGE_STOPPED,
    MIRROR_STAGES,
};

enum mirror_fault {
    MIRROR_FAULT_NONE,
    MIRROR_FAULT_DIVERGED,   /* the source lacks records that are here */
    MIRROR_FAULT_UNCUTTABLE, /* likewise, and uploads or retention have passed the fork (R7) */
    MIRROR_FAULT_BAD_BATCH,
    MIRROR_FAULT_SOURCE_DELETED,
    MIRROR_FAULT_SOURCE_RECREATED,
    MIRROR_FAULTS,
};

/* A group of the source, in DescribeMirrors. */
enum mirror_group_state {
    MIRROR_GROUP_READY,  /* it has no members there, and the same offsets here */
    MIRROR_GROUP_ACTIVE, /* it has members there, or its offsets change there */
    MIRROR_GROUP_AHEAD,  /* it is not ready for another cause */
    MIRROR_GROUP_MOVED,  /* it subscribes to, or has committed in, all its partitions here */
    MIRROR_GROUP_SPLIT,  /* it has consumed here, and has members or later offsets there */
};

/* Why a group is not ready. DescribeMirrors reports the highest cause that applies. */
enum mirror_group_cause {
    MIRROR_CAUSE_NONE,
    MIRROR_CAUSE_WATCHED,      /* a consumer without membership may still commit */
    MIRROR_CAUSE_OTHER_MIRROR, /* another mirror of the source has yet to copy the offset */
    MIRROR_CAUSE_LAG,          /* the offset is above the end of the copy, or the end is unknown */
    MIRROR_CAUSE_SOURCE_ERROR,
    MIRROR_CAUSE_COMMIT_ERROR,
    MIRROR_CAUSE_DELETED,      /* the source no longer has an offset that was copied */
    MIRROR_CAUSE_NOT_MIRRORED, /* `topic` lists the topics that the mirror lacks */
    MIRROR_CAUSE_OWN,          /* the group's own position here is below the source's offset */
};

/* What AlterMirrors does. The first three concern the mirror, the others its topics. */
enum mirror_action {
    MIRROR_CREATE,
    MIRROR_CONFIGURE,
    MIRROR_DELETE,
    MIRROR_PAUSE,
    MIRROR_RESUME, /* also ends draining, and retries failed partitions */
    MIRROR_DRAIN,
    MIRROR_PROMOTE,
    MIRROR_FAILOVER,
    MIRROR_ATTACH,  /* makes a topic of this cluster follow the source's copy of it */
    MIRROR_DETACH,  /* ends the watch over a stopped topic */
    MIRROR_CUT,     /* moves the records from the fork on to a stray directory */
    MIRROR_INCLUDE, /* copies a topic again that was deleted here */
    MIRROR_RECOPY,  /* deletes a mirrored topic, which is then copied again */
    MIRROR_ACTIONS,
};

/* What is reported of a partition, and the meaning of the report's value. */
enum mirror_event {
    MIRROR_EVENT_FORKED,    /* the source's mirrored end */
    MIRROR_EVENT_JOINED,    /* none: the log ends at or below the fork */
    MIRROR_EVENT_FAILED,    /* the fork, or -1 */
    MIRROR_EVENT_ENDED,     /* the log's end, which is committed */
    MIRROR_EVENT_SEALED,    /* the offset after the seal, which is committed */
    MIRROR_EVENT_CAUGHT_UP, /* the time, in ms since 1970 */
    MIRROR_EVENT_STALE,     /* none */
    MIRROR_EVENT_SKIPPED,   /* the count of all offsets skipped so far */
    MIRROR_EVENT_REFILLED,  /* none: the leader has caught up */
    MIRROR_EVENT_STARTS,    /* the source's log start offset */
    MIRROR_EVENT_PARTIAL,   /* 1 if the partition is partial, or else 0 */
};

#define MIRROR_STALE_TEXT     "may have keys that the source has deleted"
#define MIRROR_PARTIAL_TEXT   "lacks old records that have returned at the source"
#define MIRROR_WAITING_TEXT   "is read-only until the source takes it over"
#define MIRROR_REFILLING_TEXT "has not caught up since its records were set aside"
#define MIRROR_BLOCKED_TEXT                                                                        \
    "blocks read_committed consumers with a transaction that the source has ended"

/* Words and a sentence for operators; "unknown" for any other number. */
const char *mirror_state_word(int state);
const char *mirror_action_word(int action);
const char *mirror_fault_text(int fault);

/* `is_failback`: a partition of the topic still waits. Returns PROBLEM_OTHER_FAULT for an unknown
 * fault. */
enum problem mirror_fault_problem(int fault, bool is_failback);

/* ---- the image --------------------------------------------------------------------------------*/

struct image_mirror {
    char *name;
    int64_t epoch;                 /* changes with the settings or seals, and never repeats */
    struct image_config *settings; /* without the secret ones */
    struct bytes *seals;           /* those, sealed under each cluster secret that opens them */
    char **excluded;               /* topics that were stopped and then deleted here; sorted */
    int64_t *rules;                /* mirror_rule_digest() of the rules that it brought; sorted */
    int32_t n_settings, n_seals, n_excluded, n_rules;
    bool is_paused;
};

/* A partition that is or was mirrored. Offsets are -1 while there is none. */
struct image_mirrored {
    int8_t stage, fault;
    bool is_stale;     /* tombstones may have expired before they were copied (R8) */
    bool is_refilling; /* no leader has caught up since a cut or a recopy (R11) */
    bool is_partial;   /* records that were deleted here have returned at the source (R12) */
    /* A leader first removes the records from `cut` on, if their epoch is below `cut_epoch`. */
    int32_t cut_epoch;
    int64_t cut;
    int64_t fork;         /* the first offset at which the source's log differs */
    int64_t mirrored_end; /* at which copying stopped */
    int64_t sealed_end;   /* after the seal, which may have no records */
    int32_t sealed_epoch; /* the leader epoch of the seal */
    int64_t caught_up_ms; /* of a compacted topic; 0: never. With `own_epoch`: the stop's time */
    int64_t skipped;      /* offsets that the source deleted before they were copied */
    int64_t source_start; /* the highest log start offset that the source has had (R12) */
    /* No log has copies from `own_epoch` on, or from `first_end` on in the epoch before. Both come
     * from the first report of the mirrored end. With `own_epoch` 0 the seal has a reset record. */
    int32_t own_epoch;
    int64_t first_end;
};

/* Returns the offset at which the latest mirror stopped copying, or -1. The fields of a waiting
 * partition still describe the previous stop. */
static inline int64_t mirror_current_end(const struct image_mirrored *m)
{
    return m->stage == MIRROR_STAGE_WAITING ? -1 : m->mirrored_end;
}

/* Returns the offset from which on a partition that has ended lacks the source's records. A log
 * that failed over after a fork has others in their place. */
static inline int64_t mirror_common_end(int64_t mirrored_end, int64_t fork)
{
    return fork >= 0 ? min_i64(fork, mirrored_end) : mirrored_end;
}

/* Mirrors, sorted by name. */
size_t image_mirror_count(const struct image *image);
const struct image_mirror *image_mirror_at(const struct image *image, size_t i);
const struct image_mirror *image_mirror(const struct image *image, struct text name);

/* Returns true if the name is among `excluded`; patterns are not consulted. */
bool mirror_excludes(const struct image_mirror *mirror, struct text topic);

/* Returns the number of the topic's partitions in that stage. */
int32_t mirror_stage_count(const struct image_topic *topic, enum mirror_stage stage);

/* Rules on the cluster, on users and on tokens would give the source power over this cluster. */
static inline bool mirror_may_bring(const struct acl_rule *rule)
{
    return (rule->type == ACL_TOPIC || rule->type == ACL_GROUP ||
            rule->type == ACL_TRANSACTIONAL_ID) &&
           acl_rule_fault(rule) == NULL;
}

/* A mirror remembers the rules that it has added by their digests. */
int64_t mirror_rule_digest(const struct acl_rule *rule);
bool mirror_has_brought(const struct image_mirror *mirror, int64_t digest);

static inline bool mirror_has_topic(const char *mirror, const struct image_topic *topic)
{
    return topic->mirror != NULL && strcmp(topic->mirror, mirror) == 0;
}

/* Returns true if the partition's leader is to fetch from the source. */
static inline bool mirror_is_copying(const struct image_topic *topic,
                                     const struct image_partition *p)
{
    return (topic->mirror_state == MIRROR_ACTIVE || topic->mirror_state == MIRROR_DRAINING) &&
           topic->mirror_fault == MIRROR_FAULT_NONE && p->mirror->stage == MIRROR_STAGE_COPYING;
}

/* ---- settings ---------------------------------------------------------------------------------*/

/* Patterns are lists of regular expressions (base/pattern.h), separated by commas. */
enum mirror_setting {
    MIRROR_BOOTSTRAP_SERVERS,  /* bootstrap.servers; required */
    MIRROR_SOURCE_CLUSTER_ID,  /* source.cluster.id; required, and never changes */
    MIRROR_SECURITY_PROTOCOL,  /* security.protocol */
    MIRROR_SASL_MECHANISM,     /* sasl.mechanism */
    MIRROR_SASL_USERNAME,      /* sasl.username; or Kerberos's principal, or OAuth's client id */
    MIRROR_SASL_PASSWORD,      /* sasl.password; secret. For GSSAPI the keys (io/kerberos.h) */
    MIRROR_KERBEROS_SERVICE,   /* sasl.kerberos.service.name */
    MIRROR_OAUTH_URL,          /* sasl.oauthbearer.token.endpoint.url */
    MIRROR_OAUTH_SCOPE,        /* sasl.oauthbearer.scope */
    MIRROR_OAUTH_EXTENSIONS,   /* sasl.oauthbearer.extensions */
    MIRROR_OAUTH_TRUSTED,      /* sasl.oauthbearer.ssl.truststore.certificates */
    MIRROR_SSL_TRUSTED,        /* ssl.truststore.certificates */
    MIRROR_SSL_CHAIN,          /* ssl.keystore.certificate.chain */
    MIRROR_SSL_KEY,            /* ssl.keystore.key; secret */
    MIRROR_SSL_KEY_PASSWORD,   /* ssl.key.password; secret */
    MIRROR_SSL_ENDPOINT,       /* ssl.endpoint.identification.algorithm */
    MIRROR_TOPICS_INCLUDE,     /* topics.include; patterns, as are the next five */
    MIRROR_TOPICS_EXCLUDE,     /* topics.exclude */
    MIRROR_GROUPS_INCLUDE,     /* groups.include */
    MIRROR_GROUPS_EXCLUDE,     /* groups.exclude */
    MIRROR_ACLS_INCLUDE,       /* acls.include: names of resources; none by default */
    MIRROR_PROPERTIES_EXCLUDE, /* topic.properties.exclude */
    MIRROR_THROTTLED_RATE,     /* throttled.rate: bytes a second for each node; 0: no limit */
    MIRROR_REFRESH_MS,         /* refresh.interval.ms: of topics; groups take half of it */
    MIRROR_SETTINGS,
};

/* The table of settings. A default is never NULL; _find() returns false for an unknown name. */
const char *mirror_setting_name(enum mirror_setting setting);
const char *mirror_setting_default(enum mirror_setting setting);
bool mirror_setting_is_secret(enum mirror_setting setting);
bool mirror_setting_find(struct text name, enum mirror_setting *ret_setting);

/* Returns the value of a setting that is not secret, or its default. */
struct text mirror_setting(const struct image_mirror *mirror, enum mirror_setting setting);

/* Returns why a mirror cannot have these settings, or NULL. Null values stand for defaults. */
const char *mirror_settings_fault(const struct text values[MIRROR_SETTINGS], struct arena *arena);

/* Compiles a list of patterns into one. Returns NULL if the list is invalid. */
struct pattern *mirror_pattern_new(struct text list);

/* Returns true if a mirror copies the topic setting of this name. */
bool mirror_copies_setting(struct text name);

/* Returns the source's value of a topic setting as Apache Kafka would write it. */
struct text mirror_translate_setting(struct text name, struct text value);

#endif
