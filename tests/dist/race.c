/* Two threads add to a counter without a lock. */
#include <pthread.h>
#include <stdio.h>

static volatile int counter;

static void *add(void *unused) {
    counter = counter + 1;
    return unused;
}

int main(void) {
    pthread_t thread;
    pthread_create(&thread, NULL, add, NULL);
    add(NULL);
    pthread_join(thread, NULL);
    if (counter != 2) {
        puts("lost an update");
        return 1;
    }
    return 0;
}
