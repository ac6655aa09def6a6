/* Reads histories, and gives their operations to a judge (docs/develop/chaos.md).
 *
 * Each line is one operation, and the lines must be in the order of real time:
 *
 *     {"process":0,"time":17,"type":"invoke","f":"send","value":[["send",2,17]]}
 *
 * `process` identifies a client; a replacement gets a new number. `time` is in nanoseconds of
 * any clock, and serves only people. `type` is `invoke` (the operation begins), `ok`, `fail` (it
 * certainly did not happen) or `info` (its result is unknown, or the line only states a fact).
 * All numbers are integers. A key stands for a partition, and each value is sent once to its
 * key. The values of `chaos_load` are the producer's number times 10^9, plus a counter. The
 * judge ignores unknown members and operations, and an incomplete last line.
 *
 * These are the operations, by `f`, `type` and `value`:
 *
 *   begin info: {"role":"producer","idempotent":true,"acks":-1}
 *       Declares a client before its first record. An idempotent producer promises order and no
 *       duplicates, and `"once":true` promises only the latter. Acknowledgements count only with
 *       `acks` -1. `"transactional":true` and `"isolation":"committed"` mark the producers and
 *       consumers of transactions.
 *   key info: {"key":2,"gaps":true,"lossy":true}
 *       With `gaps`, offsets may be missing, and with `lossy`, records may be missing. With
 *       `"compacted":true`, a value that was written twice may lose its earlier copy.
 *   send invoke, info, fail: [["send",2,17]]
 *       Gives the key and the value. A `fail` with `null` means that the producer gave up.
 *   send ok: [["send",2,[4711,17]]]
 *       Adds the offset, or `null` if the broker gave no offset.
 *   poll ok: [["poll",2,[[4711,17]],4712,3]]
 *       Gives each record's offset and value, and optionally the high watermark and the leader
 *       epoch. A damaged record has the value -1.
 *   final ok: as for poll
 *       Belongs to the last reading of all records. A second such consumer begins a new last
 *       reading.
 *   txn, any type: "commit" or "abort"
 *       Ends a transaction with all that the process has sent since its previous transaction.
 *       `fail` means that the transaction is aborted.
 *   assign ok: any
 *       A consumer changes its position.
 *   delete invoke: [["delete",2,100]]
 *       Requests the deletion below that offset.
 *   commit invoke, ok, info: [["commit",2,4713]]
 *       Commits an offset. `info` means that the client gave up an attempt. An attempt may take
 *       effect until either line ends it.
 *   forward info: null
 *       The group's only member starts, and never goes back. Its commits need no `invoke`.
 *   fenced info: null
 *       A node is fenced at this moment.
 *   fetch invoke, ok: [["fetch",2,4713]]
 *       Reads a committed offset, which is `null` if nothing is committed.
 *   own ok: [2,3]
 *       Lists the keys that a member owns from now on, with `"generation":5`. The member must not
 *       skip a record that its group has not read.
 *   end info: null
 *       A client ends for a reason that proves nothing.
 *   exempt info: "redelivery"
 *       A client claims an exemption.
 *   any other fail: any
 *       A client gave up, and `error` says why.
 *
 * `commit`, `forward`, `fetch` and `own` also have `"group":"g"`. A process has at most one
 * commit and one fetch in flight. */
#ifndef CHRONIK_CHAOS_READ_H
#define CHRONIK_CHAOS_READ_H

#include "judge.h"

/* Takes one operation; false: the line is not one. */
bool read_operation(struct judge *judge, struct text line);

/* Takes a whole file, line by line, with empty ones among them. A last line without its end is not
 * there yet, and left out. Returns the number of lines; or 0 with what is wrong in `*ret_error`,
 * which the caller frees. */
uint64_t read_history(struct judge *judge, const char *path, char **ret_error);

#endif
