/* chronikctl authority: list, renew, switch.
 *
 * The setting chronik.authority.renewal makes the cluster replace its CA, and chronik.authority has
 * the current certificates. */
#include "authorities.h"

#include "tools/admin/polling.h"
#include "tools/admin/requests.h"

#include <chronik/base/pem.h>
#include <chronik/io/crypto.h>
#include <chronik/meta/config.h>

static struct text authority_setting(enum broker_setting setting)
{
    return text_of(config_broker_setting(setting)->name);
}

struct text authorities_read(struct ctl *ctl)
{
    struct text key = authority_setting(SETTING_CHRONIK_AUTHORITY);
    const struct admin_resources of = admin_resource(&ctl->admin, RESOURCE_BROKER, text_of(""));
    if (admin_is_confined(&ctl->admin, ACL_DESCRIBE_CONFIGS)) {
        return text_of("");
    }
    const struct describe_configs_response *response =
        admin_describe_configs(&ctl->admin, of, &key, 1);
    if (response == NULL) {
        return TEXT_NULL;
    }
    bool has_value = response->n_results == 1 && response->results->n_configs == 1 &&
                     response->results->configs->value.len > 0;
    return has_value ? response->results->configs->value : text_of("");
}

/* Like authorities_read(), but a missing right is a failure. */
static struct text authority_read_all(struct ctl *ctl)
{
    return ctl_require_one(ctl, ACL_CLUSTER, TEXT_NULL, ACL_DESCRIBE_CONFIGS,
                           &wire_describe_configs)
               ? authorities_read(ctl)
               : TEXT_NULL;
}

static unsigned authority_count(struct text certificates)
{
    struct buf certificate = { 0 };
    unsigned n = 0;
    while (pem_next(&certificates, "CERTIFICATE", &certificate)) {
        n++;
    }
    buf_release(&certificate);
    return n;
}

/* ---- list -------------------------------------------------------------------------------------*/

/* As `openssl x509 -fingerprint -sha256` writes it. */
static struct text authority_fingerprint(struct ctl *ctl, struct bytes certificate)
{
    uint8_t hash[CRYPTO_SHA256];
    struct text shown = text_of("");
    crypto_digest(CRYPTO_HASH_256, certificate, hash);
    for (unsigned i = 0; i < sizeof hash; i++) {
        shown = arena_printf(&ctl->admin.arena, "%.*s%s%02X", TEXT_ARG(shown), i > 0 ? ":" : "",
                             hash[i]);
    }
    return shown;
}

void run_authority_list(struct ctl *ctl)
{
    struct text rest = authority_read_all(ctl);
    struct buf certificate = { 0 };
    for (unsigned i = 0; pem_next(&rest, "CERTIFICATE", &certificate); i++) {
        output_text(&ctl->output, text_of(i == 0 ? "signs" : "next"));
        output_text(&ctl->output, authority_fingerprint(ctl, buf_bytes(&certificate)));
    }
    buf_release(&certificate);
}

/* ---- renew and switch -------------------------------------------------------------------------*/

/* Sets chronik.authority.renewal, and waits until the cluster has `n` authorities. */
static bool authority_change(struct ctl *ctl, const char *renewal, unsigned n)
{
    struct text name = authority_setting(SETTING_CHRONIK_AUTHORITY_RENEWAL);
    if (!ctl_set_for_cluster(ctl, name, renewal, "setting", name)) {
        return false;
    }
    struct polling polling =
        polling_begin(&ctl->admin, (struct polling_rule){ .pause_ms = 100, .n_pauses = 100 });
    do {
        if (authority_count(authorities_read(ctl)) == n) {
            return true;
        }
    } while (ctl->shell.code == CTL_OK && polling_pause(&polling));
    ctl_fail(ctl, CTL_FAILED, "the cluster has not done that yet: its controller's log says why");
    return false;
}

void run_authority_renew(struct ctl *ctl)
{
    struct text now = authority_read_all(ctl);
    if (now.len == 0) {
        if (now.data != NULL) {
            ctl_fail(ctl, CTL_FAILED,
                     "the cluster has no authority of its own, or this user may not see it "
                     "(describe-configs on the cluster); it has one from chronik.version 4 on: %s",
                     ctl_offer(ctl, "`chronikctl upgrade`", .node = -1));
        }
    } else if (authority_change(ctl, "new", 2)) {
        ctl_note(ctl,
                 "There is a second authority. Give each client a new file (chronikctl "
                 "client-config), then: %s",
                 ctl_offer(ctl, "`chronikctl authority switch`", .node = -1));
    }
}

void run_authority_switch(struct ctl *ctl)
{
    struct text now = authority_read_all(ctl);
    if (now.data != NULL && authority_count(now) < 2) {
        ctl_fail(ctl, CTL_FAILED, "there is no second authority: %s",
                 ctl_offer(ctl, "`chronikctl authority renew`", .node = -1));
    } else if (now.data != NULL &&
               ctl_confirm(ctl, "lock out clients that do not know the new authority yet")) {
        if (authority_change(ctl, "switch", 1)) {
            ctl_note(ctl, "The new authority signs the certificates of all nodes.");
        }
    }
}
