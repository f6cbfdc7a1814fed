// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import rqlited.v1.RunRequest;

/**
 * A database that is opened read-only. Unlike the server's query_only, it allows statements that
 * leave the main database alone, such as writes to TEMP tables. The server's EXPLAIN identifies
 * them. One statement can change what the next one refers to, so each has its own request.
 */
final class ReadOnlyMode {
  private static final RunRequest QUERY_ONLY = RunRequest.newBuilder().setQueryOnly(true).build();
  // Columns of EXPLAIN, and their meaning for the opcode Transaction.
  private static final int OPCODE = 1;
  private static final int DATABASE = 2;
  private static final int WRITES = 3;
  private static final Long TEMP = 1L;

  private ReadOnlyMode() {}

  /** As {@link Session#run}, whose lock the caller holds. */
  static Reply run(Session session, List<Command> commands, Cancellation limit, long maxRows)
      throws SQLException {
    Sql sql = commands.get(0).sql();
    if (commands.stream().noneMatch(each -> each.sql().mayModify() || each.sql().mayCommit(true))) {
      return session.submit(QUERY_ONLY, commands, limit, maxRows);
    }
    if (sql.isSingle()
        && sql.changesRows()
        && commands.stream().allMatch(command -> command.sql() == sql)) {
      return session.submit(restriction(session, sql), commands, limit, maxRows);
    }
    Reply last = null;
    for (Command command : commands) {
      boolean sameCommand = false;
      for (Command statement : statementsOf(command)) {
        if (last != null && !last.discardRows()) {
          return last;
        }
        RunRequest fields = restriction(session, statement.sql());
        last = session.submit(fields, List.of(statement), limit, maxRows).after(last, sameCommand);
        sameCommand = true;
      }
    }
    return last;
  }

  /** Returns the fields that keep this statement from changing the main database. */
  private static RunRequest restriction(Session session, Sql statement) throws SQLException {
    return switch (statement.isSingle() ? statement.verb() : Sql.Verb.OTHER) {
      case QUERY, PRAGMA -> QUERY_ONLY;
      case BEGIN, END -> RunRequest.getDefaultInstance();
      default -> {
        long schema = (Long) session.query("PRAGMA schema_version").get(0)[0];
        yield sparesMain(session, statement)
            ? RunRequest.newBuilder().setSchemaVersion(schema + 1).build()
            : QUERY_ONLY;
      }
    };
  }

  private static boolean sparesMain(Session session, Sql statement) throws SQLException {
    try {
      return session.query("EXPLAIN " + statement.text).stream()
          .noneMatch(ReadOnlyMode::writesToMain);
    } catch (SQLException e) {
      if (e.getErrorCode() != Errors.SQLITE_ERROR) {
        throw e;
      }
      return false; // the statement itself reports why it does not compile
    }
  }

  private static boolean writesToMain(Object[] instruction) {
    return instruction[OPCODE].equals("Vacuum")
        || (instruction[OPCODE].equals("Transaction")
            && !instruction[DATABASE].equals(TEMP)
            && !instruction[WRITES].equals(0L));
  }

  private static List<Command> statementsOf(Command script) {
    List<Command> statements = new ArrayList<>();
    int used = 0;
    for (String text : Lexer.split(script.sql().text)) {
      Sql sql = new Sql(text);
      int first = used;
      used += sql.parameterCount();
      statements.add(new Command(sql, Arrays.copyOfRange(script.values(), first, used)));
    }
    return statements.isEmpty() ? List.of(script) : statements;
  }
}
