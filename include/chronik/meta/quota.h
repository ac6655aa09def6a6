/* Quotas: how much of a broker clients may use (KIP-13, KIP-124, KIP-546, KIP-599, KIP-612).
 *
 *     user app                        may send       10000000 bytes a second
 *     user app, client id nightly     may send        1000000
 *     every other user                may send        5000000, each of them
 *     address 192.0.2.1               may connect          10 times a second
 *
 * A quota belongs to an entity: a user, a client id, the two together, or an address. Each part is
 * a name, or the default for all names without a quota of their own.
 *
 * All functions are pure. The cluster's quotas are part of its image (meta/image.h). */
#ifndef CHRONIK_META_QUOTA_H
#define CHRONIK_META_QUOTA_H

#include <chronik/io/net.h>

/* The parts of an entity. The numbers are stored in the metadata. */
enum quota_part { QUOTA_USER, QUOTA_CLIENT, QUOTA_IP, QUOTA_PARTS };

struct quota_entity {
    uint8_t parts;                /* set of 1 << enum quota_part */
    struct text user, client, ip; /* null for a part that is in `parts` means the default */
};

/* An entity as an initializer, from any struct that has the same fields; and as an entity. */
#define QUOTA_ENTITY_FIELDS(from)                                                                  \
    .parts = (from)->parts, .user = (from)->user, .client = (from)->client, .ip = (from)->ip
#define QUOTA_ENTITY_OF(from) ((struct quota_entity){ QUOTA_ENTITY_FIELDS(from) })

/* The numbers are stored in the metadata. */
enum quota_kind {
    QUOTA_PRODUCED,    /* bytes per second that a broker receives */
    QUOTA_CONSUMED,    /* bytes per second that a broker sends */
    QUOTA_TIME,        /* percent of a broker's time */
    QUOTA_MUTATIONS,   /* partitions per second that the cluster creates or deletes */
    QUOTA_CONNECTIONS, /* connections per second that a broker accepts */
    QUOTA_KINDS
};

struct quota {
    struct quota_entity entity;
    double values[QUOTA_KINDS]; /* 0: none */
};

/* Convert to and from Kafka's names, such as "client-id" and "producer_byte_rate"; false for an
 * unknown name. */
const char *quota_part_word(enum quota_part part);
const char *quota_kind_word(enum quota_kind kind);
bool quota_find_part(struct text word, enum quota_part *ret_part);
bool quota_find_kind(struct text word, enum quota_kind *ret_kind);

/* The name of one part of an entity. */
struct text *quota_name(struct quota_entity *entity, enum quota_part part);

/* Returns true if both have the same parts, names and defaults. */
bool quota_entity_equal(const struct quota_entity *a, const struct quota_entity *b);

/* Return the reason why the entity is invalid, or cannot have this quota, as a message for the
 * client; NULL if it is valid. The value 0, meaning no quota, is always valid. */
const char *quota_entity_fault(const struct quota_entity *entity);
const char *quota_fault(const struct quota_entity *entity, enum quota_kind kind, double value);

/* ---- the quotas of a cluster ------------------------------------------------------------------*/

struct quotas;

struct quotas *quotas_new(void);
void quotas_free(struct quotas *quotas);

/* Sets a quota, or removes it (0). Entity and value must be valid. */
void quotas_set(struct quotas *quotas, const struct quota_entity *entity, enum quota_kind kind,
                double value);

/* The entities that have any quota, sorted. */
size_t quotas_count(const struct quotas *quotas);
const struct quota *quotas_at(const struct quotas *quotas, size_t i);
const struct quota *quotas_find(const struct quotas *quotas, const struct quota_entity *entity);

/* Returns true if both have the same entities, with the same values. */
bool quotas_equal(const struct quotas *a, const struct quotas *b);

/* Returns true if any entity has a quota of that kind. */
bool quotas_limit(const struct quotas *quotas, enum quota_kind kind);

/* Returns the quota that applies to a client, or NULL: that of the most specific entity with this
 * kind of quota, where users take precedence over client ids. */
const struct quota *quotas_of_client(const struct quotas *quotas, enum quota_kind kind,
                                     struct text user, struct text client);

/* Returns the quota that applies to connections from an address, or NULL. */
const struct quota *quotas_of_ip(const struct quotas *quotas, const struct net_address *ip);

/* ---- usage ------------------------------------------------------------------------------------*/

/* Using `n` of a quota of `rate` per second costs n / rate seconds. A client may run ahead of the
 * clock by the length of the window: a burst of that length passes, and after it the rate. Apache
 * Kafka counts in samples, with the same effect. Starts zeroed. */
struct quota_use {
    uint64_t until_ns;
};

/* Charges `n`, even beyond what is left. */
void quota_spend(struct quota_use *use, uint64_t now_ns, double rate, double n);

/* Returns the time in ns until more may be used; 0 if it may be used now. */
uint64_t quota_wait_ns(const struct quota_use *use, uint64_t now_ns, uint64_t window_ns);

#endif
