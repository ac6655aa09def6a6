/* Shows a record as JSON. Fields have their names of the schema, and those that are absent or
 * unknown are left out. Bytes are base64, maps objects, timestamps and durations strings, and
 * wrappers and Struct plain values, as in ProtoJSON; but all integers are numbers. */
#include "proto_lex.h"

#include <chronik/base/varint.h>

#include <inttypes.h>
#include <time.h>

enum { PROTO_NANOS_MAX = 999999999, PROTO_SHOWN_PER_STEP = 8 /* bytes */ };

/* The years 1 to 9999. */
static const int64_t PROTO_TIME_MIN_S = -62135596800, PROTO_TIME_MAX_S = 253402300799;

static void proto_show(struct format_work *work, const struct proto_value *value,
                       struct json_writer *out);

/* Returns a member of a decoded message, or the value that its absence stands for. */
static struct proto_value proto_member_or_zero(struct format_work *work,
                                               const struct proto_value *message,
                                               const struct proto_node *field)
{
    proto_each_value (member, message) {
        if (member->field == field) {
            return *member;
        }
    }
    if (field->label == PROTO_REPEATED) {
        return (struct proto_value){ PROTO_LIST, .field = field };
    }
    if (proto_has_message(field)) {
        return (struct proto_value){ PROTO_AGGREGATE, .field = field };
    }
    return proto_unpack_scalar(work, field, &(struct pb_item){ 0 });
}

/* Returns false if the value is out of range. */
static bool proto_show_time(struct format_work *work, const struct proto_value *value,
                            bool is_duration, struct json_writer *out)
{
    int64_t seconds = 0, nanos = 0;
    struct tm tm;
    proto_each_value (member, value) {
        if (!text_to_i64(member->text, member->field->number == 1 ? &seconds : &nanos)) {
            return false;
        }
    }
    bool is_negative = is_duration && seconds <= 0 && nanos <= 0 && (seconds != 0 || nanos != 0);
    if (seconds < (is_duration && !is_negative ? 0 : PROTO_TIME_MIN_S) ||
        seconds > PROTO_TIME_MAX_S || nanos < (is_negative ? -PROTO_NANOS_MAX : 0) ||
        nanos > PROTO_NANOS_MAX) {
        return false;
    }
    int digits = 9, fraction = abs((int)nanos);
    for (; digits > 0 && fraction % 1000 == 0; digits -= 3) {
        fraction /= 1000;
    }
    struct buf text = { 0 };
    if (is_duration) {
        buf_printf(&text, "%s%lld", is_negative ? "-" : "", llabs(seconds));
    } else if (gmtime_r(&(time_t){ seconds }, &tm) != NULL) {
        buf_printf(&text, "%04d-%02d-%02dT%02d:%02d:%02d", tm.tm_year + 1900, tm.tm_mon + 1,
                   tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec);
    }
    buf_printf(&text, "%s%.*d%c", digits > 0 ? "." : "", digits, fraction, is_duration ? 's' : 'Z');
    json_put_text(out, NULL, lex_keep(work->arena, &text));
    return true;
}

/* Returns false if the type has no form of its own. */
static bool proto_show_well_known(struct format_work *work, const struct proto_node *type,
                                  const struct proto_value *value, struct json_writer *out)
{
    bool is_duration = text_is(type->full_name, "google.protobuf.Duration");
    if (is_duration || text_is(type->full_name, "google.protobuf.Timestamp")) {
        return proto_show_time(work, value, is_duration, out);
    }
    if (!text_is(type->file->path, "google/protobuf/wrappers.proto") &&
        !text_is(type->file->path, "google/protobuf/struct.proto")) {
        return false;
    }
    const struct proto_node *field = proto_numbered(work, type, 1);
    if (value->first != NULL) {
        proto_show(work, value->first, out);
    } else if (field != NULL && (field->label == PROTO_REPEATED || !proto_has_message(field))) {
        const struct proto_value zero = proto_member_or_zero(work, value, field);
        proto_show(work, &zero, out);
    } else {
        return false;
    }
    return true;
}

static void proto_show_message(struct format_work *work, const struct proto_node *type,
                               const struct proto_value *value, struct json_writer *out)
{
    if (proto_show_well_known(work, type, value, out)) {
        return;
    }
    json_begin_object(out, NULL);
    proto_each_value (member, value) {
        json_put_name(out, member->is_extension
                               ? arena_printf(work->arena, "[%.*s]", TEXT_ARG(member->name))
                               : member->name);
        proto_show(work, member, out);
    }
    json_end_object(out);
}

static void proto_show(struct format_work *work, const struct proto_value *value,
                       struct json_writer *out)
{
    const struct proto_node *field = value->field, *type = field->ref.target;
    struct text text = value->text;
    if (!format_spend(work, 1 + (value->name.len + text.len) / PROTO_SHOWN_PER_STEP)) {
        return;
    }
    if (value->shape == PROTO_AGGREGATE) {
        proto_show_message(work, type, value, out);
    } else if (proto_is_map(field)) {
        json_begin_object(out, NULL);
        proto_each_value (entry, value) {
            const struct proto_value mapped = proto_member_or_zero(work, entry, type->last);
            json_put_name(out, proto_member_or_zero(work, entry, type->first).text);
            proto_show(work, &mapped, out);
        }
        json_end_object(out);
    } else if (value->shape == PROTO_LIST) {
        json_begin_array(out, NULL);
        proto_each_value (element, value) {
            proto_show(work, element, out);
        }
        json_end_array(out);
    } else if (field->type == PB_BYTES) {
        json_put_base64(out, NULL, bytes_of(text.data, text.len));
    } else if (field->type == PB_ENUM && text_is(type->full_name, "google.protobuf.NullValue")) {
        json_put_null(out, NULL);
    } else if (field->type == PB_STRING || (field->type == PB_ENUM && lex_is_name(text))) {
        json_put_text(out, NULL, text);
    } else if (text_is(text, "nan")) {
        json_put_string(out, NULL, "NaN");
    } else if (text_is(text, "inf") || text_is(text, "-inf")) {
        json_put_string(out, NULL, text_is(text, "inf") ? "Infinity" : "-Infinity");
    } else {
        json_put_raw(out, NULL, text);
    }
}

/* The payload begins with zigzag varints: a count, and that many indexes of nested messages. The
 * count 0 stands for the first message. */
bool proto_decode(struct format_work *work, const struct format_schema *schema,
                  struct bytes payload, struct json_writer *out)
{
    const struct proto_node *type = &proto_of(schema)->main->root;
    struct pb_item count = { 0 }, index = { 0 };
    struct proto_value record = { 0 };
    if (!pb_next_packed(work, &payload, &count) || zigzag_decode(count.n) < 0) {
        return format_fail(work, "the record has no message indexes");
    }
    for (int64_t left = max_i64(zigzag_decode(count.n), 1); left > 0; left--) {
        if (count.n > 0 && !pb_next_packed(work, &payload, &index)) {
            return format_fail(work, "the record's message indexes are truncated");
        }
        type = proto_seek(type->first, PROTO_MESSAGE);
        for (int64_t i = 0; type != NULL && i != zigzag_decode(index.n); i++) {
            type = proto_seek(type->next, PROTO_MESSAGE);
        }
        if (type == NULL) {
            return format_fail(work, "the schema has no message with the index %" PRId64,
                               zigzag_decode(index.n));
        }
    }
    proto_unpack(work, type, payload, 0, &record);
    if (proto_step(work)) {
        proto_show_message(work, type, &record, out);
    }
    return proto_step(work);
}
