// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static rqlited.jdbc.Fixtures.assertState;
import static rqlited.jdbc.Fixtures.exec;
import static rqlited.jdbc.Fixtures.scalar;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLNonTransientException;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SecurityIT {
  @Test
  void missingTablePermissionHasItsState(@TempDir Path dir) throws Exception {
    Files.writeString(
        dir.resolve("users"), "[{\"username\":\"*\",\"perms\":[\"ready\",\"query:own\"]}]");
    try (Node node = new Node("-auth", dir + "/users");
        Connection db = node.connect("")) {
      assertState("42501", () -> scalar(db, "SELECT count(*) FROM dbstat"));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-256"})
  void mutualTlsAndPasswordsAreChecked(String algorithm, @TempDir Path dir) throws Exception {
    Fixtures.run(
        dir,
        "sh",
        "-ec",
        "openssl req -x509 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1"
            + " -keyout key -out cert -newkey "
            + algorithm
            + "; openssl pkey -in key -traditional -out old"
            + "; openssl pkcs12 -export -in cert -inkey key -passout pass:secret -out store");
    Files.writeString(
        dir.resolve("users"),
        "[{\"username\":\"reader\",\"password\":\"s3cr@t\",\"perms\":[\"query\"]},"
            + "{\"username\":\"admin\",\"password\":\"a\",\"perms\":[\"all\"]}]");
    String cert = dir + "/cert";
    try (Node node =
        new Node(
            "-http-header-timeout=2m", // includes the handshake, which is slow in a cold JVM
            "-auth",
            dir + "/users",
            "-http-cert",
            cert,
            "-http-key",
            dir + "/key",
            "-http-ca-cert",
            cert,
            "-http-verify-client")) {
      String identity = "tls_cert=" + cert + "&tls_key=" + dir;
      String tls = "connect_timeout=120s&tls_ca=" + cert + "&" + identity;
      for (String key : List.of("/key", "/old")) {
        try (Connection db = node.connect(tls + key + "&user=reader&password=s3cr%40t")) {
          assertEquals(3_000_000, ((byte[]) scalar(db, "SELECT zeroblob(3000000)")).length);
          assertThrows(SQLNonTransientException.class, () -> exec(db, "CREATE TABLE t (v)"));
          assertFalse(db.getMetaData().getURL().contains("s3cr"));
        }
      }
      DataSource source = new RqlitedDataSource(Node.url(node) + "?" + tls + "/key");
      source.getConnection("reader", "s3cr@t").close();
      assertFalse(
          assertState("28000", () -> source.getConnection("reader", "s3cr"))
              .getMessage()
              .contains("s3cr"));
      DataSource admin =
          new RqlitedDataSource(Node.url(node).replace("//", "//admin:a@") + "?" + tls + "/key");
      try (Connection db = admin.getConnection("reader", "s3cr@t")) {
        assertState("42501", () -> exec(db, "CREATE TABLE t (v)"));
      }
      String hint = assertState("08001", () -> node.connect("")).getMessage();
      assertTrue(hint.contains("tls=true"), hint);
      System.setProperty("javax.net.ssl.keyStore", dir + "/store");
      System.setProperty("javax.net.ssl.keyStorePassword", "secret");
      try {
        node.connectWith("connect_timeout=120s&ssl=true&user=admin&password=a&tls_ca=" + cert)
            .close();
      } finally {
        System.clearProperty("javax.net.ssl.keyStore");
        System.clearProperty("javax.net.ssl.keyStorePassword");
      }
      for (String options :
          List.of("tls_ca=" + cert, identity + "/key", tls + "/key&tls_server_name=other")) {
        assertState("08001", () -> node.connect(options));
      }
    }
  }
}
