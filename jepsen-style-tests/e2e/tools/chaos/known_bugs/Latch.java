import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.retry.RetryForever;

/** Joins a LeaderLatch, and answers HTTP requests with 200 while it leads. The arguments are the connect string and the port. */
public final class Latch {
  private static final int SESSION_MS = 15_000;

  public static void main(String[] arguments) throws Exception {
    var client = CuratorFrameworkFactory.newClient(arguments[0], SESSION_MS, SESSION_MS, new RetryForever(500));
    client.getConnectionStateListenable().addListener((ignored, state) -> System.out.println(state));
    client.start();
    // The latch would create a container, which the server removes when it is empty. Neither version recovers from that.
    client.create().orSetData().forPath("/latch");
    var latch = new LeaderLatch(client, "/latch", System.getenv("CONCLAVE_PROGRAM"));
    latch.start();

    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[1])), 0);
    server.createContext("/leader", exchange -> {
      exchange.sendResponseHeaders(latch.hasLeadership() ? 200 : 503, -1);
      exchange.close();
    });
    server.start();

    for (String shown = ""; ; Thread.sleep(200)) {
      String state = (latch.hasLeadership() ? "leads with " : "waits with ") + latch.getOurPath();
      if (!state.equals(shown)) {
        System.out.println(state);
      }
      shown = state;
    }
  }
}
