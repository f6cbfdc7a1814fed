// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import rqlited.v1.PackedRows;

/** A queue of row batches. What exceeds a few megabytes goes to a temporary file. */
final class Spool {
  private static final int MEMORY_BYTES = 2 << 20;

  private final Deque<PackedRows> memory = new ArrayDeque<>(2);
  private long memoryBytes;
  private Path path;
  private RandomAccessFile file; // unlike a FileChannel, it survives an interrupt
  private long readAt;
  private long writeAt;

  void add(PackedRows batch, int approximateBytes) throws IOException {
    if (isEmpty()) {
      memoryBytes = 0;
    }
    if (memoryBytes < MEMORY_BYTES) {
      memory.add(batch);
      memoryBytes += approximateBytes;
      return;
    }
    if (file == null) {
      path = Files.createTempFile("rqlited-jdbc", ".rows");
      file = new RandomAccessFile(path.toFile(), "rw");
      path.toFile().delete(); // on Windows, only close() can
    }
    byte[] bytes = batch.toByteArray();
    file.seek(writeAt);
    file.writeInt(bytes.length);
    file.write(bytes);
    writeAt = file.getFilePointer();
  }

  boolean isEmpty() {
    return memory.isEmpty() && readAt == writeAt;
  }

  /** Returns null if the queue is empty. */
  PackedRows poll() throws IOException {
    if (!memory.isEmpty() || readAt == writeAt) {
      return memory.poll();
    }
    file.seek(readAt);
    byte[] bytes = new byte[file.readInt()];
    file.readFully(bytes);
    readAt = file.getFilePointer();
    return PackedRows.parseFrom(bytes);
  }

  /** Empties the queue, which can then be used again. */
  void close() {
    memory.clear();
    readAt = 0;
    writeAt = 0;
    if (file == null) {
      return;
    }
    try {
      file.close();
      Files.deleteIfExists(path);
    } catch (IOException e) {
      path.toFile().deleteOnExit();
    }
    file = null;
  }
}
