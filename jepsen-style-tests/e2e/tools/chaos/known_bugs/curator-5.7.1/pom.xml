<?xml version="1.0" encoding="UTF-8"?>
<!-- The dependencies of Latch.java. packages.py copies them below build/. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>conclave</groupId>
  <artifactId>latch</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.curator</groupId>
      <artifactId>curator-recipes</artifactId>
      <version>5.7.1</version>
    </dependency>
  </dependencies>
</project>
