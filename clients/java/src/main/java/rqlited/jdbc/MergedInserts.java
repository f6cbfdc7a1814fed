// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import rqlited.jdbc.client.Command;
import rqlited.jdbc.client.Reply;
import rqlited.jdbc.client.Sql;

/** A batch of one plain INSERT as statements of many rows, each row with width parameters. */
record MergedInserts(List<Command> commands, int width) {
  private static final int MAX_ROWS = 128;
  private static final int MAX_PARAMETERS = 32_766;
  private static final Pattern PLAIN_INSERT =
      Pattern.compile(
          "(?i)\\s*INSERT\\s+INTO\\s+[\\w.\"`]++\\s*(?:\\([\\w\"`,\\s]*\\))?\\s*VALUES\\s*"
              + "(\\((?:[?,\\s]++|NULL)++\\))[\\s;]*");

  /** Returns null if the batch cannot be merged. */
  static MergedInserts of(List<Command> batch) {
    Sql single = batch.get(0).sql();
    int width = single.parameterCount();
    Matcher insert = PLAIN_INSERT.matcher(single.text);
    if (batch.size() == 1
        || width == 0
        || width > MAX_PARAMETERS
        || !insert.matches()
        || batch.stream().anyMatch(command -> command.sql() != single)) {
      return null;
    }
    String firstRow = single.text.substring(0, insert.end(1));
    int maxRows = Math.min(MAX_ROWS, MAX_PARAMETERS / width);
    List<Command> merged = new ArrayList<>();
    Sql sql = single;
    for (int at = 0; at < batch.size(); ) {
      // Powers of two give the server's statement cache few different texts.
      int rows = Integer.highestOneBit(Math.min(maxRows, batch.size() - at));
      if (sql.parameterCount() != rows * width) {
        sql = new Sql(firstRow + ("," + insert.group(1)).repeat(rows - 1));
      }
      Object[] values = new Object[rows * width];
      for (int row = 0; row < rows; row++) {
        System.arraycopy(batch.get(at++).values(), 0, values, row * width, width);
      }
      merged.add(new Command(sql, values));
    }
    return new MergedInserts(merged, width);
  }

  /** Returns an update count for each row of the statements that succeeded. */
  long[] counts(Reply reply) {
    LongStream.Builder counts = LongStream.builder();
    for (int i = 0; i < reply.counts().size(); i++) {
      int rows = commands.get(i).values().length / width;
      long each = reply.counts().get(i).changes() == rows ? 1 : Statement.SUCCESS_NO_INFO;
      for (int row = 0; row < rows; row++) {
        counts.add(each);
      }
    }
    return counts.build().toArray();
  }
}
