/* Parses and prints numbers with units. */
#ifndef CHRONIK_TOOLS_SHELL_UNITS_H
#define CHRONIK_TOOLS_SHELL_UNITS_H

#include <chronik/base/arena.h>

/* "500ms", "10s", "5m", "2h", "7d", "4w" or "7 days". Returns false if it is no time. */
bool units_parse_time(struct text t, int64_t *ret_ms);

/* "512K", "10 G", "1.5T", also with i, B or iB after the letter. K is 1,024 bytes. */
bool units_parse_bytes(struct text t, int64_t *ret_bytes);

/* Return true for "true", or for "false", in any case and with any white space around it. */
bool setting_is_true(struct text value);
bool setting_is_false(struct text value);

/* Rounds an amount that a broker has reported. Returns -1 if it is negative or not a number. */
int64_t units_round(double amount);

/* Appends "3d" or "1.2G": two digits at least, and never more than is so. */
void units_put_time(int64_t ms, struct buf *out);
void units_put_bytes(int64_t bytes, struct buf *out);

/* Return the same as a string. */
const char *units_time(int64_t ms, struct arena *arena);
const char *units_bytes(int64_t bytes, struct arena *arena);

/* Converts units in the value of a setting whose name ends in .ms or .bytes. */
struct text setting_value(struct text name, struct text value, struct arena *arena);

/* The reverse: "7d" for 604800000. The value is unchanged unless a unit divides it. */
struct text setting_display(struct text name, struct text value, struct arena *arena);

/* Returns true for the settings and rules whose value is one regular expression for topic names. */
bool setting_is_topic_pattern(struct text name);

/* Returns NULL, or words that continue "NAME=VALUE" and say why the value cannot be meant. */
const char *setting_mistake(struct text name, struct text value);

/* The full name of a setting: "retention.ms" for retention=7d, "retention.bytes" for
 * retention=10G. */
struct text setting_name(struct text name, struct text value, struct arena *arena);

/* Appends text from that column on, and a line's end. Lines are broken between words, before they
 * are longer than `width`, and indented as the first. */
void put_wrapped(struct text text, size_t indent, size_t width, struct buf *out);

/* Places on the screen: bytes that begin a character. */
size_t text_width(struct text t);

#endif
