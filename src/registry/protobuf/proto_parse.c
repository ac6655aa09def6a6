/* The grammar of .proto text, by recursive descent. The rules that descriptors must obey as well
 * are in proto_link.c. */
#include "proto_lex.h"

#include <chronik/base/encoding.h>

static void proto_parse_block(struct lexer *lex, struct proto_node *node);

static struct proto_node *proto_declare(struct lexer *lex, struct proto_node *parent,
                                        enum proto_kind kind)
{
    return proto_add(lex->work, parent, kind, lex->line);
}

/* Consumes the closing token, or returns true if more comes before it. */
static bool proto_parse_until(struct lexer *lex, const char *close)
{
    if (lex->kind == LEX_END) {
        lex_expect(lex, close);
        return false;
    }
    return !lex_takes(lex, close);
}

static struct proto_value *proto_parse_member(struct lexer *lex, struct proto_value *parent,
                                              unsigned depth)
{
    if (depth > FORMAT_DEPTH_MAX) {
        proto_fail(lex->work, &(struct proto_node){ .file = lex->file, .line = lex->line },
                   "an option is nested more than %d deep", FORMAT_DEPTH_MAX);
    }
    return proto_add_value(lex->work, parent, (struct proto_value){ 0 });
}

/* A value in Protobuf's text format. */
static void proto_parse_value(struct lexer *lex, struct proto_value *value, unsigned depth)
{
    const char *close = text_is(lex->token, "<") ? ">" : "}";
    if (lex_takes(lex, "{") || lex_takes(lex, "<")) {
        value->shape = PROTO_AGGREGATE;
        while (proto_parse_until(lex, close)) {
            struct proto_value *member = proto_parse_member(lex, value, depth);
            member->is_extension = lex_takes(lex, "[");
            member->name = member->is_extension ? lex_path(lex) : lex_name(lex);
            if (member->is_extension) {
                if (lex_takes(lex, "/")) { /* the type of an Any */
                    struct text type = lex_path(lex);
                    member->name = arena_printf(lex->work->arena, "%.*s/%.*s",
                                                TEXT_ARG(member->name), TEXT_ARG(type));
                }
                lex_expect(lex, "]");
            }
            lex_takes(lex, ":");
            proto_parse_value(lex, member, depth + 1);
            if (!lex_takes(lex, ",")) {
                lex_takes(lex, ";");
            }
        }
    } else if (lex_takes(lex, "[")) {
        value->shape = PROTO_LIST;
        while (proto_parse_until(lex, "]")) {
            proto_parse_value(lex, proto_parse_member(lex, value, depth), depth + 1);
            if (!text_is(lex->token, "]")) {
                lex_expect(lex, ",");
            }
        }
    } else if (lex->kind == LEX_STRING) {
        value->shape = PROTO_STRING;
        value->text = lex_string(lex);
    } else {
        value->shape = PROTO_WORD;
        value->text = lex_word(lex);
    }
}

static void proto_parse_option(struct lexer *lex, struct proto_node *node)
{
    struct proto_value holder = { 0 }, *value = &holder;
    unsigned depth = 0;
    do {
        value->shape = PROTO_PATH;
        value = proto_parse_member(lex, value, depth++);
        value->is_extension = lex_takes(lex, "(");
        value->name = value->is_extension ? lex_path(lex) : lex_name(lex);
        if (value->is_extension) {
            lex_expect(lex, ")");
        }
    } while (lex_takes(lex, "."));
    lex_expect(lex, "=");
    proto_parse_value(lex, value, depth);
    if (node->kind == PROTO_MESSAGE && proto_member(&holder, "map_entry") != NULL) {
        node->is_map_entry = text_is(value->text, "true");
    } else {
        proto_add_value(lex->work, &node->options, *holder.first);
        lex->file->schema->has_options = true;
    }
}

static void proto_parse_brackets(struct lexer *lex, struct proto_node *node)
{
    if (lex_takes(lex, "[")) {
        do {
            proto_parse_option(lex, node);
        } while (lex_takes(lex, ","));
        lex_expect(lex, "]");
    }
}

static int64_t proto_parse_number(struct lexer *lex)
{
    struct lexer start = *lex;
    uint64_t n = 0;
    if (!proto_integer(lex_word(lex), PB_INT32, &n)) {
        lex_fail(&start, "an integer of 32 bits");
    }
    return (int64_t)n;
}

static void proto_parse_type(struct lexer *lex, struct proto_node *field)
{
    for (enum proto_type type = 0; type < PB_N_TYPES; type++) {
        if (proto_types[type].name != NULL && lex_takes(lex, proto_types[type].name)) {
            field->type = type;
            return;
        }
    }
    field->ref.name = lex_path(lex);
}

static void proto_parse_map(struct lexer *lex, struct proto_node *field)
{
    struct proto_node *entry = proto_declare(lex, field->parent, PROTO_MESSAGE);
    if (field->label != PROTO_NO_LABEL || field->kind != PROTO_FIELD || field->oneof != NULL) {
        proto_fail(lex->work, field, "a map cannot have a label, or be in a oneof or an extension");
    }
    for (int number = 1; number <= 2; number++) {
        struct proto_node *part = proto_declare(lex, entry, PROTO_FIELD);
        part->name = text_of(number == 1 ? "key" : "value");
        part->number = number;
        proto_parse_type(lex, part);
        lex_expect(lex, number == 1 ? "," : ">");
    }
    field->label = PROTO_REPEATED;
    field->name = lex_name(lex);
    field->ref.name = entry->name = proto_entry_name(lex->work->arena, field->name);
    entry->is_map_entry = entry->is_inline = true;
}

static void proto_parse_field(struct lexer *lex, struct proto_node *field)
{
    for (enum proto_label label = PROTO_OPTIONAL; label < PROTO_N_LABELS; label++) {
        if (lex_takes(lex, proto_labels[label])) {
            field->label = label;
            break;
        }
    }
    proto_parse_type(lex, field);
    if (text_is(field->ref.name, "map") && lex_takes(lex, "<")) {
        proto_parse_map(lex, field);
    } else {
        field->name = lex_name(lex);
    }
    lex_expect(lex, "=");
    field->number = proto_parse_number(lex);
    proto_parse_brackets(lex, field);
    if (text_is(field->ref.name, "group")) {
        struct proto_node *group = proto_declare(lex, field->parent, PROTO_MESSAGE);
        field->type = PB_GROUP;
        field->ref.name = group->name = field->name;
        field->name = proto_group_field_name(lex->work->arena, group->name);
        proto_parse_block(lex, group);
    } else {
        lex_expect(lex, ";");
    }
}

static void proto_parse_ranges(struct lexer *lex, struct proto_node *parent, enum proto_kind kind)
{
    struct proto_node *first = NULL;
    do {
        struct proto_node *range = proto_declare(lex, parent, kind);
        first = first != NULL ? first : range;
        if (kind == PROTO_RESERVED_RANGE && (lex->kind == LEX_STRING || lex->kind == LEX_NAME)) {
            range->kind = PROTO_RESERVED_NAME;
            range->name = lex->kind == LEX_STRING ? lex_string(lex) : lex_name(lex);
            continue;
        }
        range->number = range->end = proto_parse_number(lex);
        if (lex_takes(lex, "to")) {
            range->end = lex_takes(lex, "max") ? proto_number_max(parent) : proto_parse_number(lex);
        }
    } while (lex_takes(lex, ","));
    if (kind == PROTO_EXTENSION_RANGE) {
        const char *start = lex->at;
        proto_parse_brackets(lex, first);
        for (struct proto_node *range = first->next; range != NULL; range = range->next) {
            range->options = first->options;
            format_spend(lex->work, (size_t)(lex->at - start));
        }
    }
    lex_expect(lex, ";");
}

static void proto_parse_argument(struct lexer *lex, struct proto_ref *ref)
{
    lex_expect(lex, "(");
    ref->is_stream = lex_takes(lex, "stream");
    ref->name = lex_path(lex);
    lex_expect(lex, ")");
}

static void proto_parse_method(struct lexer *lex, struct proto_node *method)
{
    lex_expect(lex, "rpc");
    method->name = lex_name(lex);
    proto_parse_argument(lex, &method->ref);
    lex_expect(lex, "returns");
    proto_parse_argument(lex, &method->peer);
    if (!lex_takes(lex, ";")) {
        proto_parse_block(lex, method);
    }
}

static struct proto_node *proto_parse_named(struct lexer *lex, struct proto_node *parent,
                                            enum proto_kind kind)
{
    struct proto_node *node = proto_declare(lex, parent, kind);
    node->name = lex_name(lex);
    proto_parse_block(lex, node);
    return node;
}

static const char *proto_parse_modifier(struct lexer *lex, const char *const *words)
{
    while (*words != NULL && !lex_takes(lex, *words)) {
        words++;
    }
    return *words;
}

/* Parses what both files and messages contain. Returns false if something else follows. */
static bool proto_parse_definition(struct lexer *lex, struct proto_node *scope)
{
    const struct lexer start = *lex;
    const char *modifier = NULL;
    if (lex->file->edition >= PROTO_2024) {
        modifier = proto_parse_modifier(lex, (const char *[]){ "local", "export", NULL });
    }
    if (lex_takes(lex, "message")) {
        proto_parse_named(lex, scope, PROTO_MESSAGE)->modifier = modifier;
    } else if (lex_takes(lex, "enum")) {
        proto_parse_named(lex, scope, PROTO_ENUM)->modifier = modifier;
    } else if (modifier == NULL && lex_takes(lex, "extend")) {
        struct text extended = lex_path(lex);
        lex_expect(lex, "{");
        while (proto_parse_until(lex, "}")) {
            if (!lex_takes(lex, ";")) {
                struct proto_node *field = proto_declare(lex, scope, PROTO_EXTENSION);
                field->peer.name = extended;
                proto_parse_field(lex, field);
            }
        }
    } else {
        *lex = start;
        return false;
    }
    return true;
}

static void proto_parse_in_file(struct lexer *lex, struct proto_node *root)
{
    if (root->full_name.len == 0 && lex_takes(lex, "package")) {
        root->line = lex->line;
        root->full_name = lex_path(lex);
        lex_expect(lex, ";");
    } else if (lex_takes(lex, "import")) {
        struct proto_node *node = proto_declare(lex, root, PROTO_IMPORT);
        node->modifier =
            proto_parse_modifier(lex, (const char *[]){ "public", "weak", "option", NULL });
        node->name = lex_string(lex);
        lex_expect(lex, ";");
    } else if (lex_takes(lex, "service")) {
        proto_parse_named(lex, root, PROTO_SERVICE);
    } else if (!proto_parse_definition(lex, root)) {
        lex_fail(lex, "a declaration, such as 'message'");
    }
}

static void proto_parse_statement(struct lexer *lex, struct proto_node *node)
{
    if (lex_takes(lex, ";")) {
        return;
    }
    if (lex_takes(lex, "option")) {
        proto_parse_option(lex, node);
        lex_expect(lex, ";");
    } else if (node->kind == PROTO_FILE) {
        proto_parse_in_file(lex, node);
    } else if (node->kind == PROTO_SERVICE) {
        proto_parse_method(lex, proto_declare(lex, node, PROTO_METHOD));
    } else if (node->kind == PROTO_METHOD) {
        lex_expect(lex, "option");
    } else if (node->kind == PROTO_ONEOF) {
        struct proto_node *field = proto_declare(lex, node->parent, PROTO_FIELD);
        field->oneof = node;
        proto_parse_field(lex, field);
    } else if (lex_takes(lex, "reserved")) {
        proto_parse_ranges(lex, node, PROTO_RESERVED_RANGE);
    } else if (node->kind == PROTO_ENUM) {
        struct proto_node *constant = proto_declare(lex, node, PROTO_CONSTANT);
        constant->name = lex_name(lex);
        lex_expect(lex, "=");
        constant->number = proto_parse_number(lex);
        proto_parse_brackets(lex, constant);
        lex_expect(lex, ";");
    } else if (lex_takes(lex, "extensions")) {
        proto_parse_ranges(lex, node, PROTO_EXTENSION_RANGE);
    } else if (lex_takes(lex, "oneof")) {
        proto_parse_named(lex, node, PROTO_ONEOF);
    } else if (!proto_parse_definition(lex, node)) {
        proto_parse_field(lex, proto_declare(lex, node, PROTO_FIELD));
    }
}

static void proto_parse_block(struct lexer *lex, struct proto_node *node)
{
    lex_expect(lex, "{");
    while (proto_parse_until(lex, "}")) {
        proto_parse_statement(lex, node);
    }
}

void proto_parse(struct format_work *work, struct proto_file *file, struct text text)
{
    struct lexer lex = { work, file, text.data, text.data + text.len, .line = 1 };
    file->root.line = 1;
    if (encoding_begins_as_utf16(bytes_of(text.data, text.len))) {
        proto_fail(work, &file->root, "the text is in UTF-16: save it as UTF-8");
    }
    lex.at += text_starts_with(text, UTF8_MARK) ? strlen(UTF8_MARK) : 0;
    lex_next(&lex);
    bool is_edition = lex_takes(&lex, "edition");
    if (is_edition || lex_takes(&lex, "syntax")) {
        lex_expect(&lex, "=");
        struct lexer start = lex;
        file->edition = proto_edition_named(lex_string(&lex));
        if (file->edition == 0 || is_edition != (file->edition >= PROTO_2023)) {
            lex_fail(&start, is_edition ? "\"2023\" or \"2024\"" : "\"proto2\" or \"proto3\"");
        }
        lex_expect(&lex, ";");
    }
    while (lex.kind != LEX_END) {
        proto_parse_statement(&lex, &file->root);
    }
}
