// Prints a name's addresses as the C library finds them, or the error.
#include <netdb.h>
#include <stdio.h>

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
  struct addrinfo* found = NULL;
  const int error = getaddrinfo(argv[1], NULL, &hints, &found);
  if (error != 0) printf("error: %s\n", gai_strerror(error));
  for (; found != NULL; found = found->ai_next) {
    char text[64];
    if (getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0) return 1;
    puts(text);
  }
}
