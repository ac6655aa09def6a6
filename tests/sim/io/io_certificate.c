/* Certificates without cryptography: their bytes follow from who they are for, and when, so that
 * lives can be repeated. No simulated listener speaks TLS, so nobody looks into them. */
#include <chronik/io/certificate.h>

static void certify(const char *name, size_t len, int64_t now_s, struct certificate *to)
{
    buf_printf(&to->key, "key of %.*s, %lld", (int)len, name, (long long)now_s);
    buf_printf(&to->own, "%.*s, %lld", (int)len, name, (long long)now_s);
}

void certificate_make_authority(struct text name, int64_t now_s, struct certificate *ret_made)
{
    certify(name.data, name.len, now_s, ret_made);
}

bool certificate_issue(const struct certificate *authority, const char *const *hosts,
                       size_t n_hosts, int64_t now_s, struct certificate *ret_made)
{
    check(authority->key.len > 0 && n_hosts > 0);
    certify(hosts[0], strlen(hosts[0]), now_s, ret_made);
    return true;
}

void certificate_release(struct certificate *certificate)
{
    buf_release(&certificate->key);
    buf_release(&certificate->own);
}
