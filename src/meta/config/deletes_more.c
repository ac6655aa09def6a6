/* Which changes of settings delete more data (chronik/meta/deletes_more.h). */
#include <chronik/meta/deletes_more.h>

/* A negative limit is no limit. */
static bool deletion_limit_is_lower(struct text before, struct text after)
{
    int64_t old, new;
    return text_to_i64(before, &old) && text_to_i64(after, &new) && new >= 0 &&
           (old < 0 || new < old);
}

/* A policy from a user's file may have spaces, so it is no canonical list. */
static bool deletion_policy_has(struct text policy, const char *word)
{
    return policy.len > 0 && memmem(policy.data, policy.len, word, strlen(word)) != NULL;
}

static bool deletion_policy_adds_delete(struct text before, struct text after)
{
    return deletion_policy_has(after, "delete") && !deletion_policy_has(before, "delete");
}

static bool deletion_policy_adds_compact(struct text before, struct text after)
{
    return deletion_policy_has(after, "compact") && !deletion_policy_has(before, "compact");
}

static bool deletion_is_turned_on(struct text before, struct text after)
{
    return text_is(before, "false") && text_is(after, "true");
}

static const struct deletion_rule {
    const char *name;
    bool (*applies)(struct text before, struct text after);
    enum deletes_more way;
} DELETION_RULES[] = {
    { "retention.ms", deletion_limit_is_lower, DELETES_BY_RETENTION },
    { "retention.bytes", deletion_limit_is_lower, DELETES_BY_RETENTION },
    { "cleanup.policy", deletion_policy_adds_delete, DELETES_BY_RETENTION },
    { "cleanup.policy", deletion_policy_adds_compact, DELETES_BY_COMPACTION },
    { "min.compaction.lag.ms", deletion_limit_is_lower, DELETES_SOONER },
    { "delete.retention.ms", deletion_limit_is_lower, DELETES_SOONER },
    { "log.cleaner.enable", deletion_is_turned_on, DELETES_SOONER },
    { "offsets.retention.minutes", deletion_limit_is_lower, DELETES_SOONER },
    { "chronik.remote.undelete.ms", deletion_limit_is_lower, DELETES_SOONER },
};

unsigned setting_deletes_more(struct text name, struct text before, struct text after)
{
    unsigned ways = 0;
    for (size_t i = 0; i < countof(DELETION_RULES); i++) {
        const struct deletion_rule *rule = &DELETION_RULES[i];
        if (text_is(name, rule->name) && rule->applies(before, after)) {
            ways |= (unsigned)rule->way;
        }
    }
    return ways;
}

size_t layers_delete_more(const struct config_layers *before, const struct config_layers *after,
                          unsigned ways, const char *ret_names[DELETING_SETTINGS])
{
    struct arena arena = { 0 };
    size_t n = 0;
    check((ways & ~(unsigned)DELETES_RECORDS) == 0);
    for (size_t i = 0; i < countof(DELETION_RULES); i++) {
        const struct deletion_rule *rule = &DELETION_RULES[i];
        if ((ways & rule->way) == 0 || (n > 0 && strcmp(ret_names[n - 1], rule->name) == 0)) {
            continue;
        }
        const struct config_def *def = config_find(CONFIG_TOPIC, text_of(rule->name));
        struct config_description old, new;
        config_describe(def, before, &arena, &old);
        config_describe(def, after, &arena, &new);
        if (rule->applies(old.value, new.value)) {
            check(n < DELETING_SETTINGS);
            ret_names[n++] = rule->name;
        }
    }
    arena_release(&arena);
    return n;
}
