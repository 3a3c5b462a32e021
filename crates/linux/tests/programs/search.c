/* Programs with bugs that only a search finds, and one that has all that a checkpoint has to save.
 * Usage: search NAME [fixed] */
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int is_fixed;
static pthread_mutex_t locks[2] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};

static void require(int condition, const char *what) {
    if (!condition) {
        dprintf(2, "fatal: %s\n", what);
        abort();
    }
}

static unsigned draw(unsigned bound) {
    unsigned number = 0;
    require(getrandom(&number, sizeof number, 0) > 0, "no random number");
    return number % bound;
}

static void in_two_threads(void *(*work)(void *)) {
    pthread_t thread;
    pthread_create(&thread, NULL, work, &locks[1]);
    dprintf(1, "ready\n");
    work(&locks[0]);
}

static volatile long tickets;
static long sold;

static void *sell(void *unused) {
    for (;; usleep(draw(20000))) {
        if (is_fixed) pthread_mutex_lock(&locks[0]);
        long ticket = tickets; /* the race */
        tickets = ticket + 1;
        if (is_fixed) pthread_mutex_unlock(&locks[0]);
        long count = __atomic_add_fetch(&sold, 1, __ATOMIC_SEQ_CST);
        require(tickets >= count, "a ticket was sold twice");
    }
    return unused;
}

static void *transfer(void *own) {
    pthread_mutex_t *first = is_fixed ? &locks[0] : own, *second = &locks[first == &locks[0]];
    for (;; usleep(draw(20000))) {
        pthread_mutex_lock(first);
        pthread_mutex_lock(second); /* the deadlock */
        pthread_mutex_unlock(second);
        pthread_mutex_unlock(first);
    }
    return NULL;
}

/* Each start leads a level down with a chance of a sixth. Only the file shows the level. */
static void descend(void) {
    int file = open("/quorate/data/level", O_RDWR | O_CREAT, 0600), level = 0;
    require(read(file, &level, sizeof level) >= 0, "no level");
    level = (level + 1) * (draw(6) == 0);
    require(pwrite(file, &level, sizeof level, 0) > 0 && level < 5, "the bottom is reached");
    dprintf(1, "ready\n");
    pause();
}

static void expire(void) {
    dprintf(1, "ready\n");
    sleep(6 * 3600);
    require(0, "the certificate has expired");
}

/* A register that serves as its own client, and forgets its value at the 1,500th operation. */
static void forget(void) {
    char line[256];
    long value = 0;
    for (int count = 1; fgets(line, sizeof line, stdin); count++) {
        const char *written = strstr(line, "\"value\":");
        if (written) value = atol(written + 8);
        if (count >= 1500) value = 0;
        if (written) dprintf(1, "{\"type\":\"ok\"}\n");
        else dprintf(1, value ? "{\"type\":\"ok\",\"result\":{\"value\":%ld}}\n" : "{\"type\":\"ok\",\"result\":{\"value\":null}}\n", value);
    }
}

static char signal_stack[1 << 16];

static void note_stack(int signal) {
    char here;
    dprintf(1, "signal %d on its stack: %d\n", signal, (size_t)(&here - signal_stack) < sizeof signal_stack);
}

/* Sleeps with a number in the upper half of a vector register. */
static long sleep_with_vector(long number) {
    struct timespec time = {0, 70000000};
    long call = SYS_nanosleep;
    __asm__ volatile("vmovq %0, %%xmm1\n vinsertf128 $1, %%xmm1, %%ymm1, %%ymm1\n syscall\n"
                     "vextractf128 $1, %%ymm1, %%xmm1\n vmovq %%xmm1, %0\n vzeroupper"
                     : "+r"(number), "+a"(call) : "D"(&time), "S"(0L) : "rcx", "r11", "xmm1", "memory");
    return number;
}

/* The same for a processor without AVX. */
static long sleep_with_sse(long number) {
    struct timespec time = {0, 70000000};
    long call = SYS_nanosleep;
    __asm__ volatile("movq %0, %%xmm1\n syscall\n movq %%xmm1, %0"
                     : "+r"(number), "+a"(call) : "D"(&time), "S"(0L) : "rcx", "r11", "xmm1", "memory");
    return number;
}

static void *keep_thread_state(void *unused) {
    stack_t stack = {.ss_sp = signal_stack, .ss_size = sizeof signal_stack};
    sigset_t mask;
    char name[16];
    sigaltstack(&stack, NULL);
    sigemptyset(&mask), sigaddset(&mask, SIGUSR2), pthread_sigmask(SIG_BLOCK, &mask, NULL);
    prctl(PR_SET_NAME, "keeper");
    for (long round = 1;; round++) {
        long kept = __builtin_cpu_supports("avx") ? sleep_with_vector(round) : sleep_with_sse(round);
        pthread_sigmask(SIG_BLOCK, NULL, &mask), prctl(PR_GET_NAME, name), raise(SIGUSR1);
        dprintf(1, "%s %ld %d\n", name, kept, sigismember(&mask, SIGUSR2));
    }
    return unused;
}

static void *map(int flags, int file) { return mmap(NULL, 8192, PROT_READ | PROT_WRITE, flags, file, 0); }

/* Two processes of one thread each, which share only a mapping. */
static void share(void) {
    long *counts = map(MAP_SHARED | MAP_ANONYMOUS, -1);
    volatile long *shared_tickets = &counts[1];
    if (fork()) dprintf(1, "ready\n");
    for (;; usleep(draw(20000))) {
        long ticket = *shared_tickets;
        *shared_tickets = ticket + 1;
        long count = __atomic_add_fetch(&counts[0], 1, __ATOMIC_SEQ_CST);
        require(*shared_tickets >= count, "a shared ticket was sold twice");
    }
}

static void keep_state(const char *program) {
    int file = open("/quorate/data/mapped", O_RDWR | O_CREAT, 0600), host = open(program, O_RDONLY);
    require(ftruncate(file, 8192) == 0, "no file");
    struct { sem_t turn; long count; } *anonymous = map(MAP_SHARED | MAP_ANONYMOUS, -1);
    long *shared = map(MAP_SHARED, file), *private = map(MAP_PRIVATE, file);
    long *segment = shmat(shmget(IPC_PRIVATE, 4096, 0600), NULL, 0);
    long *unforked = map(MAP_PRIVATE | MAP_ANONYMOUS, -1), *wiped = map(MAP_PRIVATE | MAP_ANONYMOUS, -1);
    madvise(unforked, 8192, MADV_DONTFORK), madvise(wiped, 8192, MADV_WIPEONFORK);
    sem_init(&anonymous->turn, 1, 0);
    if (fork() == 0)
        while (sem_wait(&anonymous->turn) == 0) anonymous->count++, shared[512]++, segment[0]++;
    struct sigaction action = {.sa_handler = note_stack, .sa_flags = SA_ONSTACK};
    pthread_t thread;
    sigaction(SIGUSR1, &action, NULL), signal(SIGCHLD, SIG_IGN);
    pthread_create(&thread, NULL, keep_thread_state, NULL);
    dprintf(1, "ready\n");
    for (;; usleep(50000)) {
        long word = 0, stored = 0;
        require(read(host, &word, 1) == 1 && pread(file, &stored, sizeof stored, 4096) > 0, "no bytes");
        sem_post(&anonymous->turn);
        dprintf(1, "%ld %ld %ld %ld %ld %ld %ld %ld\n", anonymous->count, stored, private[512], ++private[0], segment[0], ++unforked[0], ++wiped[0], word);
        if (fork() == 0) dprintf(1, "a child has %ld\n", wiped[0]), _exit(0);
    }
}

int main(int count, char **arguments) {
    const char *name = arguments[1];
    is_fixed = count > 2;
    if (!strcmp(name, "sell")) in_two_threads(sell);
    if (!strcmp(name, "share")) share();
    if (!strcmp(name, "transfer")) in_two_threads(transfer);
    if (!strcmp(name, "descend")) descend();
    if (!strcmp(name, "expire")) expire();
    if (!strcmp(name, "wait")) dprintf(1, "ready\n"), pause();
    if (!strcmp(name, "poll"))
        while (poll(&(struct pollfd){0, POLLIN, 0}, 1, 100) == 0) {}
    if (!strcmp(name, "forget")) forget();
    if (!strcmp(name, "keep-state")) keep_state(arguments[0]);
}
