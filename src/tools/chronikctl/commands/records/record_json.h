/* Records as JSON, one in a line; what is printed can be read again.
 *
 *     {"topic":"orders","partition":0,"offset":5,"timestamp_ms":1766224800000,"key":"17",
 *      "value":"…","headers":[{"key":"source","value":"web"}]}
 *
 * Bytes that are not UTF-8 are in value_base64 instead of value; so are keys, and values of
 * headers. The input of produce may also have a value that is JSON itself, which is then taken
 * as it stands, and headers as an object: {"source":"web"}; or be what `kcat -J` prints. */
#ifndef CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_RECORD_JSON_H
#define CHRONIK_TOOLS_CHRONIKCTL_COMMANDS_RECORDS_RECORD_JSON_H

#include "tools/shell/records/format.h"

void record_json_put(struct text topic, int32_t partition, const struct record *record,
                     struct buf *out);

/* Parses key, value, headers and timestamp_ms of an object. Unknown members are ignored only beside
 * a value. Returns false with a reason in `*ret_why`, valid until `fields->bytes` changes. */
bool record_json_take(struct text line, struct format_fields *fields, const char **ret_why);

#endif
