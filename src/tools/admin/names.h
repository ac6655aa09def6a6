/* Selects topics or groups by names, glob patterns or regular expressions. */
#ifndef CHRONIK_TOOLS_ADMIN_NAMES_H
#define CHRONIK_TOOLS_ADMIN_NAMES_H

#include <chronik/base/text.h>

struct names {
    const char *const *items;
    size_t n; /* 0: all */
    bool is_regex;
    bool with_internal;  /* any pattern may match internal topics */
    bool may_be_missing; /* a name without a topic is no error */
};

/* Returns true if `wanted` can match several names. */
bool name_is_pattern(const char *wanted, bool is_regex);
bool name_matches(const char *wanted, bool is_regex, struct text name);

bool names_have_pattern(struct names names);

/* Returns true if a list such as "0,2" has the partition. */
bool partition_is_listed(struct text list, int32_t partition);

#endif
