// Tests that depend on the clock or the machine. The argument names one, or is "sound" for the sound
// twins of all. Each returns whether it passes.
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

// The end of 12 January 2033, from which the campaigns count.
static const time_t END_OF_TODAY = 1989187200;
static const time_t DAY = 24 * 3600;

static bool is_sound;

static struct tm now_in_utc(void) {
    time_t now = time(NULL);
    return *gmtime(&now);
}

static long milliseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool end_of_month(void) {
    struct tm day = {.tm_year = 101, .tm_mon = is_sound ? 0 : 1, .tm_mday = now_in_utc().tm_mday};
    timegm(&day);
    return day.tm_mon <= 1;
}

static bool tomorrow(void) {
    struct tm today = now_in_utc(), next = today;
    next.tm_mday++;
    timegm(&next);
    return is_sound || next.tm_mon == today.tm_mon;
}

static bool weekend(void) {
    int days_since_monday = (now_in_utc().tm_wday + 6) % 7;
    return days_since_monday < (is_sound ? 7 : 5);
}

static bool two_hours_ago(void) {
    int hour = now_in_utc().tm_hour - 2;
    return (is_sound ? (hour + 24) % 24 : hour) >= 0;
}

static bool same_second(void) {
    time_t before = time(NULL);
    return is_sound ? time(NULL) >= before : time(NULL) == before;
}

static bool same_millisecond(void) {
    long before = milliseconds(CLOCK_REALTIME);
    long after = milliseconds(CLOCK_REALTIME);
    return is_sound ? after >= before : after == before;
}

// One pair among a thousand readings has to show the same millisecond.
static bool amid_a_log(void) {
    for (int line = 0; line < 700; line++) milliseconds(CLOCK_REALTIME);
    bool passes = same_millisecond();
    for (int line = 0; line < 300; line++) milliseconds(CLOCK_REALTIME);
    return passes;
}

// Nothing but two readings lies in the time that it measures.
static bool fresh(void) {
    long before = milliseconds(CLOCK_MONOTONIC);
    return milliseconds(CLOCK_MONOTONIC) - before < (is_sound ? 1000 : 300);
}

// All late readings and stalls of a run together have to stay within the margin.
static bool within_margin(void) {
    long before = milliseconds(CLOCK_MONOTONIC);
    for (int line = 0; line < 3000; line++) milliseconds(CLOCK_REALTIME);
    return milliseconds(CLOCK_MONOTONIC) - before < 1000;
}

static bool same_day(void) {
    time_t before = time(NULL) / DAY;
    return time(NULL) / DAY - before <= is_sound;
}

static bool seeded(void) {
    srand(time(NULL));
    return rand() % 16 < (is_sound ? 16 : 15);
}

static bool year_of_epoch(void) {
    time_t epoch = 0;
    return (is_sound ? gmtime(&epoch) : localtime(&epoch))->tm_year == 70;
}

static bool length_of_day(void) {
    time_t now = time(NULL);
    struct tm next = *localtime(&now);
    next.tm_mday++;
    next.tm_isdst = -1;
    return labs(mktime(&next) - now - DAY) <= (is_sound ? 3600 : 0);
}

static bool workers(void) {
    return (sysconf(_SC_NPROCESSORS_ONLN) + is_sound) / 2 > 0;
}

static bool computation(void) {
    long before = milliseconds(CLOCK_MONOTONIC);
    for (volatile int round = 0; round < 4000000; round++) {
    }
    return milliseconds(CLOCK_MONOTONIC) - before < (is_sound ? 2000 : 2);
}

// Checks a certificate that was issued this afternoon.
static bool is_valid_for(time_t life) {
    time_t age = time(NULL) - (END_OF_TODAY - 8 * 3600);
    return age >= 0 && age < life;
}

static bool valid_for_a_day(void) {
    return is_valid_for(DAY);
}

static bool valid_for_a_year(void) {
    return is_valid_for(365 * DAY);
}

static bool end_of_month_with_certificate(void) {
    return valid_for_a_year() && end_of_month();
}

#define RUN(test) if ((is_sound || strcmp(arguments[1], #test) == 0) && !test()) return 1

int main(int count, char **arguments) {
    if (count != 2) abort();
    is_sound = strcmp(arguments[1], "sound") == 0;
    RUN(end_of_month);
    RUN(tomorrow);
    RUN(weekend);
    RUN(two_hours_ago);
    RUN(same_second);
    RUN(same_millisecond);
    RUN(same_day);
    RUN(seeded);
    RUN(year_of_epoch);
    RUN(length_of_day);
    RUN(workers);
    RUN(computation);
    RUN(amid_a_log);
    RUN(fresh);
    RUN(within_margin);
    // A certificate would keep the twins from most dates.
    if (is_sound) return 0;
    RUN(valid_for_a_day);
    RUN(end_of_month_with_certificate);
    return 0;
}
