// Uses the grace period and the lease record that release e0efcbb0 added to conclave_lead.h. Do not
// adapt it to later changes. Its arguments are an endpoint and the path of conclavectl.
#include <conclave_lead.h>

#define EXPECT(condition) expect(condition, __LINE__)

static void expect(bool condition, int line) {
  if (condition) return;
  fprintf(stderr, "%s:%d: failed; last error: %s\n", __FILE__, line, conclave_lead_error());
  _Exit(1);
}

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const char* const env[] = {"ETCDCTL_COMMAND_TIMEOUT=50s", "CONCLAVE_GRACE_MS=600000", NULL};
  const conclave_lead_options options = {
      .ttl_ms = 60000, .fast_failover = true, .endpoints = argv[1], .env = env, .program = argv[2]};
  conclave_lead* lead = conclave_lead_new("c", &options);
  EXPECT(lead != NULL && conclave_lead_campaign(lead, CONCLAVE_FOREVER) == CONCLAVE_OK);

  // A child that gets SIGTERM asks the leader to finish, and keeps serving it.
  EXPECT(kill(conclave_lead_child_pid(lead), SIGTERM) == 0);
  EXPECT(conclave_lead_wait(lead, CONCLAVE_FOREVER) && conclave_lead_holds(lead));
  EXPECT(conclave_lead_put(lead, "key", "1", 1) == CONCLAVE_OK);
  conclave_lead_cancel(lead);
  EXPECT(conclave_lead_should_stop(lead) && conclave_lead_delete(lead, "key") == CONCLAVE_OK);
  conclave_lead_resign(lead);
  EXPECT(!conclave_lead_holds(lead));
  conclave_lead_free(lead);
  return 0;
}
