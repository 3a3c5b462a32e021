// Small programs for what safe Rust cannot do. Each prints what it sees.
#define _GNU_SOURCE
#include <cpuid.h>
#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/sem.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// A child is killed while it holds a mutex and a semaphore for which its parent waits.
static void dying_owner(void) {
    pthread_mutex_t *mutex =
        mmap(NULL, sizeof *mutex, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(mutex, &attributes);
    int set = semget(IPC_PRIVATE, 2, 0600);
    if (fork() == 0) {
        pthread_mutex_lock(mutex);
        semop(set, (struct sembuf[]){{0, 1, 0}, {1, 1, SEM_UNDO}}, 2);
        usleep(20000);
        raise(SIGKILL);
    }
    printf("has locked: %d\n", semop(set, &(struct sembuf){0, -1, 0}, 1));
    printf("has died: %d\n", pthread_mutex_lock(mutex) == EOWNERDEAD);
    printf("is undone: %d\n", semop(set, &(struct sembuf){1, 0, 0}, 1));
    semctl(set, 0, IPC_RMID);
}

// Two processes have one word at different addresses.
static void shared_futex(void) {
    int file = (int)syscall(SYS_memfd_create, "word", 0), status = -1;
    printf("sized: %d\n", ftruncate(file, 4096));
    fflush(stdout);
    int *first = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    int *second = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (fork() == 0) _exit((int)syscall(SYS_futex, first + 3, FUTEX_WAIT, 0, NULL));
    while (syscall(SYS_futex, second + 3, FUTEX_WAKE, 9) != 1) usleep(1000);
    wait(&status);
    printf("the waiter's status: %d\n", status);
}

// A child stops and goes on. Its own child ends with it.
static void changes_of_children(void) {
    int ends[2], status = 0;
    if (pipe(ends) != 0) return;
    int child = fork();
    if (child == 0) {
        if (fork() == 0) prctl(PR_SET_PDEATHSIG, SIGTERM), kill(getppid(), SIGSTOP);
        pause();
    }
    close(ends[1]);
    const int signals[] = {SIGCONT, SIGKILL, 0};
    for (int step = 0; step < 3; step++) {
        waitpid(child, &status, WUNTRACED | WCONTINUED);
        printf("%#x\n", status);
        if (signals[step] != 0) kill(child, signals[step]);
    }
    printf("both have ended: %d\n", poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 30000));
}

static void processor(void) {
    unsigned name[4], leaves, ignored;
    unsigned long long wide;
    unsigned short narrow;
    unsigned char has_succeeded;
    __cpuid(0, leaves, ignored, ignored, ignored);
    __cpuid(0x80000002, name[0], name[1], name[2], name[3]);
    printf("%.16s, %u\n", (char *)name, leaves);
    __asm__ volatile("rdrand %%r10; setc %1; mov %%r10, %0" : "=r"(wide), "=r"(has_succeeded) : : "r10");
    __asm__ volatile("rdseed %0" : "=r"(narrow));
    printf("%llx %x\n", wide, narrow);
    // These are the bytes of `cpuid` and `rdrand`, within another instruction.
    __asm__ volatile("movabs $0xf0c70fa20f, %0" : "=r"(wide));
    printf("%d %llx\n", has_succeeded, wide);
}

static void *waits(void *nothing) {
    pause();
    return nothing;
}

static void endless_threads(void) {
    pthread_t thread;
    while (pthread_create(&thread, NULL, waits, NULL) == 0) {}
}

static void thread_names(void) {
    pthread_t thread;
    char name[16] = "";
    pthread_create(&thread, NULL, waits, NULL);
    printf("named: %d\n", pthread_setname_np(thread, "worker"));
    pthread_getname_np(thread, name, sizeof name);
    puts(name);
    pthread_getname_np(pthread_self(), name, sizeof name);
    puts(name);
}

// Linux does not resume `epoll_wait` after a stop. The parent tries until it meets the child there.
static void stopped_wait(void) {
    struct epoll_event event;
    int status = 0, child = fork();
    if (child == 0) _exit(epoll_wait(epoll_create1(0), &event, 1, -1) == -1 ? errno : 0);
    do {
        usleep(1000), kill(child, SIGSTOP);
        waitpid(child, &status, WUNTRACED);
    } while (WIFSTOPPED(status) && kill(child, SIGCONT) == 0);
    printf("has ended: %d\nwith: %d\n", WIFEXITED(status), WEXITSTATUS(status));
}

// A timer with a very short interval goes on once its signal is no longer ignored.
static void ignored_timer(void) {
    timer_t timer;
    sigset_t alarm;
    signal(SIGALRM, SIG_IGN);
    timer_create(CLOCK_MONOTONIC, NULL, &timer);
    timer_settime(timer, 0, &(struct itimerspec){{0, 10}, {0, 10}}, NULL);
    printf("has slept: %d\n", usleep(100000));
    sigemptyset(&alarm), sigaddset(&alarm, SIGALRM), sigprocmask(SIG_BLOCK, &alarm, NULL);
    signal(SIGALRM, SIG_DFL);
    printf("signal: %d\n", sigwaitinfo(&alarm, NULL));
}

// A file is read and written up to the first bad address.
static void half_mapped_buffer(void) {
    char *buffer = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    int file = memfd_create("file", 0);
    if (munmap(buffer + 4096, 4096) != 0 || ftruncate(file, 20000) != 0) return;
    printf("written: %zd\n", write(file, buffer, 8192));
    printf("read: %zd\n", read(file, buffer, 8192));
}

int main(int count, char **arguments) {
    const char *name = count == 2 ? arguments[1] : "";
    if (strcmp(name, "dying-owner") == 0) dying_owner();
    if (strcmp(name, "shared-futex") == 0) shared_futex();
    if (strcmp(name, "changes-of-children") == 0) changes_of_children();
    if (strcmp(name, "processor") == 0) processor();
    if (strcmp(name, "endless-threads") == 0) endless_threads();
    if (strcmp(name, "thread-names") == 0) thread_names();
    if (strcmp(name, "stopped-wait") == 0) stopped_wait();
    if (strcmp(name, "ignored-timer") == 0) ignored_timer();
    if (strcmp(name, "half-mapped-buffer") == 0) half_mapped_buffer();
    return 0;
}
