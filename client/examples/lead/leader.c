#include <conclave_lead.h>

static conclave_lead* lead;

static void shut_down(int number) {
  (void)number;
  conclave_lead_cancel(lead);
}

int main(void) {
  const conclave_lead_options options = {.fast_failover = true};
  lead = conclave_lead_new("scheduler", &options);
  if (!lead) return 1;
  const struct sigaction action = {.sa_handler = shut_down};
  sigaction(SIGTERM, &action, NULL);

  conclave_status status;
  while ((status = conclave_lead_campaign(lead, CONCLAVE_FOREVER)) == CONCLAVE_OK) {
    fprintf(stderr, "leading with token %" PRId64 "\n", conclave_lead_token(lead));
    while (!conclave_lead_should_stop(lead)) {
      if (conclave_lead_put(lead, "jobs/owner", "c", 1) != CONCLAVE_OK) {
        fprintf(stderr, "%s\n", conclave_lead_error());
      }
      conclave_lead_wait(lead, 1000);
    }
    conclave_lead_resign(lead);
  }
  fprintf(stderr, "%s\n", conclave_lead_error());
  return status == CONCLAVE_CANCELLED ? 0 : 1;
}
