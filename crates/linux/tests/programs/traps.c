// A correct program that uses the signals by which Linux also reports breakpoints, single steps and
// trapped instructions. It prints "changed" if it sees anything that Linux alone would not do.
#define _GNU_SOURCE
#include <cpuid.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>
#include <x86intrin.h>

#define REQUIRE(condition) ((condition) ? (void)0 : (dprintf(2, "changed: %s\n", #condition), _exit(1)))
#define TRAP_FLAG 0x100

static const int SIGNALS[] = {SIGTRAP, SIGSEGV};
static volatile long shared, handled;
static void *volatile address;
static sigjmp_buf after_fault;

// It has places for breakpoints and stalls, and instructions that the supervisor carries out.
static void work(void) {
    unsigned ignored;
    for (int step = 0; step < 4; step++) shared += shared % 3 ? step : 1;
    __cpuid(0, ignored, ignored, ignored, ignored);
    shared += (long)(__rdtsc() & 0);
}

static int is_blocked(int signal) {
    sigset_t mask;
    pthread_sigmask(SIG_BLOCK, NULL, &mask);
    return sigismember(&mask, signal);
}

static void change_mask(int how, int signal) {
    sigset_t mask;
    sigemptyset(&mask), sigaddset(&mask, signal), pthread_sigmask(how, &mask, NULL);
}

static void handle(int signal, siginfo_t *info, void *context) {
    (void)context;
    work();
    REQUIRE(is_blocked(signal));
    handled++, address = info->si_addr;
    if (signal == SIGSEGV && info->si_code > 0) siglongjmp(after_fault, 1);
}

static void set_handler(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_sigaction = handle, .sa_flags = SA_SIGINFO | flags}, NULL);
}

static void blocks_and_ignores(int number) {
    set_handler(number, 0), change_mask(SIG_BLOCK, number);
    handled = 0;
    raise(number), work();
    REQUIRE(is_blocked(number) && handled == 0);
    change_mask(SIG_UNBLOCK, number);
    REQUIRE(handled == 1 && !is_blocked(number));
    signal(number, SIG_IGN), work(), raise(number);
    REQUIRE(signal(number, SIG_DFL) == SIG_IGN);
}

static void traps_by_itself(void) {
    set_handler(SIGTRAP, 0), set_handler(SIGSEGV, SA_RESETHAND);
    handled = 0;
    __asm__ volatile("int3; .byte 0xcd, 3; int3" ::: "memory");
    REQUIRE(handled == 3);
    // The processor traps after each of the last four instructions.
    __asm__ volatile("sub $128, %%rsp; pushf; pushf; orw %0, (%%rsp); popf; jmp 1f; 1: nop; nop; popf;"
                     "add $128, %%rsp" : : "i"(TRAP_FLAG) : "memory", "cc");
    REQUIRE(handled == 7);
    // With the check of alignment, before a jump to an odd address.
    __asm__ volatile("sub $128, %%rsp; pushf; pushf; btsl $18, (%%rsp); popf; jmp 1f; .p2align 3; nop;"
                     "1: .nops 16; popf; add $128, %%rsp" : : : "memory", "cc");
    address = (void *)24;
    if (!sigsetjmp(after_fault, 1)) *(volatile char *)address = 0;
    REQUIRE(handled == 8 && address == (void *)24 && signal(SIGSEGV, SIG_DFL) == SIG_DFL);
}

// The signal of an instruction ends a process that blocks or ignores it.
static void dies_of_a_trap(int ignores) {
    int status = 0;
    if (fork() == 0) {
        if (ignores) signal(SIGTRAP, SIG_IGN);
        else change_mask(SIG_BLOCK, SIGTRAP);
        __asm__ volatile("int3");
        _exit(0);
    }
    wait(&status);
    REQUIRE(WIFSIGNALED(status) && WTERMSIG(status) == SIGTRAP);
}

static void *works_with_all_blocked(void *unused) {
    sigset_t all;
    sigfillset(&all), pthread_sigmask(SIG_BLOCK, &all, NULL);
    for (;; usleep(30000)) {
        work();
        REQUIRE(is_blocked(SIGTRAP) && is_blocked(SIGSEGV));
    }
    return unused;
}

// With an argument it ends after one round.
int main(int count, char **arguments) {
    pthread_t thread;
    (void)arguments;
    pthread_create(&thread, NULL, works_with_all_blocked, NULL);
    dprintf(1, "ready\n");
    do {
        usleep(100000);
        for (int at = 0; at < 2; at++) blocks_and_ignores(SIGNALS[at]);
        traps_by_itself();
        dies_of_a_trap(0), dies_of_a_trap(1);
    } while (count == 1);
    return 0;
}
