/* A blocking client of a schema registry's REST API. It has a loop of its own, so a callback of the
 * shell's loop may use it. It prints nothing before schema_client_report(). */
#ifndef CHRONIK_TOOLS_SHELL_SCHEMAS_CLIENT_H
#define CHRONIK_TOOLS_SHELL_SCHEMAS_CLIENT_H

#include "tools/shell/shell.h"

#include <chronik/registry/json_tree.h>

struct schema_client {
    struct shell *shell;
    struct arena arena; /* paths and responses; the owner may reset it between calls */

    /* The outcome of the last call. */
    enum ctl_code code;
    int status;           /* of HTTP; 0: no response */
    struct buf problem;   /* a sentence, unless the code is CTL_OK */
    struct remedy remedy; /* with which `problem` ends; may be empty */
    bool is_absent;       /* opening failed because the cluster has no registry */

    /* Private. */
    struct admin admin; /* the loop, and the connection that finds the registry */
    struct http_client *http;
    struct text *urls;
    size_t n_urls, current;
    const char *headers;
    bool may_inherit;      /* `headers` have no login, so Kafka's login may serve */
    const char *inherited; /* the headers with that login; NULL: not needed so far */
    size_t inherited_at;   /* the only URL that gets them */
};

/* Uses schema.registry.url of the profile, or else the listener in the brokers' settings. The
 * client must be closed after a failure, too. */
bool schema_client_open(struct schema_client *client, struct shell *shell);

/* Uses another registry, with the login and TLS in `settings`, the text of a properties file. */
bool schema_client_open_at(struct schema_client *client, struct shell *shell, struct text urls,
                           struct text settings);
void schema_client_close(struct schema_client *client);

/* Prints the failure of the last call, if any, and sets the exit code. */
void schema_client_report(struct schema_client *client);

/* Returns the response, or NULL on failure. `body` may be NULL; `fmt` makes the path. */
const struct json_node *schema_call(struct schema_client *client, const char *method,
                                    const struct buf *body, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#define schema_get(client, ...) schema_call(client, "GET", NULL, __VA_ARGS__)

/* A document_find for a client: gets a version, even if it is soft-deleted. */
const struct json_node *schema_find_version(void *client, struct text subject, int32_t version);

/* Returns true, and forgets the failure, if the last call named something that does not exist. */
bool schema_was_missing(struct schema_client *client);

/* Returns the text percent-encoded. */
const char *schema_escape(struct schema_client *client, struct text text);

/* Returns "/config/SUBJECT" for the resource "config", or "/config" without a subject. */
const char *schema_scope(struct schema_client *client, const char *resource, struct text subject);

#endif
