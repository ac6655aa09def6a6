/* Faults that leave a node running, but unable to do its work, and the events that are combined
 * with them. Each node has at most one such fault. Cure each within ten minutes. */
#ifndef CHRONIK_TESTS_SIM_FAULTS_SICKNESS_H
#define CHRONIK_TESTS_SIM_FAULTS_SICKNESS_H

#include "../life.h"

/* The capacity of a limited disk, and of all paths to a node with a limited link together. */
enum { SICKNESS_BYTES_PER_S = 160000 };

/* `kind` is LASTING_CUT_OFF or a later kind. */
const char *sickness_name(enum lasting kind);
void sickness_begin(struct life *life, struct node *node, enum lasting kind);
void sickness_cure(struct life *life, struct node *node, enum lasting kind);

/* Runs the world for a tenth of a second, and keeps the fault in effect. */
void sickness_run(struct node *node, enum lasting kind);

/* Like sickness_run(), for all faults that have begun. A rolling restart needs this function. */
void sickness_run_all(struct life *life);

#endif
