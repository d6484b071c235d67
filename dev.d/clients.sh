# shellcheck shell=bash
# What `./dev suite clients` needs, and the linters for its programs. `tofu fmt`, ansible-lint and javac's warnings run in the suite.

CLIENT_LINTERS=$CARGO_TARGET_DIR/tools/clients

# Debian's python3 cannot make an environment without python3-venv.
has_python() { python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; }

need_clients() {
  need javac default-jdk-headless
  need mvn maven
  has_python || MISSING+=(python3-venv)
}

lint_clients() {
  if has_python; then lint_python; else say "Python 3.11 with venv is not installed: the Python code in suites/clients was not checked"; fi
  if command -v npx >/dev/null; then lint_javascript; else say "Node.js is not installed: the JavaScript in suites/clients was not checked"; fi
  if command -v mvn >/dev/null && command -v javac >/dev/null; then lint_java; else say "Maven or a JDK is not installed: the Java code in suites/clients was not checked"; fi
}

lint_python() {
  local venv=$CLIENT_LINTERS/python
  [ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
  # mypy reads kopf's types. Kubernetes' client is left out: its generated code is large, and its streams and informers have no types.
  "$venv/bin/pip" install --quiet --no-compile ruff==0.17.8 mypy==2.5.0 "$(grep ^kopf= suites/clients/kopf/requirements.txt)"
  "$venv/bin/ruff" check --no-cache suites/clients
  "$venv/bin/ruff" format --no-cache --check suites/clients || die "Python code is not formatted: run $venv/bin/ruff format --no-cache suites/clients"
  "$venv/bin/mypy" --strict --ignore-missing-imports --disable-error-code import-untyped --cache-dir "$CLIENT_LINTERS/mypy" suites/clients/*/*.py
}

lint_javascript() (
  cd suites/clients/javascript || exit
  npx --yes @biomejs/biome@2.3.8 check --error-on-warnings client.js
  # tsc reads the client's types, and looks for them beside the script.
  local copy=$CLIENT_LINTERS/javascript
  mkdir -p "$copy"
  cp client.js package.json package-lock.json "$copy"
  cd "$copy" || exit
  npm install --prefer-offline --ignore-scripts --no-audit --no-fund --loglevel error
  npx --yes --package typescript@5.9.3 tsc --noEmit --allowJs --checkJs --strict --skipLibCheck --target es2022 --module nodenext client.js
)

lint_java() {
  # The last version that runs on Java 17.
  local version=1.28.0
  local jar=$CLIENT_LINTERS/google-java-format-$version-all-deps.jar
  [ -f "$jar" ] || mvn --quiet --batch-mode -Dmaven.repo.local="$CARGO_TARGET_DIR/clients/maven" -DoutputDirectory="$CLIENT_LINTERS" \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy -Dartifact="com.google.googlejavaformat:google-java-format:$version:jar:all-deps"
  java -jar "$jar" --dry-run --set-exit-if-changed suites/clients/*/*.java ||
    die "Java code is not formatted: run java -jar $jar --replace suites/clients/*/*.java"
}
