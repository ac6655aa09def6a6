/* Matches names against patterns. */
#include "names.h"

#include <chronik/base/pattern.h>
#include <fnmatch.h>

bool name_is_pattern(const char *wanted, bool is_regex)
{
    return is_regex || strpbrk(wanted, "*?[") != NULL;
}

bool name_matches(const char *wanted, bool is_regex, struct text name)
{
    if (is_regex) {
        struct pattern *pattern = pattern_new(text_of(wanted));
        bool matches = pattern != NULL && pattern_matches(pattern, name);
        pattern_free(pattern);
        return matches;
    }
    if (!name_is_pattern(wanted, false) || text_is(name, wanted)) {
        return text_is(name, wanted);
    }
    char *terminated = text_dup(name);
    bool matches = fnmatch(wanted, terminated, 0) == 0;
    free(terminated);
    return matches;
}

bool names_have_pattern(struct names names)
{
    for (size_t i = 0; i < names.n; i++) {
        if (name_is_pattern(names.items[i], names.is_regex)) {
            return true;
        }
    }
    return false;
}

bool partition_is_listed(struct text list, int32_t partition)
{
    int64_t n;
    for (struct text rest = list; rest.len > 0;) {
        if (text_to_i64(text_cut(&rest, ','), &n) && n == partition) {
            return true;
        }
    }
    return false;
}
