// Prints what happens at pseudo-terminals. No line depends on timing.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

static int master;
static int slave;
static char bytes[200000];

static void type(const char *keys) { assert(write(master, keys, strlen(keys)) > 0); }

static void report(const char *what, pid_t child) {
    int status;
    assert(waitpid(child, &status, WUNTRACED) > 0);
    printf("%s: status %#x\n", what, status);
}

static void configure(tcflag_t local, int minimum, int time) {
    struct termios settings;
    assert(tcgetattr(slave, &settings) == 0);
    settings.c_lflag = local;
    settings.c_cc[VMIN] = minimum;
    settings.c_cc[VTIME] = time;
    assert(tcsetattr(slave, TCSANOW, &settings) == 0);
}

static pid_t fork_into_background(void) {
    pid_t child = fork();
    setpgid(child, child);
    return child;
}

static void background_reader(void) {
    pid_t job = fork_into_background();
    if (job == 0) _exit(read(slave, bytes, 100));
    report("read in the background", job);
    tcsetpgrp(slave, job);
    kill(job, SIGCONT);
    type("\032");
    report("^Z", job);
    kill(job, SIGCONT);
    type("line\n");
    report("read in the foreground", job);
}

static void background_writer(void) {
    configure(ISIG | TOSTOP, 1, 0);
    pid_t job = fork_into_background();
    if (job == 0) _exit(write(slave, "a", 1) == 1 && pause());
    report("write in the background", job);
    tcsetpgrp(slave, job);
    kill(job, SIGCONT);
    type("\003");
    report("^C", job);
    printf("write of an orphaned group: %zd\n", write(slave, "a", 1));
}

static void stopped_orphan(void) {
    raise(SIGTSTP);
    pid_t job = fork_into_background();
    if (job == 0) _exit(raise(SIGTSTP));
    report("stopped by itself", job);
}

static void end_of_leader(void) {
    if (fork() == 0) pause();
}

static void hang_up(void) {
    close(master);
    pause();
}

static void timeouts(void) {
    configure(0, 0, 1);
    printf("nothing in time: %zd\n", read(slave, bytes, 100));
    configure(0, 5, 1);
    type("ab");
    printf("too little in time: %zd\n", read(slave, bytes, 100));
}

static void long_line(void) {
    configure(ICANON, 1, 0);
    assert(write(master, bytes, sizeof bytes) == sizeof bytes);
    type("\n");
    printf("long line: %zd\n", read(slave, bytes, sizeof bytes));
}

static void transfer(int from, int to) {
    pid_t writer = fork();
    if (writer == 0) _exit(write(from, bytes, sizeof bytes) != sizeof bytes);
    for (size_t left = sizeof bytes; left > 0;) left -= read(to, bytes, left);
    report("large write", writer);
}

static void full_buffers(void) {
    configure(0, 1, 0);
    transfer(master, slave);
    transfer(slave, master);
}

static void open_terminal(void) {
    master = posix_openpt(O_RDWR);
    assert(grantpt(master) == 0 && unlockpt(master) == 0);
    slave = open(ptsname(master), O_RDWR);
    assert(strcmp(ttyname(slave), ptsname(master)) == 0);
}

static void in_session(void (*scenario)(void)) {
    pid_t leader = fork();
    if (leader == 0) {
        setsid();
        open_terminal();
        assert(tcgetsid(slave) == getpid() && tcgetpgrp(master) == getpid());
        scenario();
        _exit(0);
    }
    report("leader", leader);
    for (int status; wait(&status) > 0;) printf("orphan: status %#x\n", status);
}

int main(void) {
    setvbuf(stdout, NULL, _IOLBF, 0);
    // The caller may ignore some, as under nohup.
    for (int number = 1; number < SIGSYS; number++) signal(number, SIG_DFL);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    // The command itself gets no controlling terminal, so it survives this.
    open_terminal();
    close(master);
    in_session(background_reader);
    in_session(background_writer);
    in_session(stopped_orphan);
    in_session(end_of_leader);
    in_session(hang_up);
    in_session(timeouts);
    in_session(long_line);
    in_session(full_buffers);
}
