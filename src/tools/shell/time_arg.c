/* Reads dates with times (ISO 8601, RFC 3339), in the calendar of today for all years. */
#include "time_arg.h"

#include "units.h"

#include <ctype.h>

enum {
    TIME_ARG_DAYS_TO_1970 = 719162,  /* since the first day of year 1 */
    TIME_ARG_MARCH_TO_1970 = 719468, /* since the first of March of year 0 */
    TIME_ARG_ERA_DAYS = 146097,      /* in 400 years */
    TIME_ARG_DAY_MS = 86400000,
};

/* Cuts off one of the characters of `before` ("": none) and exactly `digits` digits. Returns false
 * if they are missing, or exceed `max`. */
static bool time_arg_take(struct text *rest, const char *before, size_t digits, int64_t max,
                          int64_t *ret_n)
{
    size_t at = before[0] != '\0';
    int64_t n = 0;
    if (rest->len < at + digits || (at > 0 && strchr(before, rest->data[0]) == NULL)) {
        return false;
    }
    for (; digits > 0; digits--, at++) {
        if (!isdigit((unsigned char)rest->data[at])) {
            return false;
        }
        n = n * 10 + (rest->data[at] - '0');
    }
    *rest = text_part(rest->data + at, rest->len - at);
    *ret_n = n;
    return n <= max;
}

static int64_t time_arg_days_since_1970(int64_t year, int64_t month, int64_t day)
{
    static const int16_t BEFORE[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334 };
    bool is_leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    int64_t past = year - 1;
    return past * 365 + past / 4 - past / 100 + past / 400 + BEFORE[month - 1] +
           (is_leap && month > 2) + day - 1 - TIME_ARG_DAYS_TO_1970;
}

/* ".5" is 500 ms; digits after the third are ignored. */
static int64_t time_arg_take_fraction(struct text *rest)
{
    int64_t ms = 0, weight = 100;
    size_t at = 1;
    if (rest->len < 2 || (rest->data[0] != '.' && rest->data[0] != ',')) {
        return 0;
    }
    for (; at < rest->len && isdigit((unsigned char)rest->data[at]); at++, weight /= 10) {
        ms += weight * (rest->data[at] - '0');
    }
    *rest = text_part(rest->data + at, rest->len - at);
    return ms;
}

/* "Z", "+01:00", "+0100", "+01" or nothing, in minutes before UTC. */
static bool time_arg_take_zone(struct text *rest, int64_t *ret_minutes)
{
    int64_t hours = 0, minutes = 0;
    char sign = rest->len > 0 ? rest->data[0] : 'Z';
    if (sign == 'Z' || sign == 'z') {
        *rest = rest->len > 0 ? text_part(rest->data + 1, rest->len - 1) : *rest;
    } else if (!time_arg_take(rest, "+-", 2, 23, &hours) ||
               (rest->len > 0 &&
                !time_arg_take(rest, rest->data[0] == ':' ? ":" : "", 2, 59, &minutes))) {
        return false;
    }
    *ret_minutes = (hours * 60 + minutes) * (sign == '-' ? -1 : 1);
    return rest->len == 0;
}

static bool time_arg_parse_date(struct text t, int64_t *ret_ms)
{
    int64_t year, month, day, hour = 0, minute = 0, second = 0, ms = 0, zone = 0;
    if (!time_arg_take(&t, "", 4, 9999, &year) || !time_arg_take(&t, "-", 2, 12, &month) ||
        !time_arg_take(&t, "-", 2, 31, &day) || year == 0 || month == 0 || day == 0) {
        return false;
    }
    if (t.len > 0 &&
        (!time_arg_take(&t, "Tt ", 2, 23, &hour) || !time_arg_take(&t, ":", 2, 59, &minute))) {
        return false;
    }
    if (t.len > 0 && t.data[0] == ':') {
        if (!time_arg_take(&t, ":", 2, 60, &second)) {
            return false;
        }
        ms = time_arg_take_fraction(&t);
    }
    if (!time_arg_take_zone(&t, &zone)) {
        return false;
    }
    *ret_ms =
        ((time_arg_days_since_1970(year, month, day) * 24 + hour) * 60 + minute - zone) * 60000 +
        second * 1000 + ms;
    return true;
}

bool time_arg_parse(struct text t, int64_t now_ms, int64_t *ret_ms)
{
    int64_t n;
    if (t.len > 1 && t.data[0] == '-' && units_parse_time(text_part(t.data + 1, t.len - 1), &n)) {
        *ret_ms = now_ms - n;
        return true;
    }
    if (t.len > 0 && isdigit((unsigned char)t.data[0]) && text_to_i64(t, &n)) {
        *ret_ms = n;
        return true;
    }
    return time_arg_parse_date(t, ret_ms);
}

/* Counts in years that begin in March, so that the leap day is the last one. */
void time_arg_put(int64_t ms, struct buf *out)
{
    int64_t days = ms / TIME_ARG_DAY_MS, rest = ms % TIME_ARG_DAY_MS;
    if (rest < 0) {
        rest += TIME_ARG_DAY_MS;
        days--;
    }
    days += TIME_ARG_MARCH_TO_1970;
    int64_t era = (days >= 0 ? days : days - TIME_ARG_ERA_DAYS + 1) / TIME_ARG_ERA_DAYS;
    int64_t of_era = days - era * TIME_ARG_ERA_DAYS;
    int64_t year =
        (of_era - of_era / 1460 + of_era / 36524 - of_era / (TIME_ARG_ERA_DAYS - 1)) / 365;
    int64_t of_year = of_era - (365 * year + year / 4 - year / 100);
    int64_t month = (5 * of_year + 2) / 153;
    int64_t day = of_year - (153 * month + 2) / 5 + 1;
    month += month < 10 ? 3 : -9;
    year += era * 400 + (month <= 2);
    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", (int)year, (int)month, (int)day,
               (int)(rest / 3600000), (int)(rest / 60000 % 60), (int)(rest / 1000 % 60),
               (int)(rest % 1000));
}
