/* The settings of the authorizer, its super users and the topic policy, and mistakes that would
 * make them useless. The ACLs themselves are in the metadata. */
#include "internal.h"

#include <chronik/meta/topic_policy.h>

static const char *const AUTHORIZERS[] = {
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "kafka.security.authorizer.AclAuthorizer",
};

static void check_authorizer(struct options *o, struct text class)
{
    for (size_t i = 0; i < countof(AUTHORIZERS); i++) {
        if (text_is(class, AUTHORIZERS[i])) {
            return;
        }
    }
    options_refuse(o, "authorizer.class.name", "classes cannot be loaded: use %s", AUTHORIZERS[0]);
}

static void check_super_users(struct options *o, struct text users)
{
    while (users.len > 0) {
        struct text one = text_trim(text_cut(&users, ';'));
        struct text name = one, type = text_cut(&name, ':');
        bool is_principal = name.len > 0 && (text_is(type, "User") || text_is(type, "Group"));
        if (one.len > 0 && !is_principal) {
            options_refuse(o, "super.users",
                           "%.*s is not a principal: write User:NAME or Group:NAME, and "
                           "separate several with ';'",
                           TEXT_ARG(one));
        } else if (memmem(one.data, one.len, ",User:", 6) != NULL ||
                   memmem(one.data, one.len, ",Group:", 7) != NULL) {
            options_refuse(o, "super.users", "%.*s is one name; separate users with ';'",
                           TEXT_ARG(one));
        }
    }
}

static void options_check_topic_policy(struct options *o)
{
    const struct config_layers layers = { .file = &o->settings };
    struct arena arena;
    const char *setting;
    arena_init(&arena, 0);
    const char *fault = topic_policy_fault(&layers, &arena, &setting);
    if (fault != NULL) {
        options_refuse(o, setting, "%s", fault);
    }
    arena_release(&arena);
}

/* A claim for the wrong listener would leave the groups' deny ACLs without effect, or admit
 * every account. */
static void options_check_claims(struct options *o)
{
    for (size_t i = 0; i < o->settings.n; i++) {
        const char *name = o->settings.items[i].name, *claim = o->settings.items[i].value;
        const struct config_def *def = config_of_listener(text_of(name));
        bool is_ignored = claim[0] != '\0' &&
                          (def == config_broker_setting(SETTING_CHRONIK_OAUTH_GROUPS_CLAIM) ||
                           def == config_broker_setting(SETTING_CHRONIK_OAUTH_REQUIRED_CLAIMS));
        for (size_t k = 0; k < o->n_listeners && is_ignored; k++) {
            const struct jwt_rules *rules = &o->listeners[k].issuer.rules;
            is_ignored = rules->groups_claim != claim && rules->required_claims != claim;
        }
        if (is_ignored) {
            options_refuse(
                o, name,
                "no listener would use this claim: name a listener that offers OAUTHBEARER");
        }
    }
}

void options_check_rules(struct options *o)
{
    /* The first ACLs are created by the first user: the one that the settings name, or admin. */
    const char *first = o->first_user.name != NULL ? o->first_user.name : "admin";
    char *user = mem_sprintf("User:%s", first);
    if (options_is_secure(o) && !options_is_set(o, SETTING_SUPER_USERS)) {
        o->default_super_user = first;
    }
    options_secure(o, SETTING_AUTHORIZER_CLASS_NAME, text_of(AUTHORIZERS[0]));
    options_secure(o, SETTING_SUPER_USERS, text_of(user));
    free(user);

    struct text class = options_get(o, SETTING_AUTHORIZER_CLASS_NAME);
    struct text users = options_get(o, SETTING_SUPER_USERS);
    check_super_users(o, users);
    options_check_claims(o);
    options_check_topic_policy(o);
    if (class.len > 0) {
        check_authorizer(o, class);
    } else if (users.len > 0) {
        options_complain(o, DIAG_WARN, "super.users",
                         "without authorizer.class.name every client may do everything");
    }
    if (class.len > 0 && users.len == 0) {
        options_log(o, DIAG_WARN,
                    "authorizer.class.name is set and super.users is empty: no client can create "
                    "ACLs unless an ACL allows it; set super.users=User:NAME");
    }
}
