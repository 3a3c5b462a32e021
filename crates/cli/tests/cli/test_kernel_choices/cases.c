// Tests that depend on listings, on the times of files or on free ports, and their sound twins.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL

static int position(const char *folder, const char *name) {
    DIR *listing = opendir(folder);
    int count = 0;
    while (strcmp(readdir(listing)->d_name, name) != 0) count++;
    closedir(listing);
    return count;
}

static bool is_listed_before(const char *first, const char *second) {
    bool is_before = position("testdata", first) < position("testdata", second);
    // The explanation has to pass over this listing.
    position("other", "a.txt");
    return is_before;
}

// Runs branch off at the first sleep.
static bool listing_is_stable(void) {
    int before = position("testdata", "b.txt");
    usleep(1000);
    return position("testdata", "b.txt") == before && position("/proc/self/fd", "0") < position("/proc/self/fd", "1");
}

static long long time_of_new_file(void) {
    struct stat status;
    int file = creat("new", 0600);
    unlink("new");
    fstat(file, &status);
    close(file);
    return status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec;
}

static long long difference_after(int microseconds, int calls) {
    long long first = time_of_new_file();
    usleep(microseconds);
    while (calls-- > 0) access("missing", F_OK);
    return time_of_new_file() - first;
}

static bool files_never_lag(void) {
    for (int round = 0; round < 20; round++) {
        struct timespec now;
        usleep(300);
        clock_gettime(CLOCK_REALTIME, &now);
        if (time_of_new_file() < now.tv_sec * SECOND + now.tv_nsec) return false;
    }
    return true;
}

static bool file_times_advance(void) {
    time_t second = time(NULL);
    return time_of_new_file() / SECOND >= second && difference_after(100, 0) >= 0 && difference_after(30000, 0) > 0;
}

static struct sockaddr_in address_of(int socket) {
    struct sockaddr_in address;
    getsockname(socket, (struct sockaddr *)&address, &(socklen_t){sizeof address});
    return address;
}

static int bound_socket(void) {
    struct sockaddr_in any = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int bound = socket(AF_INET, SOCK_STREAM, 0);
    bind(bound, (struct sockaddr *)&any, sizeof any);
    return bound;
}

static bool ports_differ(int count, bool releases) {
    bool seen[65536] = {false};
    while (count-- > 0) {
        int bound = bound_socket();
        in_port_t port = address_of(bound).sin_port;
        if (seen[port]) return false;
        seen[port] = true;
        if (releases) close(bound);
    }
    return true;
}

static bool connections_have_the_other_parity(void) {
    int server = bound_socket();
    struct sockaddr_in address = address_of(server);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    listen(server, 1);
    connect(client, (struct sockaddr *)&address, sizeof address);
    return ntohs(address_of(client).sin_port) % 2 != ntohs(address.sin_port) % 2;
}

static bool passes(const char *name) {
    if (strcmp(name, "ascending") == 0) return is_listed_before("b.txt", "d.txt");
    if (strcmp(name, "descending") == 0) return is_listed_before("d.txt", "b.txt");
    if (strcmp(name, "stable") == 0) return listing_is_stable();
    if (strcmp(name, "newer") == 0) return difference_after(1500, 0) > 0;
    if (strcmp(name, "no-lag") == 0) return files_never_lag();
    if (strcmp(name, "advancing") == 0) return file_times_advance();
    if (strcmp(name, "work") == 0) return difference_after(0, 200) > 0;
    if (strcmp(name, "released") == 0) return ports_differ(12, true);
    if (strcmp(name, "many-released") == 0) return ports_differ(2000, true);
    if (strcmp(name, "held") == 0) return ports_differ(2, true) && ports_differ(12, false);
    return connections_have_the_other_parity();
}

int main(int count, char **arguments) { return count == 2 && passes(arguments[1]) ? 0 : 1; }
