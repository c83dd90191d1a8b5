/* The C program of attack.py. It waits as an event loop does. */

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include <paxtor/paxtor.h>

int main(void) {
  const int history = open("history", O_WRONLY | O_APPEND);
  paxtor_handle node, lock;
  if (paxtor_join(NULL, &node) != PAXTOR_OK)
    return 1;
  while (paxtor_request(node, "prize", PAXTOR_FOREVER, NULL, &lock) == PAXTOR_OK) {
    struct pollfd news = {.events = POLLIN};
    paxtor_grant grant = {.size = sizeof grant};
    paxtor_descriptor(lock, &news.fd);
    poll(&news, 1, -1);
    if (paxtor_wait(lock, 0) == PAXTOR_OK && paxtor_read_grant(lock, 0, &grant) == PAXTOR_OK) {
      int step = 0;
      do
        dprintf(history, "%" PRIu64 " c\n", grant.token);
      while (poll(&news, 1, 10) == 0 && (++step < 3 || access("hold.c", F_OK) == 0));
    }
    close(news.fd);
    paxtor_release(lock);
  }
  return 1;
}
