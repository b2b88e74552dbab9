// A Spring Boot service that answers with its setting `mode`, and fails 5 s after it starts with
// "sick" or "crash".
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;

public class Shop {
  public Shop(@Value("${mode}") String mode, @Value("${port}") int port) throws IOException {
    long loaded = System.nanoTime();
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
    server.createContext("/", exchange -> {
      boolean due = System.nanoTime() - loaded > 5_000_000_000L;
      if (due && mode.equals("crash")) Runtime.getRuntime().halt(1);
      exchange.sendResponseHeaders(due && mode.equals("sick") ? 500 : 200, mode.length());
      exchange.getResponseBody().write(mode.getBytes());
      exchange.close();
    });
    server.start();
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Shop.class, arguments);
  }
}
