// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** A TCP relay to a node, which can drop a connection instead of passing on a response. */
final class LossyRelay implements AutoCloseable {
  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final ExecutorService threads = Executors.newCachedThreadPool();
  final AtomicInteger lost = new AtomicInteger();
  final AtomicInteger requests = new AtomicInteger();

  /** The response to the next request with this text is lost. */
  volatile String loseAfter;

  /** Runs before the next request with its text is passed on. */
  volatile Interlude interlude;

  record Interlude(String text, Callable<?> action) {}

  /** Clears RunRequest.column_origins, which an older server does not know. */
  volatile boolean hidesOrigins;

  /** Discards all responses, as if the node were frozen. */
  volatile boolean silent;

  LossyRelay(Node node) throws IOException {
    threads.submit(() -> {
      while (true) {
        Socket client = listener.accept();
        Socket server = new Socket("127.0.0.1", node.http);
        client.setTcpNoDelay(true);
        server.setTcpNoDelay(true);
        AtomicInteger doomed = new AtomicInteger(-1);
        threads.submit(() -> {
          server.getOutputStream().write(client.getInputStream().readNBytes(24)); // the preface
          return copyFrames(client, server, doomed, true);
        });
        threads.submit(() -> copyFrames(server, client, doomed, false));
      }
    });
  }

  String url() {
    return "jdbc:rqlited://127.0.0.1:" + listener.getLocalPort();
  }

  private Void copyFrames(Socket from, Socket to, AtomicInteger doomed, boolean request)
      throws Exception {
    try (from;
        to) {
      DataInputStream in = new DataInputStream(from.getInputStream());
      for (ByteBuffer header = ByteBuffer.allocate(9); ; ) {
        in.readFully(header.array());
        byte[] payload = in.readNBytes(header.getInt(0) >>> 8);
        int stream = header.getInt(5);
        boolean endsStream = header.get(3) <= 1 && (header.get(4) & 1) != 0;
        String text = loseAfter;
        if (request && text != null && new String(payload, ISO_8859_1).contains(text)) {
          loseAfter = null;
          doomed.set(stream);
        }
        Interlude next = interlude;
        if (request && next != null && new String(payload, ISO_8859_1).contains(next.text)) {
          interlude = null;
          next.action.call();
        }
        if (request && hidesOrigins && new String(payload, ISO_8859_1).endsWith("\300\2\1")) {
          payload[payload.length - 1] = 0;
        }
        if (silent && !request) {
          lost.addAndGet(endsStream ? 1 : 0);
          continue;
        }
        if (endsStream && request) {
          requests.incrementAndGet();
        } else if (endsStream && stream == doomed.get()) {
          lost.incrementAndGet();
          return null;
        }
        to.getOutputStream().write(header.array());
        to.getOutputStream().write(payload);
      }
    }
  }

  @Override
  public void close() throws IOException {
    listener.close();
    threads.shutdownNow();
  }
}
