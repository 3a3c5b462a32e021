// Loops that compute. The arguments are a scenario, a variant of it, and a number.
#define _GNU_SOURCE
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>
#include <x86intrin.h>

static const char *variant;
static volatile int stop;
static volatile long count, copy;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static int is(const char *name) { return !strcmp(variant, name); }

static int compare(const void *one, const void *other) { return *(int *)one - *(int *)other; }

// Allocates, calls through pointers, and branches on what it computes.
static void sort_and_print(void) {
    int len = 2 + count % 50, *numbers = malloc(len * sizeof(int));
    for (int i = 0; i < len; i++) numbers[i] = rand() % 1000;
    qsort(numbers, len, sizeof(int), compare);
    char text[32];
    snprintf(text, sizeof text, "%f", numbers[0] / 4.0);
    if (numbers[0] > numbers[1] || atof(text) * 4 != numbers[0]) abort();
    free(numbers);
}

// Changes its own code, as a compiler at run time does.
static void patch_and_call(void) {
    static unsigned char *code;
    if (!code) code = mmap(0, 4096, 7, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    int wanted = count / 5000;
    if (count % 5000 == 0) {
        code[0] = 0xb8, code[5] = 0xc3;  // mov eax, wanted; ret
        memcpy(code + 1, &wanted, 4);
    }
    if (((int (*)(void))code)() != wanted) abort();
}

// The handler of a fault has to see the program's own address and registers.
extern char faulting[], after_fault[];
static void on_fault(int signal, siginfo_t *info, void *context) {
    if (signal != SIGSEGV || info->si_addr != faulting) abort();
    greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
    if (registers[REG_RIP] != (greg_t)faulting || registers[REG_RSI] != 7) abort();
    registers[REG_RIP] = (greg_t)after_fault;
}

__attribute__((noinline)) static void fault(void) {
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO}, 0);
    __asm__ volatile("faulting: movb $0, faulting(%%rip)\nafter_fault:" ::"S"(7L));
}

static void *work(void *unused) {
    (void)unused;
    long own = 0;
    double real = 0;
    if (is("register")) while (!stop) own++;
    if (is("vector")) while (!stop) real += 1;
    if (is("memory")) while (!stop) __asm__ volatile("incq %0" : "+m"(count));
    if (is("sorts")) for (; !stop; count++) sort_and_print();
    if (is("patches")) for (; !stop; count++) patch_and_call();
    if (is("unlocked")) while (!stop) count++, copy++;
    if (is("locked")) {
        while (!stop) {
            pthread_mutex_lock(&lock);
            count++, copy++;
            pthread_mutex_unlock(&lock);
        }
    }
    if (is("goes-on")) {
        while (!stop) count++;
        for (long i = 0; i < 300000000; i++) copy = i;
    }
    while (!stop) continue;
    fault();
    return (void *)(own + (long)real);
}

static long now(void) {
    if (is("counter")) return __rdtsc();
    if (is("usage")) {
        struct rusage usage;
        getrusage(RUSAGE_SELF, &usage);
        return usage.ru_utime.tv_sec * 1000000000L + usage.ru_utime.tv_usec * 1000;
    }
    struct timespec time;
    clock_gettime(is("processor") ? CLOCK_THREAD_CPUTIME_ID : CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000L + time.tv_nsec;
}

static void sleeps(long millis) { usleep(millis * 1000); }

static void awaits(long wanted) {
    while (count < wanted) usleep(1000);
}

static void compares(long times) {
    while (times--) {
        usleep(200);
        pthread_mutex_lock(&lock);
        if (count != copy) puts("torn"), exit(0);
        pthread_mutex_unlock(&lock);
    }
}

static long beside_workers(int workers, void (*meanwhile)(long), long number) {
    pthread_t threads[workers];
    for (int i = 0; i < workers; i++) pthread_create(&threads[i], 0, work, 0);
    meanwhile(number);
    stop = 1;
    long sum = 0;
    for (int i = 0; i < workers; i++) {
        void *own;
        pthread_join(threads[i], &own);
        sum += (long)own;
    }
    return sum + count;
}

static long time_of(long rounds) {
    long began = now();
    for (volatile long i = 0; i < rounds; i++) continue;
    return now() - began;
}

static void on_alarm(int signal) { stop = signal; }

int main(int argc, char **argv) {
    if (argc != 4) return 2;
    const char *scenario = argv[1];
    variant = argv[2];
    long number = atol(argv[3]), result = 1;
    if (!strcmp(scenario, "sleeps")) result = beside_workers(1, sleeps, number);
    if (!strcmp(scenario, "several")) result = beside_workers(3, sleeps, number);
    if (!strcmp(scenario, "awaits")) result = beside_workers(1, awaits, number);
    if (!strcmp(scenario, "compares")) result = beside_workers(1, compares, number);
    if (!strcmp(scenario, "finite")) result = time_of(number);
    if (!strcmp(scenario, "calibrates")) while (time_of(result) <= number) result *= 2;
    if (!strcmp(scenario, "polls")) for (long end = now() + number; now() < end;) result++;
    if (!strcmp(scenario, "alarm")) {
        signal(SIGALRM, on_alarm);
        alarm(number);
        result = (long)work(0) + count;
    }
    printf("%ld\n", result);
}
