import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.election.LeaderKey;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchEvent;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.util.Scanner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;

/** Carries out the calls of clients.slow.test.ts with jetcd: a line of words in, a line with the answer out. */
public class Program {
  private static final int TTL_SECONDS = 60;

  private final File ca;
  private final BlockingQueue<String> events = new LinkedBlockingQueue<>();
  private Client client;
  private long session;
  private ByteSequence held;
  private LeaderKey leadership;

  private Program(String ca) {
    this.ca = new File(ca);
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  /** Takes an endpoint, the files of a certificate, a user and a password; "-" stands for none. */
  private void connect(String[] words) throws Exception {
    var builder = Client.builder().endpoints(words[1]).sslContext(tls -> {
      tls.trustManager(ca);
      if (!words[2].equals("-")) tls.keyManager(new File(words[2]), new File(words[3]));
    });
    if (!words[4].equals("-")) builder.user(bytes(words[4])).password(bytes(words[5]));
    client = builder.build();
  }

  private String get(String key) throws Exception {
    var found = client.getKVClient().get(bytes(key)).get().getKvs();
    return found.isEmpty() ? "nothing" : found.get(0).getValue().toString();
  }

  /** Changes the value of a key if it is the expected one. */
  private String swap(ByteSequence key, String expected, String value) throws Exception {
    var done = client.getKVClient().txn()
        .If(new Cmp(key, Cmp.Op.EQUAL, CmpTarget.value(bytes(expected))))
        .Then(Op.put(key, bytes(value), PutOption.DEFAULT))
        .Else(Op.get(key, GetOption.DEFAULT))
        .commit().get();
    return String.valueOf(done.isSucceeded());
  }

  private long grant() throws Exception {
    return client.getLeaseClient().grant(TTL_SECONDS).get().getID();
  }

  /** Writes a key that ends with its lease, renews the lease, and revokes it. */
  private String lease(String key) throws Exception {
    long id = grant();
    client.getKVClient().put(bytes(key), bytes("leased"), PutOption.builder().withLeaseId(id).build()).get();
    long renewed = client.getLeaseClient().keepAliveOnce(id).get().getTTL();
    String before = get(key);
    client.getLeaseClient().revoke(id).get();
    return renewed + " " + before + " " + get(key);
  }

  private void watch(String key) throws Exception {
    var created = new CompletableFuture<Void>();
    var options = WatchOption.builder().isPrefix(true).withCreateNotify(true).build();
    client.getWatchClient().watch(bytes(key), options, answer -> {
      created.complete(null);
      for (WatchEvent one : answer.getEvents()) {
        events.add(one.getEventType() + " " + one.getKeyValue().getKey() + " " + one.getKeyValue().getValue());
      }
    });
    created.get();
  }

  private String answer(String[] words) throws Exception {
    switch (words[0]) {
      case "connect" -> connect(words);
      case "put" -> client.getKVClient().put(bytes(words[1]), bytes(words[2])).get();
      case "get" -> { return get(words[1]); }
      case "swap" -> { return swap(bytes(words[1]), words[2], words[3]); }
      case "lease" -> { return lease(words[1]); }
      case "watch" -> watch(words[1]);
      case "event" -> { return events.take(); }
      case "lock" -> {
        session = grant();
        held = client.getLockClient().lock(bytes(words[1]), session).get().getKey();
      }
      case "unlock" -> {
        client.getLockClient().unlock(held).get();
        client.getLeaseClient().revoke(session).get();
      }
      case "lead" -> {
        session = grant();
        leadership = client.getElectionClient().campaign(bytes(words[1]), session, bytes(words[2])).get().getLeader();
      }
      case "resign" -> {
        client.getElectionClient().resign(leadership).get();
        client.getLeaseClient().revoke(session).get();
      }
      case "close" -> client.close();
      default -> throw new IllegalArgumentException(words[0]);
    }
    return "done";
  }

  public static void main(String[] args) {
    var program = new Program(args[0]);
    for (var lines = new Scanner(System.in); lines.hasNextLine();) {
      try {
        System.out.println(program.answer(lines.nextLine().split(" ")));
      } catch (Exception error) {
        var cause = error instanceof ExecutionException ? error.getCause() : error;
        System.out.println(cause.getClass().getSimpleName() + ": " + cause.getMessage());
      }
    }
    System.exit(0);
  }
}
