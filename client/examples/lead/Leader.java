// Leads the election "scheduler" through docs/internals/line-protocols.md: java Leader.java
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** One campaign and its leadership, for one working thread. Needs Java 25. */
public final class Leader implements AutoCloseable {
  private static final Path UPTIME = Path.of("/proc/uptime");
  // Lets the next child find the cluster after its members were replaced.
  private static volatile String members;
  private static volatile boolean shuttingDown;

  private final ProcessBuilder builder;
  private Process child; // starts in campaign, so that a service that hangs before it is never elected
  // Writes in the background, because a paused child must not block the service.
  private final ExecutorService writer = Executors.newSingleThreadExecutor();
  private long token;
  private long stopAt = Long.MAX_VALUE;
  private boolean finishing; // the work must end, but the lease is still renewed
  private boolean stopping;
  private boolean taken; // campaign has returned the token
  private long watchdogMillis;
  private boolean completed;
  private MappedByteBuffer record; // shows other processes that the work may still run
  private String error = "conclavectl failed to start";
  private String[] answer;

  /** Set fastFailover only if no work can outlive this process, for example in a subprocess. */
  public Leader(String name, boolean fastFailover) throws IOException {
    if (!Files.getFileStore(UPTIME).type().equals("proc")) {
      throw new IOException("cannot read the boot clock: the container replaces " + UPTIME);
    }
    String program = System.getenv().getOrDefault("CONCLAVECTL", "conclavectl");
    String pid = Long.toString(ProcessHandle.current().pid());
    builder = new ProcessBuilder(program, "candidate", "--fast-failover=" + fastFailover, "--pid", pid, "--", name);
    builder.environment().put("CONCLAVE_ELECTION_PROTOCOL", "3");
    builder.redirectError(ProcessBuilder.Redirect.INHERIT);
  }

  /** Blocks until this process leads, and returns the fencing token. Returns 0 if you must start over. */
  public synchronized long campaign() throws IOException, InterruptedException {
    if (child == null) start();
    while (token == 0 && !shouldStop()) wait(250);
    if (error != null && !shuttingDown) throw new IOException(error);
    taken = !shouldStop();
    return taken ? token : 0;
  }

  /** Ends the term unless it is called again in time. Before campaign, it counts from the election on. */
  public synchronized void resetWatchdog(long millis) {
    watchdogMillis = millis;
    if (child != null) send("watchdog " + millis);
  }

  /** Marks the work as ended in order. Without this call, as after an exception, close counts as a crash. */
  public synchronized void complete() {
    completed = true;
  }

  /** Must be checked before each action, because the child may be paused. */
  public synchronized boolean shouldStop() throws IOException {
    return expiring() || finishing || shuttingDown;
  }

  /** Asks all leaders of this JVM to finish when it shuts down. It then waits for the returned latch. */
  public static CountDownLatch finishOnShutdown() {
    long graceMillis = Long.parseLong(System.getenv().getOrDefault("CONCLAVE_GRACE_MS", "30000"));
    var finished = new CountDownLatch(1);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      shuttingDown = true;
      try {
        finished.await(graceMillis, MILLISECONDS);
      } catch (InterruptedException interrupted) {
        Thread.currentThread().interrupt();
      }
    }));
    return finished;
  }

  private boolean expiring() throws IOException {
    stopping |= bootMillis() >= stopAt;
    return stopping;
  }

  /** Sleeps, but returns early when the work must stop. */
  public synchronized void sleep(long millis) throws IOException, InterruptedException {
    for (long end = bootMillis() + millis; !shouldStop() && bootMillis() < end; ) wait(50);
  }

  /** Writes the key only if this process leads. Returns "ok", or the protocol's code and the cause. */
  public synchronized String put(String key, String value) throws IOException, InterruptedException {
    if (expiring()) return "lost: the term is over";
    answer = null;
    send("put 1 " + encode(key) + " " + encode(value));
    try {
      while (answer == null && !expiring()) wait(50);
    } finally {
      stopping |= answer == null; // the next request would take this one's answer
    }
    if (answer == null) return "unknown: the write may have been applied";
    return answer[0].equals("ok") ? "ok" : answer[2] + ": " + decode(answer[3]);
  }

  /** Resigns, so all work must have stopped. After a crash, the next leader waits for the failover delay. */
  @Override
  public void close() {
    boolean crashed;
    synchronized (this) {
      if (child == null) return;
      stop();
      crashed = taken && !completed;
    }
    send(crashed ? "crashed" : "resign");
    writer.shutdown();
    if (!crashed) child.onExit().completeOnTimeout(child, 2000, MILLISECONDS).join().destroyForcibly();
  }

  /** Reads CLOCK_BOOTTIME, rounded up. System.nanoTime stops while the machine is suspended. */
  private static long bootMillis() throws IOException {
    return Math.round(Double.parseDouble(Files.readString(UPTIME).split(" ")[0]) * 1000) + 10;
  }

  private static String encode(String text) {
    return URLEncoder.encode(text, UTF_8).replace("+", "%20");
  }

  private static String decode(String field) {
    return URLDecoder.decode(field.replace("+", "%2B"), UTF_8);
  }

  private void send(String line) {
    writer.submit(() -> write(line));
  }

  private Void write(String line) throws IOException {
    child.outputWriter(UTF_8).append(line).append('\n').flush();
    return null;
  }

  private void start() throws IOException {
    child = builder.start();
    if (members != null) send(members);
    resetWatchdog(watchdogMillis);
    new Thread(this::read, "conclave").start();
  }

  private synchronized void stop() {
    stopping = true;
    notifyAll();
  }

  private void mapRecord(String path) {
    try (var file = FileChannel.open(Path.of(path), READ, WRITE)) {
      record = file.map(FileChannel.MapMode.READ_WRITE, 0, 1);
      write("mapped");
    } catch (IOException failure) {
      System.err.println("the TTL applies if the container dies: " + failure);
    }
  }

  private void read() {
    try (var lines = child.inputReader(UTF_8)) {
      for (String line; (line = lines.readLine()) != null; ) handle(line.split(" ", -1));
    } catch (IOException closed) {
      // This means the same as the end of the output.
    } finally {
      stop();
    }
  }

  private synchronized void handle(String[] fields) throws IOException {
    if (fields[0].equals("members")) members = String.join(" ", fields);
    if (expiring()) return;
    switch (fields[0]) {
      case "ready" -> error = !fields[1].equals("1") ? null : "conclavectl must be 0.5.0 or later";
      case "error" -> error = decode(fields[1]);
      case "ping" -> send(shuttingDown ? "finishing" : "pong");
      case "finish" -> finishing = true;
      case "record" -> writer.execute(() -> mapRecord(decode(fields[1])));
      case "ok", "failed" -> answer = fields;
      case "stop", "ended" -> stopping = true;
      case "leading" -> {
        stopAt = Long.parseLong(fields[2]);
        token = Long.parseLong(fields[1]);
      }
      default -> { }
    }
    stopping |= error != null;
    notifyAll();
  }

  private static void leadOnce() throws IOException, InterruptedException {
    try (Leader lead = new Leader("scheduler", true)) {
      lead.resetWatchdog(30_000);
      long token = lead.campaign();
      if (token != 0) System.out.println("leading with token " + token);
      while (!lead.shouldStop()) {
        lead.resetWatchdog(30_000);
        String outcome = lead.put("jobs/owner", "java");
        if (!outcome.equals("ok")) System.err.println(outcome);
        lead.sleep(1000);
      }
      lead.complete();
    }
  }

  public static void main(String[] arguments) throws IOException, InterruptedException {
    CountDownLatch finished = finishOnShutdown();
    try {
      while (!shuttingDown) leadOnce();
    } finally {
      finished.countDown();
    }
  }
}
