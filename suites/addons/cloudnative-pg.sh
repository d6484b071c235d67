#!/usr/bin/env bash
# CloudNativePG runs PostgreSQL with synchronous replication on three control planes. No acknowledged row may be lost while
# Balsa is upgraded from BALSA_OLDER, the store's leader is cut off, and the primary's machine loses power.

OPERATOR=github.com/cloudnative-pg/cloudnative-pg@v1.30.2
CONTROL_PLANES=(m1 m2 m3)
# The operator and the writer run on w1, which no fault hits.
# shellcheck disable=SC2034
MACHINES=("${CONTROL_PLANES[@]}" w1)
# shellcheck disable=SC2034
PATIENCE=420
MANIFEST=$SCRATCH/operator.yaml

build() {
  local postgres
  [ -x "${BALSA_OLDER:-}" ] || { echo 'BALSA_OLDER must name the balsa of the last release' >&2; return 1; }
  module $OPERATOR
  reuse_cache ${OPERATOR%@*}/cmd/manager
  program cloudnative-pg/manager ${OPERATOR%@*}/cmd/manager
  sed 's/imagePullPolicy: Always/imagePullPolicy: IfNotPresent/' "$(sources $OPERATOR)/releases/cnpg-${OPERATOR#*@v}.yaml" >"$MANIFEST"
  image "$(image_in "$MANIFEST" cloudnative-pg)" 65532:65532 /manager
  install -D "$WORK/bin/cloudnative-pg/manager" "$ROOT/operator/manager_$(go env GOARCH)"
  ln -s "operator/manager_$(go env GOARCH)" "$ROOT/manager"

  postgres=$(postgres_folder)
  image "balsa.local/postgresql:${postgres##*/}" 26
  add_from_host "$postgres"/bin/* "$postgres"/lib/{plpgsql,dict_snowball,libpqwalreceiver}.so
  cp -rL --parents "${postgres/lib/share}" /usr/share/zoneinfo/{UTC,Etc} "$ROOT"
  mkdir -p "$ROOT"/{etc,usr/local/bin}
  ln -s "$postgres"/bin/* "$ROOT/usr/local/bin"
  echo 'postgres:x:26:26::/var/lib/postgresql:/bin/sh' >"$ROOT/etc/passwd"
  sed "s/MAJOR/${postgres##*/}/" "$SUITE/files/cloudnative-pg.yaml" >"$SCRATCH/database.yaml"
}

primary() { kubectl get cluster db -o 'jsonpath={.status.currentPrimary}'; }
machine_of() { kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}'; }
instance_on() { kubectl get pods -l cnpg.io/podRole=instance --field-selector "spec.nodeName=$1" -o 'jsonpath={.items[0].metadata.name}'; }
instance_sql() { kubectl exec "$1" -c postgres -- psql -XAt app -c "$2"; }
containers() { kubectl get pods -l cnpg.io/podRole=instance -o 'jsonpath={..containerStatuses[*].containerID}'; }
other_than() { printf '%s\n' "${CONTROL_PLANES[@]}" | grep -vx -m 1 "$1"; }

# `balsa status` fails while a machine is down, but still names the leader.
store_leader() { { on "$ADMIN" "$BALSA" status -o json || true; } | jq -er '.store.members[] | select(.kind == "leader").name'; }

replicas() { instance_sql "$(primary)" "select count(*) || ' in quorum' from pg_stat_replication where state = 'streaming' and sync_state = 'quorum'"; }

is_healthy() {
  says '2 in quorum' replicas
  says '3 Cluster in healthy state' kubectl get cluster db -o 'jsonpath={.status.readyInstances} {.status.phase}'
}

nothing_is_lost() {
  local machine
  is_healthy
  for machine in "${CONTROL_PLANES[@]}"; do has_all_rows instance_sql "$(instance_on "$machine")"; done
}

# Prints how clients reach the primary: through its Service.
connection() {
  local address password
  address=$(kubectl get service db-rw -o 'jsonpath={.spec.clusterIP}')
  password=$(kubectl get secret db-app -o 'jsonpath={.data.password}' | base64 -d)
  echo "host=$address user=app password=$password connect_timeout=3"
}

# switch_over MACHINE: makes its instance the primary, with the request of `kubectl cnpg promote`.
switch_over() {
  local instance
  instance=$(instance_on "$1")
  [ "$instance" != "$(primary)" ] || return 0
  kubectl patch cluster db --subresource=status --type=merge -p "{\"status\": {\"targetPrimary\": \"$instance\", \"phase\": \"Switchover in progress\"}}"
  says "$instance" primary
  is_healthy
  writes_go_on w1
}

install_database() {
  local machine
  # A development build cannot be upgraded without this.
  export BALSA_KEEP_BINARY=1
  start m1 up
  for machine in m2 m3; do join_cluster $machine --control-plane; done
  join_cluster w1
  kubectl cordon "${CONTROL_PLANES[@]}"
  kubectl apply --server-side -f "$MANIFEST"
  rolled_out cnpg-system deployment/cnpg-controller-manager
  kubectl uncordon "${CONTROL_PLANES[@]}"
  says created kubectl create -f "$SCRATCH/database.yaml"
  is_healthy
}

upgrade() {
  local before machine
  before=$(containers)
  on m1 "$BALSA" upgrade --all
  on m1 "$BALSA" upgrade --all --finish
  for machine in "${MACHINES[@]}"; do on "$machine" cmp "$BALSA" "/proc/$(on "$machine" pgrep -of 'balsa.* (up|join)')/exe"; done
  [ "$(containers)" = "$before" ]
}

# The new release must also provide a volume and run the Job that copies the database.
replace_replica() {
  local instance
  instance=$(instance_on "$(other_than "$(machine_of "$(primary)")")")
  kubectl delete "pvc/$instance" "pod/$instance" --timeout="${PATIENCE}s"
  is_healthy
}

# cut_off_leader replica|primary: first gives the instance on the leader's machine that role.
cut_off_leader() {
  local leader before
  leader=$(store_leader)
  ADMIN=$(other_than "$leader")
  if [ "$1" = replica ]; then
    switch_over "$ADMIN"
  else
    switch_over "$leader"
    # This writer still reaches the old primary, which must acknowledge nothing more.
    start_writer "$leader" "$(connection)"
  fi
  before=$(primary)
  [ "$(store_leader)" = "$leader" ]
  cut_off "$leader"
  says changed differs "$leader" store_leader
  says NotReady kubectl get node "$leader"
  [ "$1" = replica ] || says changed differs "$before" primary
  writes_go_on w1
  reconnect "$leader"
  kubectl wait --for=condition=Ready node "$leader" --timeout="${PATIENCE}s"
}

power_off_primary() {
  local before machine
  before=$(primary)
  machine=$(machine_of "$before")
  ADMIN=$(other_than "$machine")
  power_off "$machine"
  says changed differs "$before" primary
  writes_go_on w1
  power_on "$machine"
  start "$machine" up
}

check() {
  local step
  if cmp -s "$BALSA" "$BALSA_OLDER"; then echo 'BALSA_OLDER is the binary under test' >&2; return 1; fi
  BALSA=$BALSA_OLDER install_database
  start_writer w1 "$(connection)"
  for step in upgrade replace_replica 'cut_off_leader replica' 'cut_off_leader primary' power_off_primary; do
    # shellcheck disable=SC2086
    fault w1 $step
    nothing_is_lost
  done
  on "$ADMIN" "$BALSA" status
}
