#!/usr/bin/env bash
# Patroni keeps its leader lock in `balsa store`, through etcd's JSON gateway and with a password. The primary's machine loses
# power while the store's leader is being replaced, and no acknowledged row may be lost.

PATRONI=4.1.6
DATABASES=(p1 p2 p3)
# s4 is the replacement. The writer and balsactl run on c1.
# shellcheck disable=SC2034
MACHINES=(s1 s2 s3 s4 "${DATABASES[@]}" c1)
MEMBERS=(s1 s2 s3)
LIBRARIES=$WORK/patroni-$PATRONI
# This folder of a machine outlasts a power cut.
DISK=/run/balsa

build() {
  [ -d "$LIBRARIES" ] || /usr/bin/python3 -m pip install --quiet --target "$LIBRARIES" "patroni[etcd3,psycopg2-binary]==$PATRONI"
}

# list FORMAT MACHINE...: joins the machines with commas. In the format, NAME and ADDRESS stand for each one's.
list() {
  local machine item items=()
  for machine in "${@:2}"; do
    item=${1/NAME/$machine}
    items+=("${item/ADDRESS/$(address "$machine")}")
  done
  (IFS=,; echo "${items[*]}")
}

balsactl() { on c1 "${BALSA%/*}/balsactl" --endpoints "$(list ADDRESS:2379 "${MEMBERS[@]}")" "${LOGIN[@]}" "$@"; }
member_id() { balsactl member list | awk -F ', ' -v url="http://$(address "$1"):2380" '$4 == url { print $1 }'; }
store_leader() {
  local id
  id=$(balsactl endpoint status | awk -F ', ' '/, true, false, / { print $2 }')
  balsactl member list | grep -oP "^$id, started, \K[^,]+"
}

# start_member MACHINE new|existing MEMBER...
start_member() {
  local url
  url=http://$(address "$1")
  on "$1" "$BALSA" store --name "$1" --data-dir $DISK/store --listen-client-urls "$url:2379" --advertise-client-urls "$url:2379" \
    --listen-peer-urls "$url:2380" --initial-advertise-peer-urls "$url:2380" \
    --initial-cluster-state "$2" --initial-cluster "$(list NAME=http://ADDRESS:2380 "${@:3}")" >"$LOGS/$1.log" 2>&1 &
}

start_store() {
  local machine
  LOGIN=()
  for machine in "${MEMBERS[@]}"; do start_member "$machine" new "${MEMBERS[@]}"; done
  for machine in "${MEMBERS[@]}"; do says 'ready to serve client requests' cat "$LOGS/$machine.log"; done
  balsactl user add root:root
  balsactl user grant-role root root
  balsactl role add patroni
  balsactl role grant-permission patroni --prefix=true readwrite /service/
  balsactl user add patroni:patroni
  balsactl user grant-role patroni patroni
  balsactl auth enable
  LOGIN=(--user root:root)
}

start_patroni() {
  sed "s/NAME/$1/; s/ADDRESS/$(address "$1")/; s/MEMBERS/$(list ADDRESS:2379 "${MEMBERS[@]}")/; s#POSTGRES#$(postgres_folder)#" \
    "$SUITE/files/patroni.yaml" >"$SCRATCH/$1/patroni.yaml"
  # PostgreSQL refuses to run as root, and another user may not reach the libraries where they are.
  on "$1" mount --mkdir --bind "$LIBRARIES" /opt/patroni
  on "$1" install -d -o nobody $DISK/postgres
  on "$1" setpriv --reuid=nobody --regid=nogroup --clear-groups env -i PATH=/usr/bin:/bin PYTHONPATH=/opt/patroni \
    python3 -m patroni $DISK/patroni.yaml >>"$LOGS/$1.log" 2>&1 &
}

patronictl() { on "$(primary)" env -i PYTHONPATH=/opt/patroni /usr/bin/python3 /opt/patroni/bin/patronictl -c $DISK/patroni.yaml "$@"; }
primary() { balsactl get --print-value-only /service/db/leader | grep .; }
roles() { patronictl list -f json | jq -r 'map("\(.Role) \(.State)") | sort | join(", ")'; }
is_healthy() { says 'Leader running, Replica streaming, Sync Standby streaming' roles; }

# connection MACHINE...
connection() { echo "host=$(list ADDRESS "$@") user=postgres password=postgres connect_timeout=2"; }
instance_sql() { sql c1 "$(connection "$1")" "$2"; }

nothing_is_lost() {
  local machine
  is_healthy
  for machine in "${DATABASES[@]}"; do has_all_rows instance_sql "$machine"; done
}

# The steps of the manual. Patroni must fail over between them, while the store has two voters and a learner.
fail_over_during_replacement() {
  local before leader
  before=$(primary)
  leader=$(store_leader)
  balsactl member remove "$(member_id "$leader")"
  power_off "$before"
  power_off "$leader"
  mapfile -t MEMBERS < <(printf '%s\n' "${MEMBERS[@]}" | grep -vx "$leader")
  says 'added as learner' balsactl member add s4 --learner --peer-urls="http://$(address s4):2380"
  start_member s4 existing "${MEMBERS[@]}" s4
  says changed differs "$before" primary
  writes_go_on c1
  says 'promoted in cluster' balsactl member promote "$(member_id s4)"
  MEMBERS+=(s4)
  power_on "$before"
  start_patroni "$before"
  is_healthy
}

# Without another old member, the store has a quorum only with the new one.
switch_over_with_new_member() {
  local before candidate
  before=$(primary)
  power_off "${MEMBERS[0]}"
  MEMBERS=("${MEMBERS[@]:1}")
  is_healthy
  candidate=$(patronictl list -f json | jq -er '.[] | select(.Role == "Sync Standby").Member')
  patronictl switchover --force --leader "$before" --candidate "$candidate"
  says "$candidate" primary
  is_healthy
}

check() {
  local machine
  start_store
  for machine in "${DATABASES[@]}"; do start_patroni "$machine"; done
  is_healthy
  start_writer c1 "$(connection "${DATABASES[@]}") target_session_attrs=read-write"
  fault c1 fail_over_during_replacement
  nothing_is_lost
  fault c1 switch_over_with_new_member
  nothing_is_lost
}

# The logs of the store and of Patroni are there already.
save_logs() { :; }
