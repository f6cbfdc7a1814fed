// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.apache.hc.core5.http2.H2ConnectionException;
import rqlited.v1.Level;

/** Keeps a session's channel at a healthy node of the right cluster, preferably the leader. */
final class Router {
  private static final String HEALTH = "/grpc.health.v1.Health/Check";
  private static final byte[] LIVENESS = "\n\bliveness".getBytes(US_ASCII); // field 1, 8 bytes
  private static final String SPLIT = "rqlite-split";

  /**
   * The time allowed for an optional connection, and the minimum between two moves to the leader.
   */
  private static final int MOVE_MS = 1000;

  private static final int SEARCH_EVERY_MS = 30_000;

  final Hosts hosts;
  private final Config config;

  /** Serves local_reads: uses only the first listed name, and never chooses a cluster. */
  private final boolean local;

  private final boolean followsLeader;
  private volatile Channel channel;
  private InetSocketAddress host;
  private boolean hostFailed;
  private String leader = "";
  private long nextMoveMs = Long.MIN_VALUE;
  private boolean split;

  Router(Config config, boolean local) {
    this.config = config;
    this.local = local;
    hosts = Hosts.of(config);
    Level level = config.template.getLevel();
    followsLeader = !local && (config.localReads || (level != Level.NONE && level != Level.AUTO));
    host = followsLeader ? hosts.latest : null;
  }

  Channel connect(Cancellation cancellation) throws CallFailure {
    if (!leader.isEmpty() && Background.nowMs() >= nextMoveMs) {
      moveToLeader(cancellation);
    }
    if (channel == null || hosts.isAvoided(host) || !channel.isUsable()) {
      close();
      connectAny(cancellation);
    }
    if (split) {
      searchRecovered();
    }
    return channel;
  }

  /** Learns from the trailers of a call. */
  void note(Channel finished) {
    String cluster = finished.trailer(Lineage.HEADER);
    if (!cluster.isEmpty() && !config.anyCluster && !local) {
      hosts.lineage.note(cluster);
      split = !finished.trailer(SPLIT).isEmpty();
    }
    leader = followsLeader ? finished.trailer("rqlite-leader") : "";
  }

  /** Moves on from the node at which a call failed. Returns whether it was silent. */
  boolean leave() {
    boolean silent = channel != null && channel.wasSilent();
    if (silent) {
      hosts.avoid(host);
    }
    close();
    channel = null;
    hostFailed = true;
    leader = "";
    return silent;
  }

  /** Gives up the channel to a streamed result. Other statements then open another. */
  void lend() {
    channel = null;
  }

  void takeBack(Channel lent) {
    if (channel == null && lent.host.equals(host)) {
      channel = lent;
    } else {
      lent.close();
    }
  }

  /** Closes the channel. Any thread may call this. */
  void close() {
    Channel current = channel;
    if (current != null) {
      current.close();
    }
  }

  private void connectAny(Cancellation cancellation) throws CallFailure {
    List<String> failures = new ArrayList<>();
    List<String> contested = new ArrayList<>();
    List<InetSocketAddress> candidates =
        local ? Hosts.resolve(config.hosts.get(0)) : hosts.inTurn(host, hostFailed);
    try (Dialer dialer =
        new Dialer(candidates, this::dial, config.connectTimeoutMs, cancellation)) {
      for (Dialer.Attempt attempt; (attempt = dialer.next()) != null; ) {
        try {
          moveTo(attempt.channel(), contested);
          return;
        } catch (IOException e) {
          failures.add(
              Hosts.name(attempt.host())
                  + ": "
                  + (attempt.host().isUnresolved() ? "unknown host" : e.getMessage()));
        }
      }
    }
    if (local
        || cancellation.isDue()
        || !hosts.lineage.chooseContested(contested, candidates.size())) {
      throw new CallFailure(
          CallFailure.Kind.UNAVAILABLE,
          "cannot connect to a node's HTTP port: " + String.join("; ", failures));
    }
    connectAny(cancellation);
  }

  private void moveToLeader(Cancellation cancellation) {
    List<InetSocketAddress> found = hosts.find(leader);
    for (InetSocketAddress candidate : found) {
      try {
        if (!found.contains(host) && !hosts.isAvoided(candidate)) {
          moveTo(dial(candidate, 1 + cancellation.clamp(4 * MOVE_MS) / 4), new ArrayList<>());
        }
      } catch (IOException e) {
        // The current node forwards requests.
      }
    }
    leader = "";
    nextMoveMs = Background.nowMs() + MOVE_MS;
  }

  /** Any thread may call this. */
  private Channel dial(InetSocketAddress candidate, int timeoutMs) throws IOException {
    long startedMs = Background.nowMs();
    try {
      return greet(candidate, timeoutMs);
    } catch (IOException e) {
      if (Background.nowMs() - startedMs >= Math.min(MOVE_MS / 2, config.connectTimeoutMs)) {
        hosts.avoid(candidate);
      }
      throw e;
    }
  }

  private void moveTo(Channel opened, List<String> contested) throws IOException {
    if (!admits(opened)) {
      opened.close();
      contested.add(opened.trailer(Lineage.HEADER));
      throw new IOException(
          "the cluster is split: this node was recovered while the others had a quorum, and may"
              + " lack their writes; back up both sides, and see"
              + " docs/guides/runbooks/quorum-loss.md#recovery-beside-a-running-cluster");
    }
    close();
    channel = opened;
    host = opened.host;
    hostFailed = false;
    hosts.connected(host);
    note(opened);
  }

  /** Without the health check, a proxy whose node is down would make a write's outcome unknown. */
  private Channel greet(InetSocketAddress candidate, int timeoutMs) throws IOException {
    Cancellation limit = new Cancellation(0, timeoutMs);
    Channel opened = new Channel(candidate, config, timeoutMs);
    try {
      opened.limit(limit, timeoutMs);
      opened.start(HEALTH, hosts.lineage.header(), LIVENESS);
      opened.finish();
      return opened;
    } catch (IOException e) {
      opened.close();
      if (config.tls == null && e instanceof H2ConnectionException) {
        throw new IOException(e.getMessage() + "; if this port uses TLS, set tls=true", e);
      }
      throw e;
    }
  }

  /** Decides from a health check whether the node's cluster may be used. */
  private boolean admits(Channel checked) {
    if (config.anyCluster) {
      return true;
    }
    String seen = checked.trailer(Lineage.HEADER);
    if (hosts.lineage.isCandidate(seen)
        && (hosts.latest != null || !checked.trailer(SPLIT).isEmpty())) {
      if (local) {
        return false;
      }
      consider(seen, greetAll());
    }
    return !hosts.lineage.contests(seen);
  }

  /** Moves to a recovered cluster, unless a check shows that the former one has kept its quorum. */
  private void consider(String seen, List<Channel> checks) {
    checks.forEach(check -> hosts.lineage.compare(check.trailer("rqlite-kept-quorum"), seen));
    hosts.lineage.note(seen);
  }

  /** Returns the closed channels of the hosts that passed a health check. */
  private List<Channel> greetAll() {
    var checks =
        hosts.all().stream()
            .map(each -> CompletableFuture.supplyAsync(() -> tryGreet(each), Background.WORKERS))
            .toList();
    return checks.stream().map(CompletableFuture::join).filter(Objects::nonNull).toList();
  }

  private Channel tryGreet(InetSocketAddress candidate) {
    try (Channel checked = greet(candidate, MOVE_MS)) {
      return checked;
    } catch (IOException e) {
      return null;
    }
  }

  /**
   * Other connections wait for the search, so that they do not write to the old side of a split.
   */
  private void searchRecovered() {
    hosts.searchLock.lock();
    try {
      split = false;
      if (Background.nowMs() >= hosts.nextSearchMs) {
        List<Channel> checks = greetAll();
        checks.forEach(check -> consider(check.trailer(Lineage.HEADER), checks));
        hosts.nextSearchMs = Background.nowMs() + SEARCH_EVERY_MS;
      }
    } finally {
      hosts.searchLock.unlock();
    }
  }
}
