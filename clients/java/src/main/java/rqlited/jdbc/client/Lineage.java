// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Chooses a cluster after a recovery from quorum loss, as tests/clients/lineage_cases.txt
 * specifies. A cluster is named ID-RECOVERIES. Thread-safe.
 */
final class Lineage {
  static final String HEADER = "rqlite-cluster";
  private static final int FAMILY_DIGITS = 6;
  private static final String CONTESTED_DIGITS = "fffff";
  private static final Pattern NAME = Pattern.compile("\\p{XDigit}{6,}-(\\d{1,18})");

  /** IDs of recovered clusters that were found beside one that had kept its quorum. */
  private final Set<String> rivals = new HashSet<>();

  private volatile String newest = "";

  /**
   * Returns the newest recovered cluster in use. Nodes from before it refuse a request that names
   * it.
   */
  String header() {
    return newest;
  }

  synchronized boolean hasReplaced(String seen) {
    return precedes(seen, newest) && !id(seen).equals(id(newest));
  }

  /** Whether this cluster was recovered beside a running majority, and has not been chosen. */
  synchronized boolean contests(String seen) {
    return isOtherRecovery(seen)
        && (rivals.contains(id(seen)) || seen.startsWith(CONTESTED_DIGITS, FAMILY_DIGITS));
  }

  /** Whether the driver would move to this cluster. */
  synchronized boolean isCandidate(String seen) {
    return isOtherRecovery(seen) && !hasReplaced(seen) && !contests(seen);
  }

  /**
   * Refuses seen from now on if it would replace kept, a usable cluster that has kept its quorum.
   */
  synchronized void compare(String kept, String seen) {
    if (precedes(kept, seen)
        && !id(kept).equals(id(seen))
        && isCandidate(seen)
        && !hasReplaced(kept)
        && !contests(kept)) {
      rivals.add(id(seen));
    }
  }

  synchronized void note(String seen) {
    if (!seen.equals(newest) && recoveries(seen) > 0 && !contests(seen)) {
      adopt(seen);
    }
  }

  synchronized void adopt(String chosen) {
    if (!precedes(chosen, newest)) {
      newest = chosen;
    }
  }

  /** Adopts a contested cluster if it has most hosts, and no host has another usable cluster. */
  synchronized boolean chooseContested(List<String> responses, int hosts) {
    List<String> usable = responses.stream().filter(seen -> !hasReplaced(seen)).toList();
    if (2 * usable.size() <= hosts || usable.stream().map(Lineage::id).distinct().count() > 1) {
      return false;
    }
    String chosen = Collections.max(usable, Comparator.comparingLong(Lineage::recoveries));
    if (!contests(chosen)) {
      return false;
    }
    adopt(chosen);
    return true;
  }

  private boolean isOtherRecovery(String seen) {
    return recoveries(seen) > 0 && !id(seen).equals(id(newest));
  }

  private static boolean precedes(String older, String newer) {
    return older.regionMatches(0, newer, 0, FAMILY_DIGITS) && recoveries(older) < recoveries(newer);
  }

  private static String id(String cluster) {
    return cluster.split("-", 2)[0];
  }

  private static long recoveries(String cluster) {
    Matcher name = NAME.matcher(cluster);
    return name.matches() ? Long.parseLong(name.group(1)) : 0;
  }
}
