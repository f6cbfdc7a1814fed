# The JDBC driver. It needs JDK 25 and Maven 3.10, which Debian 12 lacks. Maven writes to build/java.

# Such short runs finish sooner without the optimizing compiler.
MAVEN = MAVEN_OPTS="-XX:TieredStopAtLevel=1 $${MAVEN_OPTS:--XX:+UseSerialGC}" mvn -B -ntp -itr -f clients/java/pom.xml -Drevision=$(VERSION:v%=%)
JDBC_SERVER = RQLITED=$(abspath $(or $(RQLITED),$(BIN)/rqlited))

jdbc-tools: ; @command -v mvn >/dev/null || { echo "the JDBC driver needs JDK 25 and Maven 3.10: install them, and put mvn in PATH" >&2; exit 1; }

jdbc: jdbc-tools ## build build/java/rqlited-jdbc.jar, with JDK 25 and Maven 3.10
	$(call say,MVN,build/java/rqlited-jdbc.jar)$(MAVEN) -q -Dmaven.test.skip package

install-jdbc: jdbc-tools ## build the JDBC driver, and install it in the local Maven repository
	$(call say,MVN,rqlited:rqlited-jdbc:$(VERSION:v%=%))$(MAVEN) -q -Dmaven.test.skip install

jdbc-server: jdbc-tools
	@bash deploy/build/install-packages openssl $(if $(RQLITED),,$(PACKAGES))
	@$(if $(RQLITED),,$(MAKE) --no-print-directory $(PARALLEL) $(BIN)/rqlited)

test-jdbc: jdbc-server ## lint and test the JDBC driver (T=ClassIT, RQLITED=PATH)
	@$(JDBC_SERVER) $(MAVEN) -Dmaven.compiler.failOnWarning $(if $(T),-Dit.test='$(T)') spotless:check verify

bench-jdbc: jdbc-server ## compare the JDBC driver with PostgreSQL and pgjdbc (ARGS=--help, OPTIONS=concurrent=true)
	@bash deploy/build/install-packages python3
	@$(MAVEN) -q -DskipTests package org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DincludeArtifactIds=postgresql -Dmdep.stripVersion
	@$(JDBC_SERVER) python3 -B tests/bench/jdbc.py $(ARGS)

.PHONY: jdbc-tools jdbc install-jdbc jdbc-server test-jdbc bench-jdbc
