// Prints the answers of calls that quorate could leave to the host. The second argument is a file of
// the host, which begins with a hole.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define SHOW(call) show(#call, call)

// Older headers lack these.
enum { PAGE = 4096, PAGEOUT = 21, POPULATE_WRITE = 23, DONTNEED_LOCKED = 24, GUARD = 102 };
enum { CLOSE_RANGE = 436, ON_EXEC = 4, NOAPPEND = 0x20, POLICY_EXT = 7 };

static void show(const char *call, long result) {
    printf("%s = %ld\n", call, result < 0 ? -errno : result);
}

// A writable page, a protected one, and a gap.
static char *map_pages(void) {
    char *page = mmap(NULL, 3 * PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mprotect(page, PAGE, PROT_READ | PROT_WRITE);
    munmap(page + 2 * PAGE, PAGE);
    *page = 7;
    return page;
}

// Every Linux from 5.18 on gives the same answers to these.
static void common(const char *path) {
    char *page = map_pages();
    unsigned char resident[3];
    SHOW(madvise(page, PAGE, DONTNEED_LOCKED));
    SHOW(*page);
    SHOW(madvise(page, PAGE, POPULATE_WRITE));
    SHOW(madvise(page, 2 * PAGE, POPULATE_WRITE));
    SHOW(madvise(page, 3 * PAGE, PAGEOUT));
    SHOW(madvise(page, -1, PAGEOUT));
    SHOW(madvise(page + 1, PAGE, MADV_FREE));
    SHOW(madvise(page, PAGE, 77));
    *page = 7;
    SHOW(madvise(page, PAGE, MADV_DONTNEED));
    SHOW(*page);
    SHOW(mincore(page, 3 * PAGE, resident));
    SHOW(mincore(page + 1, PAGE, resident));
    SHOW(mincore(page, PAGE, (unsigned char *)page + PAGE));
    SHOW(syscall(SYS_pkey_mprotect, page + PAGE, PAGE, PROT_READ, -1));
    SHOW(page[PAGE]);
    SHOW(syscall(SYS_membarrier, 16, 0, 0));
    SHOW(syscall(SYS_membarrier, 8, 0, 0));
    SHOW(syscall(SYS_membarrier, 3, 0, 0));
    for (int policy = -1; policy < POLICY_EXT; policy++) {
        SHOW(sched_get_priority_min(policy));
        SHOW(sched_get_priority_max(policy));
    }
    int file = open(path, O_RDONLY);
    SHOW(lseek(file, 1L << 30, SEEK_DATA));
    SHOW(syscall(CLOSE_RANGE, file, ~0U, ON_EXEC));
    SHOW(fcntl(file, F_GETFD));
    SHOW(syscall(CLOSE_RANGE, file, ~0U, 0));
    SHOW(lseek(file, 0, SEEK_DATA));
}

static void varying(const char *path) {
    char *page = map_pages();
    unsigned char resident[2];
    SHOW(madvise(page, PAGE, GUARD));
    SHOW(madvise(page, PAGE, MADV_HUGEPAGE) | madvise(page, PAGE, MADV_MERGEABLE));
    SHOW(madvise(page, PAGE, MADV_FREE) + madvise(page, PAGE, PAGEOUT));
    SHOW(*page);
    SHOW(mincore(page, 2 * PAGE, resident));
    SHOW(resident[1]);
    SHOW(syscall(SYS_membarrier, 0, 0, 0));
    SHOW(syscall(SYS_pkey_mprotect, page, PAGE, PROT_WRITE, 0));
    SHOW(sched_get_priority_max(POLICY_EXT));
    int file = open(path, O_RDONLY);
    struct iovec byte = {page, 1};
    SHOW(lseek(file, 0, SEEK_HOLE));
    SHOW(lseek(file, 5, SEEK_DATA));
    SHOW(read(open(path, O_RDONLY | O_DIRECT), page + 1, 3));
    SHOW(preadv2(file, &byte, 1, 0, NOAPPEND));
    SHOW(lseek(open("/bin/sh", O_RDONLY), 1L << 50, SEEK_SET) >> 50);
}

static sigjmp_buf after_fault;
static char *volatile bad_address;

static void on_fault(int signal, siginfo_t *info, void *context) {
    if (!context || info->si_addr != bad_address) _exit(signal);
    siglongjmp(after_fault, 1);
}

// The lock makes quorate take the file over, while a child that shares it keeps faulting.
static void offsets(const char *path) {
    int apart = open(path, O_RDONLY);
    int file = open(path, O_RDONLY);
    int copy = dup(file);
    bad_address = map_pages() + PAGE;
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_NODEFER};
    sigaction(SIGSEGV, &action, NULL);
    if (fork() == 0) {
        static volatile int faults;
        sigsetjmp(after_fault, 0);
        if (faults++ < 300) *bad_address = 1;
        _exit(lseek(file, 5, SEEK_CUR) != 5);
    }
    for (int turn = 0; turn < 9; turn++) getppid();
    SHOW(flock(file, LOCK_SH));
    int status;
    wait(&status);
    SHOW(status);
    SHOW(lseek(copy, 0, SEEK_CUR));
    SHOW(lseek(apart, 0, SEEK_CUR));
}

int main(int count, char **words) {
    if (count != 3) return 2;
    if (!strcmp(words[1], "common")) common(words[2]);
    if (!strcmp(words[1], "varying")) varying(words[2]);
    if (!strcmp(words[1], "offsets")) offsets(words[2]);
}
