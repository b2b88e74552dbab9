// Follows the configuration "checkout" through docs/internals/line-protocols.md: java Settings.java
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.PrintWriter;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.util.regex.Pattern;

public final class Settings {
  record Limits(int per_second) {}

  /** The value for the service's threads. It is null until the first `apply`. */
  static volatile Limits current;

  /** The JDK has no JSON parser. Use yours here, as in `new Gson().fromJson(json, Limits.class)`. */
  private static Limits parse(String json) {
    var number = Pattern.compile("\"per_second\":(\\d+)[,}]").matcher(json);
    return new Limits(number.find() ? Integer.parseInt(number.group(1)) : 0);
  }

  /** Serves one request. An exception rejects the version, or fails the health check. */
  private static void handle(String[] fields) {
    if (fields[0].equals("check")) return; // throw while the service is unhealthy, and send `own-check` once
    Limits limits = parse(decode(fields[2]));
    if (limits.per_second() <= 0) throw new IllegalArgumentException("per_second must be above 0");
    if (fields[0].equals("apply")) {
      current = limits;
      System.out.println(limits.per_second() + " a second");
    }
  }

  private static String answer(String[] fields) {
    try {
      handle(fields);
      return "ok";
    } catch (RuntimeException error) {
      return "failed " + URLEncoder.encode(error.toString(), UTF_8).replace("+", "%20");
    }
  }

  private static String decode(String field) {
    return URLDecoder.decode(field.replace("+", "%2B"), UTF_8);
  }

  public static void main(String[] arguments) throws IOException, InterruptedException {
    Process child = new ProcessBuilder("conclavectl", "config", "reader", "--layers=eu", "--cache-dir=cache", "checkout")
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    var input = new PrintWriter(child.outputWriter(UTF_8), true);
    // An exit without `close` counts as a crash. Remove the hook before you exit because of an error.
    Runtime.getRuntime().addShutdownHook(new Thread(() -> input.println("close")));
    var lines = child.inputReader(UTF_8);
    for (String line; (line = lines.readLine()) != null; ) {
      String[] fields = line.split(" ", -1);
      switch (fields[0]) {
        case "validate", "apply", "check" -> input.println(answer(fields));
        case "stale", "current", "trouble", "unavailable", "error" -> System.err.println(decode(line));
        default -> { }
      }
    }
    System.exit(child.waitFor());
  }
}
