#!/bin/bash
# Installs a client's pinned dependencies into INSTALLED, which is the current directory.

fetch_python() {
  [ -x venv/bin/pip ] || python3 -m venv venv
  # The file pins indirect dependencies too.
  venv/bin/pip install --quiet --no-compile --no-deps --requirement "$SOURCE/requirements.txt"
}

# fetch_conda PACKAGE=VERSION...
fetch_conda() {
  if ! command -v micromamba >/dev/null; then
    echo "$CLIENT needs $* from conda-forge: put micromamba on the PATH, or choose other clients with --focus"
    exit 1
  fi
  micromamba create --quiet --yes --root-prefix "$TOOLS/mamba" --prefix "$PWD/conda" --override-channels --channel conda-forge "$@"
}

# fetch_java MAVEN-FLAG...
fetch_java() {
  rm -rf jars classes
  mvn --quiet --batch-mode --file "$SOURCE/pom.xml" -Dmaven.repo.local="$TOOLS/maven" -DoutputDirectory="$PWD/jars" "$@" \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
  # The two warnings that are left out are about the libraries' own jars.
  javac -Xlint:all,-classfile,-path -Werror -proc:none --release 17 --class-path 'jars/*' -d classes "$SOURCE"/*.java
}

# use_java CLASS: the programs are short-lived, so a quick start matters most.
use_java() {
  # shellcheck disable=SC2034
  PROGRAM=(java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Djava.io.tmpdir=. --class-path "$INSTALLED/classes:$INSTALLED/jars/*" "$1")
}
