/* kafka-storage.sh: directories need no formatting here, but scripts do it before each start. */
#include "tool.h"

#include <chronik/base/uuid.h>

static const struct kafka_option STORAGE_OPTIONS[] = {
    { "config", "FILE", KAFKA_TEXT, 'c', "Settings of the node." },
    { "cluster-id", "ID", KAFKA_TEXT, 't', "Changes nothing: clusters choose their ids." },
    { "add-scram", "CREDENTIAL", KAFKA_TEXTS, 'S', "Changes nothing: chronikctl user create." },
    { "ignore-formatted", NULL, KAFKA_SWITCH, 'g', "Changes nothing." },
    { "release-version", "VERSION", KAFKA_TEXT, 'r', "Changes nothing." },
    { "feature", "FEATURE=LEVEL", KAFKA_TEXTS, 'f', "Changes nothing." },
    { "standalone", NULL, KAFKA_SWITCH, 's', "Changes nothing." },
    { "initial-controllers", "LIST", KAFKA_TEXT, 'I', "Changes nothing." },
    { "no-initial-controllers", NULL, KAFKA_SWITCH, 'N', "Changes nothing." },
    { NULL, NULL, 0, '\0', NULL },
};

static void storage_run(struct kafka *k)
{
    const char *command = kafka_command(k, "info format random-uuid version-mapping "
                                           "feature-dependencies");
    if (command != NULL && strcmp(command, "random-uuid") == 0) {
        uint8_t random[16];
        char text[UUID_TEXT_LEN + 1];
        check(loop_new(LOOP_THREADS, &k->admin.loop) == 0);
        loop_random(k->admin.loop, random, sizeof random);
        const struct uuid id = uuid_from_random(random);
        buf_printf(&k->shell.out, "%s\n", uuid_format(&id, text));
    } else if (command != NULL && strcmp(command, "format") == 0) {
        buf_printf(&k->shell.out, "Nothing to format: chronikd makes its directories when it "
                                  "starts.\n");
        if (kafka_has(k, "add-scram")) {
            kafka_wrong(k, "--add-scram: users are made in the running cluster: chronikctl user "
                           "add, or kafka-configs --alter --user");
        }
    } else if (command != NULL) {
        kafka_wrong(k,
                    "kafka-storage %s: there is nothing like that here; settings are checked by "
                    "chronikd --check-config, and levels by chronikctl upgrade",
                    command);
    }
}

const struct kafka_tool kafka_storage = {
    .name = "storage",
    .text = "The Kafka storage tool: random-uuid, format.",
    .options = STORAGE_OPTIONS,
    .run = storage_run,
};
