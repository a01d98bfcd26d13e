// Hands out tickets. Each has a number, a random id, the id of the one before, and the time.
//
//     cc -o tickets tickets.c
//     cairn pair tickets --save-line SAVE -- ./tickets
#include <stdio.h>
#include <string.h>
#include <time.h>

int main(void) {
  FILE* random = fopen("/dev/urandom", "r");
  char* line = NULL;
  size_t room = 0;
  unsigned long number = 0, id = 0;

  // The first line is the saved state, and is empty at the very first start.
  if (random == NULL || getline(&line, &room, stdin) < 0) return 1;
  sscanf(line, "%lu %lx", &number, &id);
  puts("ready");

  while (getline(&line, &room, stdin) > 0) {
    if (strcmp(line, "SAVE\n") == 0) {
      printf("%lu %lx\n", number, id);
      continue;
    }
    const unsigned long before = id;
    if (fread(&id, sizeof id, 1, random) != 1) return 1;
    printf("%lu %lx %lx %ld %s", ++number, id, before, (long)time(NULL), line);
  }
  return 0;
}
