// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.IOException;

/**
 * Ends one execution early. Any thread may call {@link #cancel}; the executing thread polls.
 *
 * <p>A cancel or query timeout first asks the server to stop, so that the outcome is known. The
 * call is abandoned only if no response follows.
 */
public final class Cancellation {
  private static final int GRACE_MS = 3000;

  private final long timeoutMs;
  private final long abandonMs;
  private volatile boolean cancelled;
  private long cancelAtMs;
  private long abandonAtMs;
  private Runnable cancelOnServer;

  /** Cancels after timeoutMs, and stops waiting after abandonMs. 0 means no limit. */
  public Cancellation(long timeoutMs, long abandonMs) {
    this.timeoutMs = timeoutMs;
    this.abandonMs = abandonMs;
    restart();
  }

  public void cancel() {
    cancelled = true;
  }

  /** Time that the application spends between two reads of a result does not count. */
  void restart() {
    cancelAtMs = timeoutMs == 0 ? Long.MAX_VALUE : Background.nowMs() + timeoutMs;
    abandonAtMs = abandonMs == 0 ? Long.MAX_VALUE : Background.nowMs() + abandonMs;
  }

  /** Sets how to cancel the running call. With null, it is abandoned at once. */
  void onCancel(Runnable action) {
    cancelOnServer = action;
  }

  /** Returns the given time, shortened to what is left. */
  int clamp(int ms) {
    long end = Math.min(cancelAtMs, abandonAtMs);
    return end == Long.MAX_VALUE ? ms : (int) Math.max(1, Math.min(ms, end - Background.nowMs()));
  }

  /** Returns the time until the call is abandoned, or 0 if there is no limit. */
  long remainingMs() {
    long end = Math.min(timeoutMs == 0 ? Long.MAX_VALUE : cancelAtMs + GRACE_MS, abandonAtMs);
    return end == Long.MAX_VALUE ? 0 : Math.max(1, end - Background.nowMs());
  }

  boolean isDue() {
    long end = Math.min(cancelAtMs, abandonAtMs);
    return cancelled || (end != Long.MAX_VALUE && Background.nowMs() >= end);
  }

  void poll() throws IOException {
    if (!isDue()) {
      return;
    }
    long now = Background.nowMs();
    if (cancelOnServer == null || now >= abandonAtMs) {
      throw new IOException("no response in time");
    }
    Background.WORKERS.execute(cancelOnServer);
    cancelOnServer = () -> {};
    abandonAtMs = Math.min(abandonAtMs, now + GRACE_MS);
  }
}
