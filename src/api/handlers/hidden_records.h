/* The parts of DescribeStrays and AlterStray that deal with hidden records
 * (docs/develop/hidden-records.md). */
#ifndef CHRONIK_SRC_API_HANDLERS_HIDDEN_RECORDS_H
#define CHRONIK_SRC_API_HANDLERS_HIDDEN_RECORDS_H

#include <chronik/api/api.h>

/* Returns this node's replica of the partition that a path with that prefix names, or NULL. */
struct partition *stray_path_partition(const struct request *request, struct text path,
                                       const char *prefix);

/* Returns the replica whose hidden records have that path; NULL if no record can be restored. */
struct partition *hidden_records_at(const struct request *request, struct text path);

/* Releases the records that the replica hides now, and replies to the AlterStray request. */
void hidden_records_drop(struct request *request, struct partition *p);

/* Replies to DescribeStrays with STRAY_LISTS_SPANS. */
void hidden_records_describe_plan(struct request *request);

/* Fills in the DescribeStrays response for STRAY_LISTS_READERS. */
void hidden_records_describe_readers(struct request *request);

/* Authorizes and handles STRAY_SHOW. */
void hidden_records_show(struct request *request);

#endif
