// Short tests with a planted race each. With a second argument, a test is its correct twin.
#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WRITERS = 12 };

static bool is_fixed;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static volatile int length, capacity, is_ready;

static pthread_t start(void *(*work)(void *)) {
    pthread_t thread;
    pthread_create(&thread, NULL, work, NULL);
    return thread;
}

static void *grow(void *unused) {
    if (is_fixed) pthread_mutex_lock(&lock);
    length = 5;
    capacity = 8; /* the late store */
    if (is_fixed) pthread_mutex_unlock(&lock);
    return unused;
}

static void *inspect(void *unused) {
    if (is_fixed) pthread_mutex_lock(&lock);
    int used = length;
    int room = capacity; /* the early load */
    if (is_fixed) pthread_mutex_unlock(&lock);
    assert(used <= room);
    return unused;
}

// Any writer that gets through hides the race, and nobody waits for the threads.
static void many_writers(void) {
    for (int i = 0; i < WRITERS; i++) start(grow);
    start(inspect);
}

static void *set_up(void *unused) {
    is_ready = 1; /* the setup */
    return unused;
}

static void *use(void *unused) {
    assert(is_ready); /* the use */
    return unused;
}

static void start_order(void) {
    pthread_t first = start(set_up);
    if (is_fixed) pthread_join(first, NULL);
    pthread_join(start(use), NULL);
}

static void *work(void *unused) {
    for (int i = 0; i < 20; i++) is_ready = 0;
    return set_up(unused);
}

static void timeout(void) {
    start(work);
    usleep(is_fixed ? 999000 : 50000);
    use(NULL);
}

// No delay before the sleep shows, since it lasts until a time of the clock.
static void oversleep(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    time = (struct timespec){.tv_sec = time.tv_sec + 2};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
    clock_gettime(CLOCK_MONOTONIC, &time);
    assert(time.tv_nsec < (is_fixed ? 900 : 50) * 1000000);
}

int main(int count, char **arguments) {
    is_fixed = count > 2;
    if (strcmp(arguments[1], "many-writers") == 0) many_writers();
    if (strcmp(arguments[1], "start-order") == 0) start_order();
    if (strcmp(arguments[1], "timeout") == 0) timeout();
    if (strcmp(arguments[1], "oversleep") == 0) oversleep();
}
