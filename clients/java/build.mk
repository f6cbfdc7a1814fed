# The JDBC driver. Maven writes to build/java. No other target needs it.

PACKAGES_JDBC := $$(command -v javac >/dev/null || echo default-jdk-headless) $$(command -v mvn >/dev/null || echo maven)
# Such short runs finish sooner without the optimizing compiler.
MAVEN = MAVEN_OPTS="-XX:TieredStopAtLevel=1 $${MAVEN_OPTS:--XX:+UseSerialGC}" mvn -B -ntp -f clients/java/pom.xml -Drevision=$(VERSION:v%=%)
JDBC_SERVER = RQLITED=$(abspath $(or $(RQLITED),$(BIN)/rqlited))

deps-jdbc: ; @bash deploy/build/install-packages $(PACKAGES_JDBC)

jdbc: deps-jdbc ## install a JDK and Maven, build build/java/rqlited-jdbc.jar
	$(call say,MVN,build/java/rqlited-jdbc.jar)$(MAVEN) -q -Dmaven.test.skip package

install-jdbc: deps-jdbc ## build the JDBC driver, and install it in the local Maven repository
	$(call say,MVN,rqlited:rqlited-jdbc:$(VERSION:v%=%))$(MAVEN) -q -Dmaven.test.skip install

jdbc-server: deps-jdbc
	@bash deploy/build/install-packages openssl $(if $(RQLITED),,$(PACKAGES))
	@$(if $(RQLITED),,$(MAKE) --no-print-directory $(PARALLEL) $(BIN)/rqlited)

test-jdbc: jdbc-server ## lint and test the JDBC driver (T=ClassIT, RQLITED=PATH)
	@$(JDBC_SERVER) $(MAVEN) -Dmaven.compiler.failOnWarning $(if $(T),-Dit.test='$(T)') spotless:check verify

bench-jdbc: jdbc-server ## compare the JDBC driver with PostgreSQL and pgjdbc (ARGS=--help, OPTIONS=concurrent=true)
	@bash deploy/build/install-packages python3 postgresql
	@$(MAVEN) -q -DskipTests package org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DincludeArtifactIds=postgresql -Dmdep.stripVersion
	@$(JDBC_SERVER) python3 -B tests/bench/jdbc.py $(ARGS)

.PHONY: deps-jdbc jdbc install-jdbc jdbc-server test-jdbc bench-jdbc
