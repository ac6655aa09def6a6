/* Jobs on threads of their own, for tools whose jobs wait for the network. In the pool, such jobs
 * would wait for each other, and could take the threads that their own name look-ups need. */
#ifndef CHRONIK_IO_THREAD_H
#define CHRONIK_IO_THREAD_H

#include <chronik/io/job.h>

/* Like job_start(), but the job starts at once, so the caller must bound the number of jobs. If
 * the system refuses another thread, the job runs in the pool. */
void job_start_thread(struct loop *loop, struct job *job, void (*run)(struct job *job),
                      void (*done)(struct job *job));

#endif
