/* What chronikctl and the nodes agree on to bring a stray log back as a topic. */
#ifndef CHRONIK_META_STRAY_RESTORE_H
#define CHRONIK_META_STRAY_RESTORE_H

/* The actions of AlterStray. */
enum stray_action { STRAY_COPY, STRAY_COMPARE, STRAY_DROP };

/* A topic has this max.message.bytes until its records are back. No batch is that small, so no
 * producer takes one of their offsets; and only such a topic is copied to. */
enum { STRAY_RESTORING_BYTES = 60 };

#endif
