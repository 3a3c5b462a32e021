// Prints what a program sees of its namespaces: `ids` the process ids in each call that has one, and
// `port` whether a port is free, which it then leaves in TIME_WAIT. `loopback` prepares a real one.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define SHOW(value) printf("%s = %ld\n", #value, (long)(value))

static void *show_thread(void *unused) {
    clockid_t clock;
    struct timespec time;
    SHOW(syscall(SYS_gettid));
    // The C library takes the id for this from the word that `clone` has filled.
    pthread_getcpuclockid(pthread_self(), &clock);
    SHOW(clock_gettime(clock, &time));
    return unused;
}

static pthread_mutex_t *robust_mutex(void) {
    pthread_mutex_t *mutex =
        mmap(NULL, sizeof *mutex, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(mutex, &attributes);
    return mutex;
}

static pid_t next_sender(const sigset_t *signals) {
    siginfo_t info;
    sigwaitinfo(signals, &info);
    return info.si_pid;
}

static int show_ids(void) {
    SHOW(getpid());
    SHOW(getppid());
    pthread_t thread;
    pthread_create(&thread, NULL, show_thread, NULL);
    pthread_join(thread, NULL);

    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    pthread_mutex_t *mutex = robust_mutex();
    int file = fileno(tmpfile());
    struct flock lock = {.l_type = F_WRLCK};
    pid_t child = fork();
    if (child == 0) {
        SHOW(getppid());
        SHOW(setsid());
        fcntl(file, F_SETLK, &lock);
        pthread_mutex_lock(mutex);
        raise(SIGSTOP);
    }
    SHOW(next_sender(&signals));
    SHOW(child);
    SHOW(getpgid(child));
    SHOW(getsid(child));
    fcntl(file, F_GETLK, &lock);
    SHOW(lock.l_pid);
    SHOW(kill(child + 1, 0));
    SHOW(kill(-child, SIGKILL));
    SHOW(next_sender(&signals));
    siginfo_t info;
    waitid(P_PID, child, &info, WEXITED | WNOWAIT);
    SHOW(info.si_pid);
    SHOW(waitpid(child, NULL, 0));
    SHOW(pthread_mutex_trylock(mutex) == EOWNERDEAD);
    return 0;
}

static int use_port(void) {
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(8000), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0) {
        puts(errno == EADDRINUSE ? "taken" : strerror(errno));
        return 0;
    }
    puts("free");
    listen(listener, 1);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(client, (struct sockaddr *)&address, sizeof address) != 0) return 1;
    close(accept(listener, NULL, NULL));
    char byte;
    return read(client, &byte, 1) != 0;
}

static int enable_loopback(void) {
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    return ioctl(socket(AF_INET, SOCK_DGRAM, 0), SIOCSIFFLAGS, &request) != 0;
}

int main(int count, char **arguments) {
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (count != 2) return 2;
    if (strcmp(arguments[1], "ids") == 0) return show_ids();
    if (strcmp(arguments[1], "port") == 0) return use_port();
    return enable_loopback();
}
