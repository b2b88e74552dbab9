// Calls the C header as bindings_test.py commands, like driver.py. Compiles as C and as C++.
#include "client/c/conclave_lead.h"

enum { kThreads = 70 };

static conclave_lead* lead;
static FILE* answers;
static char** arguments;

static const char* option(const char* prefix) {
  for (char** each = arguments; *each; ++each) {
    if (strncmp(*each, prefix, strlen(prefix)) == 0) return *each + strlen(prefix);
  }
  return NULL;
}

static int64_t number(const char* text, int64_t otherwise) {
  return text ? strtoll(text, NULL, 10) : otherwise;
}

static void cancel(int signal_number) {
  (void)signal_number;
  conclave_lead_cancel(lead);
}

// Decodes x and hexadecimal digits in place, and returns the size.
static size_t decode(char* word) {
  if (!word || *word != 'x') return 0;
  const size_t size = strlen(word) / 2;
  for (size_t i = 0; i < size; ++i) {
    const char digits[3] = {word[2 * i + 1], word[2 * i + 2], 0};
    word[i] = (char)strtol(digits, NULL, 16);
  }
  word[size] = 0;
  return size;
}

static void report(conclave_status status) {
  const char* names[] = {"ok", "timeout", "cancelled", "error", "lost", "rejected", "unknown"};
  fputs(names[status], answers);
  if (status != CONCLAVE_OK) fprintf(answers, " %s", conclave_lead_error());
}

static void get(const char* key) {
  char* value;
  size_t size;
  const conclave_status status = conclave_lead_get(lead, key, &value, &size);
  if (status != CONCLAVE_OK) report(status);
  if (status == CONCLAVE_OK) fputs(value ? "x" : "absent", answers);
  for (size_t i = 0; i < size; ++i) fprintf(answers, "%02x", (unsigned char)value[i]);
  free(value);
}

static void* round_trip(void* identity) {
  char key[64];
  char* value;
  snprintf(key, sizeof key, "thread-%p", identity);
  conclave_lead_put(lead, key, key, strlen(key));
  conclave_lead_get(lead, key, &value, NULL);
  if (!value || strcmp(key, value) != 0) abort();
  free(value);
  return NULL;
}

// Runs a command that has no result.
static void act(const char* command, const char* word) {
  if (strcmp(command, "resign") == 0) {
    conclave_lead_resign(lead);
  } else if (strcmp(command, "watchdog") == 0) {
    conclave_lead_reset_watchdog(lead, number(word, 0));
  } else if (strcmp(command, "spin") == 0) {
    const int64_t deadline = conclave_lead_deadline_ms(lead);
    while (conclave_lead_deadline_ms(lead) == deadline) conclave_lead_reset_watchdog(lead, 1000);
  } else if (strcmp(command, "threads") == 0) {
    pthread_t threads[kThreads];
    for (int i = 0; i < kThreads; ++i) pthread_create(&threads[i], NULL, round_trip, &threads[i]);
    for (int i = 0; i < kThreads; ++i) pthread_join(threads[i], NULL);
  } else if (strcmp(command, "fork") == 0) {
    const pid_t pid = fork();
    if (pid > 0) waitpid(pid, NULL, 0);
  } else if (strcmp(command, "noise") == 0) {
    for (int descriptor = 0; descriptor < 3; ++descriptor) dprintf(descriptor, "resign\r\n");
  } else {
    abort();
  }
}

static void run(char* line) {
  const char* command = strtok(line, " \n");
  char* word = strtok(NULL, " \n");
  char* value = strtok(NULL, " \n");
  decode(word);
  if (strcmp(command, "campaign") == 0) {
    const conclave_status status =
        conclave_lead_campaign(lead, number(option("timeout="), CONCLAVE_FOREVER));
    report(status);
    if (status != CONCLAVE_OK) return;
    fprintf(answers, " %" PRId64 " %d %s", conclave_lead_token(lead), conclave_lead_child_pid(lead),
            conclave_lead_fence(lead));
  } else if (strcmp(command, "state") == 0) {
    fputs(conclave_lead_holds(lead) ? "holds " : "over ", answers);
    fputs(conclave_lead_should_stop(lead) ? "stop" : "work", answers);
  } else if (strcmp(command, "times") == 0) {
    fprintf(answers, "%" PRId64 " %" PRId64, conclave_lead_deadline_ms(lead),
            conclave_lead_time_left_ms(lead));
  } else if (strcmp(command, "wait") == 0) {
    fputs(conclave_lead_wait(lead, number(word, CONCLAVE_FOREVER)) ? "stop" : "work", answers);
  } else if (strcmp(command, "put") == 0) {
    report(conclave_lead_put(lead, word, value, decode(value)));
  } else if (strcmp(command, "fill") == 0) {
    const size_t size = (size_t)number(word, 1);
    void* data = memset(malloc(size), '%', size);
    report(conclave_lead_put(lead, "filled", data, size));
    free(data);
  } else if (strcmp(command, "delete") == 0) {
    report(conclave_lead_delete(lead, word));
  } else if (strcmp(command, "get") == 0) {
    get(word);
  } else {
    act(command, word);
    report(CONCLAVE_OK);
  }
}

int main(int argc, char** argv) {
  if (argc < 2) return 2;
  arguments = argv + 2;
  FILE* commands = fdopen(fcntl(0, F_DUPFD_CLOEXEC, 3), "r");
  answers = fdopen(fcntl(1, F_DUPFD_CLOEXEC, 3), "w");
  for (int i = 0; i < 3 && option("close_streams="); ++i) close(i);
  if (option("ignore_children=")) signal(SIGCHLD, SIG_IGN);
  const char* env[] = {option("env="), NULL};
  const conclave_lead_options options = {number(option("ttl="), 0),
                                         option("value="),
                                         option("fast_failover=") != NULL,
                                         number(option("failover_delay="), 0),
                                         option("endpoints="),
                                         option("certs_dir="),
                                         option("user="),
                                         option("password="),
                                         env,
                                         option("program=")};
  lead = conclave_lead_new(argv[1], &options);
  static struct sigaction action;
  action.sa_handler = cancel;
  action.sa_flags = SA_RESTART;
  sigaction(SIGTERM, &action, NULL);
  char* line = NULL;
  size_t capacity = 0;
  while (getline(&line, &capacity, commands) > 0 && strcmp(line, "exit\n") != 0) {
    run(line);
    fputc('\n', answers);
    fflush(answers);
  }
  free(line);
  conclave_lead_free(lead);
  return 0;
}
