/* Records of __consumer_offsets as kafka-console-consumer prints them. */
#ifndef CHRONIK_TOOLS_KAFKA_OFFSETS_FORMATTER_H
#define CHRONIK_TOOLS_KAFKA_OFFSETS_FORMATTER_H

#include <chronik/wire/records.h>

/* Appends the commit as JSON, without a line's end; nothing if the record is none. */
void offsets_formatter_put(const struct record *record, struct buf *out);

#endif
