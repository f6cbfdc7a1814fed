// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;

/** A blocking socket that detects a silent peer. One thread uses it; any thread may close it. */
final class Link extends InputStream {
  private static final int POLL_MS = 100;
  private static final int PING_AFTER_MS = 1000;
  private static final int BUFFER_BYTES = 32 << 10;

  interface Ping {
    void send() throws IOException;
  }

  final BufferedInputStream in = new BufferedInputStream(this, BUFFER_BYTES);
  final OutputStream out;
  private final Socket plain = new Socket();
  private final InputStream source;
  private final Ping ping;
  private Cancellation cancellation;
  private int maxSilenceMs;
  private volatile boolean silent;

  Link(InetSocketAddress address, Tls tls, int timeoutMs, Ping ping) throws IOException {
    this.ping = ping;
    try {
      plain.setTcpNoDelay(true);
      plain.connect(address, timeoutMs);
      plain.setSoTimeout(timeoutMs);
      Socket socket = tls == null ? plain : tls.handshake(plain, address.getHostString());
      plain.setSoTimeout(POLL_MS);
      source = socket.getInputStream();
      out = new BufferedOutputStream(socket.getOutputStream(), BUFFER_BYTES);
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  void limit(Cancellation cancellation, int maxSilenceMs) {
    this.cancellation = cancellation;
    this.maxSilenceMs = maxSilenceMs;
  }

  boolean wasSilent() {
    return silent;
  }

  /** Counts polls instead of time, so that a pause of this process is not blamed on the peer. */
  @Override
  public int read(byte[] buffer, int offset, int length) throws IOException {
    for (int waitedMs = 0; waitedMs < maxSilenceMs; waitedMs += POLL_MS) {
      cancellation.poll();
      if (waitedMs == PING_AFTER_MS) {
        ping.send();
      }
      try {
        return source.read(buffer, offset, length);
      } catch (SocketTimeoutException e) {
        // Poll again.
      }
    }
    silent = true;
    throw new SocketTimeoutException("the node does not respond");
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
  }

  /** Whether a read would return at once, with data or with the end of the stream. */
  boolean isReadable() throws IOException {
    if (in.available() > 0) {
      return true;
    }
    plain.setSoTimeout(1);
    limit(new Cancellation(0, 0), 1);
    try {
      in.mark(1);
      in.read();
      in.reset();
      return true;
    } catch (SocketTimeoutException e) {
      silent = false;
      return false;
    } finally {
      plain.setSoTimeout(POLL_MS);
    }
  }

  /**
   * Writes have no timeout, so this closes the socket unless the writer keeps resetting stalledMs.
   */
  Future<?> watchWrites(AtomicInteger stalledMs) {
    return Background.every(
        POLL_MS,
        () -> {
          if (stalledMs.addAndGet(POLL_MS) > maxSilenceMs) {
            silent = true;
            close();
          }
        });
  }

  @Override
  public void close() {
    try {
      plain.close();
    } catch (IOException e) {
      // The descriptor is released regardless.
    }
  }
}
