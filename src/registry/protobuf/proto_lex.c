/* Cuts .proto text into tokens, and drops white space and comments. */
#include "proto_lex.h"

#include <chronik/base/encoding.h>
#include <chronik/base/hex.h>

#include <ctype.h>

static const char LEX_ESCAPES[] = "nrt\\\"'abfv?", LEX_ESCAPED[] = "\n\r\t\\\"'\a\b\f\v?";

enum { LEX_N_WRITTEN = 5 /* the first escapes, which lex_escape() uses */, LEX_QUOTED_MAX = 40 };

static bool lex_is_name_char(char c)
{
    return isalnum((uint8_t)c) || c == '_';
}

bool lex_is_name(struct text text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (!lex_is_name_char(text.data[i])) {
            return false;
        }
    }
    return text.len > 0 && !isdigit((uint8_t)text.data[0]);
}

void lex_fail(struct lexer *lex, const char *expected)
{
    const struct proto_node at = { .file = lex->file, .line = lex->line };
    struct text found = text_head(lex->token, LEX_QUOTED_MAX);
    if (found.len == 0) {
        proto_fail(lex->work, &at, "expected %s, but the text ends", expected);
    } else if (!isprint((uint8_t)found.data[0])) {
        proto_fail(lex->work, &at, "expected %s, not U+%04X", expected, text_take_rune(&found));
    } else {
        proto_fail(lex->work, &at, "expected %s, not '%.*s'", expected, TEXT_ARG(found));
    }
    lex->kind = LEX_END;
    lex->token = text_of("");
}

/* Returns the character `i` places ahead, or NUL. */
static char lex_peek(const struct lexer *lex, ptrdiff_t i)
{
    return lex->end - lex->at > i ? lex->at[i] : '\0';
}

static void lex_skip_space(struct lexer *lex)
{
    while (lex->at < lex->end) {
        const char *to = lex->at + 1;
        if (*lex->at == '/' && lex_peek(lex, 1) == '/') {
            while (to < lex->end && *to != '\n' && *to != '\r') {
                to++;
            }
        } else if (*lex->at == '/' && lex_peek(lex, 1) == '*') {
            to = memmem(to + 1, (size_t)(lex->end - to - 1), "*/", 2);
            if (to == NULL) {
                lex_fail(lex, "the end of this comment");
                return;
            }
            to += 2;
        } else if (!isspace((uint8_t)*lex->at)) {
            return;
        }
        for (; lex->at < to; lex->at++) {
            lex->line += *lex->at == '\n' || (*lex->at == '\r' && lex_peek(lex, 1) != '\n');
        }
    }
}

void lex_next(struct lexer *lex)
{
    lex->kind = LEX_END;
    lex->token = text_of("");
    lex_skip_space(lex);
    if (lex->at == lex->end || !proto_step(lex->work)) {
        return;
    }
    char first = *lex->at, c;
    ptrdiff_t len = 1;
    if (isdigit((uint8_t)first) || (first == '.' && isdigit((uint8_t)lex_peek(lex, 1)))) {
        lex->kind = LEX_NUMBER;
        while (lex_is_name_char(c = lex_peek(lex, len)) || c == '.' ||
               ((c == '+' || c == '-') && tolower(lex->at[len - 1]) == 'e')) {
            len++;
        }
    } else if (lex_is_name_char(first)) {
        lex->kind = LEX_NAME;
        while (lex_is_name_char(lex_peek(lex, len))) {
            len++;
        }
    } else if (first == '"' || first == '\'') {
        lex->kind = LEX_STRING;
        while ((c = lex_peek(lex, len++)) != first) {
            if (c == '\0' || c == '\n') {
                lex_fail(lex, "a closing quote");
                return;
            }
            len += c == '\\';
        }
    } else {
        struct text rest = text_part(lex->at, (size_t)(lex->end - lex->at));
        size_t before = rest.len;
        text_take_rune(&rest);
        lex->kind = LEX_SYMBOL;
        len = (ptrdiff_t)(before - rest.len);
    }
    lex->token = text_part(lex->at, (size_t)len);
    lex->at += len;
}

bool lex_takes(struct lexer *lex, const char *token)
{
    if (lex->token.data[0] != token[0] || !text_is(lex->token, token)) {
        return false;
    }
    lex_next(lex);
    return true;
}

void lex_expect(struct lexer *lex, const char *token)
{
    if (!lex_takes(lex, token)) {
        lex_fail(lex, arena_printf(lex->work->arena, "'%s'", token).data);
    }
}

struct text lex_keep(struct arena *arena, struct buf *buf)
{
    struct text text = buf->len > 0 ? arena_text(arena, pb_text(buf_bytes(buf))) : text_of("");
    buf_release(buf);
    return text;
}

struct text lex_name(struct lexer *lex)
{
    if (lex->kind != LEX_NAME) {
        lex_fail(lex, "a name");
    }
    struct text name = lex->token;
    lex_next(lex);
    return name;
}

struct text lex_path(struct lexer *lex)
{
    struct buf path = { 0 };
    bool has_dot = lex_takes(lex, ".");
    do {
        struct text name = lex_name(lex);
        buf_put(&path, ".", has_dot);
        buf_put(&path, name.data, name.len);
        has_dot = lex_takes(lex, ".");
    } while (has_dot);
    return lex_keep(lex->work->arena, &path);
}

struct text lex_word(struct lexer *lex)
{
    bool is_negative = lex_takes(lex, "-");
    struct text word = lex->token;
    if (lex->kind == LEX_NAME) {
        word = lex_path(lex);
    } else if (lex->kind == LEX_NUMBER) {
        lex_next(lex);
    } else {
        lex_fail(lex, "a value");
    }
    return is_negative ? arena_printf(lex->work->arena, "-%.*s", TEXT_ARG(word)) : word;
}

struct text lex_string(struct lexer *lex)
{
    struct buf string = { 0 };
    do {
        if (lex->kind != LEX_STRING) {
            lex_fail(lex, "a string");
        } else if (!lex_unescape(text_part(lex->token.data + 1, lex->token.len - 2), &string)) {
            lex_fail(lex, "a string with valid escapes");
        }
        lex_next(lex);
    } while (lex->kind == LEX_STRING);
    return lex_keep(lex->work->arena, &string);
}

/* Reads `min` to `max` digits at `*at`. Returns -1 if there are fewer. */
static int64_t lex_digits(struct text text, size_t *at, int base, int min, int max)
{
    int64_t value = 0;
    int n = 0;
    for (; n < max && *at < text.len; n++, ++*at) {
        int digit = hex_digit(text.data[*at]);
        if (digit < 0 || digit >= base) {
            break;
        }
        value = value * base + digit;
    }
    return n >= min ? value : -1;
}

bool lex_unescape(struct text text, struct buf *out)
{
    for (size_t at = 0; at < text.len;) {
        char c = text.data[at++];
        if (c != '\\' || at == text.len) {
            buf_put_u8(out, c);
            continue;
        }
        c = text.data[at++];
        const char *simple = memchr(LEX_ESCAPES, c, sizeof LEX_ESCAPES - 1);
        int64_t code;
        if (simple != NULL) {
            code = (uint8_t)LEX_ESCAPED[simple - LEX_ESCAPES];
        } else if (c == 'x' || c == 'X') {
            code = lex_digits(text, &at, 16, 1, 2);
        } else if (c == 'U') {
            code = lex_digits(text, &at, 16, 8, 8);
        } else if (c == 'u') {
            size_t len = 0;
            code = utf16_unescape(text_part(text.data + at, text.len - at), &len);
            at += len;
        } else {
            at--;
            code = lex_digits(text, &at, 8, 1, 3);
        }
        if (code < 0 || code > 0x10ffff) {
            return false;
        }
        if (c == 'u' || c == 'U') {
            char utf8[UTF8_MAX];
            buf_put(out, utf8, (size_t)(utf8_put(utf8, code) - utf8));
        } else {
            buf_put_u8(out, (uint8_t)code);
        }
    }
    return true;
}

void lex_escape(struct text text, bool keeps_utf8, struct buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        const char *simple = memchr(LEX_ESCAPED, c, LEX_N_WRITTEN);
        if (simple != NULL) {
            buf_printf(out, "\\%c", LEX_ESCAPES[simple - LEX_ESCAPED]);
        } else if (c < 0x80 ? isprint(c) : keeps_utf8) {
            buf_put_u8(out, c);
        } else {
            buf_printf(out, "\\%03o", c);
        }
    }
}
