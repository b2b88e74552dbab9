// Uses all of conclave_lead.h as release 49524694 had it. Do not adapt it to later changes.
// Its arguments are an endpoint and the path of conclavectl.
#include <conclave_lead.h>

#define EXPECT(condition) expect(condition, __LINE__)

static void expect(bool condition, int line) {
  if (condition) return;
  fprintf(stderr, "%s:%d: failed; last error: %s\n", __FILE__, line, conclave_lead_error());
  _Exit(1);
}

static conclave_status campaign_once(const conclave_lead_options* options, int64_t timeout_ms) {
  conclave_lead* lead = conclave_lead_new("c", options);
  EXPECT(lead != NULL);
  const conclave_status status = conclave_lead_campaign(lead, timeout_ms);
  conclave_lead_free(lead);
  return status;
}

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const char* const env[] = {"ETCDCTL_COMMAND_TIMEOUT=50s", NULL};
  conclave_lead_options o = {60000, "value", true, 1, argv[1], NULL, "user", "pw", env, argv[2]};
  EXPECT(o.ttl_ms == 60000 && *o.value == 'v' && o.fast_failover && o.failover_delay_ms == 1);
  EXPECT(o.endpoints == argv[1] && *o.user == 'u' && *o.password == 'p');
  EXPECT(o.env == env && o.program == argv[2]);

  conclave_lead* lead = conclave_lead_new("c", &o);
  EXPECT(lead != NULL && conclave_lead_campaign(lead, CONCLAVE_FOREVER) == CONCLAVE_OK);
  EXPECT(conclave_lead_holds(lead) && !conclave_lead_should_stop(lead));
  EXPECT(conclave_lead_deadline_ms(lead) > 0 && conclave_lead_time_left_ms(lead) > 0);
  EXPECT(conclave_lead_token(lead) > 0 && conclave_lead_child_pid(lead) > 0);
  EXPECT(strstr(conclave_lead_fence(lead), "c/") != NULL);
  EXPECT(campaign_once(&o, 100) == CONCLAVE_TIMEOUT);

  char* value = NULL;
  size_t size = 0;
  EXPECT(conclave_lead_put(lead, "a key", "%\0\n", 3) == CONCLAVE_OK);
  EXPECT(conclave_lead_get(lead, "a key", &value, &size) == CONCLAVE_OK);
  EXPECT(size == 3 && memcmp(value, "%\0\n", 3) == 0);
  free(value);
  EXPECT(conclave_lead_delete(lead, "a key") == CONCLAVE_OK);
  EXPECT(conclave_lead_get(lead, "a key", &value, NULL) == CONCLAVE_OK && value == NULL);
  EXPECT(conclave_lead_put(lead, "", "", 0) == CONCLAVE_REJECTED);
  EXPECT(CONCLAVE_UNKNOWN != CONCLAVE_REJECTED);

  conclave_lead_reset_watchdog(lead, 1);
  EXPECT(conclave_lead_wait(lead, CONCLAVE_FOREVER));
  conclave_lead_resign(lead);
  EXPECT(conclave_lead_delete(lead, "a key") == CONCLAVE_LOST);
  conclave_lead_cancel(lead);
  EXPECT(conclave_lead_campaign(lead, CONCLAVE_FOREVER) == CONCLAVE_CANCELLED);
  conclave_lead_free(lead);

  o.certs_dir = "/missing";
  EXPECT(campaign_once(&o, 100) != CONCLAVE_OK);
  o.program = "/missing";
  EXPECT(campaign_once(&o, CONCLAVE_FOREVER) == CONCLAVE_ERROR);
  EXPECT(strstr(conclave_lead_error(), "/missing") != NULL);
  return 0;
}
