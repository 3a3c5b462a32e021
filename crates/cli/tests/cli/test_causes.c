// Flaky tests, of which the first argument selects one. With a second, it is the sound twin.
#include <assert.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static int is_sound;
static atomic_int seats = 1;
static atomic_int is_done;

static void random_byte(void) {
    unsigned char byte;
    usleep(1000);
    getrandom(&byte, 1, 0);
    assert(byte >= 64 || is_sound);
}

static long milliseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void many_sleeps(void) {
    long begin = milliseconds();
    for (int i = 0; i < 50; i++) usleep(2000);
    long took = milliseconds() - begin;
    assert(is_sound ? took >= 100 : took < 130);
}

static void whole_reads(void) {
    struct sockaddr_in address = {AF_INET, htons(4000), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (struct sockaddr *)&address, sizeof address);
    listen(listener, 1);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    connect(client, (struct sockaddr *)&address, sizeof address);
    int server = accept(listener, 0, 0);
    static char bytes[70000];
    send(client, bytes, sizeof bytes, 0);
    assert(recv(server, bytes, sizeof bytes, is_sound ? MSG_WAITALL : 0) == sizeof bytes);
}

static void *book(void *unused) {
    if (is_sound) {
        seats = 0;
    } else if (seats > 0) {
        seats--;
    }
    return unused;
}

static void last_seat(void) {
    pthread_t thread;
    pthread_create(&thread, 0, book, 0);
    book(0);
    pthread_join(thread, 0);
    assert(seats == 0);
}

static void *work(void *unused) {
    is_done = 1;
    return unused;
}

static void first_turn(void) {
    pthread_t thread;
    pthread_create(&thread, 0, work, 0);
    for (int i = 0; i < 10; i++) access("/", F_OK);
    if (is_sound) pthread_join(thread, 0);
    assert(is_done);
}

static void sleep_for_worker(void) {
    pthread_t thread;
    pthread_create(&thread, 0, work, 0);
    usleep(50000);
    assert(is_done);
}

static void *slow_work(void *unused) {
    usleep(10000);
    return work(unused);
}

static void early_look(void) {
    pthread_t thread;
    pthread_create(&thread, 0, slow_work, 0);
    int was_done = is_done;
    pthread_join(thread, 0);
    assert(was_done);
}

int main(int count, char **words) {
    is_sound = count > 2;
    if (!strcmp(words[1], "random")) random_byte();
    if (!strcmp(words[1], "late-timers")) many_sleeps();
    if (!strcmp(words[1], "short-reads")) whole_reads();
    if (!strcmp(words[1], "stalls")) last_seat();
    if (!strcmp(words[1], "thread-order")) first_turn();
    if (!strcmp(words[1], "early")) early_look();
    if (!strcmp(words[1], "sleep")) sleep_for_worker();
}
