/* A program with enough code to run from a shared copy. It prints what it can see of that. */
#include <cpuid.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static volatile long counts[2];

/* Each function has pages of its own, and all together take more than 128 KiB. */
#define APART __attribute__((noinline, aligned(4096)))
#define PADDING __asm__ volatile("jmp 1f\n .fill 65536, 1, 0x90\n 1:")

APART void often(void) {
    counts[0]++;
    PADDING;
}

APART void never(void) {
    counts[0]--;
    PADDING;
}

/* The supervisor replaces `cpuid` in each process, so this page is not shared. */
APART void seldom(void) {
    unsigned a, b, c, d;
    __cpuid(1, a, b, c, d);
    if (++counts[1] % 2) dprintf(1, "%x %ld\n", a, counts[0]);
    PADDING;
}

static void *work(void *unused) {
    for (unsigned number; getrandom(&number, sizeof number, 0) > 0; usleep(number % 4000)) {
        often();
        if (number % 50 == 0) seldom();
        if (counts[0] < 0) never();
    }
    return unused;
}

int main(void) {
    char line[4096];
    FILE *maps = fopen("/proc/self/maps", "r");
    while (fgets(line, sizeof line, maps))
        if (strstr(line, "r-xp")) dprintf(1, "%s", line);
    pthread_t thread;
    pthread_create(&thread, NULL, work, NULL);
    dprintf(1, "ready\n");
    work(NULL);
}
