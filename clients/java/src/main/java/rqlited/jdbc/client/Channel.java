// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.message.BasicHeader;
import org.apache.hc.core5.http2.H2Error;
import org.apache.hc.core5.http2.config.H2Param;
import org.apache.hc.core5.http2.config.H2Setting;
import org.apache.hc.core5.http2.frame.DefaultFrameFactory;
import org.apache.hc.core5.http2.frame.FrameFactory;
import org.apache.hc.core5.http2.frame.FrameFlag;
import org.apache.hc.core5.http2.frame.FrameType;
import org.apache.hc.core5.http2.frame.RawFrame;
import org.apache.hc.core5.http2.hpack.HPackDecoder;
import org.apache.hc.core5.http2.hpack.HPackEncoder;
import org.apache.hc.core5.http2.hpack.HPackException;
import org.apache.hc.core5.http2.impl.io.FrameInputBuffer;
import org.apache.hc.core5.http2.impl.io.FrameOutputBuffer;
import org.apache.hc.core5.util.ByteArrayBuffer;

/**
 * One gRPC call at a time, on HttpCore's HTTP/2 framing and header compression.
 *
 * <p>All I/O runs on the calling thread, which saves two thread switches per statement. Frames of
 * earlier calls are skipped.
 */
final class Channel implements AutoCloseable {
  private static final FrameFactory FRAMES = DefaultFrameFactory.INSTANCE;
  // The protocol's initial values (RFC 9113, section 6.5.2).
  private static final int FRAME_BYTES = 16384;
  private static final int INITIAL_WINDOW = 65535;
  private static final int HEADER_TABLE_BYTES = 4096;

  private static final int RECEIVE_WINDOW = 2 << 20;
  private static final int MAX_HEADER_BYTES = 16 << 20;
  private static final int MAX_MESSAGE_BYTES = 1 << 30;
  private static final int PREFIX_BYTES = 5;
  private static final int IDLE_MS = 1000;
  private static final int MAX_DEADLINE_MS = 99_999_999;
  private static final int LAST_STREAM = Integer.MAX_VALUE;

  /** The addresses that have responded to HTTP/2 without TLS. */
  private static final Set<InetSocketAddress> CLEAR_TEXT_PEERS = ConcurrentHashMap.newKeySet();

  private record EncodedHeaders(String method, String cluster, byte[] block) {}

  final InetSocketAddress host;
  private final Link link;
  private final FrameInputBuffer reader = new FrameInputBuffer(FRAME_BYTES);
  private final FrameOutputBuffer writer = new FrameOutputBuffer(FRAME_BYTES);
  private final HPackEncoder encoder = new HPackEncoder(HEADER_TABLE_BYTES, US_ASCII);
  private final HPackDecoder decoder = new HPackDecoder(HEADER_TABLE_BYTES, ISO_8859_1);
  private final ByteArrayBuffer headerBlock = new ByteArrayBuffer(256);
  private final List<Header> commonHeaders = new ArrayList<>();
  private int connectionWindow = INITIAL_WINDOW;
  private int initialStreamWindow = INITIAL_WINDOW;
  private int connectionBytesRead;
  private boolean withholdsLogin;
  private long usedAtMs;
  private EncodedHeaders cachedHeaders;
  private volatile boolean retired;

  // The current call.
  private final Map<String, String> trailers = new HashMap<>();
  private final Deque<byte[]> messages = new ArrayDeque<>();
  private final ByteBuffer prefix = ByteBuffer.allocate(PREFIX_BYTES);
  private ByteBuffer partial = prefix;
  private int stream = -1;
  private int streamWindow;
  private int streamBytesRead;
  private boolean ended;
  private long deadlineMs;

  Channel(InetSocketAddress host, Config config, int timeoutMs) throws IOException {
    this.host = host;
    commonHeaders.add(new BasicHeader(":method", "POST"));
    commonHeaders.add(new BasicHeader(":scheme", config.tls == null ? "http" : "https"));
    commonHeaders.add(new BasicHeader(":authority", Hosts.name(host)));
    commonHeaders.add(new BasicHeader("content-type", "application/grpc"));
    commonHeaders.add(new BasicHeader("te", "trailers"));
    if (!config.get(Option.USER).isEmpty()) {
      byte[] login = (config.get(Option.USER) + ":" + config.get(Option.PASSWORD)).getBytes(UTF_8);
      commonHeaders.add(
          new BasicHeader("authorization", "Basic " + Base64.getEncoder().encodeToString(login)));
      withholdsLogin = config.tls == null && !CLEAR_TEXT_PEERS.contains(host);
    }
    link =
        new Link(
            host, config.tls, timeoutMs, () -> send(FRAMES.createPing(ByteBuffer.allocate(8))));
    link.out.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(US_ASCII));
    queue(
        FRAMES.createSettings(
            new H2Setting(H2Param.ENABLE_PUSH, 0),
            new H2Setting(H2Param.INITIAL_WINDOW_SIZE, RECEIVE_WINDOW)));
    queue(FRAMES.createWindowUpdate(0, RECEIVE_WINDOW));
  }

  /** Sets how long the following operations may wait. */
  void limit(Cancellation cancellation, int maxSilenceMs) {
    link.limit(cancellation, maxSilenceMs);
  }

  /**
   * Announces when the next call will be abandoned, which an overloaded leader takes into account.
   */
  void announceDeadline(long ms) {
    deadlineMs = ms;
  }

  /** Sends a request. The cluster is the value of {@link Lineage#header}. */
  void start(String method, String cluster, byte[] message) throws IOException {
    // A TLS port sends no SETTINGS, and so never receives the password in clear text.
    while (withholdsLogin) {
      link.out.flush();
      readFrame();
    }
    stream += 2;
    if (stream == LAST_STREAM) {
      retired = true;
    }
    usedAtMs = Background.nowMs();
    streamWindow = initialStreamWindow;
    streamBytesRead = 0;
    ended = false;
    partial = prefix.clear();
    messages.clear();
    trailers.clear();
    queueHeaders(method, cluster);
    sendMessage(message);
  }

  /** Returns the next message, or null once the call has ended with status OK. */
  byte[] receive() throws IOException {
    while (messages.isEmpty() && !ended) {
      readFrame();
    }
    if (messages.isEmpty() && !trailer("grpc-status").equals("0")) {
      throw CallFailure.of(trailers);
    }
    return messages.poll();
  }

  /** Waits for the call's status, and discards its messages. */
  void finish() throws IOException {
    while (receive() != null) {
      messages.clear();
    }
  }

  String trailer(String name) {
    return trailers.getOrDefault(name, "");
  }

  boolean hasEnded() {
    return ended;
  }

  boolean isRetired() {
    return retired;
  }

  boolean wasSilent() {
    return link.wasSilent();
  }

  /** Call {@link #limit} before the next read. */
  boolean isReadable() throws IOException {
    return ended || !messages.isEmpty() || link.isReadable();
  }

  /**
   * Detects a connection that was closed while idle, before a write to it has an unknown outcome.
   */
  boolean isUsable() {
    try {
      while (!retired && Background.nowMs() - usedAtMs > IDLE_MS && link.isReadable()) {
        limit(new Cancellation(0, 0), IDLE_MS);
        readFrame();
      }
      return !retired;
    } catch (IOException e) {
      return false;
    }
  }

  /** Abandons the call, and keeps the connection. */
  void reset() {
    try {
      if (!ended) {
        ended = true;
        send(FRAMES.createResetStream(stream, H2Error.CANCEL));
      }
    } catch (IOException e) {
      close();
    }
  }

  @Override
  public void close() {
    retired = true;
    link.close();
  }

  private void queueHeaders(String method, String cluster) throws IOException {
    headerBlock.clear();
    if (cachedHeaders != null
        && cachedHeaders.method.equals(method)
        && cachedHeaders.cluster.equals(cluster)) {
      headerBlock.append(cachedHeaders.block, 0, cachedHeaders.block.length);
    } else {
      encodeHeaders(method, cluster);
    }
    if (deadlineMs > 0) { // marked as sensitive, which keeps it out of the table
      encoder.encodeHeader(
          headerBlock, "grpc-timeout", Math.min(deadlineMs, MAX_DEADLINE_MS) + "m", true);
      deadlineMs = 0;
    }
    queue(
        FRAMES.createHeaders(
            stream, ByteBuffer.wrap(headerBlock.array(), 0, headerBlock.length()), true, false));
  }

  private void encodeHeaders(String method, String cluster) throws IOException {
    List<Header> headers = new ArrayList<>(commonHeaders);
    headers.add(0, new BasicHeader(":path", method));
    if (!cluster.isEmpty()) {
      headers.add(new BasicHeader(Lineage.HEADER, cluster));
    }
    encoder.encodeHeaders(headerBlock, headers, true);
    // One byte per header means that the block only refers to the table, so it can be repeated.
    cachedHeaders =
        headerBlock.length() == headers.size()
            ? new EncodedHeaders(method, cluster, headerBlock.toByteArray())
            : null;
  }

  private void sendMessage(byte[] message) throws IOException {
    int headBytes = Math.min(message.length, FRAME_BYTES - PREFIX_BYTES);
    ByteBuffer head =
        ByteBuffer.allocate(PREFIX_BYTES + headBytes)
            .put((byte) 0)
            .putInt(message.length)
            .put(message, 0, headBytes)
            .flip();
    ByteBuffer tail = ByteBuffer.wrap(message).position(headBytes);
    AtomicInteger stalledMs = new AtomicInteger();
    Future<?> watch = tail.hasRemaining() ? link.watchWrites(stalledMs) : null;
    try {
      for (ByteBuffer rest = head; rest.hasRemaining(); rest = head.hasRemaining() ? head : tail) {
        int size =
            Math.min(
                Math.min(rest.remaining(), FRAME_BYTES), Math.min(connectionWindow, streamWindow));
        if (ended) { // refused before it was complete
          queue(FRAMES.createResetStream(stream, H2Error.CANCEL));
          break;
        } else if (size <= 0) {
          link.out.flush();
          readFrame();
        } else {
          ByteBuffer data = rest.slice(rest.position(), size);
          rest.position(rest.position() + size);
          queue(FRAMES.createData(stream, data, !head.hasRemaining() && !tail.hasRemaining()));
          connectionWindow -= size;
          streamWindow -= size;
        }
        stalledMs.set(0);
      }
      link.out.flush();
    } finally {
      if (watch != null) {
        watch.cancel(false);
      }
    }
  }

  private void queue(RawFrame frame) throws IOException {
    writer.write(frame, link.out);
  }

  private void send(RawFrame frame) throws IOException {
    queue(frame);
    link.out.flush();
  }

  private void readFrame() throws IOException {
    try {
      RawFrame frame = reader.read(link.in);
      if (frame.getType() <= FrameType.CONTINUATION.getValue()) {
        dispatch(frame);
      }
    } catch (HPackException | RuntimeException e) {
      close();
      throw new IOException("malformed HTTP/2 response", e);
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  private void dispatch(RawFrame frame) throws IOException, HPackException {
    boolean current = frame.getStreamId() == stream && !ended;
    ByteBuffer payload = content(frame);
    switch (FrameType.valueOf(frame.getType())) {
      case DATA -> {
        if (current) {
          onData(payload);
          ended = frame.isFlagSet(FrameFlag.END_STREAM);
          streamBytesRead += frame.getLength();
        }
        connectionBytesRead += frame.getLength();
        reopenWindows();
      }
      case HEADERS -> onHeaders(frame, payload, current);
      case SETTINGS -> {
        if (!frame.isFlagSet(FrameFlag.ACK)) {
          onSettings(payload);
        }
      }
      case PING -> {
        if (!frame.isFlagSet(FrameFlag.ACK)) {
          send(FRAMES.createPingAck(payload));
        }
      }
      case WINDOW_UPDATE -> {
        if (current) {
          streamWindow += payload.getInt();
        } else if (frame.getStreamId() == 0) {
          connectionWindow += payload.getInt();
        }
      }
      case RST_STREAM -> {
        if (current) {
          boolean refused = payload.getInt() == H2Error.REFUSED_STREAM.getCode();
          throw new CallFailure(
              refused ? CallFailure.Kind.UNAVAILABLE : CallFailure.Kind.UNKNOWN,
              "the node reset the call");
        }
      }
      case GOAWAY -> {
        retired = true;
        if ((payload.getInt() & Integer.MAX_VALUE) < stream) {
          throw new CallFailure(CallFailure.Kind.UNAVAILABLE, "the node closed the connection");
        }
      }
      default -> {}
    }
  }

  private static ByteBuffer content(RawFrame frame) {
    return frame.getLength() == 0 ? ByteBuffer.allocate(0) : frame.getPayloadContent();
  }

  private void onData(ByteBuffer data) throws IOException {
    if (!trailer(":status").equals("200")) {
      throw CallFailure.of(trailers);
    }
    while (data.hasRemaining() || !partial.hasRemaining()) {
      if (partial.hasRemaining()) {
        int size = Math.min(data.remaining(), partial.remaining());
        data.get(partial.array(), partial.position(), size);
        partial.position(partial.position() + size);
      } else if (partial != prefix) {
        messages.add(partial.array());
        partial = prefix.clear();
      } else if (prefix.get(0) == 0 && prefix.getInt(1) <= MAX_MESSAGE_BYTES) {
        partial = ByteBuffer.allocate(prefix.getInt(1));
      } else {
        throw new IOException("malformed gRPC message");
      }
    }
  }

  /** Small steps show the node that a slow reader still makes progress. */
  private void reopenWindows() throws IOException {
    if (connectionBytesRead < INITIAL_WINDOW) {
      return;
    }
    if (!ended && streamBytesRead > 0) {
      queue(FRAMES.createWindowUpdate(stream, streamBytesRead));
    }
    send(FRAMES.createWindowUpdate(0, connectionBytesRead));
    connectionBytesRead = 0;
    streamBytesRead = 0;
  }

  private void onHeaders(RawFrame first, ByteBuffer payload, boolean current)
      throws IOException, HPackException {
    if (first.isFlagSet(FrameFlag.PRIORITY)) {
      payload.position(payload.position() + Integer.BYTES + 1);
    }
    headerBlock.clear();
    headerBlock.append(payload);
    for (RawFrame frame = first; !frame.isFlagSet(FrameFlag.END_HEADERS); ) {
      frame = reader.read(link.in);
      if (!frame.isType(FrameType.CONTINUATION) || headerBlock.length() > MAX_HEADER_BYTES) {
        throw new IOException("malformed HTTP/2 headers");
      }
      headerBlock.append(content(frame));
    }
    List<Header> headers =
        decoder.decodeHeaders(ByteBuffer.wrap(headerBlock.array(), 0, headerBlock.length()));
    if (current) {
      headers.forEach(header -> trailers.put(header.getName(), header.getValue()));
      ended = first.isFlagSet(FrameFlag.END_STREAM);
    }
  }

  private void onSettings(ByteBuffer payload) throws IOException {
    while (payload.hasRemaining()) {
      int name = payload.getShort();
      int value = payload.getInt();
      if (name == H2Param.INITIAL_WINDOW_SIZE.getCode()) {
        streamWindow += value - initialStreamWindow;
        initialStreamWindow = value;
      } else if (name == H2Param.HEADER_TABLE_SIZE.getCode()
          && value >= 0
          && value < HEADER_TABLE_BYTES) {
        encoder.setMaxTableSize(value);
        cachedHeaders = null;
      }
    }
    if (withholdsLogin) {
      withholdsLogin = false;
      CLEAR_TEXT_PEERS.add(host);
    }
    send(FRAMES.createSettingsAck());
  }
}
