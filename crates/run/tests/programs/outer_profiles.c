// Makes calls that the seccomp profiles of containers refuse, and prints their answers.
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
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

int main(void) {
    // A program's own wishes for this signal must not matter.
    signal(SIGSYS, SIG_IGN);
    pthread_t other;
    pthread_create(&other, NULL, make_calls, NULL);
    make_calls(NULL);
    return pthread_join(other, NULL);
}
