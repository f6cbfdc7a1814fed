// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** The driver's daemon threads. They exit when idle, so an application server can unload it. */
public final class Background {
  private static final int IDLE_SECONDS = 2;
  private static final ScheduledThreadPoolExecutor TIMER =
      new ScheduledThreadPoolExecutor(1, Background::newThread);
  static final Executor WORKERS =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          Background::newThread);

  static {
    TIMER.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
    TIMER.allowCoreThreadTimeOut(true);
    TIMER.setRemoveOnCancelPolicy(true);
  }

  private Background() {}

  /** Runs a task once, after a delay. The task may block. */
  static Future<?> after(long delayMs, Runnable task) {
    return TIMER.schedule(() -> WORKERS.execute(task), delayMs, TimeUnit.MILLISECONDS);
  }

  /** Repeats a task until it is cancelled. The task may block, and never overlaps itself. */
  public static Future<?> every(long periodMs, Runnable task) {
    AtomicBoolean running = new AtomicBoolean();
    Runnable once =
        () -> {
          try {
            task.run();
          } finally {
            running.set(false);
          }
        };
    return TIMER.scheduleWithFixedDelay(
        () -> {
          if (running.compareAndSet(false, true)) {
            WORKERS.execute(once);
          }
        },
        periodMs,
        periodMs,
        TimeUnit.MILLISECONDS);
  }

  /** Returns monotonic time. */
  public static long nowMs() {
    return System.nanoTime() / 1_000_000;
  }

  private static Thread newThread(Runnable task) {
    Thread thread = new Thread(task, "rqlited-jdbc");
    thread.setDaemon(true);
    return thread;
  }
}
