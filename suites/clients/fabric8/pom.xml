<!-- Only lists the jars. javac compiles the program. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>balsa.clients</groupId>
  <artifactId>fabric8</artifactId>
  <version>0</version>

  <properties>
    <fabric8.version>8.0.0</fabric8.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.fabric8</groupId>
      <artifactId>kubernetes-client</artifactId>
      <version>${fabric8.version}</version>
    </dependency>
    <!-- fabric8 needs it to copy folders. -->
    <dependency>
      <groupId>org.apache.commons</groupId>
      <artifactId>commons-compress</artifactId>
      <version>1.28.0</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.17</version>
    </dependency>
  </dependencies>

  <profiles>
    <profile>
      <id>fabric8</id>
    </profile>
    <profile>
      <id>fabric8-7</id>
      <properties>
        <fabric8.version>7.5.2</fabric8.version>
      </properties>
    </profile>
    <!-- fabric8 prefers any other transport on the class path to its default, Vert.x. -->
    <profile>
      <id>fabric8-jdk</id>
      <dependencies>
        <dependency>
          <groupId>io.fabric8</groupId>
          <artifactId>kubernetes-httpclient-jdk</artifactId>
          <version>${fabric8.version}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
