// Shows what handlers of signals see, and what else tells of the processor's registers. Each argument
// names a probe.
#define _GNU_SOURCE
#include <cpuid.h>
#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>
#include <x86intrin.h>

#define SS_AUTODISARM (1U << 31)
#define UNTOUCHED 0xa5
#define PAGE 4096

typedef void Handler(int, siginfo_t *, void *);

static _Alignas(64) unsigned char memory[16 * PAGE];
static sigjmp_buf recovery;
static ucontext_t in_handler, in_main;
static volatile int depth;

static void handle(int signal, Handler *handler, int flags) {
    sigaction(signal, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags}, NULL);
}

static int set_stack(size_t size, int flags) {
    return sigaltstack(&(stack_t){.ss_sp = memory + sizeof memory - size, .ss_size = size, .ss_flags = flags}, NULL);
}

static void in_child(const char *name, void (*work)(void)) {
    int status = 0;
    if (fork() == 0) {
        work();
        _exit(0);
    }
    wait(&status);
    printf("%s: signal %d\n", name, WTERMSIG(status));
}

#define HANDLER(name) \
    static void name(__attribute__((unused)) int signal, __attribute__((unused)) siginfo_t *info, \
                     __attribute__((unused)) void *context)
#define SAVED (((ucontext_t *)context)->uc_mcontext)

HANDLER(count) { depth++; }

HANDLER(edit) {
    printf("fresh mxcsr %x, saved %x\n", _mm_getcsr(), SAVED.fpregs->mxcsr);
    SAVED.gregs[REG_RIP] += 2;
    SAVED.gregs[REG_RBX] = 42;
    SAVED.fpregs->_xmm[7].element[0] = 43;
    sigaddset(&((ucontext_t *)context)->uc_sigmask, SIGUSR2);
}

static void edited_context(void) {
    long general = 0;
    int vector = 0;
    sigset_t mask;
    handle(SIGILL, edit, 0);
    _mm_setcsr(0x3f80);
    __asm__ volatile("ud2; movd %%xmm7, %1" : "+b"(general), "=r"(vector) : : "xmm7", "memory");
    sigprocmask(SIG_BLOCK, NULL, &mask);
    printf("%ld %d %x %d\n", general, vector, _mm_getcsr(), sigismember(&mask, SIGUSR2));
}

HANDLER(spoil_vectors) { __asm__ volatile("vzeroall"); }

// It does not ask `cpuid`, like code that was built for one processor.
static void avx_registers(void) {
    long lanes[4] = {1, 2, 3, 4};
    handle(SIGTRAP, spoil_vectors, 0);
    __asm__ volatile("vmovdqu %0, %%ymm5; int3; vmovdqu %%ymm5, %0" : "+m"(lanes) : : "xmm5");
    printf("%ld %ld\n", lanes[0], lanes[3]);
}

static void avx512_registers(void) {
    long lanes[8] = {1, 2, 3, 4, 5, 6, 7, 8};
    handle(SIGTRAP, spoil_vectors, 0);
    __asm__ volatile("vmovdqu64 %0, %%zmm20; int3; vmovdqu64 %%zmm20, %0" : "+m"(lanes));
    printf("%ld %ld\n", lanes[0], lanes[7]);
}

HANDLER(describe_fault) {
    printf("code %d at %p, trap %lld, write %lld, cr2 %llx\n", info->si_code, info->si_addr,
           SAVED.gregs[REG_TRAPNO], SAVED.gregs[REG_ERR] & 2, SAVED.gregs[REG_CR2]);
    siglongjmp(recovery, 1);
}

static void bad_address(void) {
    char *volatile address = (char *)24;
    handle(SIGSEGV, describe_fault, 0);
    if (!sigsetjmp(recovery, 1)) *address = 1;
}

HANDLER(nest) {
    stack_t now;
    sigaltstack(NULL, &now);
    int is_there = (uintptr_t)&now - (uintptr_t)memory < sizeof memory;
    printf("on the stack %d, flags %x, saved %zu\n", is_there, now.ss_flags, ((ucontext_t *)context)->uc_stack.ss_size);
    if (++depth % 2) raise(signal);
}

static void nested_handlers(void) {
    handle(SIGUSR1, nest, SA_ONSTACK | SA_NODEFER);
    set_stack(sizeof memory, 0);
    raise(SIGUSR1);
    set_stack(sizeof memory, SS_AUTODISARM);
    raise(SIGUSR1);
    raise(SIGUSR1);
}

HANDLER(recurse) {
    if (++depth < 200) raise(signal);
}

static void growing_stack(void) {
    handle(SIGUSR1, recurse, SA_NODEFER);
    raise(SIGUSR1);
}

// It leaves room for `raise`, but for no frame. The memory below the stack is writable.
HANDLER(fill_stack) {
    char *bottom = ((ucontext_t *)context)->uc_stack.ss_sp;
    volatile char filler[(char *)__builtin_frame_address(0) - bottom - 800];
    filler[0] = SIGUSR2;
    raise(filler[0]);
}

static void overflowing_stack(void) {
    set_stack(sizeof memory / 2, 0);
    handle(SIGUSR1, fill_stack, SA_ONSTACK);
    handle(SIGUSR2, count, SA_ONSTACK);
    raise(SIGUSR1);
}

HANDLER(describe_overflow) { printf("signal %d, code %d\n", signal, info->si_code); }

static void unwritable_stack(void) {
    void *pages = mmap(NULL, sizeof memory, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    sigaltstack(&(stack_t){.ss_sp = pages, .ss_size = sizeof memory}, NULL);
    handle(SIGUSR1, count, SA_ONSTACK);
    handle(SIGSEGV, describe_overflow, 0);
    raise(SIGUSR1);
}

HANDLER(yield) { swapcontext(&in_handler, &in_main); }

static void coroutine(void) {
    raise(SIGUSR1);
    printf("resumed after %d\n", depth);
}

static void suspended_handler(void) {
    ucontext_t start;
    handle(SIGUSR1, yield, 0);
    handle(SIGUSR2, count, 0);
    getcontext(&start);
    start.uc_stack = (stack_t){.ss_sp = memory, .ss_size = sizeof memory};
    start.uc_link = &in_main;
    makecontext(&start, coroutine, 0);
    swapcontext(&in_main, &start);
    raise(SIGUSR2);
    swapcontext(&in_main, &in_handler);
}

HANDLER(spoil_frame) { SAVED.fpregs = (void *)64; }

static void bad_frame(void) {
    handle(SIGUSR1, spoil_frame, 0);
    raise(SIGUSR1);
}

// What any Linux prints alike.
static void behaviour(void) {
    in_child("edited context", edited_context);
    in_child("AVX", avx_registers);
    in_child("bad address", bad_address);
    in_child("nested handlers", nested_handlers);
    in_child("growing stack", growing_stack);
    in_child("overflowing stack", overflowing_stack);
    in_child("unwritable stack", unwritable_stack);
    in_child("suspended handler", suspended_handler);
    in_child("bad frame", bad_frame);
}

// Prints how much of a signal stack the frame takes, and then all its words.
static void *dump_frame(void *is_trap) {
    volatile long double x87 = 3;
    memset(memory, UNTOUCHED, sizeof memory);
    set_stack(2048, 0);
    x87 /= 7;
    if (is_trap) __asm__ volatile("cmp %%eax, %%eax; int3" ::: "memory", "cc");
    else raise(SIGTRAP);
    size_t start = 0;
    while (memory[start] == UNTOUCHED) start++;
    start &= ~7UL;
    printf("%zu bytes\n", sizeof memory - start);
    for (uint64_t word; start < sizeof memory; start += sizeof word) {
        memcpy(&word, memory + start, sizeof word);
        printf("%lx ", word);
    }
    puts("");
    return NULL;
}

static void frames(void) {
    pthread_t thread;
    handle(SIGTRAP, count, SA_ONSTACK);
    dump_frame(NULL);
    pthread_create(&thread, NULL, dump_frame, memory);
    pthread_join(thread, NULL);
}

static int error_of_arch_prctl(int option, unsigned long argument) {
    return syscall(SYS_arch_prctl, option, argument) < 0 ? errno : 0;
}

static void components(void) {
    unsigned mask, size, ignored;
    unsigned long permitted = 0;
    __cpuid_count(0xd, 0, mask, size, ignored, ignored);
    error_of_arch_prctl(0x1022, (unsigned long)&permitted);
    printf("cpuid %x, %u bytes, permitted %lx, AVX2 %d\n", mask, size, permitted, !!__builtin_cpu_supports("avx2"));
    printf("AMX %d, trapped cpuid %d, shadow stack %d, signal stack %lu\n", error_of_arch_prctl(0x1023, 18),
           error_of_arch_prctl(0x1012, 1), error_of_arch_prctl(0x5001, 1), getauxval(AT_MINSIGSTKSZ));
    if (size == 0) return;
    __asm__ volatile("xgetbv" : "=a"(mask), "=d"(ignored) : "c"(0));
    memset(memory, 0, size);
    memset(memory + size, UNTOUCHED, sizeof memory - size);
    int kept = 7;
    for (volatile int round = 0; round < 2; round++)
        __asm__ volatile("movd %0, %%xmm3; xsave (%1); xsave64 (%1); pxor %%xmm3, %%xmm3; xrstor (%1); movd %%xmm3, %0"
                         : "+r"(kept) : "D"(memory), "a"(-1), "d"(-1) : "xmm3", "memory");
    size_t end = sizeof memory;
    while (end > size && memory[end - 1] == UNTOUCHED) end--;
    printf("xgetbv %x, kept %d, %zu bytes beyond the area\n", mask, kept, end - size);
}

// A signal takes calls, which the tracer has the thread make where it made its last own one.
static void vanishing_code(void) {
    static const unsigned char ALARM[] = {0xb8, SYS_alarm, 0, 0, 0, 0x0f, 0x05, 0xc3};
    void *page = mmap(NULL, PAGE, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    handle(SIGALRM, count, 0);
    ((void (*)(int))memcpy(page, ALARM, sizeof ALARM))(1);
    mprotect(page, PAGE, PROT_NONE);
    while (depth == 0) __rdtsc();
}

int main(int total, char **arguments) {
    setlinebuf(stdout);
    for (int at = 1; at < total; at++) {
        if (!strcmp(arguments[at], "behaviour")) behaviour();
        if (!strcmp(arguments[at], "avx512")) in_child("AVX-512", avx512_registers);
        if (!strcmp(arguments[at], "frames")) frames();
        if (!strcmp(arguments[at], "components")) components();
        if (!strcmp(arguments[at], "vanishing-code")) vanishing_code();
    }
    return 0;
}
