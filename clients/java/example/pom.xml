<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-starter-parent</artifactId>
    <version>4.2.0</version>
    <relativePath/>
  </parent>
  <groupId>example</groupId>
  <artifactId>bank</artifactId>
  <version>0.1.0</version>

  <properties>
    <java.version>25</java.version>
    <!-- The newest one that `make install-jdbc` has installed. -->
    <rqlited.version>[1,)</rqlited.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>rqlited</groupId>
      <artifactId>rqlited-jdbc</artifactId>
      <version>${rqlited.version}</version>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-data-jpa</artifactId>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-flyway</artifactId>
    </dependency>
    <dependency>
      <groupId>org.hibernate.orm</groupId>
      <artifactId>hibernate-community-dialects</artifactId>
    </dependency>
  </dependencies>
</project>
