/* Reads the markers of transactions. */
#ifndef CHRONIK_STORAGE_TXN_MARKER_H
#define CHRONIK_STORAGE_TXN_MARKER_H

#include <chronik/wire/records.h>

enum marker_kind { TXN_NO_MARKER, TXN_ABORT, TXN_COMMIT };

/* Returns the kind of marker in a control batch. */
enum marker_kind txn_marker_of(const struct batch *b);

#endif
