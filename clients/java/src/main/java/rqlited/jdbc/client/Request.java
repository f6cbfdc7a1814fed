// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.util.List;
import rqlited.v1.RunRequest;
import rqlited.v1.Statement;
import rqlited.v1.Value;

/**
 * A RunRequest whose statements are encoded straight from commands. The generated classes would
 * allocate a builder and a message for each value.
 */
record Request(RunRequest options, List<Command> commands) {
  Request(RunRequest options, Command... commands) {
    this(options, List.of(commands));
  }

  Request asRetry() {
    return new Request(options.toBuilder().setRetry(true).build(), commands);
  }

  byte[] encode() throws IOException {
    int[] sizes = new int[commands.size()];
    long total = options.getSerializedSize();
    for (int i = 0; i < sizes.length; i++) {
      long size = repeatsSql(i) ? 0 : fieldSize(commands.get(i).sql().encoded().length);
      for (Object value : commands.get(i).values()) {
        size += fieldSize(sizeOf(value));
      }
      sizes[i] = Math.toIntExact(size);
      total += fieldSize(sizes[i]);
    }
    byte[] message = new byte[Math.toIntExact(total)];
    CodedOutputStream out = CodedOutputStream.newInstance(message);
    for (int i = 0; i < sizes.length; i++) {
      openField(out, RunRequest.STATEMENTS_FIELD_NUMBER, sizes[i]);
      if (!repeatsSql(i)) {
        out.writeByteArray(Statement.SQL_FIELD_NUMBER, commands.get(i).sql().encoded());
      }
      for (Object value : commands.get(i).values()) {
        write(out, value);
      }
    }
    options.writeTo(out);
    out.checkNoSpaceLeft();
    return message;
  }

  /** A statement with parameters and without a text has the text of the previous one. */
  private boolean repeatsSql(int index) {
    Command command = commands.get(index);
    return index > 0
        && command.values().length > 0
        && command.sql() == commands.get(index - 1).sql();
  }

  private static long fieldSize(int length) {
    return 1L + CodedOutputStream.computeUInt32SizeNoTag(length) + length;
  }

  private static void openField(CodedOutputStream out, int field, int length) throws IOException {
    out.writeTag(field, WireFormat.WIRETYPE_LENGTH_DELIMITED);
    out.writeUInt32NoTag(length);
  }

  private static int sizeOf(Object value) {
    return switch (value) {
      case null -> 0;
      case Long integer -> CodedOutputStream.computeSInt64Size(Value.INTEGER_FIELD_NUMBER, integer);
      case Double real -> CodedOutputStream.computeDoubleSize(Value.REAL_FIELD_NUMBER, real);
      case String text -> CodedOutputStream.computeStringSize(Value.TEXT_FIELD_NUMBER, text);
      default -> CodedOutputStream.computeBytesSize(Value.BLOB_FIELD_NUMBER, (ByteString) value);
    };
  }

  private static void write(CodedOutputStream out, Object value) throws IOException {
    openField(out, Statement.PARAMETERS_FIELD_NUMBER, sizeOf(value));
    switch (value) {
      case null -> {}
      case Long integer -> out.writeSInt64(Value.INTEGER_FIELD_NUMBER, integer);
      case Double real -> out.writeDouble(Value.REAL_FIELD_NUMBER, real);
      case String text -> out.writeString(Value.TEXT_FIELD_NUMBER, text);
      default -> out.writeBytes(Value.BLOB_FIELD_NUMBER, (ByteString) value);
    }
  }
}
