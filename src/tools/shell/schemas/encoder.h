/* Turns JSON into keys or values as Confluent's serializers write them; see decoder.c. */
#ifndef CHRONIK_TOOLS_SHELL_SCHEMAS_ENCODER_H
#define CHRONIK_TOOLS_SHELL_SCHEMAS_ENCODER_H

#include "tools/shell/shell.h"

/* A zeroed encoder leaves data unchanged. */
struct schema_encoder {
    struct shell *shell;
    const struct format_schema *schema;
    struct text message;
    int32_t id;
    bool has_warned;
    struct arena scratch;
    struct buf out;
};

/* Fetches the schema SUBJECT[:VERSION] into the shell's arena. `message` names a Protobuf message,
 * or is NULL. Returns false after reporting a failure. */
bool encoder_open(struct schema_encoder *e, struct shell *shell, const char *subject,
                  const char *message);
void encoder_close(struct schema_encoder *e);

/* Replaces JSON with its encoding; null data stays null. Returns a null text, or the reason of a
 * failure. Both results are valid until the next call. */
struct text encoder_apply(struct schema_encoder *e, struct bytes *data);

/* Returns true if the registry is known to have the subject TOPIC-value. Reports no failure. */
bool encoder_has_subject(struct shell *shell, const char *topic);

#endif
