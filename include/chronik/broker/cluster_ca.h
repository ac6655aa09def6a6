/* The cluster's own certificate authority. */
#ifndef CHRONIK_BROKER_CLUSTER_CA_H
#define CHRONIK_BROKER_CLUSTER_CA_H

#include <chronik/base/bytes.h>
#include <chronik/io/job.h>
#include <chronik/io/timer.h>

struct broker;
struct image;

struct cluster_ca {
    struct timer timer;
    struct job writing;    /* writes AUTHORITY_FILE */
    char *path;            /* of that file; NULL unless it is being written */
    struct buf pem;        /* its new contents */
    int32_t written_epoch; /* epoch of the authorities in that file; -1 if none */
    int error;
    char *secret;   /* the cluster secret, under which private keys are sealed */
    bool proposing; /* a change of the authorities is in flight */
    /* Epoch of the authorities whose key this node could not unseal; -1 if none. */
    int32_t locked_epoch;
    bool has_issued;    /* this node has a certificate */
    int64_t issued_s;   /* its time of issue, in seconds since 1970 */
    uint8_t issuer[32]; /* hash of the certificate that signed it */
};

/* cluster_ca_is_usable() returns false, after logging, if this node needs a certificate that the
 * cluster cannot issue yet. cluster_ca_notify() schedules a check for work. */
void cluster_ca_init(struct broker *broker);
void cluster_ca_set_secret(struct broker *broker, const char *secret); /* copied; may be NULL */
bool cluster_ca_is_usable(const struct broker *broker);
void cluster_ca_notify(struct broker *broker);
void cluster_ca_stop(struct broker *broker);
void cluster_ca_release(struct broker *broker);

/* cluster_ca_reissue() schedules a new certificate for this node, and rereads the other files that
 * its listeners need. cluster_ca_certifies() returns true if the listener gets its certificate from
 * the cluster's authority. */
void cluster_ca_reissue(struct broker *broker);
bool cluster_ca_certifies(const struct broker *broker, const char *listener);

/* Returns true if this node's secret opens the keys of another image's authorities. */
bool cluster_ca_opens(const struct broker *broker, const struct image *image);

#endif
