// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static com.google.protobuf.WireFormat.getTagFieldNumber;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.ExtensionRegistryLite;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import rqlited.v1.Connection;
import rqlited.v1.PackedRows;

/** One message of a reply. Unlike the generated class, it leaves the columns encoded. */
final class Response {
  private static final ExtensionRegistryLite PLAIN = ExtensionRegistryLite.getEmptyRegistry();

  static final class Result {
    final List<byte[]> columns = new ArrayList<>();
    PackedRows rows = PackedRows.getDefaultInstance();
    int statement;
    long lastInsertId;
    long rowsAffected;
    rqlited.v1.Error error; // null after a success

    private Result(CodedInputStream in) throws IOException {
      int outerLimit = in.pushLimit(in.readRawVarint32());
      for (int tag; (tag = in.readTag()) != 0; ) {
        switch (getTagFieldNumber(tag)) {
          case rqlited.v1.Result.STATEMENT_FIELD_NUMBER -> statement = in.readUInt32();
          case rqlited.v1.Result.COLUMNS_FIELD_NUMBER -> columns.add(in.readByteArray());
          case rqlited.v1.Result.PACKED_ROWS_FIELD_NUMBER ->
              rows = in.readMessage(PackedRows.parser(), PLAIN);
          case rqlited.v1.Result.LAST_INSERT_ID_FIELD_NUMBER -> lastInsertId = in.readInt64();
          case rqlited.v1.Result.ROWS_AFFECTED_FIELD_NUMBER -> rowsAffected = in.readInt64();
          case rqlited.v1.Result.ERROR_FIELD_NUMBER ->
              error = in.readMessage(rqlited.v1.Error.parser(), PLAIN);
          default -> in.skipField(tag);
        }
      }
      in.popLimit(outerLimit);
    }
  }

  final List<Result> results = new ArrayList<>();
  Connection connection; // null except in the last message
  boolean stateless;

  Response(byte[] message) throws IOException {
    CodedInputStream in = CodedInputStream.newInstance(message);
    for (int tag; (tag = in.readTag()) != 0; ) {
      switch (getTagFieldNumber(tag)) {
        case rqlited.v1.Response.RESULTS_FIELD_NUMBER -> results.add(new Result(in));
        case rqlited.v1.Response.CONNECTION_FIELD_NUMBER ->
            connection = in.readMessage(Connection.parser(), PLAIN);
        case rqlited.v1.Response.STATELESS_FIELD_NUMBER -> stateless = in.readBool();
        default -> in.skipField(tag);
      }
    }
  }
}
