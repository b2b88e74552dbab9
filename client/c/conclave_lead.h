// Leader election on Conclave or etcd, for C99 and C++ on Linux. Compile with -pthread. A child
// process, `conclavectl candidate`, talks to the cluster, and a thread answers the child.
// The public functions are at the end. See docs/guides/elections.md.
//
// Call new, campaign, resign and free from one thread at a time, and the rest from any thread.
// No function is safe under pthread_cancel. After fork, the new process's copy never leads.
#pragma once

#if defined(__STRICT_ANSI__) && !defined(_POSIX_C_SOURCE) && !defined(_GNU_SOURCE)
#define _POSIX_C_SOURCE 200809L
#endif

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#ifndef F_DUPFD_CLOEXEC
#error "include conclave_lead.h first, or compile with -D_POSIX_C_SOURCE=200809L"
#endif

#define CONCLAVE_FOREVER INT64_MAX  // as a timeout

typedef enum conclave_status {
  CONCLAVE_OK,
  CONCLAVE_TIMEOUT,    // the campaign reached its time limit
  CONCLAVE_CANCELLED,  // conclave_lead_cancel stopped the campaign
  CONCLAVE_ERROR,      // the campaign cannot succeed, for example with a wrong password
  CONCLAVE_LOST,       // the request had no effect, because this process does not lead
  CONCLAVE_REJECTED,   // the request had no effect for another reason
  CONCLAVE_UNKNOWN     // the request may have been applied, but never after the next election
} conclave_status;

// A field that is zero has its default.
typedef struct conclave_lead_options {
  int64_t ttl_ms;                     // the time until a lost host is replaced; 10 s by default
  const char* value;                  // the value that observers see; the host name by default
  bool fast_failover;                 // hands over once this process and its forks are dead
  int64_t failover_delay_ms;          // the time between that death and the handover
  const char *endpoints, *certs_dir;  // these override conclavectl's variables and context
  const char *user, *password;        // so do these, and they appear on no command line
  const char* const* env;             // further NAME=VALUE for conclavectl, ending with NULL
  const char* program;  // by default the variable CONCLAVECTL, or else conclavectl in PATH
} conclave_lead_options;

// ---- The implementation of docs/internals/line-protocols.md. Names with cvl_ are private. ----

#ifdef __cplusplus
#define CVL_CAST(type, value) static_cast<type>(value)
#define CVL_NULL nullptr
#else
#define CVL_CAST(type, value) ((type)(value))
#define CVL_NULL NULL
#endif
#ifndef _GNU_SOURCE
extern char** environ;
#endif

#define CVL_RECORDS_MAX 32
#define CVL_WATCHDOG_MS_MAX INT64_C(1000000000000)

// Weak, so that all source files of a program share them.
__attribute__((weak)) int cvl_lost_count;  // atomic; some forks of an earlier term cannot be found
#define CVL_LOSE_COUNT() __atomic_store_n(&cvl_lost_count, 1, __ATOMIC_SEQ_CST)
__attribute__((weak)) __thread char cvl_error[512];
#define CVL_FAIL(status, ...) (snprintf(cvl_error, sizeof cvl_error, __VA_ARGS__), status)

typedef struct cvl_buffer {
  char* data;
  size_t size, capacity;
} cvl_buffer;

// The state of one child process.
typedef struct cvl_term {
  pid_t pid;
  int socket;
  void* record;  // this mapping shows other processes that the work may still run
  bool finishing, stopping, ended, exited, watchdog_due;
  int64_t version, token, stop_at, deadline, watchdog_ms;
  char error[400], *fence, *answer;  // the answer is the line for the running request
  cvl_buffer in, out;
} cvl_term;

typedef struct conclave_lead {
  pid_t owner;
  int64_t ttl_ms, watchdog_ms;
  bool fast_failover;
  char *argv[16], **env;
  int wake;       // an eventfd that interrupts the thread's poll
  int cancelled;  // atomic
  bool running;   // the thread has not been joined
  pthread_t thread;
  pthread_cond_t changed;
  pthread_mutex_t mutex;  // guards the fields below
  bool requesting;
  char members[8192];                          // the latest `members` line, for the next child
  int records[CVL_RECORDS_MAX], record_count;  // those that forks of earlier terms may map
  cvl_term term;
} conclave_lead;

static inline int64_t cvl_min(int64_t a, int64_t b) { return a < b ? a : b; }

static inline int64_t cvl_now(void) {
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

static inline int64_t cvl_after(int64_t ms) { return cvl_now() + cvl_min(ms, INT64_MAX / 2); }

// Fails in a forked process, where the mutex may stay locked for ever.
static inline bool cvl_lock(conclave_lead* lead) {
  return lead->owner == getpid() && pthread_mutex_lock(&lead->mutex) == 0;
}

static inline void cvl_notify_and_unlock(conclave_lead* lead) {
  pthread_cond_broadcast(&lead->changed);
  pthread_mutex_unlock(&lead->mutex);
}

// Waits for a change, but briefly, because suspension stops the timer. Returns false after `limit`.
static inline bool cvl_sleep(conclave_lead* lead, int64_t limit) {
  const int64_t now = cvl_now();
  if (now >= limit) return false;
  struct timespec until;
  clock_gettime(CLOCK_MONOTONIC, &until);
  until.tv_nsec += CVL_CAST(int, cvl_min(limit - now, 250)) * 1000000;
  until.tv_sec += until.tv_nsec / 1000000000;
  until.tv_nsec %= 1000000000;
  pthread_cond_timedwait(&lead->changed, &lead->mutex, &until);
  return true;
}

static inline bool cvl_cancelled(conclave_lead* lead) {
  return __atomic_load_n(&lead->cancelled, __ATOMIC_SEQ_CST) != 0;
}

static inline bool cvl_expiring(const cvl_term* t) {
  return t->stopping || t->ended || t->exited || (t->token != 0 && cvl_now() >= t->stop_at);
}

static inline bool cvl_stopping(conclave_lead* lead) {
  return cvl_expiring(&lead->term) || lead->term.finishing || cvl_cancelled(lead);
}

static inline bool cvl_holds(const cvl_term* t) { return !t->ended && cvl_now() < t->deadline; }

static inline void cvl_abort(cvl_term* term, const char* error) {
  if (!term->error[0]) snprintf(term->error, sizeof term->error, "%s", error);
  term->ended = true;
}

static inline bool cvl_append(cvl_buffer* buffer, const char* data, size_t size) {
  if (buffer->size + size >= buffer->capacity) {
    const size_t capacity = 2 * (buffer->size + size) + 64;
    char* grown = CVL_CAST(char*, realloc(buffer->data, capacity));
    if (!grown) return false;
    buffer->data = grown;
    buffer->capacity = capacity;
  }
  memcpy(buffer->data + buffer->size, data, size);
  buffer->size += size;
  return true;
}

// Appends a field. Fails if the line gets too long.
static inline bool cvl_encode(cvl_buffer* line, const char* data, size_t size) {
  bool ok = cvl_append(line, " ", 1);
  for (const char* c = data; ok && line->size < (8 << 20) && c < data + size; ++c) {
    const char* code = *c == '%' ? "%25" : *c == ' ' ? "%20" : *c == '\r' ? "%0D" : "%0A";
    ok = *c && strchr("% \r\n", *c) ? cvl_append(line, code, 3) : cvl_append(line, c, 1);
  }
  return ok && line->size < (8 << 20);
}

// Decodes the field at `*rest` in place, returns it, and advances `*rest`. `size` may be NULL.
static inline char* cvl_field(char** rest, size_t* size) {
  char *field = *rest, *in = field;
  size_t length = 0;
  for (; *in && *in != ' ' && *in != '\r'; ++in, ++length) {
    field[length] = *in;
    if (*in != '%' || !in[1] || !in[2]) continue;
    const char hex[3] = {in[1], in[2], 0};
    field[length] = CVL_CAST(char, strtol(hex, CVL_NULL, 16));
    in += 2;
  }
  *rest = *in ? in + 1 : in;
  field[length] = 0;
  if (size) *size = length;
  return field;
}

static inline char* cvl_text(char** rest) { return cvl_field(rest, CVL_NULL); }
static inline int64_t cvl_number(char** rest) { return strtoll(cvl_text(rest), CVL_NULL, 10); }

// Queues a line for the thread to send.
static inline void cvl_send(conclave_lead* lead, const char* line) {
  if (!cvl_append(&lead->term.out, line, strlen(line))) cvl_abort(&lead->term, "out of memory");
  eventfd_write(lead->wake, 1);
}

// Returns true while a process that was forked in an earlier term may live. It may do this term's
// work, but does not map its record. The kernel grants a read lease only on a file without writers.
static inline bool cvl_has_earlier_forks(conclave_lead* lead) {
  const int set_lease = 1024;  // F_SETLEASE, which needs _GNU_SOURCE
  for (int i = lead->record_count - 1; i >= 0; --i) {
    if (fcntl(lead->records[i], set_lease, F_RDLCK) != 0) continue;
    fcntl(lead->records[i], set_lease, F_UNLCK);
    close(lead->records[i]);
    lead->records[i] = lead->records[--lead->record_count];
  }
  return lead->record_count > 0 || __atomic_load_n(&cvl_lost_count, __ATOMIC_SEQ_CST);
}

static inline void cvl_map(conclave_lead* lead, const char* path) {
  const int file = open(path, O_RDWR | O_CLOEXEC);
  if (file < 0) return;
  void* record = mmap(CVL_NULL, 1, PROT_NONE, MAP_SHARED, file, 0);
  close(file);
  if (record == MAP_FAILED) return;
  lead->term.record = record;
  if (!cvl_has_earlier_forks(lead)) cvl_send(lead, "mapped\n");
  const int reader = lead->record_count < CVL_RECORDS_MAX ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (reader >= 0) lead->records[lead->record_count++] = reader;
  if (reader < 0) CVL_LOSE_COUNT();
}

static inline void cvl_handle(conclave_lead* lead, char* line) {
  cvl_term* term = &lead->term;
  const bool answers = strncmp(line, "ok ", 3) == 0 || strncmp(line, "failed ", 7) == 0;
  if (answers && !term->answer) term->answer = strdup(line);
  if (answers && !term->answer) cvl_abort(term, "out of memory");
  const bool is_list = strncmp(line, "members ", 8) == 0 && strlen(line) <= 8190;
  if (is_list) snprintf(lead->members, sizeof lead->members, "%.8190s\n", line);
  const char* kind = cvl_text(&line);
  if (strcmp(kind, "error") == 0) {
    cvl_abort(term, *line ? cvl_text(&line) : "conclavectl failed");
  } else if (!term->version) {
    term->version = strcmp(kind, "ready") == 0 ? cvl_number(&line) : -1;
    if (term->version < 1 || term->version > 3) cvl_abort(term, "expected protocol version 1 to 3");
  } else if (strcmp(kind, "record") == 0) {
    cvl_map(lead, cvl_text(&line));
  } else if (strcmp(kind, "ping") == 0 && !cvl_expiring(term)) {
    cvl_send(lead, cvl_cancelled(lead) && term->version >= 2 ? "finishing\n" : "pong\n");
  } else if (strcmp(kind, "leading") == 0 && !cvl_expiring(term)) {
    const int64_t token = cvl_number(&line);
    term->stop_at = cvl_number(&line);
    term->deadline = cvl_number(&line);
    if (term->fence) return;  // other threads read the token and the fence without the mutex
    term->token = token;
    if (lead->fast_failover && !term->record) CVL_LOSE_COUNT();
    term->fence = strdup(cvl_text(&line));
    if (!term->fence) cvl_abort(term, "out of memory");
  }
  if (strcmp(kind, "finish") == 0) term->finishing = true;
  if (strcmp(kind, "stop") == 0) term->stopping = true;
  if (strcmp(kind, "ended") == 0) term->ended = true;
}

// Receives and answers without blocking. Returns false at the end of the child's output.
static inline bool cvl_exchange(conclave_lead* lead) {
  cvl_term* term = &lead->term;
  char data[16384];
  const ssize_t size = recv(term->socket, data, sizeof data, MSG_DONTWAIT);
  if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) return false;
  for (ssize_t i = 0; i < size && !term->error[0]; ++i) {
    if (!cvl_append(&term->in, data[i] == '\n' ? "" : data + i, 1)) {
      cvl_abort(term, "out of memory");
    } else if (data[i] == '\n') {
      cvl_handle(lead, term->in.data);
      term->in.size = 0;
    }
  }
  cvl_buffer* out = &term->out;
  if (out->size > 0) {  // `mapped` must leave before the service can lead and crash
    const ssize_t sent = send(term->socket, out->data, out->size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) memmove(out->data, out->data + sent, out->size -= CVL_CAST(size_t, sent));
    if (sent < 0 && errno == EPIPE) out->size = 0;
  }
  if (term->watchdog_due && term->out.size == 0 && !term->ended) {
    snprintf(data, sizeof data, "watchdog %" PRId64 "\n", term->watchdog_ms);
    cvl_send(lead, data);
    term->watchdog_due = false;
  }
  return true;
}

// Does all I/O with the child, so that a paused child blocks no caller. Then reaps the child.
static inline void* cvl_serve(void* argument) {
  conclave_lead* lead = CVL_CAST(conclave_lead*, argument);
  cvl_term* term = &lead->term;
  pthread_mutex_lock(&lead->mutex);
  while (cvl_exchange(lead)) {
    struct pollfd events[2] = {{term->socket, POLLIN, 0}, {lead->wake, POLLIN, 0}};
    if (term->out.size > 0) events[0].events = POLLIN | POLLOUT;
    cvl_notify_and_unlock(lead);
    eventfd_t count;
    if (poll(events, 2, -1) > 0 && events[1].revents) eventfd_read(lead->wake, &count);
    pthread_mutex_lock(&lead->mutex);
  }
  pthread_mutex_unlock(&lead->mutex);
  int status = 0;
  const bool killed = waitpid(term->pid, &status, 0) > 0 && WTERMSIG(status) == SIGKILL;
  pthread_mutex_lock(&lead->mutex);
  if (!term->version && !killed) cvl_abort(term, "conclavectl failed to start; see standard error");
  term->exited = true;
  cvl_notify_and_unlock(lead);
  return CVL_NULL;
}

// Renumbers a descriptor that replaced a closed standard stream, where it would receive output.
static inline int cvl_above_standard_streams(int descriptor) {
  if (descriptor < 0 || descriptor > 2) return descriptor;
  const int moved = fcntl(descriptor, F_DUPFD_CLOEXEC, 3);
  close(descriptor);
  return moved;
}

static inline void cvl_clear(cvl_term* term) {
  free(term->fence);
  free(term->answer);
  free(term->in.data);
  free(term->out.data);
  memset(term, 0, sizeof *term);
}

// Starts the child and the thread of a new term. Returns 0 or an errno value.
static inline int cvl_start(conclave_lead* lead) {
  cvl_term* term = &lead->term;
  cvl_clear(term);
  cvl_send(lead, lead->members);
  term->watchdog_ms = lead->watchdog_ms;
  term->watchdog_due = lead->watchdog_ms > 0;  // the child arms it at the election
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return errno;
  term->socket = cvl_above_standard_streams(ends[0]);
  const int theirs = cvl_above_standard_streams(ends[1]);
  posix_spawn_file_actions_t fds;
  int error = posix_spawn_file_actions_init(&fds);  // allocates nothing on Linux
  if (fcntl(2, F_GETFD)) error = posix_spawn_file_actions_addopen(&fds, 2, "/dev/null", O_RDWR, 0);
  if (term->socket < 0 || theirs < 0) error = EMFILE;
  for (int i = 0; i < 2 && !error; ++i) error = posix_spawn_file_actions_adddup2(&fds, theirs, i);
  if (!error) error = posix_spawnp(&term->pid, *lead->argv, &fds, CVL_NULL, lead->argv, lead->env);
  posix_spawn_file_actions_destroy(&fds);
  if (theirs >= 0) close(theirs);
  if (!error) {
    sigset_t all, before;  // the thread must not receive the service's signals
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&lead->thread, CVL_NULL, cvl_serve, lead);
    if (error && kill(term->pid, SIGKILL) == 0) waitpid(term->pid, CVL_NULL, 0);
    pthread_sigmask(SIG_SETMASK, &before, CVL_NULL);
  }
  if (error && term->socket >= 0) close(term->socket);
  lead->running = !error;
  return error;
}

static inline void cvl_unmap(cvl_term* term) {
  if (term->record) munmap(term->record, 1);
  term->record = CVL_NULL;
}

// Sends the term's last lines, and kills a child that does not exit in time. Needs the mutex.
static inline void cvl_end(conclave_lead* lead, const char* lines, int64_t timeout_ms) {
  cvl_term* term = &lead->term;
  if (!lead->running) return;
  term->ended = true;
  cvl_send(lead, lines);
  const int64_t limit = cvl_after(timeout_ms);
  while (!term->exited && cvl_sleep(lead, limit)) continue;
  if (!term->exited) kill(term->pid, SIGKILL);
  shutdown(term->socket, SHUT_RDWR);
  while (!term->exited || lead->requesting) cvl_sleep(lead, CONCLAVE_FOREVER);
  pthread_join(lead->thread, CVL_NULL);
  close(term->socket);
  cvl_unmap(term);
  lead->running = false;
}

static inline void cvl_finish(conclave_lead* lead) {
  cvl_end(lead, "resign\n", lead->ttl_ms > 5000 ? lead->ttl_ms / 5 : 1000);
}

// Appends `prefix` and `text` as one string to a list with spare capacity, unless `text` is NULL.
static inline bool cvl_add(char** list, const char* prefix, const char* text) {
  if (!text) return true;
  while (*list) ++list;
  const size_t size = strlen(prefix) + strlen(text) + 1;
  *list = CVL_CAST(char*, malloc(size));
  return *list && snprintf(*list, size, "%s%s", prefix, text) >= 0;
}

// Copies the options into the child's arguments and environment. Returns false without memory.
static inline bool cvl_configure(conclave_lead* lead, const char* name,
                                 const conclave_lead_options* options) {
  const char* program = options->program ? options->program : getenv("CONCLAVECTL");
  char ttl[32], delay[32], pid[32];
  snprintf(ttl, sizeof ttl, "%" PRId64 "ms", lead->ttl_ms);
  snprintf(delay, sizeof delay, "%" PRId64 "ms", options->failover_delay_ms);
  snprintf(pid, sizeof pid, "%d", lead->owner);
  char** list = lead->argv;
  bool ok = cvl_add(list, "", program && *program ? program : "conclavectl");
  ok = ok && cvl_add(list, "", "candidate") && cvl_add(list, "--ttl=", ttl);
  ok = ok && cvl_add(list, "--value=", options->value);
  ok = ok && cvl_add(list, "--endpoints=", options->endpoints);
  ok = ok && cvl_add(list, "--certs-dir=", options->certs_dir);
  if (options->failover_delay_ms) ok = ok && cvl_add(list, "--failover-delay=", delay);
  if (options->fast_failover) ok = ok && cvl_add(list, "", "--fast-failover");
  if (options->fast_failover) ok = ok && cvl_add(list, "--pid=", pid);
  ok = ok && cvl_add(list, "", "--") && cvl_add(list, "", name);

  size_t given = 0, inherited = 0;
  while (options->env && options->env[given]) ++given;
  while (environ && environ[inherited]) ++inherited;
  list = lead->env = CVL_CAST(char**, calloc(given + inherited + 6, sizeof(char*)));
  ok = ok && list && cvl_add(list, "CONCLAVE_MAY_FORK=", "1");
  ok = ok && cvl_add(list, "ETCDCTL_USER=", options->user);
  ok = ok && cvl_add(list, "CONCLAVE_ELECTION_PROTOCOL=", "3");
  ok = ok && cvl_add(list, "ETCDCTL_PASSWORD=", options->password);
  ok = ok && cvl_add(list, "ETCDCTL_AUTH_JWT_TOKEN=", options->user ? "" : CVL_NULL);
  for (size_t i = 0; ok && i < given + inherited; ++i) {
    const char* variable = i < given ? options->env[i] : environ[i - given];
    char** same = list;
    while (*same && strncmp(*same, variable, strcspn(variable, "=") + 1) != 0) ++same;
    ok = *same || cvl_add(same, "", variable);
  }
  return ok;
}

// Interprets the answer to a request, and moves a value to `found` unless that is NULL.
static inline conclave_status cvl_result(cvl_term* term, cvl_buffer* found) {
  char* rest = term->answer;
  if (!rest) return CVL_FAIL(CONCLAVE_UNKNOWN, "the leadership ended without an answer");
  const bool ok = strcmp(cvl_text(&rest), "ok") == 0;
  cvl_text(&rest);  // the ID
  if (!ok) {
    const char* code = cvl_text(&rest);
    const conclave_status other = strcmp(code, "lost") == 0 ? CONCLAVE_LOST : CONCLAVE_UNKNOWN;
    return CVL_FAIL(strcmp(code, "rejected") ? other : CONCLAVE_REJECTED, "%s", cvl_text(&rest));
  }
  if (found && cvl_number(&rest) != 0) {
    const char* value = cvl_field(&rest, &found->size);
    found->data = CVL_CAST(char*, memmove(term->answer, value, found->size + 1));
    term->answer = CVL_NULL;
  }
  return CONCLAVE_OK;
}

// Requests run one at a time, and an unanswered one is the last of its term, so all have the ID 1.
static inline conclave_status cvl_request(conclave_lead* lead, const char* start, const char* key,
                                          const char* value, size_t size, cvl_buffer* found) {
  if (!cvl_lock(lead)) return CVL_FAIL(CONCLAVE_LOST, "a forked process does not lead");
  cvl_term* term = &lead->term;
  const int64_t token = term->token;
  while (lead->requesting) cvl_sleep(lead, CONCLAVE_FOREVER);
  lead->requesting = true;
  cvl_buffer line = {CVL_NULL, 0, 0};
  conclave_status status;
  if (term->token != token || term->exited || !cvl_holds(term)) {
    status = CVL_FAIL(CONCLAVE_LOST, "%s", term->error[0] ? term->error : "the leadership ended");
  } else if (cvl_append(&line, start, strlen(start)) && cvl_encode(&line, key, strlen(key)) &&
             (!value || cvl_encode(&line, value, size)) &&
             cvl_append(&term->out, line.data, line.size)) {
    cvl_send(lead, "\n");
    while (!term->answer && !term->exited && cvl_holds(term)) cvl_sleep(lead, term->deadline);
    status = cvl_result(term, found);
  } else {
    status = CVL_FAIL(CONCLAVE_REJECTED, "the request exceeds 8 MiB or the free memory");
  }
  free(line.data);
  free(term->answer);
  term->answer = CVL_NULL;
  lead->requesting = false;
  cvl_notify_and_unlock(lead);
  return status;
}

// ---- The public functions ----

// Returns the reason for the calling thread's last failure.
static inline const char* conclave_lead_error(void) { return cvl_error; }

// Lets the next candidate lead, so stop all work first. Blocks for max(TTL / 5, 1 s) at most.
static inline void conclave_lead_resign(conclave_lead* lead) {
  if (!cvl_lock(lead)) return;
  cvl_finish(lead);
  pthread_mutex_unlock(&lead->mutex);
}

// Ends the term as a crash would, after work that has failed midway. The next candidate leads after
// the failover delay and the exit of forked processes. Blocks until then, for the TTL at most.
static inline void conclave_lead_abandon(conclave_lead* lead) {
  if (!cvl_lock(lead)) return;
  cvl_unmap(&lead->term);
  cvl_end(lead, "unmapped\ncrashed\n", lead->ttl_ms);
  pthread_mutex_unlock(&lead->mutex);
}

// Resigns and frees the candidate, which may be NULL. No thread or signal handler may still use it.
static inline void conclave_lead_free(conclave_lead* lead) {
  if (!lead || lead->owner != getpid()) return;  // fork may have copied a half-changed state
  conclave_lead_resign(lead);
  cvl_clear(&lead->term);
  for (char** each = lead->argv; *each; ++each) free(*each);
  for (char** each = lead->env; each && *each; ++each) free(*each);
  free(lead->env);
  if (cvl_has_earlier_forks(lead)) CVL_LOSE_COUNT();
  while (lead->record_count > 0) close(lead->records[--lead->record_count]);
  if (lead->wake >= 0) close(lead->wake);
  pthread_cond_destroy(&lead->changed);
  pthread_mutex_destroy(&lead->mutex);
  free(lead);
}

// Returns a candidate for the election `name`, or NULL. Copies the options, which may be NULL.
static inline conclave_lead* conclave_lead_new(const char* name,
                                               const conclave_lead_options* options) {
  static conclave_lead_options defaults;
  if (!options) options = &defaults;
  conclave_lead* lead = CVL_CAST(conclave_lead*, calloc(1, sizeof *lead));
  if (!lead) return CVL_FAIL(CVL_NULL, "out of memory");
  lead->owner = getpid();
  lead->ttl_ms = options->ttl_ms ? options->ttl_ms : 10000;
  lead->fast_failover = options->fast_failover;
  pthread_condattr_t attributes;
  pthread_condattr_init(&attributes);
  pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
  pthread_cond_init(&lead->changed, &attributes);
  pthread_condattr_destroy(&attributes);
  pthread_mutex_init(&lead->mutex, CVL_NULL);
  lead->wake = cvl_above_standard_streams(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (lead->wake >= 0 && cvl_configure(lead, name, options)) return lead;
  conclave_lead_free(lead);
  return CVL_FAIL(CVL_NULL, "out of memory or file descriptors");
}

// Arms the watchdog at each later election, as reset_watchdog does. Call it before campaign.
static inline void conclave_lead_set_watchdog(conclave_lead* lead, int64_t timeout_ms) {
  lead->watchdog_ms = cvl_min(timeout_ms, CVL_WATCHDOG_MS_MAX);
}

// Resigns from any earlier term, and blocks until this process leads, also through outages. The
// timeout includes the time to connect. Returns OK, TIMEOUT, CANCELLED or ERROR.
static inline conclave_status conclave_lead_campaign(conclave_lead* lead, int64_t timeout_ms) {
  if (timeout_ms <= 0) return CVL_FAIL(CONCLAVE_ERROR, "the timeout must be positive");
  if (!cvl_lock(lead)) return CVL_FAIL(CONCLAVE_ERROR, "call conclave_lead_new after fork");
  const cvl_term* term = &lead->term;
  cvl_finish(lead);
  const int64_t limit = cvl_after(timeout_ms);
  conclave_status status = CONCLAVE_TIMEOUT;
  while (status == CONCLAVE_TIMEOUT && !cvl_cancelled(lead) && cvl_now() < limit) {
    const int error = cvl_start(lead);
    while (!error && !term->token && !cvl_stopping(lead) && cvl_sleep(lead, limit)) continue;
    if (error && error != EAGAIN && error != ENOMEM && error != EMFILE && error != ENFILE) {
      status = CVL_FAIL(CONCLAVE_ERROR, "cannot run %.300s: %s; check PATH or set CONCLAVECTL",
                        lead->argv[0], strerror(error));
    } else if (term->token && !cvl_stopping(lead)) {
      status = CONCLAVE_OK;
    } else if (term->error[0] && !cvl_cancelled(lead)) {
      status = CVL_FAIL(CONCLAVE_ERROR, "cannot campaign: %s", term->error);
      cvl_finish(lead);
    } else {  // resources were short, the child was killed, or a pause made it miss its term
      cvl_finish(lead);
      const int64_t retry_at = cvl_min(limit, cvl_after(1000));
      while (!cvl_cancelled(lead) && cvl_sleep(lead, retry_at)) continue;
    }
  }
  pthread_mutex_unlock(&lead->mutex);
  if (status != CONCLAVE_TIMEOUT) return status;
  if (cvl_cancelled(lead)) return CVL_FAIL(CONCLAVE_CANCELLED, "the campaign was cancelled");
  return CVL_FAIL(CONCLAVE_TIMEOUT, "not elected within %" PRId64 " ms", timeout_ms);
}

// Cancels this and all later campaigns, and asks the leader to stop. Safe in a signal handler.
static inline void conclave_lead_cancel(conclave_lead* lead) {
  __atomic_store_n(&lead->cancelled, 1, __ATOMIC_SEQ_CST);
  if (lead->owner == getpid()) eventfd_write(lead->wake, 1);
}

// Sleeps until should_stop or the timeout, and returns should_stop.
static inline bool conclave_lead_wait(conclave_lead* lead, int64_t timeout_ms) {
  if (!cvl_lock(lead)) return true;
  const int64_t limit = cvl_after(timeout_ms), token = lead->term.token;
  bool stop;
  while (!(stop = !token || token != lead->term.token || cvl_stopping(lead)) && cvl_now() < limit) {
    cvl_sleep(lead, cvl_min(limit, lead->term.stop_at));
  }
  pthread_mutex_unlock(&lead->mutex);
  return stop;
}

// Returns true once you must finish your work and resign. A shutdown or step-down has 30 s.
static inline bool conclave_lead_should_stop(conclave_lead* l) { return conclave_lead_wait(l, 0); }

// Sets should_stop and lets the lease expire unless it is called again in time. 0 turns that off.
static inline void conclave_lead_reset_watchdog(conclave_lead* lead, int64_t timeout_ms) {
  if (!cvl_lock(lead)) return;
  if (!lead->term.watchdog_due) eventfd_write(lead->wake, 1);
  lead->term.watchdog_ms = timeout_ms < 0 ? 1 : cvl_min(timeout_ms, CVL_WATCHDOG_MS_MAX);
  lead->term.watchdog_due = lead->term.token != 0;
  pthread_mutex_unlock(&lead->mutex);
}

// Returns the time on CLOCK_BOOTTIME at which holds turns false without a renewal, or 0 if it has.
static inline int64_t conclave_lead_deadline_ms(conclave_lead* lead) {
  if (!cvl_lock(lead)) return 0;
  const int64_t deadline = cvl_holds(&lead->term) ? lead->term.deadline : 0;
  pthread_mutex_unlock(&lead->mutex);
  return deadline;
}

// Returns the time until the deadline, or 0.
static inline int64_t conclave_lead_time_left_ms(conclave_lead* lead) {
  const int64_t deadline = conclave_lead_deadline_ms(lead);
  return deadline - cvl_min(deadline, cvl_now());
}

// Returns true until the lease may have expired.
static inline bool conclave_lead_holds(conclave_lead* l) { return conclave_lead_deadline_ms(l); }

// These return the fencing token, the leader's key and token as C++'s Fence::Parse reads them, and
// the process ID of conclavectl. Use them between a successful campaign and the next campaign.
static inline int64_t conclave_lead_token(conclave_lead* lead) { return lead->term.token; }
static inline const char* conclave_lead_fence(conclave_lead* lead) { return lead->term.fence; }
static inline pid_t conclave_lead_child_pid(conclave_lead* lead) { return lead->term.pid; }

// Writes the key only if this process leads. Returns OK, LOST, REJECTED or UNKNOWN by the deadline.
static inline conclave_status conclave_lead_put(conclave_lead* lead, const char* key,
                                                const void* value, size_t size) {
  return cvl_request(lead, "put 1", key, size ? CVL_CAST(const char*, value) : "", size, CVL_NULL);
}

// Deletes the key in the same way.
static inline conclave_status conclave_lead_delete(conclave_lead* lead, const char* key) {
  return cvl_request(lead, "delete 1", key, CVL_NULL, 0, CVL_NULL);
}

// Reads the key in the same way. Sets `*value` to a NUL-terminated copy that you must free, or to
// NULL if the key is absent. `size` may be NULL.
static inline conclave_status conclave_lead_get(conclave_lead* lead, const char* key, char** value,
                                                size_t* size) {
  cvl_buffer found = {CVL_NULL, 0, 0};
  const conclave_status status = cvl_request(lead, "get 1", key, CVL_NULL, 0, &found);
  *value = found.data;
  if (size) *size = found.size;
  return status;
}
