// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import com.google.protobuf.InvalidProtocolBufferException;
import java.io.UncheckedIOException;
import java.util.AbstractList;
import java.util.List;
import rqlited.v1.Column;

/** Decodes a column's description at its first use. Reading values by index needs none. */
final class Columns extends AbstractList<Column> {
  private final List<byte[]> encoded;
  private final Column[] decoded;

  Columns(List<byte[]> encoded) {
    this.encoded = encoded;
    decoded = new Column[encoded.size()];
  }

  @Override
  public Column get(int index) {
    if (decoded[index] == null) {
      try {
        decoded[index] = Column.parseFrom(encoded.get(index));
      } catch (InvalidProtocolBufferException e) {
        throw new UncheckedIOException("the node sent a malformed column description", e);
      }
    }
    return decoded[index];
  }

  @Override
  public int size() {
    return decoded.length;
  }
}
