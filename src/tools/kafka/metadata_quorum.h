/* Internals of kafka-metadata-quorum.sh. */
#ifndef CHRONIK_TOOLS_KAFKA_METADATA_QUORUM_H
#define CHRONIK_TOOLS_KAFKA_METADATA_QUORUM_H

#include "tool.h"

/* add-controller: the controller whose settings are in the file of --command-config votes. */
void metadata_quorum_add(struct kafka *k);

#endif
