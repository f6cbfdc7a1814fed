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

  private final Session session;
  private final Cancellation limit;
  private final long maxRows;
  private final int retryTimeoutMs;

  ReadOnlyMode(Session session, Cancellation limit, long maxRows, int retryTimeoutMs) {
    this.session = session;
    this.limit = limit;
    this.maxRows = maxRows;
    this.retryTimeoutMs = retryTimeoutMs;
  }

  /** As {@link Session#run}, whose lock the caller holds. */
  Reply run(List<Command> commands) throws SQLException {
    Sql sql = commands.get(0).sql();
    if (commands.stream().noneMatch(each -> each.sql().mayModify() || each.sql().mayCommit(true))) {
      return session.submit(QUERY_ONLY, commands, limit, maxRows);
    }
    if (sql.isSingle()
        && sql.changesRows()
        && commands.stream().allMatch(command -> command.sql() == sql)) {
      return submitChecked(commands);
    }
    Reply last = null;
    for (Command command : commands) {
      boolean sameCommand = false;
      for (Command statement : statementsOf(command)) {
        if (last != null && !last.discardRows()) {
          return last;
        }
        last = submitChecked(List.of(statement)).after(last, sameCommand);
        sameCommand = true;
      }
    }
    return last;
  }

  /**
   * Runs commands that share one statement. If the schema changes after the check, the server runs
   * nothing, so both are repeated.
   */
  private Reply submitChecked(List<Command> commands) throws SQLException {
    long deadlineMs = Background.nowMs() + retryTimeoutMs;
    while (true) {
      Reply reply = session.submit(restriction(commands.get(0).sql()), commands, limit, maxRows);
      boolean stale =
          reply.error() != null
              && reply.error().getErrorCode() == Errors.SQLITE_SCHEMA
              && reply.counts().isEmpty();
      if (!stale || session.isAborted() || limit.isDue() || Background.nowMs() >= deadlineMs) {
        return reply;
      }
      reply.close();
    }
  }

  /** Returns the fields that keep this statement from changing the main database. */
  private RunRequest restriction(Sql statement) throws SQLException {
    return switch (statement.isSingle() ? statement.verb() : Sql.Verb.OTHER) {
      case QUERY, PRAGMA -> QUERY_ONLY;
      case BEGIN, END -> RunRequest.getDefaultInstance();
      default -> {
        long schema = (Long) session.query("PRAGMA schema_version").get(0)[0];
        yield sparesMain(statement)
            ? RunRequest.newBuilder().setSchemaVersion(schema + 1).build()
            : QUERY_ONLY;
      }
    };
  }

  private boolean sparesMain(Sql statement) throws SQLException {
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
