// Threads lose updates, while a timer's signals arrive. It prints addresses, which thereby become a
// part of the trace.
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

enum { THREADS = 3, ROUNDS = 5, LARGE_BYTES = 5 << 20 };

static volatile int total, ticks;
static void *volatile last_frame;

static void tick(int signal) {
    (void)signal;
    last_frame = __builtin_frame_address(0);
    ticks++;
}

static void *add(void *unused) {
    void *large = realloc(malloc(LARGE_BYTES), 2 * LARGE_BYTES);
    for (int round = 0; round < ROUNDS; round++) {
        int before = total;
        usleep(300);
        total = before + 1;
    }
    // The loader binds `cos` only now, and chooses its code by the processor's features.
    printf("%p %p %a\n", large, __builtin_frame_address(0), cos(total));
    free(large);
    return unused;
}

int main(void) {
    pthread_t threads[THREADS];
    signal(SIGALRM, tick);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 500}, {0, 500}}, NULL);
    for (int at = 0; at < THREADS; at++) pthread_create(&threads[at], NULL, add, NULL);
    for (int at = 0; at < THREADS; at++) pthread_join(threads[at], NULL);
    // Only a signal ends these loops. The first spins, and the instructions of the second are counted.
    long rounds = 0;
    for (int seen = ticks; ticks == seen;) continue;
    for (int seen = ticks; ticks == seen;) rounds++;
    printf("%d after %d ticks and %ld rounds, at %p\n", total, ticks, rounds, last_frame);
    return total != THREADS * ROUNDS;
}
