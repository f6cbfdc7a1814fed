// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import rqlited.jdbc.client.Response.Result;
import rqlited.v1.Column;
import rqlited.v1.PackedRows;

/**
 * The response to one request.
 *
 * <p>A query outside a transaction borrows the channel, and streams. Any other response is read to
 * its end at once, because that acknowledges a write and carries the state for the next request.
 */
public final class Reply implements Rows {
  /** The counters after one statement. With RETURNING, changes is the number of rows. */
  public record Count(long changes, long rowid) {}

  final Cancellation cancellation;
  rqlited.v1.Connection before;
  rqlited.v1.Connection state; // null until the last message
  boolean began; // the driver's BEGIN succeeded

  private final Session session;
  private final int hidden;
  private final long maxRows;
  private final Spool spool = new Spool();
  private final List<Count> counts = new ArrayList<>();
  private List<Column> columns = List.of();
  private SQLException error;
  private int earlierCounts;
  private long rowsReceived;
  private long rowsReturned;
  private RowBatch batch;
  private volatile Channel stream;
  private Router lender;
  private long fetchedAtMs;
  private volatile WeakReference<Object> owner;

  /** The first hidden statements are the driver's own. Rows beyond maxRows are discarded. */
  Reply(Session session, Cancellation cancellation, int hidden, long maxRows) {
    this.session = session;
    this.cancellation = cancellation;
    this.hidden = hidden;
    this.maxRows = maxRows;
  }

  /** Returns the error of the statement that failed, or null. */
  public SQLException error() {
    return error;
  }

  /** Returns one element for each statement that succeeded. */
  public List<Count> counts() {
    return counts;
  }

  /** Includes the rows that triggers and foreign keys changed. */
  public long totalChanges() {
    return state == null ? 0 : state.getTotalChanges() - before.getTotalChanges();
  }

  public long rowidBefore() {
    return before.getLastInsertRowid();
  }

  public long rowidAfter() {
    return (state == null ? before : state).getLastInsertRowid();
  }

  @Override
  public List<Column> columns() {
    return columns;
  }

  @Override
  public Object[] next() throws SQLException {
    if (rowsReturned == maxRows || ((batch == null || !batch.hasNext()) && !nextBatch())) {
      close();
      return null;
    }
    rowsReturned++;
    return batch.next(columns.size());
  }

  @Override
  public void close() {
    session.lock.lock();
    try {
      endStream();
      spool.close();
      batch = null;
    } finally {
      session.lock.unlock();
    }
  }

  /** Reads the response to its end. Returns whether its statements succeeded. */
  boolean discardRows() {
    for (spool.close(); stream != null; spool.close()) {
      fetch();
    }
    return error == null;
  }

  /** Includes the counters of the previous request, if any. A command keeps only its last count. */
  Reply after(Reply previous, boolean sameCommand) {
    if (previous != null) {
      before = previous.before;
      earlierCounts = previous.counts.size() - (sameCommand ? 1 : 0);
      counts.addAll(0, previous.counts.subList(0, earlierCounts));
    }
    return this;
  }

  /** Discards the results of an earlier attempt. */
  void clear() {
    spool.close();
    counts.clear();
    columns = List.of();
    error = null;
    rowsReceived = 0;
  }

  /** Reads until rows may be returned. */
  void read(Channel channel, Router router) throws IOException {
    boolean complete = false;
    for (Response response; (response = receive(channel)) != null; ) {
      complete = response.connection != null;
      if (response.stateless && !spool.isEmpty()) {
        router.lend();
        lender = router;
        stream = channel;
        fetchedAtMs = Background.nowMs();
        return;
      }
    }
    if (!complete) {
      throw new IOException("the response is incomplete");
    }
    router.note(channel);
  }

  boolean isStreaming() {
    return stream != null;
  }

  /** Lets the session close a streamed result once its only reader is unreachable. */
  public void setOwner(Object reader) {
    if (isStreaming()) {
      owner = new WeakReference<>(reader);
    }
  }

  void closeIfAbandoned() {
    if (owner != null && owner.refersTo(null)) {
      close();
    }
  }

  /** Reads ahead for a slow application, since the node cancels a result that is not being read. */
  void keepAlive(int idleMs) {
    try {
      if (Background.nowMs() - fetchedAtMs >= idleMs && stream.isReadable()) {
        fetch();
      }
    } catch (IOException e) {
      fail(e);
    }
  }

  /** Ends a blocked read. Any thread may call this. */
  void abort() {
    Channel channel = stream;
    if (channel != null) {
      channel.close();
    }
  }

  private boolean nextBatch() throws SQLException {
    session.lock.lock();
    try {
      batch = null;
      while (spool.isEmpty() && stream != null) {
        fetch();
      }
      PackedRows packed = spool.poll();
      if (packed != null) {
        batch = new RowBatch(packed);
      } else if (error != null) {
        throw error;
      }
      return packed != null;
    } catch (IOException e) {
      throw Errors.of(spoolFailure(e));
    } finally {
      session.lock.unlock();
    }
  }

  private void fetch() {
    try {
      cancellation.restart();
      stream.limit(cancellation, Transport.LONG_SILENCE_MS);
      if (receive(stream) == null) {
        lender.note(stream);
        endStream();
      }
      fetchedAtMs = Background.nowMs();
    } catch (IOException e) {
      fail(e);
    }
  }

  private void fail(IOException e) {
    var kind = cancellation.isDue() ? CallFailure.Kind.CANCELLED : CallFailure.Kind.UNAVAILABLE;
    error =
        Errors.of(
            new CallFailure(
                kind, "the result is incomplete; run the query again: " + e.getMessage()));
    endStream();
  }

  private void endStream() {
    if (stream != null) {
      stream.reset();
      lender.takeBack(stream);
      stream = null;
      session.streams.remove(this);
    }
  }

  private Response receive(Channel channel) throws IOException {
    byte[] message = channel.receive();
    if (message == null) {
      return null;
    }
    Response response = new Response(message);
    if (response.connection != null) {
      state = response.connection;
    }
    for (Result result : response.results) {
      add(result, message.length / response.results.size());
    }
    return response;
  }

  private void add(Result result, int approximateBytes) throws CallFailure {
    int index = result.statement - hidden + earlierCounts;
    if (!result.columns.isEmpty()) {
      columns = new Columns(result.columns);
    }
    long rows = result.rows.getKinds().size() / Math.max(1, columns.size());
    try {
      if (rows > 0 && rowsReceived < maxRows) {
        spool.add(result.rows, approximateBytes);
      }
    } catch (IOException e) {
      throw spoolFailure(e);
    }
    rowsReceived += rows;
    if (index >= 0 && index < counts.size()) {
      rows += counts.remove(index).changes;
    }
    if (result.error != null) {
      error = Errors.sqlite(result.error.getSqliteCode(), result.error.getMessage());
    } else if (index < 0) {
      began = true;
    } else {
      counts.add(new Count(rows + result.rowsAffected, result.lastInsertId));
    }
  }

  private static CallFailure spoolFailure(IOException e) {
    return new CallFailure(
        CallFailure.Kind.RESULTS_LOST, "cannot buffer rows in java.io.tmpdir: " + e);
  }
}
