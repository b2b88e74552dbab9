// The service that __init__.py describes. It also obeys `close`, which closes its descriptors,
// and `disown`.
#include "client/c/conclave_lead.h"

static conclave_lead* lead;
static char own_key[256];

static void shut_down(int number) {
  (void)number;
  conclave_lead_cancel(lead);
}

static void fork_worker(int number) {
  (void)number;
  const pid_t pid = fork();
  if (pid != 0) {
    dprintf(STDOUT_FILENO, "%d\n", pid);
    return;
  }
  sleep(1000);
  _exit(0);
}

static int number_in(const char* variable) {
  const char* text = getenv(variable);
  return text == NULL ? 0 : atoi(text);
}

// Makes the kernel reject a lease on the first term's record, as setuid does, but needs no root.
static bool disown_record(void) { return dup2(STDIN_FILENO, lead->records[0]) >= 0; }

static bool obey(const char* line) {
  if (strcmp(line, "disown\n") == 0) return disown_record();
  if (strcmp(line, "wait\n") == 0) conclave_lead_wait(lead, CONCLAVE_FOREVER);
  if (strcmp(line, "hang\n") == 0) conclave_lead_reset_watchdog(lead, 1);
  if (strcmp(line, "close\n") == 0) closefrom(3);
  if (strcmp(line, "own\n") == 0) return conclave_lead_put(lead, own_key, "C", 1) == CONCLAVE_OK;
  return strcmp(line, "put\n") != 0 || conclave_lead_put(lead, "owner", "C", 1) == CONCLAVE_OK;
}

int main(int argc, char** argv) {
  const conclave_lead_options options = {.ttl_ms = number_in("TTL_MS"),
                                         .fast_failover = number_in("FAST") != 0,
                                         .failover_delay_ms = number_in("DELAY_MS")};
  snprintf(own_key, sizeof own_key, "%s/last-run", argv[argc - 1]);
  lead = conclave_lead_new(argv[argc - 1], &options);
  if (lead == NULL) return 1;
  conclave_lead_set_watchdog(lead, number_in("WATCHDOG_MS"));
  const struct sigaction action = {.sa_handler = shut_down, .sa_flags = SA_RESTART};
  sigaction(SIGTERM, &action, NULL);
  const struct sigaction forks = {.sa_handler = fork_worker, .sa_flags = SA_RESTART};
  sigaction(SIGUSR1, &forks, NULL);
  setvbuf(stdout, NULL, _IOLBF, 0);
  conclave_status status;
  while ((status = conclave_lead_campaign(lead, CONCLAVE_FOREVER)) == CONCLAVE_OK) {
    puts("leads");
    for (char line[16]; fgets(line, sizeof line, stdin) && strcmp(line, "return\n") != 0;) {
      if (strcmp(line, "raise\n") == 0) {
        conclave_lead_abandon(lead);
        break;
      }
      puts(obey(line) ? "ok" : "failed");
    }
    conclave_lead_resign(lead);
    if (feof(stdin)) return 1;
    if (number_in("NEW_CANDIDATES") != 0) {
      conclave_lead_free(lead);
      lead = conclave_lead_new(argv[argc - 1], &options);
      if (lead == NULL) return 1;
    }
  }
  return status == CONCLAVE_CANCELLED ? 0 : 1;
}
