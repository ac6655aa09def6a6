/* Reads schemas from files, and compares them without a registry: chronikctl schema check. */
#include "schema_file.h"

#include <chronik/base/encoding.h>
#include <chronik/io/file.h>
#include <errno.h>
#include <strings.h>

struct text schema_file_read(struct ctl *ctl, const char *path, size_t max_mib)
{
    struct buf file = { 0 };
    struct text content = TEXT_NULL;
    int error = 0;
    if (ctl->upload != NULL) {
        buf_printf(&file, "%s", ctl->upload);
    } else {
        error = file_load(path, max_mib << 20, &file);
    }
    encoding_to_utf8(&file);
    struct text text = text_part((char *)file.data, file.len);
    if (error == -EFBIG) {
        ctl_fail(ctl, CTL_FAILED, "%s: the file is larger than %zu MiB", path, max_mib);
    } else if (error != 0) {
        ctl_fail(ctl, CTL_FAILED, "%s: %s", path, strerror(-error));
    } else if (text_trim(text).len == 0) {
        ctl_fail(ctl, CTL_FAILED, "%s: the file is empty", path);
    } else if (!text_is_utf8(text)) {
        unsigned line = 1;
        while (text_is_utf8(text_cut_line(&text))) {
            line++;
        }
        ctl_fail(ctl, CTL_FAILED, "%s: line %u is not UTF-8: save the file as UTF-8", path, line);
    } else {
        content = arena_text(&ctl->admin.arena, text);
    }
    buf_release(&file);
    return content;
}

/* Avro schemas are often kept in files named *.json. */
static bool schema_file_is_avro(struct ctl *ctl, struct text content)
{
    struct format_work work;
    format_work_init(&work, &ctl->admin.arena);
    const struct json_node *top = json_tree_parse(&work, content, true);
    struct text type = json_tree_string(top, "type");
    return top != NULL &&
           (top->type == NODE_ARRAY || top->type == NODE_STRING || text_is(type, "record") ||
            text_is(type, "enum") || text_is(type, "fixed"));
}

const struct format *schema_file_format(struct ctl *ctl, const char *path, struct text content,
                                        const struct format *fallback)
{
    static const struct {
        const char *suffix;
        const struct format *format;
    } TYPES[] = {
        { ".avsc", &format_avro },
        { ".proto", &format_protobuf },
        { ".json", &format_json_schema },
    };
    const char *given = args_value(&ctl->args, FLAG_SCHEMA_TYPE), *suffix = strrchr(path, '.');
    for (size_t i = 0; i < countof(TYPES); i++) {
        const struct format *format = TYPES[i].format;
        if (given != NULL && strcasecmp(given, format->name) == 0) {
            return format;
        }
        if (given == NULL && suffix != NULL && strcasecmp(suffix, TYPES[i].suffix) == 0) {
            return format == &format_json_schema && schema_file_is_avro(ctl, content) ? &format_avro
                                                                                      : format;
        }
    }
    if (fallback == NULL) {
        ctl_fail(ctl, CTL_USAGE,
                 "%s: the type is unknown: --schema-type takes avro, protobuf or json", path);
    }
    return fallback;
}

/* Prefers the file beside the schema, so that each version has its own imports. */
static struct format_import schema_file_import(struct ctl *ctl, const char *schema,
                                               const char *flag)
{
    struct text rest = text_of(flag), name = text_cut(&rest, '=');
    const char *path = rest.len > 0 ? rest.data : flag, *slash = strrchr(schema, '/');
    if (slash != NULL && path[0] != '/') {
        const char *beside =
            arena_printf(&ctl->admin.arena, "%.*s/%s", (int)(slash - schema), schema, path).data;
        struct buf probe = { 0 };
        path = file_load(beside, 1, &probe) == -ENOENT ? path : beside;
        buf_release(&probe);
    }
    return (struct format_import){ name, schema_file_read(ctl, path, SCHEMA_FILE_MIB) };
}

/* `newest` is NULL for the new schema itself. Returns NULL after reporting a failure. */
static const struct format_schema *schema_file_parse(struct ctl *ctl, const char *path,
                                                     const struct format *newest,
                                                     struct arena *arena)
{
    struct format_import *imports = ctl_items(ctl, ctl->args.n_flags, format_import);
    struct format_source source = {
        .text = schema_file_read(ctl, path, SCHEMA_FILE_MIB),
        .imports = imports,
        .is_strict = newest == NULL,
    };
    struct format_work work;
    bool ok = source.text.data != NULL;
    for (size_t i = 0; ok && i < ctl->args.n_flags; i++) {
        if (ctl->args.flags[i].key == FLAG_IMPORT) {
            imports[source.n_imports] = schema_file_import(ctl, path, ctl->args.flags[i].value);
            ok = imports[source.n_imports++].text.data != NULL;
        }
    }
    const struct format *format = ok ? schema_file_format(ctl, path, source.text, newest) : NULL;
    if (format == NULL) {
        return NULL;
    }
    format_work_init(&work, arena);
    const struct format_schema *schema = format->parse(&work, &source);
    if (schema == NULL) {
        ctl_fail(ctl, CTL_FAILED, "%s: %.*s", path, TEXT_ARG(work.error));
    }
    return schema;
}

static void schema_file_put(struct ctl *ctl, const char *path, const char *state,
                            struct format_reason reason)
{
    output_text(&ctl->output, text_of(path));
    output_text(&ctl->output, text_of(state));
    output_text(&ctl->output, reason.message);
    output_text(&ctl->output, text_of(reason.kind));
}

void run_schema_check(struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    const char *given = args_value(args, FLAG_LEVEL), *path = args->names[args->n_names - 1];
    const struct format_level *level = format_find_level(text_of(given ? given : "BACKWARD"));
    bool is_compatible = true;
    if (level == NULL) {
        ctl_fail(ctl, CTL_USAGE, "--level takes backward, forward, full or none");
        return;
    }
    const struct format_schema *proposed = schema_file_parse(ctl, path, NULL, &ctl->admin.arena);
    if (proposed != NULL && args->n_names == 1) {
        schema_file_put(ctl, path, "valid", (struct format_reason){ 0 });
    }
    for (size_t i = 0; proposed != NULL && i + 1 < args->n_names; i++) {
        struct arena arena = { 0 };
        struct format_work work;
        format_work_init(&work, &arena);
        const struct format_schema *old =
            schema_file_parse(ctl, args->names[i], proposed->format, &arena);
        if (old != NULL && format_check(&work, level, args_has(args, FLAG_LENIENT), old,
                                        proposed) == FORMAT_COMPATIBLE) {
            schema_file_put(ctl, args->names[i], "compatible", (struct format_reason){ 0 });
        } else if (work.error.data != NULL) {
            ctl_fail(ctl, CTL_FAILED, "%s cannot be compared with %s: %.*s", args->names[i], path,
                     TEXT_ARG(work.error));
        } else {
            for (size_t k = 0; k < work.n_reasons; k++) {
                schema_file_put(ctl, args->names[i], "incompatible", work.reasons[k]);
            }
            is_compatible = false;
        }
        arena_release(&arena);
    }
    if (!is_compatible && ctl->shell.code == CTL_OK) {
        ctl->shell.code = CTL_CHECK_FAILED;
    }
}
