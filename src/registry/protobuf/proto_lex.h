/* The tokens of .proto text. */
#ifndef CHRONIK_SRC_REGISTRY_PROTOBUF_PROTO_LEX_H
#define CHRONIK_SRC_REGISTRY_PROTOBUF_PROTO_LEX_H

#include "proto.h"

enum lex_kind { LEX_END, LEX_NAME, LEX_NUMBER, LEX_STRING, LEX_SYMBOL };

/* After a failure every token is LEX_END. A copy looks ahead. */
struct lexer {
    struct format_work *work;
    struct proto_file *file;
    const char *at, *end;
    uint32_t line;
    enum lex_kind kind;
    struct text token; /* a string with its quotes */
};

void lex_next(struct lexer *lex);

/* Fails with "expected ...", the current token and its line. */
void lex_fail(struct lexer *lex, const char *expected);

/* These consume the token if it is the current one; lex_expect() fails otherwise. */
bool lex_takes(struct lexer *lex, const char *token);
void lex_expect(struct lexer *lex, const char *token);

/* These consume an identifier; a name with dots; a signed number or a name; adjacent strings. */
struct text lex_name(struct lexer *lex);
struct text lex_path(struct lexer *lex);
struct text lex_word(struct lexer *lex);
struct text lex_string(struct lexer *lex);

bool lex_is_name(struct text text);

/* Convert the inside of a string literal. lex_unescape() returns false for a bad escape. */
bool lex_unescape(struct text text, struct buf *out);
void lex_escape(struct text text, bool keeps_utf8, struct buf *out);

/* Moves a buffer's content into the arena. The text is never null. */
struct text lex_keep(struct arena *arena, struct buf *buf);

#endif
