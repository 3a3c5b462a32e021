// Makes calls that the seccomp profiles of containers refuse, and prints their answers. It is only for
// the simulation.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define SHOW(...) show(#__VA_ARGS__, syscall(__VA_ARGS__, 0L, 0L, 0L, 0L, 0L))

static void show(const char *call, long result) {
    printf("%s: %ld\n", call, result < 0 ? -errno : result);
}

static void *make_calls(void *unused) {
    SHOW(SYS_io_uring_setup, 0);
    SHOW(SYS_unshare, 0);
    SHOW(SYS_personality, 0x40000);
    SHOW(SYS_get_mempolicy, 0);
    SHOW(SYS_kcmp, 0);
    SHOW(SYS_clone, CLONE_NEWUSER | SIGCHLD);
    SHOW(SYS_socket, AF_ALG, SOCK_SEQPACKET);
    SHOW(999, 0);
    return unused;
}

// Each call is made in a child, since it may end its caller or wait for ever.
static void make_every_call(long file) {
    static char zeros[4096];
    for (long number = 0; number < 480; number++) {
        // Recent kernels keep these two of uprobes from all filters.
        if (number == 335 || number == 336) continue;
        // After these the file would be a simulated one, or the stack overwritten.
        if (number == SYS_flock || number == SYS_fallocate || number == SYS_vfork) continue;
        if (fork() == 0) {
            ualarm(1000, 0);
            _exit(syscall(number, file, zeros, 8L, 0L, 0L, 0L) < 0 ? errno : 0);
        }
        int status;
        wait(&status);
        printf("call %ld: %x\n", number, status);
    }
}

int main(int count, char **words) {
    if (count > 1) {
        make_every_call(dup2(open(words[1], O_RDONLY), 50));
        return 0;
    }
    // A program's own wishes for this signal must not matter.
    signal(SIGSYS, SIG_IGN);
    pthread_t other;
    pthread_create(&other, NULL, make_calls, NULL);
    make_calls(NULL);
    return pthread_join(other, NULL);
}
