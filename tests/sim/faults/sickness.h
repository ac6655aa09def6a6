/* Faults that leave a node running, but unable to do its work. Cure each within a minute. */
#ifndef CHRONIK_TESTS_SIM_FAULTS_SICKNESS_H
#define CHRONIK_TESTS_SIM_FAULTS_SICKNESS_H

#include "../life.h"

/* `kind` is LASTING_CUT_OFF or a later kind. */
void sickness_begin(struct life *life, struct node *node, enum lasting kind);
void sickness_cure(struct life *life, struct node *node, enum lasting kind);

/* Runs the world for a tenth of a second, and keeps the fault in effect. */
void sickness_run(struct node *node, enum lasting kind);

#endif
