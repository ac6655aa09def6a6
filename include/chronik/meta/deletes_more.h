/* The one rule for which changes of settings delete more data. The grace period of a lowered
 * retention, the protection of topics, the remembered defaults and chronikctl's plans use it. */
#ifndef CHRONIK_META_DELETES_MORE_H
#define CHRONIK_META_DELETES_MORE_H

#include <chronik/meta/config.h>

/* The ways in which a change deletes more, as bits. */
enum deletes_more {
    DELETES_BY_RETENTION = 1,  /* a lower limit, or `delete` as a new policy; can be undone */
    DELETES_BY_COMPACTION = 2, /* `compact` as a new policy; cannot be undone */
    DELETES_SOONER = 4,        /* data that is due for deletion anyway waits less */
    DELETES_RECORDS = DELETES_BY_RETENTION | DELETES_BY_COMPACTION,
};

/* Returns the bits for a change of one setting. `name` is that of the topic setting, or of a broker
 * setting that no topic inherits. */
unsigned setting_deletes_more(struct text name, struct text before, struct text after);

enum { DELETING_SETTINGS = 3 };

/* Lists the topic settings that delete more with the second layers, in one of the `ways` of
 * DELETES_RECORDS. Returns their number. */
size_t layers_delete_more(const struct config_layers *before, const struct config_layers *after,
                          unsigned ways, const char *ret_names[DELETING_SETTINGS]);

#endif
