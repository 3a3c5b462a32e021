// Programs that make enough calls to become resident, and then do what is hard for one.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <x86intrin.h>

#define CHECK(holds) ((holds) ? (void)0 : (printf("line %d fails\n", __LINE__), exit(1)))
enum { PAGE = 4096, READ_WRITE = PROT_READ | PROT_WRITE };
// The distance between the programs of two machines.
static const uintptr_t STRIDE = 5ul << 30;

static sigjmp_buf after_fault;
static volatile sig_atomic_t signals, is_done;
static volatile char shared_by_name;

static void be_busy(void) {
    for (int call = 0; call < 1500; call++) syscall(SYS_getppid);
}

static char *map(size_t pages) {
    return mmap(0, pages * PAGE, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
}

static int descend(int depth) {
    volatile char frame[PAGE];
    frame[0] = 1;
    return depth == 0 ? 0 : descend(depth - 1) + frame[0];
}

static void on_fault(int signal) { siglongjmp(after_fault, signal); }

static void on_signal(int signal) { signals += signal != 0; }

static int faults_at(volatile char *address) {
    if (sigsetjmp(after_fault, 1)) return 1;
    *address = 1;
    return 0;
}

static void mappings(void) {
    signal(SIGSEGV, on_fault);
    be_busy();
    char *pages = map(4), *heap = sbrk(8 * PAGE);
    memset(pages, 7, 4 * PAGE);
    heap[5 * PAGE] = 9;
    CHECK(mprotect(pages, PAGE, PROT_NONE) == 0 && mprotect(pages, PAGE, READ_WRITE) == 0);
    CHECK(madvise(pages + PAGE, PAGE, MADV_DONTNEED) == 0 && madvise(pages, PAGE, MADV_FREE) == 0);
    CHECK(pages[0] == 7 && pages[PAGE] == 0 && pages[2 * PAGE] == 7);
    be_busy();
    pages[3 * PAGE] = 8;
    char *moved = mremap(pages, 4 * PAGE, 400 * PAGE, MREMAP_MAYMOVE);
    CHECK(moved != pages && moved[3 * PAGE] == 8 && moved[399 * PAGE] == 0);
    mmap(moved, PAGE, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
    CHECK(moved[0] == 0 && munmap(moved + 1, PAGE) == -1 && moved[2 * PAGE] == 7);
    sbrk(-8 * PAGE);
    sbrk(8 * PAGE);
    CHECK(heap[5 * PAGE] == 0 && faults_at(pages));
    be_busy();
    moved[PAGE] = 3;
    CHECK(mprotect(moved + PAGE, PAGE, PROT_READ) == 0 && faults_at(moved + PAGE));
    be_busy();
    CHECK(moved[PAGE] == 3 && descend(500) == 500);
}

static void files(void) {
    int file = open("mapped", O_RDWR | O_CREAT, 0600), own = open("/proc/self/exe", O_RDONLY);
    CHECK(ftruncate(file, 2 * PAGE) == 0);
    be_busy();
    char *shared = mmap(0, 2 * PAGE, READ_WRITE, MAP_SHARED, file, 0), bytes[8] = "unread!";
    strcpy(shared, "stored");
    CHECK(read(own, bytes, 4) == 4 && strcmp(bytes, "\177ELFad!") == 0);
    CHECK(pread(file, bytes, 7, 0) == 7 && strcmp(bytes, "stored") == 0);
    // The supervisor itself must not fault in a page that its file has lost.
    CHECK(ftruncate(file, PAGE) == 0 && write(1, shared + PAGE, 1) == -1);
    CHECK(pread(file, (void *)"constant", 1, 0) == -1 && write(1, (void *)STRIDE, 1) == -1);
}

// A private page follows its file until the first write, even if that changes nothing.
static void private_pages(void) {
    int file = open("mapped", O_RDWR | O_CREAT, 0600), own = open("/proc/self/exe", O_RDONLY);
    CHECK(ftruncate(file, 3 * PAGE) == 0);
    volatile char *pages = mmap(0, 3 * PAGE, READ_WRITE, MAP_PRIVATE, file, 0);
    be_busy();
    pages[0] = 0;
    CHECK(mprotect((void *)pages, PAGE, PROT_READ) == 0 && lseek(own, -1, SEEK_END) > 0);
    CHECK(read(own, (char *)pages + PAGE, 2 * PAGE) == 1);
    for (int page = 0; page < 3; page++) CHECK(pwrite(file, "x", 1, page * PAGE + 9) == 1);
    CHECK(pages[9] == 0 && pages[PAGE + 9] == 0 && pages[2 * PAGE + 9] == 'x');
}

static void fill_shared_memory(void) {
    enum { PAGES = 40000 };
    int file = open("mapped", O_RDWR | O_CREAT, 0600);
    CHECK(ftruncate(file, PAGES * PAGE) == 0);
    char *pages = mmap(0, PAGES * PAGE, READ_WRITE, MAP_SHARED, file, 0);
    be_busy();
    for (int page = 0; page < PAGES; page++) pages[page * PAGE] = syscall(SYS_getppid);
    for (int round = 0; round < 100; round++) be_busy();
}

static void unusual_registers(void) {
    enum { ALIGNMENT_CHECK = 1 << 18 };
    uintptr_t call = SYS_getppid, base;
    be_busy();
    __writeeflags(__readeflags() | ALIGNMENT_CHECK);
    asm volatile("syscall" : "+a"(call) : : "rcx", "r11");
    __writeeflags(__readeflags() ^ ALIGNMENT_CHECK);
    CHECK(!(__readeflags() & ALIGNMENT_CHECK));
    asm volatile("wrgsbase %0" : : "r"(STRIDE));
    be_busy();
    if (fork() == 0) {
        asm volatile("rdgsbase %0" : "=r"(base));
        _exit(base != STRIDE);
    }
    int status;
    CHECK(wait(&status) > 0 && status == 0);
}

static void *keep_registers(void *number) {
    static __thread uintptr_t own;
    own = (uintptr_t)number;
    unsigned rounding = (own & 3) << 13;
    _mm_setcsr((_mm_getcsr() & ~_MM_ROUND_MASK) | rounding);
    for (int round = 0; round < 1000; round++) {
        uintptr_t kept, call = round % 100 ? SYS_sched_yield : SYS_brk;
        asm volatile("movq %2, %%xmm9; syscall; movq %%xmm9, %0"
                     : "=r"(kept), "+a"(call) : "r"(own), "D"(0) : "rcx", "r11", "xmm9", "memory");
        CHECK(kept == (uintptr_t)number && own == kept);
        CHECK((_mm_getcsr() & _MM_ROUND_MASK) == rounding);
    }
    return 0;
}

static void threads(void) {
    pthread_t all[3];
    be_busy();
    for (uintptr_t number = 0; number < 3; number++)
        pthread_create(&all[number], 0, keep_registers, (void *)(number + 1));
    for (int number = 0; number < 3; number++) pthread_join(all[number], 0);
}

static void children(char *title) {
    int status;
    be_busy();
    shared_by_name = 5;
    if (fork() == 0) {
        be_busy();
        _exit(shared_by_name++);
    }
    CHECK(wait(&status) > 0 && WEXITSTATUS(status) == 5 && shared_by_name == 5);
    be_busy();
    CHECK(WEXITSTATUS(system("exit 4")) == 4);
    be_busy();
    title[0] = 'C';
    char line[PAGE];
    ssize_t len = read(open("/proc/self/cmdline", O_RDONLY), line, sizeof line);
    CHECK(len > 0 && memmem(line, len, "Children", 8));
}

static void traps(void) {
    signal(SIGUSR1, on_signal);
    signal(SIGTRAP, on_signal);
    signal(SIGSEGV, on_fault);
    be_busy();
    printf("%llu\n", __rdtsc());
    raise(SIGUSR1);
    be_busy();
    asm volatile("int3");
    be_busy();
    asm volatile(".byte 0xcd, 3");
    be_busy();
    CHECK(signals == 3 && faults_at((char *)(1ul << 60)));
}

// The trap of a single step comes after its instruction, so the real thread cannot repeat it.
static void steps(void) {
    signal(SIGTRAP, on_signal);
    be_busy();
    __writeeflags(__readeflags() | 0x100);
    __writeeflags(__readeflags() & ~0x100);
    CHECK(signals > 0);
}

static void *end_spin(void *unused) {
    usleep(100000);
    is_done = 1;
    return unused;
}

static void spins(void) {
    pthread_t other;
    pthread_create(&other, 0, end_spin, 0);
    be_busy();
    while (!is_done) {}
}

static void write_wildly(const char *place) {
    char *freed = map(1);
    munmap(freed, PAGE);
    const struct { const char *name; uintptr_t address; } places[] = {
        {"null", 0},
        {"freed", (uintptr_t)freed},
        {"code", (uintptr_t)be_busy},
        {"beyond-heap", (uintptr_t)sbrk(0) + (1 << 20)},
        {"beyond-stack", (uintptr_t)&freed + (1 << 20)},
        {"first-machine", (uintptr_t)&shared_by_name + STRIDE},
    };
    be_busy();
    for (size_t at = 0; at < sizeof places / sizeof *places; at++)
        if (strcmp(place, places[at].name) == 0) *(volatile char *)places[at].address = 1;
    if (strcmp(place, "overrun") == 0)
        for (volatile char *next = &shared_by_name;; next++) *next = 1;
    if (strcmp(place, "recursion") == 0) descend(1 << 30);
}

int main(int count, char **arguments) {
    const char *name = arguments[1];
    setvbuf(stdout, 0, _IOLBF, 0);
    if (count > 2) write_wildly(arguments[2]);
    else if (strcmp(name, "mappings") == 0) mappings();
    else if (strcmp(name, "files") == 0) files();
    else if (strcmp(name, "private-pages") == 0) private_pages();
    else if (strcmp(name, "shared-memory") == 0) fill_shared_memory();
    else if (strcmp(name, "registers") == 0) unusual_registers();
    else if (strcmp(name, "threads") == 0) threads();
    else if (strcmp(name, "children") == 0) children(arguments[1]);
    else if (strcmp(name, "traps") == 0) traps();
    else if (strcmp(name, "steps") == 0) steps();
    else if (strcmp(name, "spins") == 0) spins();
    be_busy();
    puts("ready");
    for (;;) usleep(1000);
}
