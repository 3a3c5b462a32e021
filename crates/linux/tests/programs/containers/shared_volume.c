// Two containers talk through the volume that is the working directory of both.
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

static const struct sockaddr_un NAMED = {AF_UNIX, "socket"};
static const struct sockaddr_un ABSTRACT = {AF_UNIX, "\0own"};

static void serve(int file, char *shared, int listener) {
    assert(flock(file, LOCK_EX) == 0);
    assert(bind(listener, (const struct sockaddr *)&NAMED, sizeof NAMED) == 0);
    assert(listen(listener, 1) == 0);
    sleep(2);
    assert(mkfifo("pipe", 0600) == 0);
    assert(write(open("pipe", O_WRONLY), "pipe", 5) == 5);
    assert(write(accept(listener, NULL, NULL), "socket", 7) == 7);
    sleep(1);
    strcpy(shared, "mapping");
}

static void ask(int file, const char *shared, int connection) {
    char first[64];
    char second[64];
    sleep(1);
    int events = inotify_init();
    assert(inotify_add_watch(events, ".", IN_CREATE) > 0);
    assert(read(events, first, sizeof first) > 0);
    assert(read(open("pipe", O_RDONLY), first, sizeof first) > 0);
    assert(connect(connection, (const struct sockaddr *)&NAMED, sizeof NAMED) == 0);
    assert(read(connection, second, sizeof second) > 0);
    assert(flock(file, LOCK_EX) == 0);
    printf("%s %s %s\n", first, second, shared);
}

int main(int count, char **arguments) {
    int file = open("file", O_RDWR | O_CREAT, 0600);
    assert(ftruncate(file, 64) == 0);
    char *shared = mmap(NULL, 64, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    // Each container has abstract names of its own.
    int own = socket(AF_UNIX, SOCK_STREAM, 0);
    assert(bind(own, (const struct sockaddr *)&ABSTRACT, sizeof ABSTRACT) == 0);
    if (count > 1 && strcmp(arguments[1], "serve") == 0) {
        serve(file, shared, socket(AF_UNIX, SOCK_STREAM, 0));
    } else {
        ask(file, shared, socket(AF_UNIX, SOCK_STREAM, 0));
    }
}
