// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.sql.SQLException;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import rqlited.jdbc.Driver;

class ConfigTest {

  @Test
  void readsHostsCredentialsAndOptions() throws Exception {
    Config config =
        new Config(
            "jdbc:rqlited://me:p%40s+s@a,[::1]:5/?retry_timeout=1m1.5s&journal_mode=WAL&foreign_keys=on",
            new Properties());
    assertEquals(List.of("a:4001", "[::1]:5"), config.hosts.stream().map(Hosts::name).toList());
    assertEquals("p@s+s", config.get(Option.PASSWORD));
    assertEquals(61_500, config.retryTimeoutMs);
    assertEquals("foreign_keys=1", new Config(config.publicUrl(), new Properties()).settings);
    assertEquals(
        "jdbc:rqlited:sqlite://a?level=none",
        new Config("jdbc:rqlited://u:x@a?Password=y&level=none", new Properties()).publicUrl());
  }

  @Test
  void emptyTlsPropertyEnablesTlsButTheOfferedDefaultsDoNot() throws Exception {
    Properties properties = new Properties();
    for (var offered : new Driver().getPropertyInfo("jdbc:rqlited://a", null)) {
      if (offered.value != null) {
        properties.setProperty(offered.name, offered.value);
      }
    }
    assertNull(new Config("jdbc:rqlited://a", properties).tls);
    properties.setProperty("tls_ca", "");
    assertNotNull(new Config("jdbc:rqlited://a", properties).tls);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "a,",
        "a:0",
        "a:99999",
        "a/db",
        "u:secret",
        "u:secret%@a",
        "u:1?secret=x@a",
        "a?password=x&secret=y",
        "a?level=secret",
        "a?immediate",
        "a?imediate=true",
        "a?tls=secret",
        "a?retry_timeout=5",
        "a?connect_timeout=-1s",
        "a?tls_ca=/missing",
        "a?tls_key=k"
      })
  void refusesBadUrlsWithoutQuotingThem(String rest) {
    SQLException e =
        assertThrows(
            SQLException.class, () -> new Config("jdbc:rqlited://" + rest, new Properties()));
    assertEquals("08001", e.getSQLState());
    assertFalse(e.getMessage().contains("secret"), e.getMessage());
  }
}
