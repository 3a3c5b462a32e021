// `bank sound|faulty` takes charges, and `shop http|own COUNT` repeats each until it succeeds.
#include <errno.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { MAX_BYTES = 256, MAX_ORDERS = 10, TIMEOUT_S = 2, PAUSE_US = 700000 };

static struct addrinfo *bank;

// Reads up to the end of the stream, or to `end` if there is one. Returns the last read's result.
static ssize_t read_until(int link, char *text, const char *end) {
    ssize_t got;
    do {
        size_t len = strlen(text);
        got = read(link, text + len, MAX_BYTES - 1 - len);
    } while (got > 0 && !(end && strstr(text, end)));
    return got;
}

// A sound bank ignores an order that it has had.
static void serve(bool is_sound) {
    const char *answer = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    bool is_charged[MAX_ORDERS] = {false};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, bank->ai_addr, bank->ai_addrlen) || listen(listener, MAX_ORDERS)) abort();
    for (;;) {
        char request[MAX_BYTES] = "";
        int link = accept(listener, NULL, NULL);
        if (read_until(link, request, "\r\n\r\n") > 0) {
            int order = atoi(strpbrk(request, "0123456789"));
            if (!is_charged[order] || !is_sound) puts(is_charged[order] ? "again" : "charged");
            is_charged[order] = true;
            send(link, answer, strlen(answer), MSG_NOSIGNAL);
        }
        close(link);
    }
}

// Prints the answer's status or what has gone wrong, and returns whether it has succeeded.
static bool ask(const char *request) {
    char answer[MAX_BYTES] = "";
    int status = 0;
    int link = socket(AF_INET, SOCK_STREAM, 0);
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    setsockopt(link, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (connect(link, bank->ai_addr, bank->ai_addrlen) ||
        send(link, request, strlen(request), MSG_NOSIGNAL) < 0 || read_until(link, answer, NULL)) {
        puts(errno == ECONNRESET ? "reset" : errno == EAGAIN ? "timeout" : "error");
    } else if (sscanf(answer, "HTTP/1.1 %d", &status) == 1) {
        printf("%d\n", status);
    } else {
        puts("closed");
    }
    close(link);
    return status == 200;
}

int main(int count, char **arguments) {
    setlinebuf(stdout);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    if (count < 3 || getaddrinfo("bank", "8000", &hints, &bank)) abort();
    if (!strcmp(arguments[1], "bank")) serve(!strcmp(arguments[2], "sound"));
    for (int order = 0; order < atoi(arguments[3]); order++) {
        char request[MAX_BYTES];
        if (!strcmp(arguments[2], "http")) {
            sprintf(request, "POST /charges/%d HTTP/1.1\r\nConnection: close\r\n\r\n", order);
        } else {
            sprintf(request, "\x01\x02%d\r\n\r\n", order);
        }
        do usleep(PAUSE_US);
        while (!ask(request));
    }
    pause();
}
