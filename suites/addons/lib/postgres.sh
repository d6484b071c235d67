#!/usr/bin/env bash
# Writes numbered rows to PostgreSQL during faults, and checks that each row whose commit was acknowledged is still there.

# Prints the folder of the newest PostgreSQL that Debian has installed.
postgres_folder() { compgen -G '/usr/lib/postgresql/*/bin/initdb' | sort -V | tail -n 1 | grep -oP '.*(?=/bin/)'; }

# sql MACHINE CONNECTION STATEMENT
sql() { on "$1" timeout 20 "$(postgres_folder)/bin/psql" -XAt "$2" -c "$3"; }

# start_writer MACHINE CONNECTION: writes until the machine loses power. MACHINE.rows gets each acknowledged row, with the time.
start_writer() {
  says 'CREATE TABLE' sql "$1" "$2" 'create table if not exists rows (id text primary key)'
  : >"$SCRATCH/$1.rows"
  on "$1" "$SUITE/files/writer" "$(postgres_folder)/bin/psql" "$2" "$1" >>"$SCRATCH/$1.rows" 2>"$LOGS/writer-$1.log" &
  writes_go_on "$1"
}

acknowledged() { wc -l <"$SCRATCH/$1.rows"; }

# has_written MACHINE COUNT
has_written() { if (($(acknowledged "$1") >= $2)); then echo enough; else tail -n 3 "$LOGS/writer-$1.log"; fi; }

# writes_go_on MACHINE: waits until its writer has 20 more rows.
writes_go_on() { says enough has_written "$1" $(($(acknowledged "$1") + 20)); }

# fault MACHINE COMMAND...: runs the command. The machine's writer must get rows both meanwhile and afterwards.
fault() {
  local before during
  before=$(acknowledged "$1")
  "${@:2}"
  during=$(($(acknowledged "$1") - before))
  ((during >= 5)) || { echo "only $during rows were written during ${*:2}" >&2; return 1; }
  writes_go_on "$1"
  tail -n "+$before" "$SCRATCH/$1.rows" | awk -v name="${*:2}" '
    NR > 1 && $2 - last > pause { pause = $2 - last }
    { last = $2 }
    END { printf "%s: %d rows, and the longest pause was %.1f s\n", name, NR - 1, pause }'
}

# compare_rows COMMAND...: the command gets a query as its last argument.
compare_rows() {
  local stored lost
  stored=$("$@" 'select id from rows') || return
  lost=$(comm -23 "$SCRATCH/expected" <(sort <<<"$stored"))
  if [ -z "$lost" ]; then echo 'none is lost'; else echo "these rows are lost: ${lost//$'\n'/ }"; fi
}

# has_all_rows COMMAND...: waits until the server that the command queries has all rows that were acknowledged so far.
has_all_rows() {
  cut -d' ' -f1 "$SCRATCH"/*.rows | sort >"$SCRATCH/expected"
  [ -s "$SCRATCH/expected" ]
  says 'none is lost' compare_rows "$@"
  echo "$*: has all $(wc -l <"$SCRATCH/expected") rows"
}
