// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Connects to hosts in order. Once a host has used its share of the caller's time, the next attempt
 * starts beside it, so a frozen host does not block the others and a slow one can still succeed.
 * One thread uses it.
 */
final class Dialer implements AutoCloseable {
  private static final int POLL_MS = 50;
  private static final int HEAD_START_MS = 2000;

  interface Connector {
    Channel connect(InetSocketAddress host, int timeoutMs) throws IOException;
  }

  record Attempt(InetSocketAddress host, CompletableFuture<Channel> result) {
    /** Passes the channel to the caller, or throws the reason why there is none. */
    Channel channel() throws IOException {
      try {
        return result.join();
      } catch (CompletionException e) {
        if (e.getCause() instanceof IOException failure) {
          throw failure;
        }
        throw e;
      }
    }

    private void abandon() {
      result.completeExceptionally(new IOException("no response in time"));
    }
  }

  private final Deque<InetSocketAddress> waiting;
  private final List<Attempt> running = new ArrayList<>();
  private final Connector connector;
  private final int timeoutMs;
  private final Cancellation cancellation;
  private long nextStartMs;

  /** The hosts must not be empty. The timeout applies to each. */
  Dialer(
      List<InetSocketAddress> hosts,
      Connector connector,
      int timeoutMs,
      Cancellation cancellation) {
    waiting = new ArrayDeque<>(hosts);
    this.connector = connector;
    this.timeoutMs = timeoutMs;
    this.cancellation = cancellation;
    start();
  }

  /** Waits for an attempt to end. Returns null if none is left. */
  Attempt next() {
    while (true) {
      for (int i = 0; i < running.size(); i++) {
        if (running.get(i).result.isDone()) {
          return running.remove(i);
        }
      }
      if (cancellation.isDue()) {
        running.forEach(Attempt::abandon);
      } else if (!waiting.isEmpty() && (running.isEmpty() || Background.nowMs() >= nextStartMs)) {
        start();
      }
      if (running.isEmpty()) {
        return null;
      }
      CompletableFuture<Void> wake = new CompletableFuture<>();
      running.forEach(each -> each.result.whenComplete((channel, error) -> wake.complete(null)));
      Background.after(POLL_MS, () -> wake.complete(null));
      wake.join();
    }
  }

  /** Closes the channels that next() has not returned, as soon as they open. */
  @Override
  public void close() {
    running.forEach(attempt -> attempt.result.thenAccept(Channel::close));
  }

  /** Without a deadline, the attempts do not overlap. */
  private int headStartMs() {
    return cancellation.remainingMs() == 0
        ? Integer.MAX_VALUE
        : Math.min(HEAD_START_MS, cancellation.clamp(Integer.MAX_VALUE) / waiting.size());
  }

  private void start() {
    nextStartMs = Background.nowMs() + headStartMs();
    int limitMs = cancellation.clamp(timeoutMs);
    Attempt attempt = new Attempt(waiting.remove(), new CompletableFuture<>());
    running.add(attempt);
    Background.WORKERS.execute(() -> {
      try {
        Channel channel = connector.connect(attempt.host, limitMs);
        if (!attempt.result.complete(channel)) {
          channel.close();
        }
      } catch (IOException | RuntimeException | Error e) {
        attempt.result.completeExceptionally(e);
      }
    });
  }
}
