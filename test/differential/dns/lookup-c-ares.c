// Prints a name's addresses as c-ares finds them with its defaults, which include EDNS cookies, or the error.
#include <ares.h>
#include <netdb.h>
#include <stdio.h>

static void Print(void* unused, int status, int timeouts, struct ares_addrinfo* result) {
  if (status != ARES_SUCCESS) printf("error: %s\n", ares_strerror(status));
  for (struct ares_addrinfo_node* found = result ? result->nodes : NULL; found != NULL; found = found->ai_next) {
    char text[64];
    if (getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0) puts(text);
  }
}

int main(int argc, char** argv) {
  ares_channel_t* channel = NULL;
  const struct ares_options options = {.tries = 1};
  if (argc != 2 || ares_init_options(&channel, &options, ARES_OPT_EVENT_THREAD | ARES_OPT_TRIES) != ARES_SUCCESS)
    return 2;
  const struct ares_addrinfo_hints hints = {.ai_socktype = SOCK_STREAM};
  ares_getaddrinfo(channel, argv[1], NULL, &hints, Print, NULL);
  ares_queue_wait_empty(channel, -1);
  ares_destroy(channel);
}
