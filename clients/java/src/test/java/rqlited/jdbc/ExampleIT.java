// SPDX-License-Identifier: MIT
package rqlited.jdbc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import rqlited.jdbc.client.Option;

/** The finished jar, as another project uses it. */
class ExampleIT {
  private static final Path JAR = Fixtures.CHECKOUT.resolve("build/java/rqlited-jdbc.jar");
  private static final String DEPENDENCY =
      "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>";

  @Test
  void springExampleRunsOutsideTheCheckoutBesideOlderLibraries(@TempDir Path dir) throws Exception {
    Fixtures.run(Path.of("example"), "cp", "-r", "src", dir.toString());
    String older =
        DEPENDENCY.formatted("com.google.protobuf", "protobuf-java", "3.25.9")
            + DEPENDENCY.formatted("org.apache.httpcomponents.core5", "httpcore5-h2", "5.3");
    Files.writeString(
        dir.resolve("pom.xml"),
        Files.readString(Path.of("example/pom.xml"))
            .replace("<dependencies>", "<dependencies>" + older));
    try (Node node = new Node()) {
      // The version keeps this jar from replacing one that the user has installed.
      String output =
          Fixtures.run(
              dir,
              "mvn",
              "-B",
              "-q",
              "install:install-file",
              "-Dfile=" + JAR,
              "-DgroupId=rqlited",
              "-DartifactId=rqlited-jdbc",
              "-Dversion=0-test",
              "-Dpackaging=jar",
              "spring-boot:run",
              "-Drqlited.version=0-test",
              "-Dspring-boot.run.arguments=--spring.datasource.url="
                  + Node.url(node)
                  + "?immediate=true");
      assertTrue(output.contains("balances: 60 and 40"), output);
    }
  }

  @Test
  void everyClassOfTheJarIsInItsOwnPackage() throws Exception {
    try (ZipFile jar = new ZipFile(JAR.toFile())) {
      assertEquals(
          List.of(),
          jar.stream()
              .map(ZipEntry::getName)
              .filter(name -> name.endsWith(".class") && !name.startsWith("rqlited/jdbc/"))
              .toList());
    }
  }

  @Test
  void readmeQuotesTheExampleAndListsEveryOption() throws Exception {
    String readme = Files.readString(Path.of("README.md"));
    assertTrue(
        readme.contains(
            Files.readString(Path.of("example/src/main/resources/application.properties"))));
    assertTrue(
        Files.readString(Path.of("example/src/main/java/example/Bank.java"))
            .contains(readme.split("```java\n")[1].split("```")[0].indent(2)));
    String pages = readme + Files.readString(Path.of("../../docs/reference/driver-options.md"));
    for (Option option : Option.values()) {
      assertTrue(pages.contains("`" + option.key + "`"), option.key);
    }
  }
}
