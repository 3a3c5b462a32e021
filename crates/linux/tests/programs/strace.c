// Makes calls whose arguments and results are the same in Linux and in a run, except for addresses.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#pragma GCC diagnostic ignored "-Wunused-result"

static char bytes[256];
static struct iovec parts[] = {{bytes, 3}, {bytes + 3, 40}};

static void files(void) {
    int file = open("a name of more than thirty-two bytes", O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    for (int byte = 0; byte < 256; byte++) bytes[byte] = (char)byte;
    for (int at = 0; at < 256; at += 32) write(file, bytes + at, 32);
    write(file, "\0011\0018", 4);
    writev(file, parts, 2);
    lseek(file, -5, SEEK_END);
    readv(file, parts, 2);
    pread(file, bytes, 33, 65);
    struct stat status;
    fstat(file, &status);
    stat("missing", &status);
    fcntl(file, F_GETFD);
    fcntl(file, F_SETLK, &(struct flock){.l_type = F_WRLCK, .l_len = 7});
    rename("missing", "other");
    close(file);
}

static void calls_that_linux_answers(void) {
    int file = open("/bin/sh", O_RDONLY);
    read(file, bytes, 4);
    close(file);
    void *memory = mmap(NULL, 8192, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mprotect(memory, 4096, PROT_NONE);
    munmap(memory, 8192);
}

static void sockets(void) {
    int ends[2];
    socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends);
    recv(ends[0], bytes, 9, MSG_PEEK);
    struct pollfd entry = {.fd = ends[0], .events = POLLIN | POLLPRI};
    poll(&entry, 1, 1);
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    sendmsg(ends[1], &message, MSG_NOSIGNAL);
    poll(&entry, 1, -1);
    int set = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u64 = 7};
    epoll_ctl(set, EPOLL_CTL_ADD, ends[0], &event);
    epoll_wait(set, &event, 1, -1);
    recvmsg(ends[0], &message, 0);
    int server = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    struct sockaddr_in local = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    bind(server, (void *)&local, sizeof local);
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = 1, .sin6_addr = in6addr_loopback};
    bind(-1, (void *)&six, sizeof six);
    struct sockaddr_un named = {AF_UNIX, "socket"};
    bind(-1, (void *)&named, sizeof named);
}

static void signals(void) {
    struct sigaction action = {.sa_handler = SIG_IGN, .sa_flags = SA_RESTART};
    sigaddset(&action.sa_mask, SIGTERM);
    sigaction(SIGUSR1, &action, NULL);
    sigset_t set;
    sigfillset(&set);
    sigprocmask(SIG_SETMASK, &set, NULL);
    sigprocmask(SIG_UNBLOCK, &action.sa_mask, &set);
    nanosleep(&(struct timespec){0, 1000}, NULL);
}

static void bad_arguments(void) {
    syscall(SYS_write, -1L, 1L, -1L);
    syscall(SYS_writev, -1L, 1L, 1000L);
    syscall(SYS_access, 0L, 0L);
    execve("missing", (char *[]){"one", "a word of more than thirty-two bytes", NULL},
           (char *[]){"A=1", "B=2", NULL});
}

int main(void) {
    for (int inherited = 3; inherited < 16; inherited++) close(inherited);
    umask(022);
    access("the comparison begins", R_OK | W_OK);
    files();
    calls_that_linux_answers();
    sockets();
    signals();
    bad_arguments();
    return 0;
}
