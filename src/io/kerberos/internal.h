/* Private to src/io/kerberos: MIT's library, an identity, an exchange. */
#ifndef CHRONIK_SRC_IO_KERBEROS_INTERNAL_H
#define CHRONIK_SRC_IO_KERBEROS_INTERNAL_H

#include <chronik/base/list.h>
#include <chronik/io/kerberos.h>
#include <gssapi/gssapi_krb5.h>
#include <profile.h>
#include <stdatomic.h>
#include <uv.h>

/* ---- library.c --------------------------------------------------------------------------------*/

#define LIBKRB5_SYMBOLS(X)                                                                         \
    X(GSS_C_NT_HOSTBASED_SERVICE)                                                                  \
    X(GSS_KRB5_NT_PRINCIPAL_NAME)                                                                  \
    X(gss_accept_sec_context)                                                                      \
    X(gss_acquire_cred_from)                                                                       \
    X(gss_delete_sec_context)                                                                      \
    X(gss_display_name)                                                                            \
    X(gss_display_status)                                                                          \
    X(gss_import_name)                                                                             \
    X(gss_init_sec_context)                                                                        \
    X(gss_mech_krb5)                                                                               \
    X(gss_release_buffer)                                                                          \
    X(gss_release_cred)                                                                            \
    X(gss_release_name)                                                                            \
    X(gss_unwrap)                                                                                  \
    X(gss_wrap)                                                                                    \
    X(krb5_c_keylengths)                                                                           \
    X(krb5_cc_close)                                                                               \
    X(krb5_cc_default)                                                                             \
    X(krb5_cc_destroy)                                                                             \
    X(krb5_cc_get_principal)                                                                       \
    X(krb5_cc_resolve)                                                                             \
    X(krb5_free_context)                                                                           \
    X(krb5_free_default_realm)                                                                     \
    X(krb5_free_error_message)                                                                     \
    X(krb5_free_keytab_entry_contents)                                                             \
    X(krb5_free_principal)                                                                         \
    X(krb5_free_unparsed_name)                                                                     \
    X(krb5_get_default_realm)                                                                      \
    X(krb5_get_error_message)                                                                      \
    X(krb5_get_profile)                                                                            \
    X(krb5_init_context)                                                                           \
    X(krb5_kt_add_entry)                                                                           \
    X(krb5_kt_close)                                                                               \
    X(krb5_kt_end_seq_get)                                                                         \
    X(krb5_kt_next_entry)                                                                          \
    X(krb5_kt_resolve)                                                                             \
    X(krb5_kt_start_seq_get)                                                                       \
    X(krb5_parse_name)                                                                             \
    X(krb5_principal_compare)                                                                      \
    X(krb5_unparse_name)                                                                           \
    X(profile_free_list)                                                                           \
    X(profile_get_values)                                                                          \
    X(profile_release)

struct libkrb5 {
#define X(name) __typeof__(name) *name;
    LIBKRB5_SYMBOLS(X)
#undef X
};

bool libkrb5_load(struct libkrb5 *lib, struct buf *why);

/* Append the library's message for an error of krb5 or of GSS-API, and the remedy if one is known.
 * Both return false. */
bool libkrb5_fail(const struct kerberos *k, krb5_error_code code, struct buf *why);
bool libkrb5_fail_gss(const struct kerberos *k, OM_uint32 major, OM_uint32 minor, struct buf *why);

/* ---- identity.c -------------------------------------------------------------------------------*/

struct kerberos {
    /* Constant; NULL where the option is empty. */
    char *given_principal, *keytab_path, *service, *ticket_cache;
    struct kerberos_rules *rules; /* NULL: a client */
    char *memory_name;            /* of its keytab and its ticket cache inside the library */
    bool has_keys;                /* else it uses a ticket cache */

    /* Set by kerberos_open(). */
    bool is_open;
    struct libkrb5 lib;
    krb5_context context;
    krb5_principal principal;
    char *name, *default_realm; /* the latter may be NULL */
    int replay_fd;              /* a listener's replay cache; else -1 */

    /* The thread's own. */
    krb5_keytab keytab;           /* `keys` inside the library */
    bool keytab_is_broken;        /* the file was unusable at the last login */
    uint64_t forgotten_ns;        /* when the tickets were last dropped */
    uint64_t failed_ns;           /* when the client last got no credentials */
    struct buf failure;           /* why */
    krb5_error_code acquire_code; /* of the last attempt to get credentials; 0: success */

    atomic_uint n_refs;
    atomic_bool tickets_are_stale;
    uv_mutex_t lock;   /* for the rest */
    struct buf keys;   /* see keytab.c */
    struct list queue; /* exchanges with a step to run */
    uv_cond_t has_work;
    pthread_t thread;
    bool has_thread, is_stopping, is_detached, skips_destructors;
};

/* Gets the credentials for one login. For a client with keys, this may ask the KDC. */
bool kerberos_acquire(struct kerberos *k, struct buf *why, gss_cred_id_t *ret_credentials);

void kerberos_destroy(struct kerberos *k);

/* ---- keytab.c ---------------------------------------------------------------------------------*/

/* Gives the library the principal's current keys: those of the file, if the identity has one. After
 * a failure to read the file, the earlier keys stay. */
bool keytab_refresh(struct kerberos *k, struct buf *why);
void keytab_release(struct kerberos *k);

/* ---- exchange.c, gssapi.c ---------------------------------------------------------------------*/

/* The token that the next step gets. */
enum gssapi_stage {
    GSSAPI_NOTHING, /* a client's three */
    GSSAPI_PROOF,
    GSSAPI_OFFER,
    GSSAPI_TICKET, /* a listener's three */
    GSSAPI_EMPTY,
    GSSAPI_CHOICE,
    GSSAPI_ENDED,
};

struct kerberos_exchange {
    struct kerberos *k;
    char *target; /* a client's "service@host" */

    /* The thread's during a step, else the loop's. */
    enum gssapi_stage stage;
    gss_ctx_id_t context;
    struct buf in, out, why, keytab_problem;
    char *user;
    enum kerberos_status status;
    bool is_transient;

    /* The loop's. */
    void (*done)(void *arg, const struct kerberos_result *result); /* NULL: no step is awaited */
    void *arg;
    uv_async_t has_run;

    /* Under the identity's lock. */
    struct list link;
    bool is_running;
    bool is_closing; /* `has_run` must not be used */
    bool is_orphan;  /* the thread frees the exchange */
};

/* Consumes `in`, and fills `out` or `why`. On the identity's thread. */
enum kerberos_status gssapi_step(struct kerberos_exchange *x);

#endif
