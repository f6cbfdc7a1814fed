// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URLDecoder;
import java.util.Map;
import java.util.Objects;

/** A failed call, classified by its effect. See Failure in database.proto. */
final class CallFailure extends IOException {
  private static final long serialVersionUID = 1;

  enum Kind {
    UNKNOWN,
    UNAVAILABLE,
    TOO_OLD,
    CANCELLED,
    CONFLICT,
    RESULTS_LOST,
    UNAUTHENTICATED,
    DENIED,
    REJECTED,
    SQL
  }

  private static final String GRPC_PERMISSION_DENIED = "7";
  private static final String GRPC_UNIMPLEMENTED = "12";
  private static final String GRPC_UNAUTHENTICATED = "16";

  final Kind kind;
  final int sqliteCode;

  CallFailure(Kind kind, String message) {
    super(message);
    this.kind = kind;
    this.sqliteCode = 0;
  }

  private CallFailure(int sqliteCode, String message) {
    super(message);
    this.kind = Kind.SQL;
    this.sqliteCode = sqliteCode;
  }

  /** A network error has an unknown outcome. */
  static CallFailure of(IOException e) {
    return e instanceof CallFailure failure
        ? failure
        : new CallFailure(Kind.UNKNOWN, Objects.toString(e.getMessage(), e.toString()));
  }

  static CallFailure of(Map<String, String> trailers) {
    String status = trailers.get("grpc-status");
    if (status == null) {
      return "413".equals(trailers.get(":status"))
          ? new CallFailure(
              Kind.REJECTED,
              "the request is too large; send less at once, or raise the proxy's limit")
          : new CallFailure(
              Kind.UNKNOWN,
              "no gRPC status in a response with HTTP status " + trailers.get(":status"));
    }
    String encoded = trailers.getOrDefault("grpc-message", "gRPC status " + status);
    String text =
        URLDecoder.decode(
            encoded.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B"), UTF_8);
    if (status.equals(GRPC_UNIMPLEMENTED)) {
      return new CallFailure(
          Kind.TOO_OLD, "the node is too old for this driver; upgrade the servers first: " + text);
    }
    return switch (trailers.getOrDefault("rqlite-error", "")) {
      case "NOT_EXECUTED" -> new CallFailure(Kind.UNAVAILABLE, text);
      case "CONFLICT" -> new CallFailure(Kind.CONFLICT, text);
      case "EXECUTED" -> new CallFailure(Kind.RESULTS_LOST, text);
      case "LOCKED" -> new CallFailure(Errors.SQLITE_BUSY, text);
      case "ROLLED_BACK" ->
          new CallFailure(Integer.parseInt(trailers.getOrDefault("rqlite-sqlite-code", "1")), text);
      case "REJECTED" ->
          new CallFailure(
              switch (status) {
                case GRPC_UNAUTHENTICATED -> Kind.UNAUTHENTICATED;
                case GRPC_PERMISSION_DENIED -> Kind.DENIED;
                default -> Kind.REJECTED;
              },
              text);
      default -> new CallFailure(Kind.UNKNOWN, text);
    };
  }

  /** Whether the same request may succeed later, or at another node. */
  boolean isTransient() {
    return kind == Kind.UNKNOWN || kind == Kind.UNAVAILABLE || kind == Kind.TOO_OLD;
  }

  /** Whether the node refused the request without looking at the connection's transaction. */
  boolean isRefusal() {
    return kind == Kind.REJECTED || kind == Kind.DENIED || kind == Kind.UNAUTHENTICATED;
  }

  /** Only this released text distinguishes it from a single request that is too large. */
  boolean isTransactionTooLarge() {
    return kind == Kind.REJECTED && getMessage().contains("transaction too large");
  }

  CallFailure as(Kind other) {
    return new CallFailure(other, getMessage());
  }
}
