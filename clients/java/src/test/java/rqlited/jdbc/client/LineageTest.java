// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class LineageTest {

  @Test
  void followsTheSharedCases() throws Exception {
    Map<String, String> clusters = new HashMap<>(Map.of("-", ""));
    int cases = 0;
    for (String line : Files.readAllLines(Path.of("../../tests/clients/lineage_cases.txt"))) {
      String[] parts = line.startsWith("#") ? new String[0] : line.split(" *[|=] *");
      if (parts.length == 2) {
        clusters.put(parts[0], parts[1]);
      } else if (parts.length == 4) {
        Lineage lineage = new Lineage();
        lineage.adopt(clusters.get(parts[0]));
        List<String> listed = List.of(parts[1].split(" +"));
        Function<String, String> cluster = host -> clusters.get(host.replace("*", ""));
        List<String> hosts = listed.stream().map(cluster).toList();
        for (String seen : hosts) {
          listed.stream()
              .filter(host -> host.endsWith("*"))
              .map(cluster)
              .forEach(kept -> lineage.compare(kept, seen));
          lineage.note(seen);
        }
        lineage.chooseContested(
            hosts.stream().filter(seen -> !seen.isEmpty()).toList(), hosts.size());
        assertEquals(clusters.get(parts[2]), lineage.header(), line);
        assertEquals(
            parts[3],
            hosts.stream()
                .map(seen ->
                    seen.isEmpty()
                        ? "-"
                        : lineage.hasReplaced(seen) || lineage.contests(seen) ? "no" : "yes")
                .collect(Collectors.joining(" ")),
            line);
        cases++;
      }
    }
    assertTrue(cases > 0);
  }
}
