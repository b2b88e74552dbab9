import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.Lease;
import io.etcd.jetcd.Lock;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.election.NoLeaderException;
import io.etcd.jetcd.kv.TxnResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.CloseableClient;
import io.etcd.jetcd.support.Observers;
import io.etcd.jetcd.watch.WatchEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** Uses a cluster as programs with jetcd do. Its arguments are URLs; smoke.py says what the lines mean. */
public final class Smoke {
  private static final long LIMIT_S = 30;
  private static final long TTL_S = 5;

  private Smoke() {}

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  private static <T> T await(CompletableFuture<T> future) throws Exception {
    return future.get(LIMIT_S, TimeUnit.SECONDS);
  }

  private static void expect(String what, Object got, Object wanted) {
    if (!Objects.equals(got, wanted)) {
      throw new AssertionError(what + ": got " + got + ", expected " + wanted);
    }
  }

  private static List<String> values(KV kv, String prefix) throws Exception {
    GetOption option = GetOption.builder().isPrefix(true).build();
    List<String> values = new ArrayList<>();
    await(kv.get(bytes(prefix), option)).getKvs().forEach(pair -> values.add(pair.getValue().toString()));
    return values;
  }

  private static void keys(KV kv) throws Exception {
    await(kv.put(bytes("k/1"), bytes("one")));
    await(kv.put(bytes("k/2"), bytes("two")));
    expect("a prefix", values(kv, "k/"), List.of("one", "two"));
    Cmp isOne = new Cmp(bytes("k/1"), Cmp.Op.EQUAL, CmpTarget.value(bytes("one")));
    for (boolean first : new boolean[] {true, false}) {
      TxnResponse done = await(kv.txn().If(isOne)
          .Then(Op.put(bytes("k/1"), bytes("eins"), PutOption.DEFAULT))
          .Else(Op.get(bytes("k/1"), GetOption.DEFAULT)).commit());
      expect("a transaction", done.isSucceeded(), first);
    }
    DeleteOption all = DeleteOption.builder().isPrefix(true).build();
    expect("deleted keys", await(kv.delete(bytes("k/"), all)).getDeleted(), 2L);
    expect("what is left", values(kv, "k/"), List.of());
  }

  /** A watch and a lease that is kept alive go on when the leader is killed. */
  private static void leaderKilled(Client client) throws Exception {
    KV kv = client.getKVClient();
    Lease leases = client.getLeaseClient();
    long lease = await(leases.grant(TTL_S)).getID();
    await(kv.put(bytes("leased"), bytes("kept"), PutOption.builder().withLeaseId(lease).build()));
    BlockingQueue<Long> renewals = new LinkedBlockingQueue<>();
    CloseableClient renewing =
        leases.keepAlive(lease, Observers.<LeaseKeepAliveResponse>observer(answer -> renewals.add(answer.getTTL())));
    BlockingQueue<String> seen = new LinkedBlockingQueue<>();
    long since = await(kv.put(bytes("w/before"), bytes(""))).getHeader().getRevision();
    WatchOption prefix = WatchOption.builder().isPrefix(true).withRevision(since).build();
    try (Watch.Watcher watcher = client.getWatchClient().watch(bytes("w/"), prefix, response -> {
      for (WatchEvent event : response.getEvents()) {
        seen.add(event.getEventType() + " " + event.getKeyValue().getKey());
      }
    })) {
      expect("an event", seen.poll(LIMIT_S, TimeUnit.SECONDS), "PUT w/before");
      System.out.println("kill");
      expect("the answer to kill", new Scanner(System.in, UTF_8).nextLine(), "killed");
      await(kv.put(bytes("w/after"), bytes("")));
      await(kv.delete(bytes("w/after")));
      expect("an event after the kill", seen.poll(LIMIT_S, TimeUnit.SECONDS), "PUT w/after");
      expect("the next event", seen.poll(LIMIT_S, TimeUnit.SECONDS), "DELETE w/after");
    }
    renewals.clear();
    expect("a renewal after the kill", renewals.poll(LIMIT_S, TimeUnit.SECONDS), TTL_S);
    expect("a lease that is kept alive", values(kv, "leased"), List.of("kept"));
    renewing.close();
    await(leases.revoke(lease));
    expect("a key whose lease is revoked", values(kv, "leased"), List.of());
  }

  private static void turns(Client client) throws Exception {
    Lease leases = client.getLeaseClient();
    long first = await(leases.grant(60)).getID();
    long second = await(leases.grant(60)).getID();
    Lock locks = client.getLockClient();
    ByteSequence held = await(locks.lock(bytes("door"), first)).getKey();
    CompletableFuture<ByteSequence> waiting =
        locks.lock(bytes("door"), second).thenApply(answer -> answer.getKey());
    Thread.sleep(100);
    expect("a lock that is taken", waiting.isDone(), false);
    await(locks.unlock(held));
    await(locks.unlock(await(waiting)));

    Election elections = client.getElectionClient();
    var leading = await(elections.campaign(bytes("service"), first, bytes("a"))).getLeader();
    expect("who leads", await(elections.leader(bytes("service"))).getKv().getValue(), bytes("a"));
    await(elections.proclaim(leading, bytes("b")));
    expect("what it says", await(elections.leader(bytes("service"))).getKv().getValue(), bytes("b"));
    await(elections.resign(leading));
    try {
      await(elections.leader(bytes("service")));
      throw new AssertionError("somebody leads who has resigned");
    } catch (ExecutionException expected) {
      expect("nobody leads", expected.getCause().getClass(), NoLeaderException.class);
    }
  }

  public static void main(String[] endpoints) throws Exception {
    try (Client client = Client.builder().endpoints(endpoints).build()) {
      keys(client.getKVClient());
      leaderKilled(client);
      turns(client);
    }
    System.out.println("done");
    System.exit(0);
  }
}
