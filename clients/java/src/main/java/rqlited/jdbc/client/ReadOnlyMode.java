// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.sql.SQLException;
import java.util.List;
import rqlited.v1.RunRequest;

/**
 * A database that is opened read-only. Unlike the server's query_only, it allows statements that
 * leave the main database alone, such as writes to TEMP tables. The server's EXPLAIN identifies
 * them.
 */
final class ReadOnlyMode {
  private static final RunRequest QUERY_ONLY = RunRequest.newBuilder().setQueryOnly(true).build();
  // Columns of EXPLAIN, and their meaning for the opcode Transaction.
  private static final int OPCODE = 1;
  private static final int DATABASE = 2;
  private static final int WRITES = 3;
  private static final Long TEMP = 1L;

  private ReadOnlyMode() {}

  /** Returns the fields that keep a request with these commands from changing the main database. */
  static RunRequest restrict(Session session, List<Command> commands) throws SQLException {
    Sql sql = commands.get(0).sql();
    // In a script or a mixed batch, one statement can change what the next one refers to.
    if (!sql.isSingle() || commands.stream().anyMatch(command -> command.sql() != sql)) {
      return QUERY_ONLY;
    }
    return switch (sql.verb()) {
      case QUERY, PRAGMA -> QUERY_ONLY;
      case BEGIN, END -> RunRequest.getDefaultInstance();
      default -> {
        long schema = (Long) session.query("PRAGMA schema_version").get(0)[0];
        yield session.query("EXPLAIN " + sql.text).stream().anyMatch(ReadOnlyMode::writesToMain)
            ? QUERY_ONLY
            : RunRequest.newBuilder().setSchemaVersion(schema + 1).build();
      }
    };
  }

  private static boolean writesToMain(Object[] instruction) {
    return instruction[OPCODE].equals("Vacuum")
        || (instruction[OPCODE].equals("Transaction")
            && !instruction[DATABASE].equals(TEMP)
            && !instruction[WRITES].equals(0L));
  }
}
