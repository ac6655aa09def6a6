/* Surveys the active groups at intervals, so that their history does not depend on scrapes or
 * commands. The pause after a survey grows with its size, which bounds the share of the loop. */
#include "survey.h"

enum {
    MONITOR_PAUSE_MIN_MS = 100,
    MONITOR_PAUSE_NS_PER_ITEM = 100000, /* a hundred times the work for a partition */
};

struct group_monitor {
    struct coord *coord;
    struct group_survey survey;
    struct timer timer; /* not set while a survey runs */
    struct loop_task judge;
    uint64_t earliest_ns; /* of the next survey */
    bool is_hurried;      /* since the last survey began */
};

static void monitor_judge(struct loop_task *task)
{
    struct group_monitor *monitor = container_of(task, struct group_monitor, judge);
    struct loop *loop = monitor->coord->loop;
    while (monitor->survey.n_listed > 0 &&
           group_survey_scan(&monitor->survey, group_survey_judge)) {
        if (!loop_spend(loop, 1)) {
            loop_defer(loop, LOOP_NEXT, task);
            return;
        }
    }
    uint64_t now_ns = loop_now_ns(loop);
    monitor->earliest_ns = now_ns + max_u64(MONITOR_PAUSE_MIN_MS * NS_PER_MS,
                                            monitor->survey.n_listed * MONITOR_PAUSE_NS_PER_ITEM);
    group_survey_release(&monitor->survey);
    uint64_t pause_ns = monitor->is_hurried ? 0 : monitor->coord->stall_ns / SURVEYS_PER_LIMIT;
    timer_set_at(&monitor->timer, max_u64(monitor->earliest_ns, now_ns + pause_ns));
}

static void monitor_ready(struct group_survey *survey)
{
    struct group_monitor *monitor = container_of(survey, struct group_monitor, survey);
    loop_defer(monitor->coord->loop, LOOP_NEXT, &monitor->judge);
}

static void monitor_begin(struct timer *timer)
{
    struct group_monitor *monitor = container_of(timer, struct group_monitor, timer);
    monitor->is_hurried = false;
    monitor->survey = (struct group_survey){ .coord = monitor->coord,
                                             .scope = SURVEY_ACTIVE,
                                             .ready = monitor_ready };
    group_survey_start(&monitor->survey);
}

void group_monitor_hurry(struct group_monitor *monitor)
{
    if (monitor != NULL && !monitor->is_hurried) {
        monitor->is_hurried = true;
        if (timer_is_set(&monitor->timer)) {
            timer_set_at(&monitor->timer, monitor->earliest_ns);
        }
    }
}

struct group_monitor *group_monitor_new(struct coord *coord)
{
    struct group_monitor *monitor = mem_zalloc(sizeof *monitor);
    monitor->coord = coord;
    timer_init(&monitor->timer, coord->loop, monitor_begin);
    loop_task_init(&monitor->judge, monitor_judge);
    timer_set_in(&monitor->timer, coord->stall_ns / SURVEYS_PER_LIMIT);
    return monitor;
}

void group_monitor_free(struct group_monitor *monitor)
{
    if (monitor == NULL) {
        return;
    }
    if (!timer_is_set(&monitor->timer)) {
        group_survey_release(&monitor->survey);
    }
    timer_cancel(&monitor->timer);
    loop_task_cancel(&monitor->judge);
    free(monitor);
}
