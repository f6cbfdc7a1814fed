// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.lang.ref.WeakReference;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import rqlited.jdbc.client.CallFailure.Kind;
import rqlited.v1.Column;
import rqlited.v1.RunRequest;

/** One SQLite connection on the cluster, with JDBC's transaction rules. Thread-safe. */
public final class Session {
  private static final int HEARTBEAT_MS = 250;
  private static final int READ_AHEAD_MS = 1000;
  private static final Command BEGIN = Command.of("BEGIN");
  private static final Command BEGIN_IMMEDIATE = Command.of("BEGIN IMMEDIATE");
  private static final Command COMMIT = Command.of("COMMIT");
  private static final Command ROLLBACK = Command.of("ROLLBACK");

  private enum Phase {
    /** Only the application's own SQL starts transactions. */
    AUTOCOMMIT,
    /** BEGIN goes with the next statement. */
    PENDING,
    /** BEGIN has run. The application's SQL may have ended the transaction since. */
    STARTED,
    /** An error ended the transaction. Statements fail until commit() or rollback(). */
    ABORTED
  }

  final ReentrantLock lock = new ReentrantLock();
  final Set<Reply> streams = ConcurrentHashMap.newKeySet();
  private final Config config;
  private final Transport transport;
  private final String id = UUID.randomUUID().toString().replace("-", "");
  private long serial;
  private volatile rqlited.v1.Connection state =
      rqlited.v1.Connection.newBuilder().setAutocommit(true).build();
  private boolean abort; // these two correct the state, as in RunRequest
  private boolean detach;
  private volatile Phase phase = Phase.AUTOCOMMIT;

  /** Why commit() must fail: the transaction was aborted, or the previous commit() lost it. */
  private SQLException commitFailure;

  private boolean mayHoldLease;
  private boolean tickScheduled;
  private long usedAtMs;
  private volatile boolean readOnly;
  private volatile int networkTimeoutMs;
  private volatile boolean closed;

  /** Connects, and checks the credentials. */
  public Session(Config config, long loginTimeoutMs) throws SQLException {
    this.config = config;
    transport = new Transport(config);
    Reply reply = new Reply(this, new Cancellation(0, loginTimeoutMs), 0, 0);
    try {
      transport.connect(reply.cancellation);
      // The server needs a state of its own to recognise a retry.
      transport.deliver(request().setSettings(config.settings).build(), reply, false);
      state = reply.state;
    } catch (CallFailure e) {
      transport.close();
      throw e.isRefusal()
          ? Errors.of(e)
          : new SQLTransientConnectionException(e.getMessage(), "08001");
    }
  }

  public Cancellation newCancellation(long timeoutMs) {
    return new Cancellation(timeoutMs, networkTimeoutMs);
  }

  /** Runs commands in one request, up to the first that fails. The reply holds that error. */
  public Reply run(List<Command> commands, Cancellation cancellation, long maxRows)
      throws SQLException {
    lock.lock();
    try {
      checkOpen();
      if (phase == Phase.ABORTED) {
        throw commitFailure;
      }
      commitFailure = null;
      RunRequest.Builder request = request().setQueryOnly(readOnly);
      if (phase == Phase.PENDING) {
        mayHoldLease = config.immediate && !readOnly;
        request.addStatements((mayHoldLease ? BEGIN_IMMEDIATE : BEGIN).encode(null));
      }
      return send(request, commands, cancellation, maxRows);
    } finally {
      lock.unlock();
    }
  }

  /** Runs one of the driver's own queries. It joins an open transaction, but starts none. */
  public List<Object[]> query(String sql, Object... values) throws SQLException {
    try (Reply reply = inspect(Command.of(sql, values), false)) {
      List<Object[]> rows = new ArrayList<>();
      for (Object[] row; (row = reply.next()) != null; ) {
        rows.add(row);
      }
      return rows;
    }
  }

  /** Returns the columns of a statement without running it. */
  public List<Column> describe(Command command) throws SQLException {
    try (Reply reply = inspect(command, true)) {
      return reply.columns();
    }
  }

  /** Checks that the cluster serves this user. It leaves an open transaction alone. */
  public boolean isValid(long timeoutMs) {
    Reply reply = new Reply(this, new Cancellation(0, timeoutMs), 0, 0);
    try {
      if (closed
          || !(lock.tryLock()
              || lock.tryLock(
                  timeoutMs == 0 ? Long.MAX_VALUE : timeoutMs, TimeUnit.MILLISECONDS))) {
        return false;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
    try {
      transport.deliver(
          config.template.toBuilder().addStatements(Command.PING.encode(null)).build(),
          reply,
          false);
      return !state.getTempLost(); // a pool then replaces the connection
    } catch (CallFailure e) {
      return e.kind == Kind.DENIED; // a user who may only write
    } finally {
      lock.unlock();
    }
  }

  public boolean isAutoCommit() {
    return phase == Phase.AUTOCOMMIT;
  }

  public void setAutoCommit(boolean on) throws SQLException {
    lock.lock();
    try {
      checkOpen();
      if (on == isAutoCommit()) {
        return;
      }
      if (!on) {
        phase = inTransaction() ? Phase.STARTED : Phase.PENDING;
        commitFailure = null;
        return;
      }
      try {
        if (phase != Phase.PENDING) {
          commit();
        }
      } finally {
        if (!inTransaction()) {
          phase = Phase.AUTOCOMMIT;
        }
      }
    } finally {
      lock.unlock();
    }
  }

  public void commit() throws SQLException {
    lock.lock();
    try {
      checkManual();
      if (commitFailure == null && inTransaction() && !state.getReadOnly()) {
        try {
          checked(send(request(), List.of(COMMIT), newCancellation(0), 0));
        } catch (SQLException e) {
          if (phase != Phase.ABORTED) {
            throw e; // still open, as after the violation of a deferred constraint
          }
          commitFailure = e;
        }
      }
      endTransaction();
      if (commitFailure != null) {
        throw commitFailure;
      }
    } finally {
      lock.unlock();
    }
  }

  public void rollback() throws SQLException {
    lock.lock();
    try {
      checkManual();
      boolean endedBySql = phase == Phase.STARTED && !inTransaction();
      endTransaction();
      commitFailure = null;
      if (endedBySql) {
        throw Errors.sqlite(
            Errors.SQLITE_ERROR,
            "cannot roll back: a SQL statement has already ended the transaction");
      }
    } finally {
      lock.unlock();
    }
  }

  public boolean isReadOnly() {
    return readOnly;
  }

  public void setReadOnly(boolean on) {
    readOnly = on;
  }

  public int networkTimeoutMs() {
    return networkTimeoutMs;
  }

  public void setNetworkTimeoutMs(int ms) {
    networkTimeoutMs = ms;
  }

  public boolean isClosed() {
    return closed;
  }

  public void checkOpen() throws SQLException {
    if (closed) {
      throw Errors.closed();
    }
  }

  /** Rolls back an open transaction, and frees the TEMP objects. */
  public void close() {
    lock.lock();
    try {
      if (!closed) {
        transport.flush();
        if (inTransaction() || state.getHasTemp()) {
          transport.tryDeliver(request().setClose(true).build());
        }
      }
    } finally {
      disconnect();
      lock.unlock();
    }
  }

  /** Closes without waiting for a running statement. An open transaction expires on the server. */
  public void disconnect() {
    closed = true;
    streams.forEach(Reply::abort);
    transport.close();
  }

  /** Returns the reply, or throws its statement's error. */
  public static Reply checked(Reply reply) throws SQLException {
    if (reply.error() != null) {
      reply.close();
      throw reply.error();
    }
    return reply;
  }

  private Reply inspect(Command command, boolean describe) throws SQLException {
    lock.lock();
    try {
      checkOpen();
      return checked(
          send(
              request().setDescribe(describe),
              List.of(command),
              newCancellation(0),
              Long.MAX_VALUE));
    } finally {
      lock.unlock();
    }
  }

  public void checkManual() throws SQLException {
    checkOpen();
    if (isAutoCommit()) {
      throw Errors.misuse("the connection is in auto-commit mode; call setAutoCommit(false) first");
    }
  }

  public long lastInsertRowid() {
    return state.getLastInsertRowid();
  }

  public boolean inTransaction() {
    return !state.getAutocommit() && !detach;
  }

  private RunRequest.Builder request() {
    return config.template.toBuilder()
        .setState(state.getState())
        .setConnectionId(id)
        .setSerial(++serial)
        .setAbort(abort)
        .setDetach(detach);
  }

  /** The request holds no statement yet, or the driver's BEGIN. */
  private Reply send(
      RunRequest.Builder request, List<Command> commands, Cancellation cancellation, long maxRows)
      throws SQLException {
    Reply reply = new Reply(this, cancellation, request.getStatementsCount(), maxRows);
    reply.before = state;
    boolean open = inTransaction() || request.getStatementsCount() > 0;
    boolean mayCommit = false;
    boolean begins = false;
    Sql previous = null;
    for (Command command : commands) {
      request.addStatements(command.encode(previous));
      previous = command.sql();
      mayCommit |= previous.mayCommit(open);
      begins |= previous.mayBegin();
    }
    mayHoldLease |= begins;
    request.setHeartbeat(open || begins);
    try {
      if (open || begins || mayCommit || state.getHasTemp()) {
        transport.deliver(request.build(), reply, mayCommit);
      } else {
        transport.deliverRead(request.build(), reply);
      }
    } catch (CallFailure e) {
      reply.close();
      SQLException error = Errors.of(e);
      adopt(reply, error, e.kind != Kind.SQL && !e.isRefusal());
      // Outside a transaction, this marks the counters as unknown.
      abort |= e.kind == Kind.UNKNOWN || (e.kind == Kind.RESULTS_LOST && reply.state == null);
      if (e.kind == Kind.UNKNOWN && phase == Phase.ABORTED) {
        commitFailure = error;
      }
      throw error;
    } catch (RuntimeException | Error e) {
      disconnect(); // for example, out of memory in the middle of a message
      throw e;
    }
    adopt(reply, reply.error(), false);
    return reply;
  }

  /** Takes over a call's state. After an uncertain effect, the transaction must not commit. */
  private void adopt(Reply reply, SQLException error, boolean uncertain) {
    boolean wasOpen = inTransaction() || reply.began;
    if (reply.isStreaming()) {
      streams.add(reply);
    } else if (reply.state != null) {
      state = reply.state;
      abort = false;
      detach = false;
    }
    abort |= uncertain && inTransaction();
    if (phase == Phase.PENDING && (wasOpen || inTransaction())) {
      phase = Phase.STARTED;
    }
    if (phase == Phase.STARTED && error != null && (inTransaction() ? uncertain : wasOpen)) {
      phase = Phase.ABORTED;
      commitFailure = Errors.aborted(error);
    }
    usedAtMs = Background.nowMs();
    scheduleTick();
  }

  /** Rolls back whatever is open. A transaction that the request does not reach expires. */
  private void endTransaction() {
    phase = Phase.PENDING;
    if (!inTransaction()) {
      return;
    }
    RunRequest request = request().addStatements(ROLLBACK.encode(null)).build();
    if (state.getReadOnly() && !mayHoldLease && !abort) {
      transport.post(request); // it has no effect that a later request could miss
    } else {
      state = Objects.requireNonNullElse(transport.tryDeliver(request), state);
    }
    detach = !state.getAutocommit();
    abort = false;
  }

  private boolean needsHeartbeats() {
    return inTransaction() && !abort;
  }

  private void scheduleTick() {
    if (!tickScheduled && !closed && (needsHeartbeats() || !streams.isEmpty())) {
      tickScheduled = true;
      tickLater(new WeakReference<>(this));
    }
  }

  /** The reference is weak, so that the transaction of a leaked connection expires. */
  private static void tickLater(WeakReference<Session> reference) {
    Background.after(
        HEARTBEAT_MS,
        () -> {
          Session session = reference.get();
          if (session != null && !session.tick()) {
            tickLater(reference);
          }
        });
  }

  /**
   * Keeps the write lease and streamed results while the application pauses. False if it is busy.
   */
  private boolean tick() {
    if (!lock.tryLock()) {
      return false;
    }
    try {
      if (!closed && needsHeartbeats() && Background.nowMs() - usedAtMs >= HEARTBEAT_MS) {
        // If the transaction is lost, its next statement reports that.
        transport.post(
            RunRequest.newBuilder().setState(state.getState()).setHeartbeat(true).build());
        transport.flush();
      }
      streams.forEach(reply -> reply.keepAlive(READ_AHEAD_MS));
      tickScheduled = false;
      scheduleTick();
      return true;
    } finally {
      lock.unlock();
    }
  }
}
