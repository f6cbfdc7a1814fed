import com.google.protobuf.ByteString;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import rqlited.v1.DatabaseGrpc;
import rqlited.v1.Failure;
import rqlited.v1.Result;
import rqlited.v1.Row;
import rqlited.v1.RunRequest;
import rqlited.v1.Statement;
import rqlited.v1.Value;

/** Increments a counter in concurrent transactions. The argument is a node's HTTP address. */
public final class Counter {
  private static final int WORKERS = 4;
  private static final int INCREMENTS = 10;
  private static final int MAX_ATTEMPTS = 100;
  private static final Metadata.Key<String> FAILURE =
      Metadata.Key.of("rqlite-error", Metadata.ASCII_STRING_MARSHALLER);

  /** A logical SQLite connection, for one thread. Connections can share a channel. */
  private static final class Connection implements AutoCloseable {
    private final DatabaseGrpc.DatabaseBlockingStub stub;
    private ByteString state = ByteString.EMPTY;
    private boolean autocommit = true;

    Connection(Channel channel) {
      stub = DatabaseGrpc.newBlockingStub(channel);
    }

    List<Row> run(String sql, Value... parameters) throws SQLException {
      var statement = Statement.newBuilder().setSql(sql).addAllParameters(List.of(parameters));
      var request = RunRequest.newBuilder().setState(state).addStatements(statement).build();

      // Read the stream to its end first: the new state and the call's status come last.
      var results = new ArrayList<Result>();
      stub.withDeadlineAfter(30, TimeUnit.SECONDS).run(request).forEachRemaining(response -> {
        results.addAll(response.getResultsList());
        if (response.hasConnection()) {
          state = response.getConnection().getState();
          autocommit = response.getConnection().getAutocommit();
        }
      });

      // A SQL error does not fail the call.
      var rows = new ArrayList<Row>();
      for (var result : results) {
        if (result.hasError()) {
          var error = result.getError();
          throw new SQLException(error.getMessage(), null, error.getSqliteCode());
        }
        rows.addAll(result.getRowsList());
      }
      return rows;
    }

    @Override
    public void close() throws SQLException {
      if (!autocommit) {
        run("ROLLBACK");
      }
    }
  }

  private static long read(Connection db) throws SQLException {
    return db.run("SELECT n FROM counter WHERE id = 1").get(0).getValues(0).getInteger();
  }

  private static boolean isConflict(StatusRuntimeException e) {
    return e.getTrailers() != null && Failure.CONFLICT.name().equals(e.getTrailers().get(FAILURE));
  }

  private static void increment(Channel channel) throws SQLException, InterruptedException {
    for (int attempt = 1; ; attempt++) {
      try (var db = new Connection(channel)) {
        db.run("BEGIN CONCURRENT");
        var next = Value.newBuilder().setInteger(read(db) + 1).build();
        db.run("UPDATE counter SET n = ? WHERE id = 1", next);
        db.run("COMMIT");
        return;
      } catch (StatusRuntimeException e) {
        // A conflict applied nothing. After a network error, the commit may have succeeded.
        if (!isConflict(e) || attempt == MAX_ATTEMPTS) {
          throw e;
        }
        Thread.sleep(ThreadLocalRandom.current().nextInt(10 * attempt));
      }
    }
  }

  public static void main(String[] args) throws Exception {
    var address = args.length > 0 ? args[0] : "localhost:4001";
    var channel = Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
    var pool = Executors.newFixedThreadPool(WORKERS);
    try (var db = new Connection(channel)) {
      db.run("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, n INTEGER NOT NULL)");
      db.run("INSERT OR IGNORE INTO counter VALUES (1, 0)");
      Callable<Void> worker = () -> {
        for (int i = 0; i < INCREMENTS; i++) {
          increment(channel);
        }
        return null;
      };
      for (var outcome : pool.invokeAll(Collections.nCopies(WORKERS, worker))) {
        outcome.get();
      }
      System.out.println("counter = " + read(db));
    } finally {
      pool.shutdown();
      channel.shutdown().awaitTermination(5, TimeUnit.SECONDS);
    }
  }
}
