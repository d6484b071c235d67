#!/bin/bash
# Runs `./dev up` on the built binaries, and then the commands that it prints. It follows tests/assertions.sh.
# The working directory has copies of dev, dev.d and examples. INTRO and WORKLOAD are patterns of the expected output.
export CARGO_TARGET_DIR=$PWD/target BALSA_DATA_DIR=$PWD/data
./dev up >log 2>&1 &
server=$!
trap 'cat log; kill $server 2>/dev/null; [ ! -d data ] || ./dev down --wipe' EXIT
eventually 0 'Ctrl-C stops' cat log
says "$INTRO.*Three things to try" cat log
grep '^    ' log >examples.sh
says "successfully rolled out.*$WORKLOAD.*scaled by .*replicas: 3 → 2.*/registry/deployments/default/hello.*revision [0-9]+" bash -e examples.sh

if [ -d data ]; then
  says 'saved and checked' bash -c '. target/up.env && balsa backup'
  mkdir -p foreign/pki earlier/node
  touch earlier/balsa.pid
  refuses "node in $PWD/data would lose its pod network" "$BALSA_BIN_DIR/balsa" down --data-dir earlier --wipe
  refuses 'nothing shows that ./dev up created the cluster in .*/foreign' ./dev down --data-dir foreign --wipe
  (cd foreign && refuses 'port 6443 is in use' ../dev up --data-dir other)
  refuses "used $PWD/foreign/other, and not $PWD/data: name the" env -u BALSA_DATA_DIR ./dev down --wipe
  refuses 'port 6443 is in use, and ss' ./dev up --node-name other
  refuses 'the tests need namespaces' setpriv --bounding-set=-sys_admin ./dev test
  refuses 'namespaces cannot be created here.*leave out --node-name' setpriv --bounding-set=-sys_admin ./dev up --node-name other
else
  refuses 'press Ctrl-C' ./dev down
  refuses 'containers need root.*leave out --node-name' ./dev up --node-name other
fi
[ ! -d data ] || says "^$PWD/data\$" cat target/up.data-dir
kill $server
wait $server
if [ -d data ]; then
  # The pods run on, and still need their network.
  refuses 'would lose its pod network' "$BALSA_BIN_DIR/balsa" down --data-dir earlier
  refuses "stop them with balsa down --data-dir $PWD/data" "$BALSA_BIN_DIR/balsa" up --data-dir second
  touch earlier/node/is-down
  says 'earlier removed' "$BALSA_BIN_DIR/balsa" down --data-dir earlier --wipe
  says balsa-network nft list tables
fi
trap - EXIT
[ ! -d data ] || says 'pods removed' env -u BALSA_DATA_DIR ./dev down --wipe
[ ! -d data ] || says 'holds no cluster' ./dev down --wipe
