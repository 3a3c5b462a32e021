/* Changes the file `f`, which holds "old", or makes the name `g`, by the call that its argument names. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

static long length_at_signal = -1;

static void note_length(int signal) {
    struct stat status;
    if (signal == SIGINT && stat("f", &status) == 0) length_at_signal = status.st_size;
}

static long change(const char *call) {
    int file = open("f", O_RDWR);
    int source = open("f", O_RDONLY);
    struct iovec parts[] = {{"n", 1}, {"ew", 2}};
    lseek(file, 0, SEEK_END);
    if (!strcmp(call, "O_CREAT")) return open("g", O_WRONLY | O_CREAT | O_EXCL, 0644);
    if (!strcmp(call, "O_TRUNC")) return open("f", O_WRONLY | O_TRUNC);
    if (!strcmp(call, "O_SYNC")) return write(open("f", O_WRONLY | O_APPEND | O_SYNC), "new", 3);
    if (!strcmp(call, "ftruncate")) return ftruncate(file, 1);
    if (!strcmp(call, "fallocate")) return fallocate(file, 0, 0, 10000);
    if (!strcmp(call, "writev")) return writev(file, parts, 2);
    if (!strcmp(call, "copy_file_range")) return copy_file_range(source, NULL, file, NULL, 3, 0);
    if (!strcmp(call, "sendfile")) return sendfile(file, source, NULL, 3);
    if (!strcmp(call, "link")) return link("f", "g");
    if (!strcmp(call, "symlink")) return symlink("f", "g");
    if (!strcmp(call, "mkdir")) return mkdir("g", 0755);
    if (!strcmp(call, "rmdir")) return rmdir("d");
    if (!strcmp(call, "chmod")) return chmod("f", 0600);
    if (!strcmp(call, "rename")) return rename("f", "g");
    if (!strcmp(call, "unlink")) return unlink("f");
    if (!strcmp(call, "msync")) return msync(mmap(NULL, 3, PROT_WRITE, MAP_SHARED, file, 0), 3, MS_SYNC);
    if (!strcmp(call, "fsync")) return fsync(open("d", O_RDONLY));
    return syncfs(file);
}

int main(int count, char **arguments) {
    /* Without SA_RESTART, since a signal that comes before a call does not interrupt it. */
    sigaction(SIGINT, &(struct sigaction){.sa_handler = note_length}, NULL);
    if (!strcmp(arguments[1], "--other-user") && seteuid(12345)) return 1;
    puts(change(arguments[count - 1]) < 0 ? strerror(errno) : "done");
    if (length_at_signal >= 0) printf("interrupted at %ld bytes\n", length_at_signal);
}
