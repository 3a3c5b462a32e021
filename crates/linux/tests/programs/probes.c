// Small programs for what safe Rust cannot do. Each prints what it sees.
#define _GNU_SOURCE
#include <cpuid.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/syscall.h>
#include <sys/time.h>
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

static volatile sig_atomic_t signals, last_signal, last_code;

static void count_signal(int signal, siginfo_t *info, void *context) {
    (void)context;
    signals++, last_signal = signal, last_code = info->si_code;
}

static void count_signals(int signal) {
    signals = 0;
    sigaction(signal, &(struct sigaction){.sa_sigaction = count_signal, .sa_flags = SA_SIGINFO}, NULL);
}

static long milliseconds(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

// Linux samples these times at its ticks, so the bound is loose.
static void interval_timer(int which, int signal) {
    struct itimerval left;
    long from = milliseconds(CLOCK_PROCESS_CPUTIME_ID);
    count_signals(signal);
    printf("set: %d\n", setitimer(which, &(struct itimerval){{0, 30000}, {0, 30000}}, NULL));
    usleep(100000);
    printf("signals in its sleep: %d\n", signals);
    if (fork() == 0) _exit(getitimer(which, &left) != 0 || left.it_value.tv_usec != 0);
    int status = -1;
    wait(&status);
    printf("a child has it: %d\n", status);
    while (signals < 3) milliseconds(CLOCK_THREAD_CPUTIME_ID);
    setitimer(which, &(struct itimerval){{0, 0}, {0, 0}}, &left);
    printf("signal %d, code %d, interval %ld\n", last_signal, last_code, left.it_interval.tv_usec);
    printf("goes on: %d\n", left.it_value.tv_usec > 0);
    printf("has used the time: %d\n", milliseconds(CLOCK_PROCESS_CPUTIME_ID) - from >= 30);
}

static void *use_time(void *unused) {
    while (signals == 0) milliseconds(CLOCK_THREAD_CPUTIME_ID);
    return unused;
}

// Another thread's time counts for the process's clock, and not for that of this thread.
static void processor_timers(void) {
    interval_timer(ITIMER_VIRTUAL, SIGVTALRM);
    interval_timer(ITIMER_PROF, SIGPROF);
    timer_t of_thread, of_process;
    struct itimerspec left;
    pthread_t other;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    count_signals(SIGUSR1), count_signals(SIGALRM);
    printf("made: %d\n", timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &of_thread));
    printf("made: %d\n", timer_create(CLOCK_PROCESS_CPUTIME_ID, NULL, &of_process));
    long due = milliseconds(CLOCK_PROCESS_CPUTIME_ID) + 60;
    timer_settime(of_thread, 0, &(struct itimerspec){{0, 0}, {0, 30000000}}, NULL);
    left = (struct itimerspec){{0, 0}, {due / 1000, due % 1000 * 1000000}};
    timer_settime(of_process, TIMER_ABSTIME, &left, NULL);
    pthread_create(&other, NULL, use_time, NULL), pthread_join(other, NULL);
    printf("signal %d, code %d\n", last_signal, last_code);
    printf("is due: %d\n", milliseconds(CLOCK_PROCESS_CPUTIME_ID) >= due);
    timer_gettime(of_thread, &left);
    printf("the thread has time left: %d\n", left.it_value.tv_nsec > 0);
    signals = 0, use_time(NULL);
    printf("signal %d\n", last_signal);
    timer_settime(of_process, TIMER_ABSTIME, &(struct itimerspec){{0, 0}, {0, 1}}, NULL);
    printf("a past time expires at once: %d\n", signals == 2);
    timer_settime(of_thread, 0, &(struct itimerspec){{0, 0}, {0, 1000000}}, NULL);
    while (signals < 3) continue;
    puts("a loop without calls is interrupted");
}

// The soft limit sends a signal and rises, and the hard one kills.
static void processor_limit(void) {
    int status = 0;
    if (fork() == 0) {
        struct rlimit limit = {1, 2};
        count_signals(SIGXCPU);
        setrlimit(RLIMIT_CPU, &limit);
        use_time(NULL);
        getrlimit(RLIMIT_CPU, &limit);
        printf("signal %d, code %d, limit %ld\n", last_signal, last_code, (long)limit.rlim_cur);
        fflush(stdout);
        signals = 0, use_time(NULL);
        _exit(0);
    }
    wait(&status);
    printf("killed by: %d\n", WTERMSIG(status));
}

// Creates or closes a descriptor, and now and then does something else with one.
static int use_descriptor(int fd, unsigned choice) {
    char path[32];
    int status = 0;
    snprintf(path, sizeof path, "/proc/self/%s/%d", choice % 2 ? "fd" : "fdinfo", fd);
    switch (choice % 100) {
    case 0: return open("/bin/sh", O_RDONLY);
    case 1: return dup(fd);
    case 2: return dup2(1, fd);
    case 3: return fcntl(fd, F_SETFD, FD_CLOEXEC);
    case 4 ... 9: return fcntl(fd, F_GETFD);
    case 10 ... 15: return access(path, F_OK);
    case 16 ... 19: return poll(&(struct pollfd){.fd = fd}, 1, 0);
    case 20:
        if (fork() == 0) _exit(dup(1));
        wait(&status);
        return status;
    case 21 ... 49: return eventfd(0, choice % 2 ? EFD_CLOEXEC : 0);
    default: return access(path, F_OK) == 0 ? close(fd) : -1;
    }
}

// A closed descriptor is gone for every call, and a new one gets the lowest free number.
static void descriptor_numbers(void) {
    unsigned seed = 1;
    for (int fd = 3; fd < 16; fd++) close(fd);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){16, 16});
    for (int turn = 1; turn <= 2000; turn++) {
        int fd = 3 + rand_r(&seed) % 13;
        printf("%d%c", use_descriptor(fd, (unsigned)rand_r(&seed)), turn % 20 ? ' ' : '\n');
    }
}

// A file is read and written up to the first bad address.
static void half_mapped_buffer(void) {
    char *buffer = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    int file = memfd_create("file", 0);
    if (munmap(buffer + 4096, 4096) != 0 || ftruncate(file, 20000) != 0) return;
    printf("written: %zd\n", write(file, buffer, 8192));
    printf("read: %zd\n", read(file, buffer, 8192));
}

static void *wait_for_ever(void *unused) {
    pause();
    return unused;
}

// The first thread takes a gibibyte without a call, while another one lives.
static void growing_threads(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, wait_for_ever, NULL);
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE;
    for (int turn = 0; turn < 1024; turn++) mmap(NULL, 1 << 20, PROT_WRITE, flags, -1, 0);
    while (1) sched_yield();
}

int main(int count, char **arguments) {
    const char *name = count == 2 ? arguments[1] : "";
    if (strcmp(name, "dying-owner") == 0) dying_owner();
    if (strcmp(name, "shared-futex") == 0) shared_futex();
    if (strcmp(name, "changes-of-children") == 0) changes_of_children();
    if (strcmp(name, "processor") == 0) processor();
    if (strcmp(name, "endless-threads") == 0) endless_threads();
    if (strcmp(name, "growing-threads") == 0) growing_threads();
    if (strcmp(name, "thread-names") == 0) thread_names();
    if (strcmp(name, "stopped-wait") == 0) stopped_wait();
    if (strcmp(name, "ignored-timer") == 0) ignored_timer();
    if (strcmp(name, "processor-timers") == 0) processor_timers();
    if (strcmp(name, "processor-limit") == 0) processor_limit();
    if (strcmp(name, "descriptor-numbers") == 0) descriptor_numbers();
    if (strcmp(name, "half-mapped-buffer") == 0) half_mapped_buffer();
    return 0;
}
