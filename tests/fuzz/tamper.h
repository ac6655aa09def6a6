/* Changes the answers that our clients get, as a fuzzer's input directs.
 *
 * A broker's response is changed after it is decoded, so every change passes the decoder, which
 * request_fuzz.c covers. Only values that a response of that version can carry are set. */
#ifndef CHRONIK_TESTS_FUZZ_TAMPER_H
#define CHRONIK_TESTS_FUZZ_TAMPER_H

#include "../sim/world/machine.h"

/* Takes the edits from the start of the input: their number in one byte, and six bytes for each.
 * They apply to the Kafka responses of the victim, and to all documents. */
void tamper_begin(struct bytes *in);

void tamper_aim(const struct machine *victim);

/* Changes a JSON document and its HTTP status. `kind` tells the sources of documents apart. */
void tamper_document(const char *kind, unsigned *status, struct buf *document);

/* Adds or replaces one random edit of an input. Returns the input's new size. */
size_t tamper_mutate(uint8_t *data, size_t size, size_t max_size, unsigned seed);

#endif
