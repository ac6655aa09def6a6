/* Turns keys and values that carry a schema's id into JSON. The registry is first contacted when
 * such a record comes. */
#ifndef CHRONIK_TOOLS_SHELL_SCHEMAS_DECODER_H
#define CHRONIK_TOOLS_SHELL_SCHEMAS_DECODER_H

#include "tools/shell/shell.h"

#include <chronik/wire/records.h>

/* Returns the shell's decoder, which is created at the first call and freed with the shell. */
struct schema_decoder *decoder_of(struct shell *shell);
void decoder_free(struct schema_decoder *d);

/* Contacts the registry now. Returns false after reporting a failure. */
bool decoder_connect(struct schema_decoder *d);

/* Returns the record with key and value decoded, valid until the next call. Data that cannot be
 * decoded stays as it is, and a note gives the reason. Blocks while it fetches a schema. */
struct record decoder_apply(struct schema_decoder *d, struct text topic,
                            const struct record *record);

#endif
