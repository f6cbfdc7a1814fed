// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.await;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A server process. RQLITED names the binary. */
final class Node implements AutoCloseable {
  /** Below the range of outgoing connections, so that a port stays free during a restart. */
  private static final AtomicInteger NEXT_PORT =
      new AtomicInteger(5000 + new Random().nextInt(4000));

  final int http = freePort();
  final int raft = freePort();
  private final Path directory;
  private Process process;

  Node(String... flags) throws Exception {
    directory = Files.createTempDirectory("rqlited-jdbc");
    start(flags);
  }

  static String url(Node... nodes) {
    return "jdbc:rqlited://"
        + Arrays.stream(nodes)
            .map(node -> "127.0.0.1:" + node.http)
            .collect(Collectors.joining(","));
  }

  Connection connect(String options) throws SQLException {
    return DriverManager.getConnection(url(this) + "?" + options);
  }

  /** Passes the options as properties instead of in the URL. */
  Connection connectWith(String options) throws SQLException {
    return DriverManager.getConnection(url(this), Fixtures.properties(options));
  }

  void start(String... flags) throws Exception {
    String binary =
        System.getenv().getOrDefault("RQLITED", Fixtures.CHECKOUT + "/build/bin/rqlited");
    List<String> command =
        new ArrayList<>(
            List.of(
                binary,
                "-node-id",
                "n" + raft,
                "-http-addr",
                "127.0.0.1:" + http,
                "-raft-addr",
                "127.0.0.1:" + raft));
    command.addAll(List.of(flags));
    command.add(directory + "/data");
    Path log = directory.resolve("log");
    process =
        new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile()).start();
    Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
    await(
        "the HTTP port",
        () -> {
          assertTrue(process.isAlive(), Files.readString(log));
          try (Socket socket = new Socket("127.0.0.1", http)) {
            return socket.isConnected();
          } catch (IOException e) {
            return false;
          }
        });
  }

  Node addMember() throws Exception {
    Node member = new Node("-join", "127.0.0.1:" + raft);
    await("the join", () -> member.get("/readyz").contains("leader ok"));
    return member;
  }

  /** Restarts this stopped node as a cluster of one. */
  void recover() throws Exception {
    Files.writeString(
        Files.createDirectories(directory.resolve("data/raft")).resolve("peers.json"),
        "[{\"id\":\"n%d\",\"address\":\"127.0.0.1:%d\"}]".formatted(raft, raft));
    start();
    await("the recovery", this::leads);
  }

  boolean leads() {
    return get("/status").contains("\"state\":\"Leader\"");
  }

  /** Returns nothing after a failure. */
  String get(String path) {
    try (InputStream in = URI.create("http://127.0.0.1:" + http + path).toURL().openStream()) {
      return new String(in.readAllBytes(), UTF_8);
    } catch (IOException e) {
      return "";
    }
  }

  void signal(String name) throws Exception {
    assertTrue(process.isAlive(), process + ": " + Files.readString(directory.resolve("log")));
    Fixtures.run(directory, "sh", "-c", "kill -" + name + " " + process.pid());
  }

  void kill() {
    process.destroyForcibly().onExit().join();
  }

  @Override
  public void close() throws IOException {
    kill();
    try (Stream<Path> files = Files.walk(directory)) {
      files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
    }
  }

  private static int freePort() {
    while (true) {
      try (ServerSocket socket =
          new ServerSocket(NEXT_PORT.incrementAndGet(), 1, InetAddress.getLoopbackAddress())) {
        return socket.getLocalPort();
      } catch (IOException e) {
        // Taken: try the next.
      }
    }
  }
}
