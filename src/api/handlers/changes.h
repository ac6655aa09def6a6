/* The log of changes that clients make to the cluster. Each change is logged once, when it is done,
 * by the node that got the request, with the client's id and address. */
#ifndef CHRONIK_SRC_API_HANDLERS_CHANGES_H
#define CHRONIK_SRC_API_HANDLERS_CHANGES_H

#include <chronik/api/api.h>

struct changes {
    struct request *request;
    struct diag *diag;
    struct text origin; /* user, client id and address; copied, as the connection may close */
    unsigned n;
};

/* Call when the request starts. */
void changes_init(struct changes *changes, struct request *request);

/* Logs one change. Only the first few of a request are written. */
void changes_log(struct changes *changes, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

void changes_log_created(struct changes *changes, struct text name,
                         const struct meta_create_topics_response_topic *topic);

/* Logs how many changes were not written. */
void changes_end(struct changes *changes);

/* Copies a resource's current dynamic settings, as this node knows them, into the request's
 * arena. */
struct image_configs changes_settings(struct request *request, enum image_resource type,
                                      struct text name);

/* Logs each changed setting with its old and new value, unless it is secret. */
void changes_log_settings(struct changes *changes, enum image_resource type, struct text name,
                          const struct image_configs *before, const struct image_configs *after);

#endif
