// A comment says of some lines whether they run.
#include <stdio.h>
#include <stdlib.h>

void unused(void) {
    puts("unused"); // never
}

void work(void) {
    exit(0); // runs
}

int main(int count, char **words) {
    // A table of jumps leads into the middle of a basic block.
    switch (count) {
    case 0: puts(words[0]); // never
    case 1: puts("one"); // runs
    case 2: puts("two"); break; // runs
    case 3: puts("three"); // never
    case 4: puts("four"); // never
    case 5: puts("five"); // never
    }
    work(); // runs
    puts("returned"); // never
}
