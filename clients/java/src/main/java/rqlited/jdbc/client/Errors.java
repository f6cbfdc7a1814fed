// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.sql.SQLDataException;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLIntegrityConstraintViolationException;
import java.sql.SQLInvalidAuthorizationSpecException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLNonTransientException;
import java.sql.SQLTimeoutException;
import java.sql.SQLTransactionRollbackException;
import java.sql.SQLTransientConnectionException;
import java.sql.SQLTransientException;
import java.util.Map;

/** Chooses the class, SQLState and error code of every exception. */
public final class Errors {
  public static final int SQLITE_ERROR = 1;
  static final int SQLITE_BUSY = 5;
  static final int SQLITE_READONLY = 8;
  static final int SQLITE_INTERRUPT = 9;
  static final int SQLITE_SCHEMA = 17;
  static final int SQLITE_TOOBIG = 18;
  static final int SQLITE_CONSTRAINT = 19;
  static final int SQLITE_MISMATCH = 20;
  static final int SQLITE_AUTH = 23;

  // In the order of https://sqlite.org/rescode.html. Programs for sqlite-jdbc match these in
  // messages.
  private static final String[] CODES =
      ("OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND"
              + " FULL CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH"
              + " FORMAT RANGE NOTADB")
          .split(" ");
  private static final String[] CONSTRAINTS =
      ("CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID"
              + " PINNED DATATYPE")
          .split(" ");
  private static final Map<String, String> CONSTRAINT_STATES =
      Map.of(
          "CHECK",
          "23514",
          "FOREIGNKEY",
          "23503",
          "NOTNULL",
          "23502",
          "PRIMARYKEY",
          "23505",
          "UNIQUE",
          "23505",
          "ROWID",
          "23505");

  private Errors() {}

  static SQLException sqlite(int extendedCode, String message) {
    int code = extendedCode & 0xff;
    int detail = extendedCode >> 8;
    String constraint =
        code == SQLITE_CONSTRAINT && detail > 0 && detail <= CONSTRAINTS.length
            ? CONSTRAINTS[detail - 1]
            : "";
    String name = CODES[code > 0 && code < CODES.length ? code : SQLITE_ERROR];
    String text =
        "[SQLITE_" + name + (constraint.isEmpty() ? "" : "_" + constraint) + "] " + message;
    // Statements that no user may run have this code too.
    if (code == SQLITE_AUTH && message.contains(" needs the permission ")) {
      return new SQLNonTransientException(text, "42501", code);
    }
    return switch (code) {
      case SQLITE_ERROR -> new SQLException(text, "42000", code);
      case SQLITE_BUSY -> new SQLTransientException(text, "40001", code);
      case SQLITE_READONLY -> new SQLNonTransientException(text, "25006", code);
      case SQLITE_INTERRUPT -> new SQLTimeoutException(text, "57014", code);
      case SQLITE_TOOBIG, SQLITE_MISMATCH -> new SQLDataException(text, "22000", code);
      case SQLITE_CONSTRAINT ->
          new SQLIntegrityConstraintViolationException(
              text, CONSTRAINT_STATES.getOrDefault(constraint, "23000"), code);
      default -> new SQLException(text, "HY000", code);
    };
  }

  static SQLException of(CallFailure failure) {
    String text = failure.getMessage();
    return switch (failure.kind) {
      case SQL -> sqlite(failure.sqliteCode, text);
      case CANCELLED ->
          sqlite(SQLITE_INTERRUPT, "timed out or cancelled; nothing was applied: " + text);
      case CONFLICT ->
          new SQLTransactionRollbackException("[SQLITE_BUSY] " + text, "40001", SQLITE_BUSY);
      case UNAVAILABLE, TOO_OLD ->
          new SQLTransientConnectionException("nothing was applied: " + text, "08006");
      case UNKNOWN ->
          new SQLNonTransientConnectionException(
              "the write may have been applied; check the data before repeating it: " + text,
              "08007");
      case RESULTS_LOST ->
          new SQLNonTransientException(
              "the request ran, but its results were lost; do not repeat a write: " + text,
              "58030");
      case UNAUTHENTICATED ->
          new SQLInvalidAuthorizationSpecException(
              "wrong or missing user or password: " + text, "28000");
      case DENIED -> new SQLNonTransientException(text, "42501");
      case REJECTED -> new SQLNonTransientException(text, "HY000");
    };
  }

  /** The cause's SQLState decides whether a retry of the transaction makes sense. */
  static SQLException aborted(SQLException cause) {
    String text =
        "the transaction was aborted, and nothing of it was applied; call rollback(): "
            + cause.getMessage();
    return cause instanceof SQLTransientException
        ? new SQLTransactionRollbackException(text, "40001", SQLITE_BUSY, cause)
        : new SQLNonTransientException(text, "25000", cause);
  }

  /** Whether the user lacks a permission, or the connection is read-only. */
  public static boolean isNotPermitted(SQLException e) {
    return e.getErrorCode() == SQLITE_READONLY || "42501".equals(e.getSQLState());
  }

  public static SQLException configuration(String message) {
    return new SQLNonTransientConnectionException(message, "08001");
  }

  public static SQLException closed() {
    return new SQLNonTransientConnectionException("the connection is closed", "08003");
  }

  public static SQLException misuse(String message) {
    return new SQLNonTransientException(message, "HY010");
  }

  public static SQLException conversion(String type, Exception cause) {
    return new SQLDataException("cannot convert the value to " + type, "22018", cause);
  }

  /** The SQLState is not 0A000, on which HikariCP discards the connection. */
  public static SQLFeatureNotSupportedException unsupported(String feature) {
    return new SQLFeatureNotSupportedException("rqlited-jdbc does not support " + feature, "HYC00");
  }

  /** Returns the zero-based position of a column or parameter. */
  public static int checkIndex(String what, int index, int count) throws SQLException {
    if (index < 1 || index > count) {
      throw new SQLNonTransientException(
          what + " " + index + " is out of range: there are " + count, "07009");
    }
    return index - 1;
  }

  public static void checkNotNegative(String what, long value) throws SQLException {
    if (value < 0) {
      throw misuse(what + " must not be negative");
    }
  }
}
