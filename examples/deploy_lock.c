/* A lock in C. Run it with PAXTOR_VOTERS, or alone with PAXTOR_ALONE=on.
 *   cc deploy_lock.c -o deploy_lock $(pkg-config --cflags --libs paxtor-c) */

#include <inttypes.h>
#include <stdio.h>

#include <paxtor/paxtor.h>

int main(void) {
  paxtor_handle node, lock;
  if (paxtor_join(NULL, &node) != PAXTOR_OK
      || paxtor_acquire(node, "deploy", PAXTOR_FOREVER, NULL, &lock) != PAXTOR_OK) {
    fprintf(stderr, "%s\n", paxtor_last_error());
    return 1;
  }
  paxtor_grant grant = {.size = sizeof grant};
  paxtor_read_grant(lock, 0, &grant);
  for (int step = 1; step <= 3 && paxtor_check(lock) == PAXTOR_OK; ++step)
    printf("step %d with token %" PRIu64 "\n", step, grant.token);
  paxtor_release(lock);
  paxtor_leave(node);
  return 0;
}
