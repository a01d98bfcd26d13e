// Apache Curator's recipes, with two clients. zookeeper_clients_test.py runs it.
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;

public class CuratorRecipes {
  static CuratorFramework a, b;

  public static void main(String[] arguments) throws Exception {
    a = connect(arguments[0]);
    b = connect(arguments[0]);
    lock();
    barrierAndQueue();
    cacheAndTransaction();
    new DistributedAtomicLong(a, "/count", new RetryForever(10)).add(41L);
    expect(42L, new DistributedAtomicLong(b, "/count", new RetryForever(10)).increment().postValue());
    a.create().withTtl(1).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath("/short");
    waitFor(() -> b.checkExists().forPath("/short") == null);
    // Curator has read the members from /zookeeper/config.
    waitFor(() -> a.getCurrentConfig().getAllMembers().size() == 1);
    election();
    b.close();
    System.out.println("all recipes work");
  }

  static void lock() throws Exception {
    var lock = new InterProcessMutex(a, "/locks/one");
    var rival = new InterProcessMutex(b, "/locks/one");
    lock.acquire();
    expect(false, rival.acquire(0, TimeUnit.SECONDS));
    var waiting = beside(() -> {
      rival.acquire();
      rival.release();
      return true;
    });
    waitFor(() -> lock.getParticipantNodes().size() == 2);
    lock.release();
    waiting.get();
    // The lock's parents are containers.
    waitFor(() -> a.checkExists().forPath("/locks") == null);
  }

  static void barrierAndQueue() throws Exception {
    a.create().forPath("/queue");
    var taken = beside(() -> {
      new DistributedDoubleBarrier(b, "/barrier", 2).enter();
      return new String(new SimpleDistributedQueue(b, "/queue").take());
    });
    new DistributedDoubleBarrier(a, "/barrier", 2).enter();
    new SimpleDistributedQueue(a, "/queue").offer("job".getBytes());
    expect("job", taken.get());
  }

  static void cacheAndTransaction() throws Exception {
    var events = new LinkedBlockingQueue<String>();
    try (var cache = CuratorCache.build(b, "/cached")) {
      cache.listenable().addListener((type, old, now) -> events.add(type + " " + (now != null ? now : old).getPath()));
      cache.start();
      var op = a.transactionOp();
      a.transaction().forOperations(op.create().forPath("/cached"), op.create().forPath("/cached/x"));
      expect(List.of("NODE_CREATED /cached", "NODE_CREATED /cached/x"), List.of(events.take(), events.take()));
      a.setData().withVersion(0).forPath("/cached/x", "new".getBytes());
      expect("NODE_CHANGED /cached/x", events.take());
      a.delete().forPath("/cached/x");
      expect("NODE_DELETED /cached/x", events.take());
    }
  }

  static void election() throws Exception {
    var first = new LeaderLatch(a, "/leader", "a");
    var second = new LeaderLatch(b, "/leader", "b");
    first.start();
    first.await();
    second.start();
    expect("a", second.getLeader().getId());
    a.close();
    second.await();
  }

  static CuratorFramework connect(String servers) throws Exception {
    var client = CuratorFrameworkFactory.newClient(servers, new RetryForever(100));
    client.start();
    client.blockUntilConnected();
    return client;
  }

  static <T> FutureTask<T> beside(Callable<T> work) {
    var task = new FutureTask<>(work);
    var thread = new Thread(task);
    thread.setDaemon(true);
    thread.start();
    return task;
  }

  static void waitFor(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) Thread.sleep(20);
  }

  static void expect(Object expected, Object actual) {
    if (!expected.equals(actual)) throw new AssertionError(actual + " is not " + expected);
  }
}
