/* The simulator has no Kerberos: settings that ask for it are refused, so no exchange begins. */
#include <chronik/io/kerberos.h>

void kerberos_set_config(struct text path)
{
    (void)path;
}

struct kerberos *kerberos_new(const struct kerberos_options *options)
{
    kerberos_rules_free(options->rules);
    return NULL;
}

void kerberos_unref(struct kerberos *k)
{
    check(k == NULL);
}

bool kerberos_open(struct kerberos *k, struct buf *why)
{
    (void)k;
    buf_printf(why, "the simulator has no Kerberos");
    return false;
}

const char *kerberos_principal(const struct kerberos *k)
{
    (void)k;
    abort();
}

void kerberos_forget_tickets(struct kerberos *k)
{
    (void)k;
    abort();
}

struct kerberos_exchange *kerberos_exchange_open(struct loop *loop, struct kerberos *k,
                                                 const char *host)
{
    (void)loop, (void)k, (void)host;
    abort();
}

void kerberos_exchange_step(struct kerberos_exchange *x, struct bytes token,
                            void (*done)(void *arg, const struct kerberos_result *result),
                            void *arg)
{
    (void)x, (void)token, (void)done, (void)arg;
    abort();
}

void kerberos_exchange_close(struct kerberos_exchange *x)
{
    check(x == NULL);
}
