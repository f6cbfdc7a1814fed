// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import javax.sql.DataSource;

/**
 * Recognizes HikariCP by name. By default it does not call beginRequest() and endRequest(), and an
 * application may make the same calls as the pool, so their order proves nothing.
 */
final class Hikari {
  private Hikari() {}

  /** Unlike a wrapper, the pool itself never returns a connection that its caller is using. */
  static boolean isPool(DataSource source) {
    return source.getClass().getName().equals("com.zaxxer.hikari.HikariDataSource");
  }

  /** Whether this thread is returning a connection to the pool. */
  static boolean isTakingBack() {
    return StackWalker.getInstance().walk(frames -> frames.anyMatch(Hikari::isClose));
  }

  private static boolean isClose(StackWalker.StackFrame frame) {
    return frame.getClassName().endsWith("hikari.pool.ProxyConnection")
        && frame.getMethodName().equals("close");
  }
}
