import java.io.File;
import java.io.FileWriter;
import java.util.concurrent.Callable;

/** Runs the jobs that jobs.py describes. It campaigns with the example Leader.java, unless it runs under `elect run`. */
public final class Jobs {
  private static final File BUSY = new File("busy");
  private static volatile boolean shuttingDown;

  private static void note(Object token, String event) throws Exception {
    try (var journal = new FileWriter("journal", true)) {
      journal.write(token + " " + System.getenv("NODE") + " " + ProcessHandle.current().pid() + " " + event + "\n");
    }
  }

  private static void runJobIfDue(Object token, Callable<Boolean> saveProgress) throws Exception {
    Thread.sleep(50);
    if (!BUSY.exists()) return;
    while (BUSY.exists()) {
      if (!saveProgress.call()) return;
      note(token, "works");
      Thread.sleep(50);
    }
    note(token, "done");
  }

  public static void main(String[] arguments) throws Exception {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> shuttingDown = true));
    var finished = Leader.finishOnShutdown();
    String fence = System.getenv("CONCLAVE_FENCE");
    while (fence != null && !shuttingDown) runJobIfDue(fence.split("@")[1], () -> true);
    while (!shuttingDown) {
      try (Leader lead = new Leader(System.getenv("ELECTION"), true)) {
        long token = lead.campaign();
        while (!lead.shouldStop()) runJobIfDue(token, () -> lead.put("progress", "1").equals("ok"));
        lead.complete();
      }
    }
    finished.countDown();
  }
}
