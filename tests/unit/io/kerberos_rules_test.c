/* sasl.kerberos.principal.to.local.rules */
#include "io_test.h"

#include <chronik/io/kerberos.h>

static void principals_are_mapped(void **state)
{
    (void)state;
    static const struct {
        const char *rules, *principal, *user;
    } CASES[] = {
        { "DEFAULT", "app@HOME", "app" },
        { "DEFAULT", "app/one@HOME", "app" },
        { "DEFAULT", "app@OTHER", NULL },
        { "DEFAULT", "app/one/two@HOME", NULL },
        { "DEFAULT", "admin\\/x@HOME", NULL },
        { "DEFAULT", "WELLKNOWN/ANONYMOUS@HOME", NULL },
        { "DEFAULT", "@HOME", NULL },
        { "DEFAULT", "\xff@HOME", NULL },
        { "RULE:[1:$1]", "app@OTHER", "app" },
        { "RULE:[1:$1]", "app/one@HOME", NULL },
        { "RULE:[2:$2.$1.$0]/L", "App/one@HOME", "one.app.home" },
        { "RULE:[1:$1@$0](.*@OTHER)s/@.*//U", "app@OTHER", "APP" },
        { "RULE:[1:$1@$0](.*@OTHER)s/@.*///L", "App@OTHER", "app" },
        { "RULE:[1:$1@$0](.*@OTHER)s/@.*//", "app@OTHER.NET", NULL },
        { "RULE:[1:$1](a|ap)s/a/b/ , DEFAULT", "app@HOME", "app" },
        { "RULE:[1:$1]s/p/b/", "app@HOME", "abp" },
        { "RULE:[1:$1]s/p/b/g/U", "app@HOME", "ABB" },
        { "RULE:[1:$1]s/x/y/", "app@HOME", "app" },
        { "RULE:[1:$1]s/(x)?a(.*)/$1$2s\\.\\$/", "app@HOME", "pps.$" },
        { "RULE:[1:$1]s/a/$1/,DEFAULT", "app@HOME", NULL },
        { "RULE:[1:$1@$0],DEFAULT", "app@HOME", NULL },
        { "RULE:[1:$1]s/.*//,DEFAULT", "app@HOME", NULL },
        { "RULE:[1:$1]s/(a+)+[0-9]//,DEFAULT", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaac@HOME", NULL },
    };
    for (unsigned i = 0; i < countof(CASES); i++) {
        struct buf why = { 0 };
        struct kerberos_rules *rules = kerberos_rules_new(text_of(CASES[i].rules), &why);
        assert_non_null(rules);
        char *user = kerberos_rules_apply(rules, text_of(CASES[i].principal), text_of("HOME"));
        if (!text_equal(text_of(user), text_of(CASES[i].user))) {
            fail_msg("%s makes '%.*s' of %s", CASES[i].rules, TEXT_ARG(text_of(user)),
                     CASES[i].principal);
        }
        free(user);
        kerberos_rules_free(rules);
    }
}

static void invalid_rules_are_refused(void **state)
{
    (void)state;
    static const char *const CASES[] = {
        "",
        "default",
        "DEFAULT DEFAULT",
        "RULE:[",
        "RULE:[1",
        "RULE:[1:$1",
        "RULE:[1:$]",
        "RULE:[1:$2]",
        "RULE:[1:$1](a",
        "RULE:[1:$1](*)",
        "RULE:[1:$1]s/a",
        "RULE:[1:$1]s/a/b",
        "RULE:[1:$1]s/(/b/",
        "RULE:[1:$1]l",
    };
    for (unsigned i = 0; i < countof(CASES); i++) {
        struct buf why = { 0 };
        assert_null(kerberos_rules_new(text_of(CASES[i]), &why));
        assert_true(text_starts_with(text_part((char *)why.data, why.len), "rule 1: expected "));
        buf_release(&why);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(principals_are_mapped),
        cmocka_unit_test(invalid_rules_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
