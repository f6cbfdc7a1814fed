// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;

/** What all connections with the same host list have learned about it. Thread-safe. */
final class Hosts {
  private static final int AVOID_MS = 10_000;

  private record Key(List<InetSocketAddress> names, boolean anyCluster) {}

  private static final Map<Key, Hosts> SHARED = new ConcurrentHashMap<>();

  final Lineage lineage = new Lineage();

  /** The host that accepted the latest connection, or null before the first. */
  volatile InetSocketAddress latest;

  /** Held during a search for a recovered cluster, and guards nextSearchMs. */
  final ReentrantLock searchLock = new ReentrantLock();

  long nextSearchMs = Long.MIN_VALUE;

  private final List<InetSocketAddress> names;
  private final Map<InetSocketAddress, Long> avoidedUntilMs = new ConcurrentHashMap<>();

  private Hosts(Key key) {
    names = key.names;
  }

  static Hosts of(Config config) {
    return SHARED.computeIfAbsent(new Key(config.hosts, config.anyCluster), Hosts::new);
  }

  /** Returns every address of every name, in the listed order. */
  List<InetSocketAddress> all() {
    return names.stream().flatMap(name -> resolve(name).stream()).distinct().toList();
  }

  /** Returns all hosts from start, or from the one after it. Avoided hosts come last. */
  List<InetSocketAddress> inTurn(InetSocketAddress start, boolean skipStart) {
    List<InetSocketAddress> hosts = new ArrayList<>(all());
    Collections.rotate(hosts, -Math.max(0, hosts.indexOf(start) + (skipStart ? 1 : 0)));
    List<InetSocketAddress> avoided = hosts.stream().filter(this::isAvoided).toList();
    hosts.removeAll(avoided);
    hosts.addAll(avoided);
    return hosts;
  }

  /** Returns the listed hosts to which a node's advertised address refers. */
  List<InetSocketAddress> find(String advertised) {
    InetSocketAddress name = Config.parseHost(advertised);
    List<InetSocketAddress> hosts = all();
    if (name == null
        || hosts.size() == 1
        || hosts.stream().noneMatch(host -> host.getPort() == name.getPort())) {
      return List.of();
    }
    return hosts.stream().filter(resolve(name)::contains).toList();
  }

  void avoid(InetSocketAddress host) {
    avoidedUntilMs.put(host, Background.nowMs() + AVOID_MS);
  }

  boolean isAvoided(InetSocketAddress host) {
    Long untilMs = avoidedUntilMs.get(host);
    return untilMs != null && Background.nowMs() < untilMs;
  }

  void connected(InetSocketAddress host) {
    avoidedUntilMs.remove(host);
    latest = host;
  }

  /** An unknown name stays unresolved, and fails when it is connected. */
  static List<InetSocketAddress> resolve(InetSocketAddress name) {
    try {
      return Arrays.stream(InetAddress.getAllByName(name.getHostString()))
          .map(address -> new InetSocketAddress(address, name.getPort()))
          .toList();
    } catch (UnknownHostException e) {
      return List.of(name);
    }
  }

  static String name(InetSocketAddress host) {
    String name = host.getHostString();
    return (name.contains(":") ? "[" + name + "]" : name) + ":" + host.getPort();
  }
}
