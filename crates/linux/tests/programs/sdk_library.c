/* Uses libvoidstar.so as Antithesis' SDKs do: it draws a number, and asserts with it. */
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *PATH = "/usr/lib/libvoidstar.so";
static void *library;

static void *function(const char *name) {
    void *found = dlsym(library, name);
    if (!found) abort();
    return found;
}

static void always(bool holds, const char *message) {
    char text[200];
    int length = sprintf(text,
                         "{\"antithesis_assert\":\n{\"assert_type\": \"always\", \"message\": \"%s\", "
                         "\"condition\": %s}}and what lies beyond the message",
                         message, holds ? "true" : "false");
    length -= strlen("and what lies beyond the message");
    ((void (*)(const char *, size_t))function("fuzz_json_data"))(text, length);
    ((void (*)(void))function("fuzz_flush"))();
}

/* The argument is the one remainder of 16 at which an assertion is false. */
int main(int count, char **arguments) {
    setvbuf(stdout, NULL, _IONBF, 0);
    if (access(PATH, F_OK) != 0) {
        puts("up, without the library");
        pause();
    }
    library = dlopen(PATH, RTLD_NOW);
    if (!library) abort();
    uint64_t (*draw)(void) = (uint64_t (*)(void))function("fuzz_get_random");
    int heads = 0, highest = 0;
    for (int round = 0; round < 40; round++) {
        heads += ((bool (*)(void))function("fuzz_coin_flip"))();
        int byte = ((int (*)(void))function("fuzz_getchar"))();
        highest = byte > highest ? byte : highest;
    }
    always(heads > 3 && heads < 37 && highest > 127 && highest < 256, "small draws vary");
    always(!((bool (*)(size_t))function("notify_coverage"))(7), "an edge is reported once");
    puts("up");
    usleep(400000);
    uint64_t drawn = draw();
    char message[40];
    sprintf(message, "drew %llu", (unsigned long long)drawn);
    always(true, message);
    always(count < 2 || (int)(drawn % 16) != atoi(arguments[1]), "the draw is harmless");
    pause();
}
