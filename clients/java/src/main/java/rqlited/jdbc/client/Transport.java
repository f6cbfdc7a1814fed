// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.sql.SQLTimeoutException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import rqlited.jdbc.client.CallFailure.Kind;
import rqlited.v1.CancelRequest;
import rqlited.v1.Level;
import rqlited.v1.RunRequest;

/**
 * Repeats a request on one node after another until its outcome is known. The session's lock guards
 * it.
 */
final class Transport {
  /** A silent node is abandoned sooner than this if the request can be retried. */
  static final int LONG_SILENCE_MS = 20_000;

  private static final int SHORT_SILENCE_MS = 3000;
  private static final int MAX_BACKOFF_MS = 500;
  private static final int PROBE_MS = 1000;
  private static final String RUN = "/rqlite.v1.Database/Run";
  private static final String CANCEL = "/rqlite.v1.Database/Cancel";

  private final Config config;
  private final Router router;
  private final Router localRouter;
  private volatile boolean localFailed;
  private volatile boolean closed;
  private Channel unawaited;

  Transport(Config config) {
    this.config = config;
    router = new Router(config, false);
    localRouter = new Router(config, true);
  }

  /** Tries each host once. */
  void connect(Cancellation cancellation) throws CallFailure {
    router.connect(cancellation);
  }

  /** Fills the reply. Only a request that may commit can fail with an unknown outcome. */
  void deliver(Request request, Reply reply, boolean mayCommit) throws CallFailure {
    int silenceMs = config.retryTimeoutMs == 0 ? LONG_SILENCE_MS : SHORT_SILENCE_MS;
    long deadlineMs = Long.MAX_VALUE;
    boolean inDoubt = false;
    int tooOld = 0;
    for (int failures = 0; ; failures++) {
      CallFailure failure;
      try {
        if (mayCommit
            && reply.cancellation.remainingMs() > 0) { // a streamed result has no deadline
          router.connect(reply.cancellation).announceDeadline(reply.cancellation.remainingMs());
        }
        attempt(router, request, reply, silenceMs);
        if (!inDoubt
            || !(reply.error() instanceof SQLTimeoutException)
            || !reply.cancellation.isDue()) {
          return;
        }
        failure = new CallFailure(Kind.CANCELLED, "the retry was cancelled");
      } catch (IOException e) {
        failure = CallFailure.of(e);
      }
      if (!failure.isTransient()) {
        // A refused or cancelled retry says nothing about the earlier attempt.
        throw inDoubt && (failure.isRefusal() || reply.cancellation.isDue())
            ? failure.as(Kind.UNKNOWN)
            : failure;
      }
      boolean unresolvable = reply.state != null && reply.state.getFinal();
      if (failure.kind == Kind.UNKNOWN) {
        inDoubt |= mayCommit || unresolvable;
        request = request.asRetry();
      }
      if (router.leave()) {
        silenceMs =
            Math.min(2 * silenceMs, 3 * LONG_SILENCE_MS); // a ping may wait behind the request
      }
      deadlineMs = Math.min(deadlineMs, Background.nowMs() + config.retryTimeoutMs);
      tooOld = failure.kind == Kind.TOO_OLD ? tooOld + 1 : 0;
      boolean futile = unresolvable || (tooOld > 0 && tooOld >= router.hosts.all().size());
      backOff(failures, reply.cancellation);
      boolean cancelled = reply.cancellation.isDue() || Thread.currentThread().isInterrupted();
      if (futile || cancelled || closed || Background.nowMs() >= deadlineMs) {
        throw failure.as(inDoubt ? Kind.UNKNOWN : cancelled ? Kind.CANCELLED : Kind.UNAVAILABLE);
      }
    }
  }

  /**
   * Delivers a query outside a transaction. With local_reads, the first listed node gets one
   * attempt.
   */
  void deliverRead(Request request, Reply reply) throws CallFailure {
    if (config.localReads
        && !localFailed
        && request.options().getLevel() != Level.LINEARIZABLE
        && request.options().getLevel() != Level.STRONG) {
      try {
        attempt(localRouter, request, reply, SHORT_SILENCE_MS);
        return;
      } catch (IOException e) {
        if (!CallFailure.of(e).isTransient()) {
          throw CallFailure.of(e);
        }
        localRouter.leave();
        localFailed = true;
        Background.after(PROBE_MS, this::probeLocal);
      }
    }
    deliver(request, reply, false);
  }

  /**
   * Sends a request whose effect would otherwise follow from a timeout. Returns the new state, or
   * null.
   */
  rqlited.v1.Connection tryDeliver(Request request, Cancellation limit) {
    Reply reply = new Reply(null, limit, 0, 0);
    for (int i = 0; i < 2 && !reply.cancellation.isDue(); i++) {
      try {
        attempt(router, request, reply, SHORT_SILENCE_MS);
        break;
      } catch (IOException e) {
        if (!CallFailure.of(e).isTransient()) {
          break;
        }
        router.leave();
      }
    }
    return reply.state;
  }

  /** Like {@link #tryDeliver}, without waiting for the response. */
  void post(Request request, Cancellation limit) {
    try {
      unawaited = start(router, request, limit, SHORT_SILENCE_MS);
      if (unawaited.isRetired()) {
        flush(limit); // the next request closes this channel
      }
    } catch (IOException e) {
      router.leave();
    }
  }

  /** Waits for a posted request, which the node might drop if its client disconnects. */
  void flush(Cancellation limit) {
    try {
      if (unawaited != null) {
        unawaited.limit(limit, SHORT_SILENCE_MS);
        unawaited.finish();
      }
    } catch (IOException e) {
      if (CallFailure.of(e).isTransient()) {
        router.leave();
      }
    }
    unawaited = null;
  }

  /** Any thread may call this. It also ends a running request. */
  void close() {
    closed = true;
    router.close();
    localRouter.close();
  }

  private Channel start(Router via, Request request, Cancellation cancellation, int silenceMs)
      throws IOException {
    Channel channel = via.connect(cancellation);
    if (closed) {
      channel.close();
      throw new CallFailure(Kind.UNAVAILABLE, "the connection was closed");
    }
    channel.limit(cancellation, silenceMs);
    channel.start(RUN, via.hosts.lineage.header(), request.encode());
    return channel;
  }

  private void attempt(Router via, Request request, Reply reply, int silenceMs) throws IOException {
    unawaited = null;
    reply.clear();
    Channel channel = start(via, request, reply.cancellation, silenceMs);
    reply.cancellation.onCancel(() -> cancel(channel.host, request.options()));
    try {
      reply.read(channel, via);
    } finally {
      reply.cancellation.onCancel(null);
      if (!channel.hasEnded() && !reply.isStreaming()) {
        channel.close();
      }
    }
  }

  private void cancel(InetSocketAddress host, RunRequest request) {
    var message =
        CancelRequest.newBuilder().setTag(request.getConnectionId()).setSerial(request.getSerial());
    try (Channel channel = new Channel(host, config, config.connectTimeoutMs)) {
      channel.limit(new Cancellation(0, config.connectTimeoutMs), SHORT_SILENCE_MS);
      channel.start(CANCEL, router.hosts.lineage.header(), message.build().toByteArray());
      channel.finish();
    } catch (IOException e) {
      // The executing thread abandons the call, and reports that.
    }
  }

  /** Runs a query, because a node that is cut off from its cluster still accepts connections. */
  private void probeLocal() {
    Router probe = new Router(config, true);
    try {
      Request query = new Request(config.template, Command.PING);
      start(probe, query, new Cancellation(0, config.connectTimeoutMs), SHORT_SILENCE_MS).finish();
      localFailed = false;
    } catch (IOException e) {
      if (!closed) {
        Background.after(PROBE_MS, this::probeLocal);
      }
    } finally {
      probe.close();
    }
  }

  private static void backOff(int failures, Cancellation cancellation) {
    double ms =
        Math.min(10 * Math.pow(2, failures), MAX_BACKOFF_MS)
            * ThreadLocalRandom.current().nextDouble(0.5, 1);
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(cancellation.clamp((int) ms)));
  }
}
