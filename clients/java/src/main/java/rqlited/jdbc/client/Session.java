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
import java.util.concurrent.Future;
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
  private static final Command BEGIN_LOCKING = Command.of("BEGIN LOCKING");
  private static final Command BEGIN_READ_COMMITTED =
      Command.of("BEGIN ISOLATION LEVEL READ COMMITTED");
  private static final Command COMMIT = Command.of("COMMIT");
  private static final Command ROLLBACK = Command.of("ROLLBACK");

  private enum Phase {
    /** Only the application's own SQL starts transactions. */
    AUTOCOMMIT,
    /** BEGIN goes with the next statement. */
    PENDING,
    /** BEGIN has run. The application's SQL may have ended the transaction since. */
    STARTED,
    /** Like STARTED, after a savepoint in auto-commit mode. Without BEGIN, its release commits. */
    SAVEPOINT,
    /** An error ended the transaction. Statements fail until commit() or rollback(). */
    ABORTED
  }

  /** How the driver begins a transaction. */
  public enum Locking {
    CONFIGURED,
    OPTIMISTIC,
    LEASE
  }

  /** What has become of the latest writes since commit() or rollback(). */
  public enum Writes {
    NONE,
    OPEN,
    COMMITTED_BY_SQL,
    ROLLED_BACK_BY_SQL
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

  /** The transaction exceeded a size limit, and no request has succeeded since. */
  private SQLException tooLarge;

  /** A savepoint turned auto-commit off. A pool does not see that, and so does not undo it. */
  private volatile boolean manualBySavepoint;

  private volatile Writes writes = Writes.NONE;
  private volatile Locking locking = Locking.CONFIGURED;
  private volatile Cancellation heartbeat = new Cancellation(0, 0);
  private boolean mayHoldLocks;
  private boolean tickScheduled;
  private long usedAtMs;
  private volatile boolean readOnly;
  private volatile boolean readCommitted;
  private volatile int networkTimeoutMs;
  private volatile boolean closed;

  /** Connects, and checks the credentials. */
  public Session(Config config, long loginTimeoutMs) throws SQLException {
    this.config = config;
    readCommitted = config.readCommitted;
    transport = new Transport(config);
    Reply reply = new Reply(this, new Cancellation(0, loginTimeoutMs), 0, 0);
    try {
      transport.connect(reply.cancellation);
      // The server needs a state of its own to recognise a retry.
      transport.deliver(new Request(request().setSettings(config.settings).build()), reply, false);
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
    acquire();
    try {
      checkOpen();
      if (phase == Phase.ABORTED) {
        throw commitFailure;
      }
      commitFailure = null;
      return config.readOnly && !readOnly
          ? new ReadOnlyMode(this, cancellation, maxRows, config.retryTimeoutMs).run(commands)
          : submit(null, commands, cancellation, maxRows);
    } finally {
      lock.unlock();
    }
  }

  /** Sends the application's commands, with the further fields of restriction if it is not null. */
  Reply submit(
      RunRequest restriction, List<Command> commands, Cancellation cancellation, long maxRows)
      throws SQLException {
    RunRequest.Builder request = request().setQueryOnly(readOnly);
    if (restriction != null) {
      request.mergeFrom(restriction);
    }
    if (locking == Locking.OPTIMISTIC && !readCommitted) {
      request.setConcurrent(true);
    }
    Command begin = null;
    if (phase == Phase.PENDING) {
      begin = wantsLease() ? BEGIN_IMMEDIATE : wantsRowLocks() ? BEGIN_LOCKING : BEGIN;
      mayHoldLocks = begin != BEGIN;
      if (readCommitted) {
        begin = BEGIN_READ_COMMITTED;
      }
    } else if (phase == Phase.SAVEPOINT && inTransaction() && wantsLease()) {
      request.setNeedsLease(commands.stream().noneMatch(each -> each.sql().mayCommit(true)));
    }
    Reply reply = send(request, begin, commands, cancellation, maxRows);
    trackWrites(commands.subList(0, Math.min(commands.size(), reply.counts().size())));
    return reply;
  }

  private boolean wantsRowLocks() {
    return config.locking && !isReadOnly();
  }

  /** A holder of the lease ignores row locks, so with those not even a retry takes it. */
  private boolean wantsLease() {
    return !isReadOnly()
        && !config.locking
        && !readCommitted
        && (locking == Locking.CONFIGURED ? config.immediate : locking == Locking.LEASE);
  }

  private void trackWrites(List<Command> succeeded) {
    if (succeeded.isEmpty()) {
      return;
    }
    for (int i = 0; writes != Writes.OPEN && i < succeeded.size(); i++) {
      if (succeeded.get(i).sql().mayModify()) {
        writes = Writes.OPEN;
      }
    }
    if (writes == Writes.OPEN && !inTransaction()) {
      Sql last = succeeded.getLast().sql();
      writes =
          isAutoCommit()
              ? Writes.NONE
              : last.rollsBack() ? Writes.ROLLED_BACK_BY_SQL : Writes.COMMITTED_BY_SQL;
    }
  }

  /**
   * Pools request READ COMMITTED for programs that rely on serializable transactions, so only a
   * connection with that option gets it.
   */
  public void requestReadCommitted(boolean on) throws SQLException {
    if (readCommitted && !on && inTransaction()) {
      throw Errors.misuse(
          "cannot raise the isolation level of an open transaction; commit or roll back first");
    }
    readCommitted = on && config.readCommitted;
  }

  public void setLocking(Locking locking) {
    this.locking = locking;
  }

  /** Only Transactions.transact() overrides the locking, for as long as its work runs. */
  public boolean isInTransact() {
    return locking != Locking.CONFIGURED;
  }

  public boolean isAborted() {
    return phase == Phase.ABORTED;
  }

  /** Whether a transaction is open, and the server has no write of it to commit. */
  public boolean hasOnlyRead() {
    return inTransaction() && state.getReadOnly();
  }

  /** Call this before a SAVEPOINT. Leaves auto-commit mode, and returns the state to restore. */
  public Writes prepareSavepoint() {
    acquire();
    try {
      if (isAutoCommit()) {
        phase = Phase.SAVEPOINT;
        manualBySavepoint = true;
        if (!inTransaction()) {
          writes = Writes.NONE;
        }
      }
      return writes;
    } finally {
      lock.unlock();
    }
  }

  /** Call this after a rollback to a savepoint. */
  public void restoreWrites(Writes atSavepoint) {
    writes = atSavepoint;
  }

  public boolean isManualBySavepoint() {
    return manualBySavepoint && !isAutoCommit();
  }

  /** Restores auto-commit mode if a savepoint left it. Like close(), that rolls back. */
  public void returnToPool() {
    Cancellation limit = newCancellation(0);
    acquire();
    try {
      if (!closed && isManualBySavepoint()) {
        endTransaction(limit);
        phase = Phase.AUTOCOMMIT;
      }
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
      transport.deliver(new Request(config.template, Command.PING), reply, false);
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
    Cancellation limit = newCancellation(0);
    acquire();
    try {
      checkOpen();
      if (!on) {
        manualBySavepoint = false;
      }
      boolean released = phase == Phase.SAVEPOINT && !inTransaction();
      if (on == isAutoCommit() && !released) {
        return;
      }
      if (!inTransaction()) {
        writes = Writes.NONE; // unlike commit(), a change of mode may follow the SQL ROLLBACK
      }
      if (!on) {
        phase = inTransaction() ? Phase.STARTED : Phase.PENDING;
        commitFailure = null;
        return;
      }
      try {
        if (phase != Phase.PENDING) {
          commit(limit);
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
    commit(newCancellation(0));
  }

  private void commit(Cancellation limit) throws SQLException {
    acquire();
    try {
      checkManual();
      boolean discarded = writes == Writes.ROLLED_BACK_BY_SQL && !inTransaction();
      if (commitFailure == null && inTransaction() && !state.getReadOnly()) {
        try {
          checked(send(request(), null, List.of(COMMIT), limit, 0));
        } catch (SQLException e) {
          if (phase != Phase.ABORTED) {
            throw e; // still open, as after the violation of a deferred constraint
          }
          commitFailure = e;
        }
      }
      endTransaction(limit);
      if (commitFailure != null) {
        throw commitFailure;
      }
      if (discarded) {
        throw Errors.sqlite(
            Errors.SQLITE_ERROR, "cannot commit: a SQL statement has rolled the transaction back");
      }
    } finally {
      lock.unlock();
    }
  }

  public void rollback() throws SQLException {
    Cancellation limit = newCancellation(0);
    acquire();
    try {
      checkManual();
      boolean endedBySql =
          !inTransaction()
              && (phase == Phase.STARTED
                  || (phase == Phase.SAVEPOINT && writes == Writes.COMMITTED_BY_SQL));
      endTransaction(limit);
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
    return readOnly || config.readOnly;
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
    Cancellation limit = newCancellation(0);
    acquire();
    try {
      if (!closed) {
        transport.flush(cleanupLimit(limit));
        if (inTransaction() || state.getHasTemp()) {
          transport.tryDeliver(new Request(request().setClose(true).build()), cleanupLimit(limit));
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
    Cancellation limit = newCancellation(0);
    acquire();
    try {
      checkOpen();
      return checked(
          send(request().setDescribe(describe), null, List.of(command), limit, Long.MAX_VALUE));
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

  /** The driver's own BEGIN precedes the commands, unless it is null. */
  private Reply send(
      RunRequest.Builder options,
      Command begin,
      List<Command> commands,
      Cancellation cancellation,
      long maxRows)
      throws SQLException {
    Reply reply = new Reply(this, cancellation, begin == null ? 0 : 1, maxRows);
    reply.before = state;
    boolean open = inTransaction() || begin != null;
    boolean mayCommit = false;
    boolean begins = false;
    for (Command command : commands) {
      mayCommit |= command.sql().mayCommit(open);
      begins |= command.sql().mayBegin();
      mayHoldLocks =
          mayHoldLocks || (open && !command.sql().mayModify() && command.sql().mayLockRows());
    }
    mayHoldLocks |= begins;
    if (begin != null) {
      commands = new ArrayList<>(commands);
      commands.add(0, begin);
    }
    // With this flag, an auto-commit write fails after busy_timeout, and overwrites no locked row.
    options.setHeartbeat(open || begins || (mayCommit && config.readCommitted));
    options.setNeverReplays(options.getHeartbeat());
    Request request = new Request(options.build(), commands);
    try {
      if (open || begins || mayCommit || state.getHasTemp()) {
        transport.deliver(request, reply, mayCommit);
      } else {
        transport.deliverRead(request, reply);
      }
    } catch (CallFailure e) {
      reply.close();
      // The server reports every aborted transaction as a conflict, which invites a retry.
      SQLException error =
          e.kind == Kind.CONFLICT && tooLarge != null ? Errors.aborted(tooLarge) : Errors.of(e);
      if (e.isTransactionTooLarge() && open) {
        tooLarge = error;
      }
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
    tooLarge = null;
    adopt(reply, reply.error(), false);
    return reply;
  }

  /** Takes over a call's state. After an uncertain effect, the transaction must not commit. */
  private void adopt(Reply reply, SQLException error, boolean uncertain) {
    boolean wasOpen = inTransaction() || reply.began;
    if (reply.isStreaming()) {
      streams.forEach(Reply::closeIfAbandoned);
      streams.add(reply);
    } else if (reply.state != null) {
      state = reply.state;
      abort = false;
      detach = false;
    }
    if (!inTransaction()) {
      tooLarge = null;
    }
    abort |= uncertain && inTransaction();
    if (phase == Phase.PENDING && (wasOpen || inTransaction())) {
      phase = Phase.STARTED;
    }
    if ((phase == Phase.STARTED || phase == Phase.SAVEPOINT)
        && error != null
        && (inTransaction() ? uncertain : wasOpen)) {
      phase = Phase.ABORTED;
      commitFailure = Errors.aborted(error);
    }
    usedAtMs = Background.nowMs();
    scheduleTick();
  }

  /** Rolls back whatever is open. A transaction that the request does not reach expires. */
  private void endTransaction(Cancellation limit) {
    writes = Writes.NONE;
    tooLarge = null;
    phase = Phase.PENDING;
    if (!inTransaction()) {
      return;
    }
    Request request = new Request(request().build(), ROLLBACK);
    if (state.getReadOnly() && !mayHoldLocks && !abort) {
      // It has no effect that a later request could miss.
      transport.post(request, cleanupLimit(limit));
    } else {
      state = Objects.requireNonNullElse(transport.tryDeliver(request, cleanupLimit(limit)), state);
    }
    detach = !state.getAutocommit();
    abort = false;
  }

  /** The time for a request that may fail without harm: what the caller has left, at most. */
  private Cancellation cleanupLimit(Cancellation caller) {
    return new Cancellation(0, caller.clamp(config.connectTimeoutMs));
  }

  /** Takes the lock. A heartbeat that holds it is abandoned after the network timeout. */
  private void acquire() {
    if (lock.tryLock()) {
      return;
    }
    int timeoutMs = networkTimeoutMs;
    Future<?> timer = timeoutMs == 0 ? null : Background.after(timeoutMs, heartbeat::cancel);
    lock.lock();
    if (timer != null) {
      timer.cancel(false);
    }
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
        heartbeat = cleanupLimit(newCancellation(0));
        transport.post(
            new Request(
                RunRequest.newBuilder()
                    .setState(state.getState())
                    .setHeartbeat(true)
                    .setNeverReplays(true)
                    .build()),
            heartbeat);
        transport.flush(heartbeat);
      }
      streams.forEach(Reply::closeIfAbandoned);
      streams.forEach(reply -> reply.keepAlive(READ_AHEAD_MS));
      tickScheduled = false;
      scheduleTick();
      return true;
    } finally {
      lock.unlock();
    }
  }
}
