/* Parses the rules of a prefix, and compares topics with them. controller_policy.c decides where
 * they apply.
 *
 * A rule's name is a kind and a subject, as in "min." "segment.ms". Rules are stored as text, and a
 * check skips a rule that this release does not know. */
#include <chronik/meta/prefix_policy.h>

#include <chronik/meta/registry_record.h>
#include <chronik/meta/topic_kind.h>
#include <chronik/meta/topic_policy.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    POLICY_SHOWN_BYTES = 200,      /* of a name or a value in a message */
    POLICY_RATIO_UNIT = 1000000000 /* a ratio is compared as so many parts */
};

#define POLICY_EMPTY_VALUE "none" /* stands for the empty value in a list of allowed values */

enum policy_kind { POLICY_BUDGET, POLICY_MIN, POLICY_MAX, POLICY_ALLOWED, POLICY_KINDS };

struct policy_rule {
    enum policy_kind kind;
    struct text subject;
    const struct config_def *setting; /* NULL for a budget, the partitions and the replication */
};

bool policy_ignores_topic(struct text name)
{
    return topic_name_is_internal(name) || text_is(name, registry_topic.name);
}

/* ---- rules ------------------------------------------------------------------------------------*/

static bool policy_rule_find(struct text name, struct policy_rule *ret_rule)
{
    static const char *const KINDS[POLICY_KINDS] = { POLICY_BUDGET_PREFIX, "min.", "max.",
                                                     "allowed." };
    enum policy_kind kind = 0;
    while (kind < POLICY_KINDS && !text_starts_with(name, KINDS[kind])) {
        kind++;
    }
    if (kind == POLICY_KINDS) {
        return false;
    }
    size_t skip = strlen(KINDS[kind]);
    struct text subject = text_part(name.data + skip, name.len - skip);
    const struct config_def *def = NULL;
    bool is_known = text_is(name, POLICY_BUDGET_PARTITIONS) || text_is(name, POLICY_BUDGET_BYTES);
    if (kind != POLICY_BUDGET) {
        def = config_find(CONFIG_TOPIC, subject);
        bool is_number = def == NULL || (def->type >= CONFIG_INT && def->type <= CONFIG_DOUBLE);
        is_known = def != NULL
                       ? !def->hidden
                       : text_is(subject, "partitions") || text_is(subject, "replication.factor");
        is_known = is_known && is_number == (kind != POLICY_ALLOWED);
    }
    if (is_known) {
        *ret_rule = (struct policy_rule){ kind, subject, def };
    }
    return is_known;
}

const struct config_def *policy_rule_subject(struct text name)
{
    struct policy_rule rule;
    return policy_rule_find(name, &rule) ? rule.setting : NULL;
}

const struct config_def *policy_rule_setting(struct text prefix, struct text rule)
{
    char name[POLICY_SHOWN_BYTES];
    snprintf(name, sizeof name, TOPIC_POLICY_PREFIX "%.*s", TEXT_ARG(rule));
    return prefix.len == 0 ? config_find(CONFIG_BROKER, text_of(name)) : NULL;
}

static bool policy_is_ratio(const struct policy_rule *rule)
{
    return rule->setting != NULL && rule->setting->type == CONFIG_DOUBLE;
}

/* Returns the number in a value of the rule or of its setting; -1 if the value is null. */
static int64_t policy_number(const struct policy_rule *rule, struct text value)
{
    int64_t n = -1;
    if (policy_is_ratio(rule) && value.data != NULL) {
        char *copy = text_dup(value);
        n = (int64_t)(strtod(copy, NULL) * POLICY_RATIO_UNIT);
        free(copy);
    } else {
        text_to_i64(value, &n);
    }
    return n;
}

/* Takes the next word of a value, whose words are joined by ',' or '+'. */
static struct text policy_cut_word(struct text *rest)
{
    struct text head = *rest, word = text_cut(&head, ',');
    return text_cut(rest, memchr(word.data, '+', word.len) != NULL ? '+' : ',');
}

/* Returns true if every word of `part` is a word of `whole`. */
static bool policy_has_words(struct text whole, struct text part)
{
    bool has_all = true;
    while (has_all && part.len > 0) {
        struct text word = policy_cut_word(&part);
        has_all = false;
        for (struct text rest = whole; !has_all && rest.len > 0;) {
            has_all = text_equal(policy_cut_word(&rest), word);
        }
    }
    return has_all;
}

/* Returns true if one of the allowed values has exactly the words of `value`, in any order. */
static bool policy_allows_value(struct text allowed, struct text value)
{
    value = value.len > 0 ? value : text_of(POLICY_EMPTY_VALUE);
    while (allowed.len > 0) {
        struct text one = text_cut(&allowed, ',');
        if (policy_has_words(one, value) && policy_has_words(value, one)) {
            return true;
        }
    }
    return false;
}

/* Appends the allowed values; or returns false, and replaces the output by the reason. */
static bool policy_parse_allowed(const struct config_def *def, struct text list, struct buf *out)
{
    const char *separator = "";
    for (list = text_trim(list); list.data != NULL; separator = ",") {
        struct text value = text_trim(text_cut(&list, ','));
        if (text_is(value, POLICY_EMPTY_VALUE) && def->type == CONFIG_LIST) {
            buf_printf(out, "%s" POLICY_EMPTY_VALUE, separator);
            continue;
        }
        do {
            struct text word = text_trim(def->type == CONFIG_LIST ? text_cut(&value, '+') : value);
            buf_printf(out, "%s", separator);
            separator = "+";
            if (word.len == 0 || !config_parse(def, word, out)) {
                buf_clear(out);
                buf_printf(out, "list the allowed values with commas; %s is ", def->name);
                config_allowed(def, out);
                return false;
            }
        } while (def->type == CONFIG_LIST && value.data != NULL);
    }
    return true;
}

/* Returns a sentence with the rules for a subject, or "" if `subject` has no rules. */
static const char *policy_suggest_rules(struct text subject, struct arena *arena)
{
    struct policy_rule rule;
    struct text min = arena_printf(arena, "min.%.*s", TEXT_ARG(subject));
    struct text allowed = arena_printf(arena, "allowed.%.*s", TEXT_ARG(subject));
    if (policy_rule_find(min, &rule)) {
        return arena_printf(arena, " To limit this value, use %s or max.%.*s.", min.data,
                            TEXT_ARG(subject))
            .data;
    }
    return policy_rule_find(allowed, &rule)
               ? arena_printf(arena, " To limit this value, use %s.", allowed.data).data
               : "";
}

struct text policy_rule_parse(struct text name, struct text value, struct arena *arena,
                              struct text *ret_message)
{
    enum { RULE_BYTES_MAX = 1024 }; /* a check compares all pairs of words */
    struct policy_rule rule;
    struct buf out = { 0 };
    if (!policy_rule_find(name, &rule)) {
        name = text_head(name, POLICY_SHOWN_BYTES);
        *ret_message = arena_printf(
            arena,
            "Unknown rule: %.*s.%s The rules are " POLICY_BUDGET_PARTITIONS ", " POLICY_BUDGET_BYTES
            ", min.NAME and max.NAME for partitions, replication.factor and numeric topic "
            "settings, and allowed.NAME for other topic settings.",
            TEXT_ARG(name), policy_suggest_rules(name, arena));
        return TEXT_NULL;
    }
    const struct config_def number = { .type = policy_is_ratio(&rule) ? CONFIG_DOUBLE : CONFIG_LONG,
                                       .min = -1,
                                       .max = policy_is_ratio(&rule) ? 1 : INT64_MAX };
    bool ok = false;
    if (value.data == NULL || value.len > RULE_BYTES_MAX) {
        buf_printf(&out, "a rule needs a value of at most %d bytes", RULE_BYTES_MAX);
    } else {
        ok = rule.kind == POLICY_ALLOWED ? policy_parse_allowed(rule.setting, value, &out)
                                         : config_parse(&number, value, &out);
    }
    struct text result = arena_text(arena, text_part((char *)out.data, out.len));
    buf_release(&out);
    if (!ok) {
        *ret_message = arena_printf(arena, "Invalid value %.*s for the rule %.*s: %.*s.",
                                    TEXT_ARG(text_head(value, POLICY_SHOWN_BYTES)), TEXT_ARG(name),
                                    TEXT_ARG(result));
    }
    return ok ? result : TEXT_NULL;
}

bool policy_rule_loosens(struct text name, struct text before, struct text after)
{
    struct policy_rule rule;
    if (!policy_rule_find(name, &rule)) { /* patterns cannot be compared */
        bool is_exemption = text_is(name, "exempt.pattern");
        return (is_exemption ? after : before).len > 0 && !text_equal(before, after);
    }
    if (rule.kind == POLICY_ALLOWED) {
        bool loosens = before.data != NULL && after.data == NULL;
        while (before.data != NULL && after.len > 0 && !loosens) {
            loosens = !policy_allows_value(before, text_cut(&after, ','));
        }
        return loosens;
    }
    int64_t old = policy_number(&rule, before), new = policy_number(&rule, after);
    return old >= 0 && (new < 0 || (rule.kind == POLICY_MIN ? new < old : new > old));
}

/* Returns the message if a minimum is above its maximum; otherwise null. */
static struct text policy_find_empty_range(const struct image_configs *rules, struct arena *arena)
{
    for (size_t i = 0; i < rules->n; i++) {
        const struct image_config *min = &rules->items[i];
        struct policy_rule rule;
        if (!policy_rule_find(text_of(min->name), &rule) || rule.kind != POLICY_MIN) {
            continue;
        }
        struct text name = arena_printf(arena, "max.%.*s", TEXT_ARG(rule.subject));
        int64_t max = policy_number(&rule, image_config(rules, name));
        if (max >= 0 && policy_number(&rule, text_of(min->value)) > max) {
            return arena_printf(arena, "%s=%s must not be above %s=%s.", min->name, min->value,
                                name.data, config_set_get(rules, name));
        }
    }
    return TEXT_NULL;
}

/* Returns the message if the operation is wrong; otherwise null. */
static struct text policy_apply_op(struct text prefix, struct image_configs *rules,
                                   const struct config_op *op, struct arena *arena)
{
    const struct config_def *setting = policy_rule_setting(prefix, op->name);
    struct text message = TEXT_NULL;
    if (setting != NULL) {
        return arena_printf(arena, "For all topics, this rule is the setting %s.", setting->name);
    }
    if (op->kind == CONFIG_DELETE) {
        config_set_remove(rules, op->name);
        return TEXT_NULL;
    }
    if (op->kind != CONFIG_SET) {
        return text_of("A rule can only be set or deleted.");
    }
    struct text value = policy_rule_parse(op->name, op->value, arena, &message);
    if (value.data != NULL) {
        config_set_put(rules, op->name, value);
    }
    return message;
}

enum kafka_error prefix_policy_alter(struct text prefix, const struct image_configs *own,
                                     bool replace, const struct config_op *ops, size_t n_ops,
                                     struct arena *arena, struct config_changes *ret_changes,
                                     struct text *ret_message)
{
    const size_t n_own = own != NULL ? own->n : 0;
    struct config_changes changes = { 0 };
    struct image_configs after = config_set_changed(replace ? NULL : own, &changes);
    struct text message = TEXT_NULL;
    if (prefix.len > 0 && !topic_name_ok(prefix)) {
        message = arena_printf(arena, "The prefix is not valid: %s.", topic_name_fault(prefix));
    }
    for (size_t i = 0; i < n_ops && message.data == NULL; i++) {
        message = policy_apply_op(prefix, &after, &ops[i], arena);
    }
    if (message.data == NULL) {
        message = policy_find_empty_range(&after, arena);
    }
    changes.items = arena_zalloc_array(arena, n_own + after.n, sizeof *changes.items);
    for (size_t i = 0; i < n_own + after.n; i++) {
        struct text name = text_of(i < n_own ? own->items[i].name : after.items[i - n_own].name);
        struct text value = image_config(&after, name);
        if (i < n_own ? value.data == NULL : !text_equal(value, image_config(own, name))) {
            changes.items[changes.n++] =
                (struct config_change){ arena_text(arena, name), arena_text(arena, value) };
        }
    }
    config_set_release(&after);
    if (message.data != NULL) {
        *ret_message = message;
        return KAFKA_INVALID_CONFIG;
    }
    *ret_changes = changes;
    return KAFKA_NONE;
}

/* ---- checks -----------------------------------------------------------------------------------*/

static const char *policy_cite(const struct prefix_policy *policy, const char *rule,
                               struct text reason, struct arena *arena)
{
    return arena_printf(arena, "%s (%s" POLICY_CITATION "%.*s*).", reason.data, rule,
                        TEXT_ARG(policy->prefix))
        .data;
}

/* The value of a rule's subject in one topic. */
struct policy_value {
    struct text text; /* null if the rule does not apply */
    int64_t number;   /* INT64_MAX: unlimited */
    bool is_derived;  /* other settings override the subject's value */
};

/* Replaces a setting's number by the number that the broker acts on. Returns false if the broker
 * does not use the setting. */
static bool policy_derive(const struct config_def *def, const struct topic_config *config,
                          int64_t *number)
{
#define IS(key) (def == config_topic_setting(TOPIC_SETTING_##key))
    const struct log_config *log = &config->log;
    if (IS(RETENTION_MS) || IS(RETENTION_BYTES)) {
        *number = log->delete_old ? *number : -1;
        return log->delete_old || !log->compact;
    }
    if (IS(SEGMENT_MS) || IS(SEGMENT_BYTES)) {
        *number = IS(SEGMENT_MS) ? log->segment_ms : (int64_t)log->segment_bytes;
    } else if (*number == -2 && (IS(LOCAL_RETENTION_MS) || IS(LOCAL_RETENTION_BYTES))) {
        *number = IS(LOCAL_RETENTION_MS) ? log->retention_ms : log->retention_bytes;
    }
    return true;
#undef IS
}

static struct policy_value policy_value_of(const struct policy_rule *rule,
                                           const struct topic_shape *topic, struct arena *arena)
{
    struct policy_value value = { .text = TEXT_NULL };
    struct config_description described;
    if (topic == NULL || (rule->setting != NULL && topic->config == NULL)) {
        return value;
    }
    if (rule->setting == NULL) {
        value.number =
            text_is(rule->subject, "partitions") ? topic->partitions : topic->replication;
        value.text = value.number > 0 ? arena_printf(arena, "%" PRId64, value.number) : TEXT_NULL;
        return value;
    }
    config_describe(rule->setting, topic->layers, arena, &described);
    if (rule->kind == POLICY_ALLOWED) {
        return (struct policy_value){ .text = described.value };
    }
    const int64_t own = value.number = policy_number(rule, described.value);
    if (!policy_derive(rule->setting, topic->config, &value.number)) {
        return value;
    }
    value.is_derived = value.number != own;
    value.text = value.is_derived ? arena_printf(arena, "%" PRId64, value.number) : described.value;
    if (value.number < 0 && strstr(rule->setting->name, ".level") == NULL) { /* a time or a size */
        value.number = INT64_MAX;
        value.text = text_of("unlimited");
    }
    return value;
}

const char *prefix_policy_check_bound(const struct prefix_policy *policy,
                                      const struct image_config *stored,
                                      const struct topic_shape *before,
                                      const struct topic_shape *after, struct arena *arena)
{
    static const char *const DEMANDS[POLICY_KINDS] = {
        [POLICY_MIN] = "at least", [POLICY_MAX] = "at most", [POLICY_ALLOWED] = "one of"
    };
    struct policy_rule rule;
    struct arena scratch = { 0 };
    if (!policy_rule_find(text_of(stored->name), &rule) || rule.kind == POLICY_BUDGET) {
        return NULL;
    }
    const struct policy_value old = policy_value_of(&rule, before, &scratch);
    const struct policy_value new = policy_value_of(&rule, after, &scratch);
    bool violates = new.text.data != NULL && !text_equal(old.text, new.text);
    if (violates && rule.kind == POLICY_ALLOWED) {
        violates = !policy_allows_value(text_of(stored->value), new.text);
    } else if (violates) {
        int64_t bound = policy_number(&rule, text_of(stored->value));
        int64_t kept = old.text.data != NULL ? old.number : bound;
        violates = bound >= 0 && (rule.kind == POLICY_MIN ? new.number < min_i64(bound, kept)
                                                          : new.number > max_i64(bound, kept));
    }
    const char *message = NULL;
    if (violates) {
        struct text shown = new.text.len > 0 ? new.text : text_of(POLICY_EMPTY_VALUE);
        struct text reason = arena_printf(
            &scratch, "The %s%.*s would be %.*s, but must be %s %s",
            new.is_derived ? "effective " : "topic's ", TEXT_ARG(rule.subject),
            TEXT_ARG(text_head(shown, POLICY_SHOWN_BYTES)), DEMANDS[rule.kind], stored->value);
        message = policy_cite(policy, stored->name, reason, arena);
    }
    arena_release(&scratch);
    return message;
}

static const char *policy_show_bytes(struct topic_use use, struct arena *arena)
{
    return use.unlimited > 0
               ? arena_printf(arena,
                              "unlimited bytes (partitions without a size limit: %" PRId64 ")",
                              use.unlimited)
                     .data
               : arena_printf(arena, "%" PRId64 " bytes", topic_use_bytes(use)).data;
}

const char *prefix_policy_check_budgets(const struct prefix_policy *policy, struct topic_use use,
                                        struct topic_use growth, struct arena *arena)
{
    const struct topic_use after = topic_use_sum(use, growth);
    int64_t partitions = -1, bytes = -1;
    text_to_i64(image_config(policy->rules, text_of(POLICY_BUDGET_PARTITIONS)), &partitions);
    text_to_i64(image_config(policy->rules, text_of(POLICY_BUDGET_BYTES)), &bytes);
    if (partitions >= 0 && growth.partitions > 0 && after.partitions > partitions) {
        struct text reason =
            arena_printf(arena,
                         "The topics %.*s* would have %" PRId64 " partitions, but their budget is "
                         "%" PRId64 ". They now have %" PRId64,
                         TEXT_ARG(policy->prefix), after.partitions, partitions, use.partitions);
        return policy_cite(policy, POLICY_BUDGET_PARTITIONS, reason, arena);
    }
    if (bytes >= 0 && topic_use_adds_bytes(growth) &&
        (after.unlimited > 0 || after.bytes > bytes)) {
        struct text reason =
            arena_printf(arena,
                         "By their retention.bytes, the topics %.*s* would retain %s, but their "
                         "budget is %" PRId64 " bytes. They now retain %s",
                         TEXT_ARG(policy->prefix), policy_show_bytes(after, arena), bytes,
                         policy_show_bytes(use, arena));
        return policy_cite(policy, POLICY_BUDGET_BYTES, reason, arena);
    }
    return NULL;
}

/* Returns the retention.bytes for a queue that may not be unlimited: a part of what its tightest
 * budget has left. Returns -1 if the queue has no budget of bytes. */
static int64_t policy_queue_bytes(const struct image *image, const struct config_layers *layers,
                                  struct text name, int32_t n_partitions)
{
    enum { QUEUE_PART = 10, QUEUE_BYTES_MIN = 1 << 20, QUEUE_BYTES_MAX = 1 << 30 };
    struct prefix_policy policy = { 0 };
    int64_t bytes = -1;
    while (image_next_policy(image, name, &policy)) {
        int64_t budget = -1;
        text_to_i64(image_config(policy.rules, text_of(POLICY_BUDGET_BYTES)), &budget);
        if (budget >= 0) {
            int64_t used = max_i64(topic_use_bytes(topic_tally_use(policy.tally, layers)), 0);
            int64_t part = max_i64((budget - used) / QUEUE_PART / n_partitions, QUEUE_BYTES_MIN);
            bytes = min_i64(part, bytes >= 0 ? bytes : QUEUE_BYTES_MAX);
        }
    }
    return bytes;
}

const char *prefix_policy_fit_queue(const struct image *image, const struct config_layers *layers,
                                    struct text name, int32_t n_partitions, struct arena *arena,
                                    int64_t *ret_bytes)
{
    struct topic_tally tally = { 0 };
    check(n_partitions > 0);
    topic_tally_add(&tally, NULL, false, n_partitions);
    struct topic_use growth = topic_tally_use(&tally, layers);
    bool needs_limit = growth.unlimited > 0 &&
                       config_list_has(config_text(layers, SETTING_LOG_CLEANUP_POLICY), "delete");
    int64_t bytes = needs_limit ? policy_queue_bytes(image, layers, name, n_partitions) : -1;
    if (bytes >= 0) {
        growth = (struct topic_use){ .partitions = n_partitions, .bytes = bytes * n_partitions };
    }
    struct prefix_policy policy = { 0 };
    while (image_next_policy(image, name, &policy)) {
        const char *violation = prefix_policy_check_budgets(
            &policy, topic_tally_use(policy.tally, layers), growth, arena);
        if (violation != NULL) {
            return violation;
        }
    }
    *ret_bytes = bytes;
    return NULL;
}
