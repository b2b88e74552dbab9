import java.util.Scanner;

/** The service that __init__.py describes. It uses reflection for the parts that a user would add to the example. */
public final class Service {
  private static final Scanner INPUT = new Scanner(System.in);

  private static void obey(Leader lead) throws Exception {
    var send = Leader.class.getDeclaredMethod("send", String.class);
    send.setAccessible(true);
    System.out.println("leads");
    for (String line; !(line = INPUT.nextLine()).equals("return"); ) {
      if (line.equals("wait")) lead.sleep(Integer.MAX_VALUE);
      if (line.equals("hang")) send.invoke(lead, "watchdog 1");
      System.out.println(!line.equals("put") || lead.put("owner", "Java").equals("ok") ? "ok" : "failed");
    }
  }

  public static void main(String[] arguments) throws Exception {
    var shuttingDown = Leader.class.getDeclaredField("shuttingDown");
    shuttingDown.setAccessible(true);
    var finished = Leader.finishOnShutdown();
    while (!shuttingDown.getBoolean(null)) {
      try (Leader lead = new Leader(arguments[0], System.getenv("FAST") != null)) {
        if (lead.campaign() != 0) obey(lead);
      }
    }
    finished.countDown();
  }
}
