/* Writes records that are in memory, and waits for them. produce.h writes a stream. */
#ifndef CHRONIK_TOOLS_SHELL_RECORDS_WRITE_H
#define CHRONIK_TOOLS_SHELL_RECORDS_WRITE_H

#include "tools/shell/shell.h"

#include <chronik/client/producer.h>

/* Returns true when all in-sync replicas have every record, and false after reporting a failure.
 * The topic has to exist. The records get the current time. */
bool write_records(struct shell *shell, const char *topic, const struct producer_record *records,
                   size_t n);

#endif
