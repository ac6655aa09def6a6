/* The client's side of OAUTHBEARER (RFC 7628, KIP-768). A token comes from a token endpoint, by the
 * client credentials grant (RFC 6749), or from a file. */
#ifndef CHRONIK_SASL_OAUTH_H
#define CHRONIK_SASL_OAUTH_H

#include <chronik/http/get.h>

/* The texts and the proxy must outlive the login. */
struct oauth_options {
    const char *url; /* https://, http:// or file:. Reading a file blocks */
    struct text client_id, client_secret, scope;
    struct text extensions; /* "NAME=VALUE,…" (KIP-342) */
    struct text trusted;    /* the endpoint's authorities in PEM; empty: the system's */
    const struct forward_proxy *proxy;
};

/* A login, which the connections of one loop share. */
struct oauth {
    struct oauth_options options;
    struct tls *tls;
    struct buf message; /* the SASL message with the last token */
    uint64_t renew_ns;  /* from this time on a connection needs a new token */
    bool is_fixed;      /* there is no source of tokens, so the message serves every connection */
};

struct oauth *oauth_new(const struct oauth_options *options);

/* Returns a login that always presents this token, even after a broker has refused the token. */
struct oauth *oauth_new_fixed(struct text token);
void oauth_free(struct oauth *oauth);

/* Returns the path of a file: URL, or NULL. */
const char *oauth_url_path(const char *url);

bool oauth_extensions_are_valid(struct text extensions);

/* Appends the text in the encoding of forms. */
void oauth_put_encoded(struct buf *out, struct text text);

/* Returns true if a token endpoint's error code means that a retry cannot succeed. */
bool oauth_error_is_final(struct text code);

/* Embedded in its owner, which fills in the first four members. */
struct oauth_request {
    struct oauth *oauth;
    struct loop *loop;
    bool (*allows)(struct oauth_request *request, const struct net_address *address);
    /* With `error` 0, `oauth->message` is ready. Otherwise `problem` is a sentence, and `error` is
     * -ENOKEY, or -EREMOTEIO if a retry may help. */
    void (*done)(struct oauth_request *request, int error, const char *problem);
    struct https_request *post; /* NULL: none is in flight */
};

/* Obtains a token, unless the last token is fresh or fixed. `done` may be called from inside. */
void oauth_request_start(struct oauth_request *request);

/* Harmless if the request is not in flight. */
void oauth_request_cancel(struct oauth_request *request);

#endif
