/* The model of chronikctl apply and export. A file has a section for each kind of resource.
 * A kind turns both the file's entries and the cluster's state into resources, which are paired by
 * their keys. docs/operate/apply.md describes the file.
 *
 * Functions report their failures through the shell; section_ok() tells if any has occurred. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_RESOURCE_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RESOURCES_RESOURCE_H

#include "tools/admin/rights.h"
#include "tools/chronikctl/ctl.h"

#include <chronik/meta/acl.h>
#include <chronik/registry/json_tree.h>

enum {
    RESOURCES_MAX = 500000, /* declared in one section */
    RESOURCE_BATCH = 500,   /* in one request */
};

/* The first member of each kind's struct. It lives in the section's arena, with all its texts. */
struct resource {
    struct text key;   /* identifies and sorts it */
    struct text name;  /* is compared with --prefix */
    struct text label; /* for the plan and for messages */
    const char *path;  /* of the declaration; NULL for a resource of the cluster */
    uint32_t line;
    void *peer;       /* the resource with the same key on the other side, or NULL */
    bool is_changed;  /* the plan has a row for it */
    bool is_kept;     /* --prune does not delete it */
    struct text loss; /* tells in the plan what is deleted with it; may be null */
};

struct resource_list {
    void **items;
    size_t n, cap;
};

struct plan_row {
    const char *action;
    struct resource of;
    struct text detail;
};

struct section {
    const struct resource_kind *kind;
    struct ctl *ctl;
    struct arena *arena;
    const char *path;   /* of the file that is being parsed */
    const char *prefix; /* of the undeclared resources that are exported or pruned; NULL: none */
    bool is_used;
    bool is_optional; /* it is no failure if the cluster lacks this kind altogether */
    bool prunes;
    bool omits_hidden; /* it is no failure if the caller may not read a resource */
    const struct section *policies;
    struct rights needs;                /* see section_need() */
    struct resource_list needy;         /* the resource of each of these rights */
    struct resource_list wanted, found; /* sorted by key, once they are complete */
    struct buf rows;                    /* of struct plan_row */
    unsigned n_errors;
    void *state; /* the kind's own */
};

struct resource_kind {
    const char *section, *noun;
    const char *keys; /* of an entry, separated by ", " */
    bool may_repeat;
    bool is_extra;    /* export has it only on request, as the first releases had no such section */
    bool has_dry_run; /* `write` can validate the changes */
    enum acl_operation to_read, to_write; /* needed on the cluster; 0: none */

    /* Adds the resources of one entry to `wanted`, without using the cluster. */
    void (*parse)(struct section *s, const struct json_node *entry);
    /* Names the part of a resource, besides its name, that is outside --confine; null if there is
     * none. Optional. */
    struct text (*reach)(struct section *s, const struct resource *r);
    /* Fills `found`. */
    void (*read)(struct section *s);
    /* Adds a row for each difference of a wanted resource, and validates the change. */
    void (*plan)(struct section *s);
    /* Makes the changes that other changes depend on, before any `write`. Optional. */
    void (*prepare)(struct section *s);
    /* Creates or updates these wanted resources. */
    void (*write)(struct section *s, void **items, size_t n);
    /* Deletes these found resources. NULL if `prepare` does that. */
    void (*prune)(struct section *s, void **items, size_t n);
    /* Writes an entry for the first of these found resources. Returns the number that it covers. */
    size_t (*put)(struct section *s, void **items, size_t n, struct json_writer *w);
    /* Frees what `state` holds, if that is set. Optional. */
    void (*release)(struct section *s);
};

extern const struct resource_kind declared_topics, declared_groups, declared_policies,
    declared_schemas, declared_quotas, declared_users, declared_acls;

static inline bool section_ok(const struct section *s)
{
    return s->ctl->shell.code == CTL_OK;
}

static inline bool section_is_confined(const struct section *s)
{
    return args_has(&s->ctl->args, FLAG_CONFINE);
}

/* Returns true if the name has a prefix of --confine, or if there is no such flag. */
bool section_confines(const struct section *s, struct text name);

/* Returns true if an undeclared resource of this name is exported or pruned. */
static inline bool section_covers(const struct section *s, struct text name)
{
    return s->prefix != NULL && text_starts_with(name, s->prefix) && section_confines(s, name);
}

/* Returns true if --prune deletes this found resource. */
static inline bool section_deletes(const struct section *s, const struct resource *r)
{
    return s->prunes && r->peer == NULL && !r->is_kept && section_covers(s, r->name);
}

/* Returns true for --check, which validates nothing that needs the permission to make changes. */
static inline bool section_only_compares(const struct section *s)
{
    return args_has(&s->ctl->args, FLAG_CHECK);
}

/* Allocates a zeroed resource of `size` bytes, whose key and label are its name. It is added to
 * `wanted`, or to `found` if `entry` is NULL. */
void *section_add(struct section *s, const struct json_node *entry, struct text name, size_t size);

void resource_list_add(struct resource_list *list, void *resource);
void resource_list_sort(struct resource_list *list);

/* Searches a sorted list. Returns NULL if no resource has that key. */
void *resource_list_find(const struct resource_list *list, struct text key);

/* Calls `step` for up to RESOURCE_BATCH resources at a time, until a failure occurs. */
void section_in_batches(struct section *s, const struct resource_list *list,
                        void (*step)(struct section *s, void **items, size_t n));

/* Returns the names of these resources. */
struct text *section_names(struct section *s, void **items, size_t n);

/* Returns "FILE:LINE: " of a declared resource, with which a warning begins. */
const char *resource_place(struct section *s, const struct resource *r);

/* Adds a row to the plan. */
void resource_plan(struct section *s, struct resource *r, const char *action, struct text detail);

/* Notes a difference that apply cannot remove. It is drift for --check, and otherwise a failure. */
void resource_conflict(struct section *s, struct resource *r, struct text detail);

/* Reports a failure with the resource's file and line. `r` NULL: the section cannot be read. */
void resource_fail(struct section *s, const struct resource *r, enum ctl_code code,
                   struct text why);

/* Like resource_fail(), for the error of a response. Does nothing for KAFKA_NONE. */
void resource_refused(struct section *s, const struct resource *r, int16_t error,
                      struct text message);

/* Returns true if a response has as many results as the request had items. */
bool section_has_results(struct section *s, int32_t n_results, size_t n);

/* Returns the caller's user name; null if it comes from a certificate, a ticket or a token. */
struct text section_caller(const struct section *s);

/* Notes a right for section_check_needs(). `r` as in resource_fail(). */
void section_need(struct section *s, const struct resource *r, enum acl_type type, struct text name,
                  enum acl_operation operation);

/* Like section_need(), unless the command only compares. */
void section_need_to_change(struct section *s, const struct resource *r, enum acl_type type,
                            struct text name, enum acl_operation operation);

/* Reports each noted right that the caller is known to lack, with the ACL that would grant it. The
 * cluster audits none of them. Returns section_ok(). */
bool section_check_needs(struct section *s);

/* Returns a broker's setting; null if the cluster does not reveal it to the caller. */
struct text section_broker_setting(struct section *s, const char *name);

/* Returns true if the brokers have reported authorized operations that lack this operation. */
static inline bool operations_lack(int32_t authorized, enum acl_operation operation)
{
    return authorized >= 0 && (authorized & 1 << operation) == 0;
}

/* ---- reading entries --------------------------------------------------------------------------*/

/* Reports a mistake in the file that is being parsed. */
void entry_report(struct section *s, uint32_t line, struct text why);

#define entry_fail(s, node, ...)                                                                   \
    entry_report(s, (node)->line, arena_printf((s)->arena, __VA_ARGS__))

/* Returns true if the node is a mapping that has only these keys, and keys that begin with "x-".
 * `keys` NULL allows all keys. */
bool entry_check(struct section *s, const struct json_node *node, const char *keys);

/* Returns the text of a scalar; null if `node` is NULL, or after reporting a mistake. */
struct text entry_scalar(struct section *s, const struct json_node *node);

/* Return the value of a key; null or -1 if the key is missing or its value is wrong. */
struct text entry_text(struct section *s, const struct json_node *entry, const char *key);
struct text entry_upper(struct section *s, const struct json_node *entry, const char *key);
struct text entry_required(struct section *s, const struct json_node *entry, const char *key);
int32_t entry_count(struct section *s, const struct json_node *entry, const char *key, int32_t max);

/* Returns the node as an array. A single value has one item, and NULL has no items. */
struct json_node entry_list(const struct json_node *node);

/* Resolves a path relative to the file that is being parsed. */
const char *entry_path(struct section *s, struct text path);

#endif
