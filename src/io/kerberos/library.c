/* Loads MIT's library, and adds remedies to its error messages. */
#include "internal.h"

#include <dlfcn.h>

/* The library is never unloaded. libkrb5 comes with it. */
bool libkrb5_load(struct libkrb5 *lib, struct buf *why)
{
    void *library = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
    bool ok = library != NULL;
#define X(name) ok = ok && (*(void **)&lib->name = dlsym(library, #name)) != NULL;
    LIBKRB5_SYMBOLS(X)
#undef X
    if (!ok) {
        buf_printf(why,
                   "MIT's Kerberos library cannot be loaded (%s): install version 1.18 or later, "
                   "as by apt install libgssapi-krb5-2",
                   dlerror());
    }
    return ok;
}

static const char *libkrb5_remedy(const struct kerberos *k, krb5_error_code code)
{
    bool is_listener = k->rules != NULL;
    switch (code) {
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5KRB_AP_ERR_TKT_NYV:
    case KRB5_KDCREP_SKEW:
        return "synchronize the clocks of client, broker and KDC";
    case KRB5KRB_AP_ERR_TKT_EXPIRED:
        return "run kinit at the client, or synchronize the clocks of client, broker and KDC";
    case KRB5KRB_AP_ERR_BADKEYVER:
    case KRB5KRB_AP_ERR_NOKEY:
    case KRB5KRB_AP_ERR_BAD_INTEGRITY:
    case KRB5KDC_ERR_PREAUTH_FAILED:
        return is_listener ? "install the current keytab, or run kinit at a client whose ticket is "
                             "older than that"
                           : "the KDC has another key: use the principal's current keytab";
    case KRB5KRB_AP_ERR_NOT_US:
    case KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN:
        return "the client's sasl.kerberos.service.name and the host that it connects to must be "
               "those of the broker's principal";
    case KRB5KDC_ERR_C_PRINCIPAL_UNKNOWN:
        return "create the principal, or check its realm";
    case KRB5_KDC_UNREACH:
    case KRB5_REALM_UNKNOWN:
    case KRB5_REALM_CANT_RESOLVE:
        return "check that the KDC runs, and its address in krb5.conf";
    case KRB5_CONFIG_NODEFREALM:
        return "write the principal as NAME@REALM";
    case KRB5_FCC_NOFILE:
    case KRB5_CC_NOTFOUND:
        return "run kinit, or configure a keytab";
    default:
        return NULL;
    }
}

static void libkrb5_put_remedy(const struct kerberos *k, krb5_error_code code, struct buf *why)
{
    const char *remedy = libkrb5_remedy(k, code);
    if (remedy != NULL) {
        buf_printf(why, "; %s", remedy);
    }
}

bool libkrb5_fail(const struct kerberos *k, krb5_error_code code, struct buf *why)
{
    const char *message = k->lib.krb5_get_error_message(k->context, code);
    buf_printf(why, "%s", message);
    k->lib.krb5_free_error_message(k->context, message);
    libkrb5_put_remedy(k, code, why);
    return false;
}

/* The message may quote names from the peer's token, so its length is limited. */
bool libkrb5_fail_gss(const struct kerberos *k, OM_uint32 major, OM_uint32 minor, struct buf *why)
{
    enum { MESSAGE_BYTES_MAX = 400 };
    krb5_error_code code = (krb5_error_code)minor;
    bool has_detail = code < 0 || (code > 0 && GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE);
    gss_buffer_desc message = GSS_C_EMPTY_BUFFER;
    OM_uint32 ignored, position = 0;
    k->lib.gss_display_status(&ignored, has_detail ? minor : major,
                              has_detail ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID,
                              &position, &message);
    struct text head = text_head(text_part(message.value, message.length), MESSAGE_BYTES_MAX);
    buf_printf(why, "%.*s", TEXT_ARG(head));
    k->lib.gss_release_buffer(&ignored, &message);
    if (GSS_ROUTINE_ERROR(major) == GSS_S_CREDENTIALS_EXPIRED) {
        code = KRB5KRB_AP_ERR_TKT_EXPIRED;
    }
    libkrb5_put_remedy(k, code, why);
    return false;
}
