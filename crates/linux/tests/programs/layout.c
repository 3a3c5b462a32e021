// Looks at the layout of its process. Its argument names a probe.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE 4096UL
#define SHOW(value) printf("%s: %ld\n", #value, (long)(value))
#define SHOW_ERROR(call) printf("%s: %s\n", #call, (call) == MAP_FAILED ? strerror(errno) : "mapped")

static char text[1 << 18];
static _Alignas(1 << 21) char aligned[8];

static long read_file(const char *path) {
    int file = open(path, O_RDONLY);
    long len = 0;
    for (long part; (part = read(file, text + len, sizeof text - 1 - len)) > 0;) len += part;
    close(file);
    text[len] = 0;
    return len;
}

static char *map(void *hint, size_t len, int flags) {
    return mmap(hint, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
}

static void *show_thread(void *unused) {
    printf("thread %p %p\n", (void *)&unused, malloc(1));
    return 0;
}

static void addresses(void) {
    pthread_t thread;
    pthread_create(&thread, 0, show_thread, 0);
    pthread_join(thread, 0);
    printf("stack %p, heap %p, library %p\n", (void *)&thread, malloc(1), (void *)puts);
    printf("low %p, moved %p\n", map(0, 1, MAP_32BIT), mremap(map(0, 1, 0), 1, 4 << 20, MREMAP_MAYMOVE));
    printf("file %p\n", mmap(0, 1, PROT_READ, MAP_PRIVATE, open("/bin/sh", O_RDONLY), 0));
    long len = read_file("/proc/self/auxv");
    for (long at = 0; at < len; at += 16) {
        unsigned long entry[2];
        memcpy(entry, text + at, sizeof entry);
        printf("entry %lu %lx\n", entry[0], entry[1]);
    }
    read_file("/proc/self/maps");
    fputs(text, stdout);
}

static int descend(int pages) {
    volatile char page[PAGE] = {1};
    return pages ? descend(pages - 1) + page[0] : 0;
}

static int is_vdso(struct dl_phdr_info *library, size_t len, void *address) {
    return len && library->dlpi_addr == (size_t)address && strcmp(library->dlpi_name, "linux-vdso.so.1") == 0;
}

// All that this prints is the same under Linux.
static void behaviour(char **arguments) {
    char *volatile unknown = aligned;
    SHOW((size_t)unknown % (1 << 21));
    SHOW(descend(1000));
    SHOW(strcmp((char *)getauxval(AT_EXECFN), arguments[0]));
    puts((char *)getauxval(AT_PLATFORM));
    SHOW(dl_iterate_phdr(is_vdso, (void *)getauxval(AT_SYSINFO_EHDR)));
    arguments[1][0] = 'B';
    SHOW(read_file("/proc/self/cmdline"));
    puts(text + strlen(text) + 1);
    SHOW(read_file("/proc/self/environ") && strcmp(text, environ[0]) == 0);
    read_file("/proc/self/maps");
    SHOW(strstr(text, "[heap]") && strstr(text, "[stack]") && strstr(text, "[vdso]"));
    SHOW(strstr(text, " rwxp ") != 0);

    char *pages = map(0, 8 * PAGE, 0);
    munmap(pages + PAGE, 6 * PAGE);
    SHOW(map(pages + 4 * PAGE, 1, 0) - pages);
    SHOW(map(pages, 16 * PAGE, 0) == pages);
    SHOW(mremap(pages, PAGE, 2 * PAGE, MREMAP_MAYMOVE) == pages);
    SHOW_ERROR(mremap(pages, 2 * PAGE, 8 * PAGE, 0));
    SHOW_ERROR(map(pages, PAGE, MAP_FIXED_NOREPLACE));
    *pages = 7;
    SHOW(*(char *)mremap(pages, 2 * PAGE, 8 * PAGE, MREMAP_MAYMOVE));
    SHOW_ERROR(mremap(pages, PAGE, 8 * PAGE, MREMAP_MAYMOVE));
    SHOW((size_t)map(0, PAGE, MAP_32BIT) >> 31);
    char *below_stack = (char *)((size_t)&pages / PAGE * PAGE - 1100 * PAGE);
    SHOW(map(below_stack, PAGE, 0) == below_stack);
    SHOW_ERROR(map(0, 0, 0));
    SHOW_ERROR(map(0, -1, 0));
    SHOW_ERROR(map(0, 1UL << 60, 0));
    SHOW_ERROR(map((void *)-PAGE, 2 * PAGE, 0));
    SHOW_ERROR(mmap(0, 1, PROT_READ, MAP_SHARED_VALIDATE, open("/bin/sh", O_RDONLY), 0));
    SHOW_ERROR(mmap(0, 1, PROT_READ, MAP_PRIVATE, 999, 0));
    SHOW(munmap((void *)-PAGE, -1));
}

static char *highest_gap(size_t len) {
    size_t end = 0;
    size_t best = 0;
    read_file("/proc/self/maps");
    for (char *line = strtok(text, "\n"); end <= getauxval(AT_SYSINFO_EHDR); line = strtok(0, "\n")) {
        size_t start = strtoul(line, &line, 16);
        if (start - end >= len) best = start - len;
        end = strtoul(line + 1, 0, 16);
    }
    return (char *)best;
}

static void *churn(void *unused) {
    static char *starts[16];
    static size_t lens[16];
    for (int round = 0; round < 60; round++) {
        int slot = rand() % 16;
        size_t len = (1 + rand() % 4) * (rand() % 4 ? PAGE : 2 << 20);
        char *gap = highest_gap(len);
        char *old = starts[slot];
        if (!old) starts[slot] = rand() % 4 ? map(0, len, 0) : map(gap, len, MAP_FIXED);
        else if (rand() % 2) starts[slot] = mremap(old, lens[slot], len, MREMAP_MAYMOVE);
        else if (munmap(old, lens[slot]) == 0) starts[slot] = 0;
        assert(!starts[slot] || starts[slot] == old || starts[slot] == gap);
        lens[slot] = len;
    }
    return unused;
}

// A thread shares the addresses, and a child has its own.
static void gaps(void) {
    pthread_t thread;
    churn(0);
    pthread_create(&thread, 0, churn, 0);
    pthread_join(thread, 0);
    madvise(map(0, 9 << 20, 0), 9 << 20, MADV_DONTFORK);
    if (fork()) wait(0);
    churn(0);
    puts("highest");
}

static volatile int is_set;

static void *set_later(void *unused) {
    usleep(1000);
    is_set = 1;
    return unused;
}

static void endless(void) {
    pthread_t thread;
    pthread_create(&thread, 0, set_later, 0);
    while (!is_set) {
        munmap(map(0, PAGE, 0), PAGE);
        for (volatile int round = 0; round < 10000; round++) {}
    }
    puts("ended");
}

// Linux's own stack then ends at a random place just below the arguments.
static void many_arguments(char *program) {
    static char *arguments[20000];
    for (int at = 0; at < 19999; at++) arguments[at] = "a";
    for (int round = 0; round < 40; round++) {
        if (fork() == 0) _exit(execv(program, arguments));
        int status;
        assert(wait(&status) > 0 && status == 0);
    }
    puts("started");
}

static void sizes(void) {
    SHOW_ERROR(map(0, 200UL << 30, 0));
    SHOW_ERROR(map(0, 300UL << 30, 0));
}

int main(int count, char **arguments) {
    if (count != 2) return count != 19999;
    if (strcmp(arguments[1], "many-arguments") == 0) many_arguments(arguments[0]);
    else if (strcmp(arguments[1], "sizes") == 0) sizes();
    else if (strcmp(arguments[1], "addresses") == 0) addresses();
    else if (strcmp(arguments[1], "behaviour") == 0) behaviour(arguments);
    else if (strcmp(arguments[1], "gaps") == 0) gaps();
    else endless();
}
