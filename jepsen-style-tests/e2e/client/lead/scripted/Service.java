import java.util.Scanner;
import java.util.concurrent.TimeoutException;

/** The service that __init__.py describes. It uses reflection for the parts that a user would add to the example. */
public final class Service {
  private static final Scanner INPUT = new Scanner(System.in);

  private static void obey(Leader lead, String name) throws Exception {
    System.out.println("leads");
    for (String line; !(line = INPUT.nextLine()).equals("return"); ) {
      if (line.equals("raise")) throw new TimeoutException();
      if (line.equals("wait")) lead.sleep(Integer.MAX_VALUE);
      if (line.equals("hang")) lead.resetWatchdog(1);
      String key = line.equals("put") ? "owner" : line.equals("own") ? name + "/last-run" : null;
      System.out.println(key == null || lead.put(key, "Java").equals("ok") ? "ok" : "failed");
    }
  }

  public static void main(String[] arguments) throws Exception {
    var shuttingDown = Leader.class.getDeclaredField("shuttingDown");
    shuttingDown.setAccessible(true);
    var finished = Leader.finishOnShutdown();
    while (!shuttingDown.getBoolean(null)) {
      try (Leader lead = new Leader(arguments[0], System.getenv("FAST") != null)) {
        lead.resetWatchdog(Long.parseLong(System.getenv().getOrDefault("WATCHDOG_MS", "0")));
        if (lead.campaign() != 0) obey(lead, arguments[0]);
        lead.complete();
      } catch (TimeoutException raised) {
        System.err.println(raised);
      }
    }
    finished.countDown();
  }
}
