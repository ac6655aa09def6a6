/* chronikctl console: checks the flags, and refuses to share a cluster unsafely by accident. */
#include "tools/chronikctl/ctl.h"
#include "tools/shell/units.h"

#include <chronik/io/cidr.h>

enum {
    CONSOLE_IDLE_MS = 30 * 60 * 1000,
    CONSOLE_WORKDAY_MS = 8 * 60 * 60 * 1000,
    CONSOLE_TIME_MAX_MS = 7 * 24 * 60 * 60 * 1000,
};

static const enum flag_key CONSOLE_SHARING_FLAGS[] = {
    FLAG_TLS_CERT,         FLAG_TLS_KEY,         FLAG_PLAIN_HTTP,
    FLAG_NO_LOGIN,         FLAG_HOST_NAMES,      FLAG_SESSION_IDLE,
    FLAG_SESSION_LIFETIME, FLAG_TRUSTED_PROXIES, FLAG_SEND_PROXY,
};

static int64_t console_read_time(struct ctl *ctl, enum flag_key key, int64_t ms)
{
    const char *value = args_value(&ctl->args, key);
    if (value != NULL &&
        (!units_parse_time(text_of(value), &ms) || ms < 1000 || ms > CONSOLE_TIME_MAX_MS)) {
        ctl_fail(ctl, CTL_USAGE, "--%s takes a time from 1s to 7d", flags[key].name);
    }
    return ms;
}

/* Returns NULL, or the fault of the command line. */
static const char *console_read_shared(struct ctl *ctl, struct console_options *options)
{
    const struct args *args = &ctl->args;
    bool is_plain = args_has(args, FLAG_PLAIN_HTTP);
    struct text host;
    if (args_has(args, FLAG_PORT) ||
        !text_to_host_port(text_of(args_value(args, FLAG_LISTEN)), &host, &options->port)) {
        return "--listen takes HOST:PORT, as in 0.0.0.0:8443, and replaces --port";
    }
    options->listen =
        host.len > 0 ? arena_printf(&ctl->shell.line, "%.*s", TEXT_ARG(host)).data : "0.0.0.0";
    options->tls_cert = args_value(args, FLAG_TLS_CERT);
    options->tls_key = args_value(args, FLAG_TLS_KEY);
    options->host_names = args_value(args, FLAG_HOST_NAMES);
    options->is_anonymous = args_has(args, FLAG_NO_LOGIN);
    options->idle_ms = console_read_time(ctl, FLAG_SESSION_IDLE, CONSOLE_IDLE_MS);
    options->lifetime_ms = console_read_time(ctl, FLAG_SESSION_LIFETIME, CONSOLE_WORKDAY_MS);
    options->sends_origin = args_has(args, FLAG_SEND_PROXY);
    options->proxies = args_value(args, FLAG_TRUSTED_PROXIES);
    if (options->proxies != NULL && !cidr_is_list(text_of(options->proxies))) {
        return "--trusted-proxies takes IP addresses or ranges, as in 192.0.2.7,10.1.0.0/24";
    }
    if (!ctl->shell.has_login && !options->is_anonymous) {
        return "the connection to the cluster has no login, so every visitor of the console "
               "could use the cluster. Set security.protocol=SASL_SSL in the file of "
               "--command-config, or accept that with --no-login";
    }
    if (ctl->shell.has_login && options->is_anonymous) {
        return "--no-login needs a listener without SASL: a shared console never uses the "
               "credentials of its profile";
    }
    if (options->tls_cert != NULL) {
        return is_plain ? "--plain-http and --tls-cert exclude each other" : NULL;
    }
    if (options->tls_key != NULL) {
        return "--tls-key needs --tls-cert";
    }
    if (!is_plain && !options->is_anonymous && host_locality(options->listen) != HOST_LOOPBACK) {
        return "passwords would cross the network unencrypted. Add --tls-cert and --tls-key, or "
               "--plain-http if a proxy provides TLS";
    }
    return NULL;
}

/* Like console_read_shared(), without --listen. */
static const char *console_read_local(struct ctl *ctl, struct console_options *options)
{
    int32_t port = args_number(&ctl->args, FLAG_PORT, 0);
    for (size_t i = 0; i < countof(CONSOLE_SHARING_FLAGS); i++) {
        enum flag_key key = CONSOLE_SHARING_FLAGS[i];
        if (args_has(&ctl->args, key)) {
            return arena_printf(&ctl->shell.line, "--%s needs --listen", flags[key].name).data;
        }
    }
    options->port = (uint16_t)port;
    options->idle_ms = CONSOLE_WORKDAY_MS;
    return port > UINT16_MAX ? "--port takes a number up to 65535" : NULL;
}

void run_console(struct ctl *ctl)
{
    struct console_options options = {
        .interpreter = &ctl_interpreter,
        .is_read_only = args_has(&ctl->args, FLAG_READ_ONLY),
    };
    const char *fault = args_has(&ctl->args, FLAG_LISTEN) ? console_read_shared(ctl, &options)
                                                          : console_read_local(ctl, &options);
    if (fault != NULL) {
        ctl_fail(ctl, CTL_USAGE, "%s", fault);
    } else if (ctl->shell.code == CTL_OK) {
        ctl->front_ends->console(&ctl->shell, &options);
    }
}
