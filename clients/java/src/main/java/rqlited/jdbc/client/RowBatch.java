// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import rqlited.v1.PackedRows;

/** Reads the rows of one PackedRows message. */
final class RowBatch {
  private final PackedRows packed;
  private int kinds;
  private int integers;
  private int reals;
  private int texts;
  private int blobs;
  private int rawTexts;

  RowBatch(PackedRows packed) {
    this.packed = packed;
  }

  boolean hasNext() {
    return kinds < packed.getKinds().size();
  }

  Object[] next(int width) {
    Object[] row = new Object[width];
    for (int i = 0; i < width; i++) {
      row[i] =
          switch (packed.getKinds().byteAt(kinds++)) {
            case PackedRows.INTEGERS_FIELD_NUMBER -> packed.getIntegers(integers++);
            case PackedRows.REALS_FIELD_NUMBER -> packed.getReals(reals++);
            case PackedRows.TEXTS_FIELD_NUMBER -> packed.getTexts(texts++);
            case PackedRows.BLOBS_FIELD_NUMBER -> packed.getBlobs(blobs++).toByteArray();
            case PackedRows.RAW_TEXTS_FIELD_NUMBER ->
                new Rows.RawText(packed.getRawTexts(rawTexts++).toByteArray());
            default -> null;
          };
    }
    return row;
  }
}
