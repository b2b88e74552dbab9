// The C candidate. __init__.py describes its arguments and output.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/c/conclave_lead.h"

enum { WORK_EVERY_MS = 100, FINISH_MS = 300 };

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

static void work(conclave_lead* lead, const char* key) {
  char value[64];
  const int64_t now = now_us();
  snprintf(value, sizeof value, "%" PRId64 " %" PRId64, conclave_lead_token(lead), now);
  const int64_t deadline = conclave_lead_deadline_ms(lead) * 1000;
  if (deadline != 0) printf("holds %s %" PRId64 "\n", value, deadline - now);
  if (key == NULL) return;
  const conclave_status status = conclave_lead_put(lead, key, value, strlen(value));
  printf("%s %s\n", status == CONCLAVE_OK ? "wrote" : "failed", value);
}

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) {
    fputs("usage: candidate ELECTION TTL_SECONDS fast|ttl [WORK_KEY]\n", stderr);
    return 2;
  }
  setvbuf(stdout, NULL, _IOLBF, 0);
  const char* key = argv[4];
  const conclave_lead_options options = {
      .ttl_ms = atoi(argv[2]) * 1000, .value = "C", .fast_failover = strcmp(argv[3], "fast") == 0};
  conclave_lead* lead = conclave_lead_new(argv[1], &options);
  while (lead != NULL && conclave_lead_campaign(lead, CONCLAVE_FOREVER) == CONCLAVE_OK) {
    do {
      work(lead, key);
    } while (!conclave_lead_wait(lead, key != NULL ? WORK_EVERY_MS : options.ttl_ms));
    usleep(FINISH_MS * 1000);
    work(lead, key);
    printf("stops %" PRId64 " %" PRId64 "\n", conclave_lead_token(lead), now_us());
    conclave_lead_resign(lead);
  }
  fprintf(stderr, "%s\n", conclave_lead_error());
  conclave_lead_free(lead);
  return 1;
}
