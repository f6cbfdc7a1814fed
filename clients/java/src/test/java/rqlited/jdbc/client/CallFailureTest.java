// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class CallFailureTest {

  @Test
  void onlyTheTrailerShowsThatNothingWasApplied() throws Exception {
    CallFailure skipped =
        CallFailure.of(Map.of("grpc-status", "14", "rqlite-error", "NOT_EXECUTED"));
    assertTrue(skipped.isTransient());
    assertEquals("08006", Errors.of(skipped).getSQLState());
    for (var trailers :
        List.of(
            Map.of("grpc-status", "14"),
            Map.of(":status", "503"),
            Map.of("grpc-status", "10", "rqlite-error", "NEW_NAME"))) {
      assertEquals("08007", Errors.of(CallFailure.of(trailers)).getSQLState());
    }
  }
}
