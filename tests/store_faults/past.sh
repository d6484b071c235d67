#!/bin/bash
misused() { matches 128 "$@" || die "$@"; }
as_ada() { balsactl --user ada:secret "$@"; }

says 'keeps nothing' balsactl archive status
says '"/app/" +. +versions' balsactl archive keep /app/
says '"/keys/" +. +writers' balsactl archive keep /keys/ --no-values
for line in 'user add root:secret' 'user grant-role root root' 'user add ada:secret' 'role add app' \
  'role grant-permission app --prefix readwrite /' 'user grant-role ada app' 'auth enable'; do
  xargs balsactl <<<"$line"
done
export ETCDCTL_USER=root:secret

# Revisions 2 to 8.
as_ada put /app/a one
as_ada put /app/b kept
as_ada put /keys/k hidden
before=$(date -u +%FT%T.%3NZ)
balsactl put /app/a two
as_ada del /app/a
balsactl del /keys/k
balsactl put /other x
balsactl compaction 8 --physical
balsactl put /other y

says '^revision 6 .*DELETE  by ada.revision 5 .*version 2  by root.two.revision 2 .*by ada.one$' balsactl history /app/a
says '^revision 6 [^r]*$' balsactl history /app/a --limit 1
says 'DELETE  by root.*value not kept  by ada$' balsactl history /keys/k
says '^/app/a: revision 2 .* by ada.*/app/a.one./app/b.kept$' balsactl get --prefix /app/ --at "$before"
says 'by root./app/a.two$' balsactl get /app/a --at 5
says '"more":true,"count":2' balsactl get --prefix /app/ --at 5 --limit 1 -w json
says '^changed /app/a .2 -> 5.  by root.*- one.*\+ two.added /app/b .* by ada' balsactl diff 2 5 /app/
says '^removed /app/a .2 -> -.  by ada' balsactl diff "$before" now /app/
says '^revision 6 .*deleted /app/a  by ada.revision 5 .*updated /app/a  by root$' balsactl archive changes /app/ --since 3
says 'archive bytes +[1-9].*configure the archive.*put /app/a .3 bytes. by ada' balsactl inspect data --entries 200
says 'ARCHIVE ON DISK' balsactl member status

says '^revision 3 .*kept$' timeout 60 balsactl history /app/b

refuses 'compacted' balsactl get /app/a --rev 5
refuses 'does not keep this' balsactl get /other --at "$before"
refuses 'compacted, and .*does not keep this' balsactl diff 2 5
refuses 'does not reach back' balsactl get /app/a --at '1h ago'
misused 'in the future' balsactl archive trim 2999-01-01
refuses 'in the future' balsactl archive trim 99
misused 'drop-history' balsactl archive exclude /app/a
misused 'a unit' balsactl archive limit --max-size 500
for line in 'archive status' 'archive trim 5' 'archive forget /app/a' 'get /app/a --at 5'; do
  read -ra words <<<"$line"
  refuses 'needs the role root' as_ada "${words[@]}"
done
refuses 'verify needs the role root' as_ada verify
says '^the archive was not read.*role root' as_ada history /app/a

balsactl snapshot save with.db --with-archive
ln -s with.db latest.db && mkfifo pipe
ln -s with.db other.db.part
balsactl snapshot save other.db
[ ! -L other.db ]
refuses 'is a link' balsactl snapshot save latest.db
refuses 'is a device, pipe or socket' balsactl snapshot save pipe
balsactl snapshot restore with.db --data-dir restored
says 'archive bytes +[1-9]' balsactl inspect restored

says 'at most 500 MB.*720h' balsactl archive limit --max-size 500MB --max-age 30d
says '"since_revision":1' balsactl archive trim '1h ago' -w json
says '"since_revision":3' balsactl archive trim 3 -w json
refuses 'begins at revision 3' balsactl get /app/a --at 2
says '^the archive begins after revision 3' balsactl archive changes --since 2
says 'dropped: 2' balsactl archive forget /keys/k

places_of_the_secret() {
  balsactl defrag >/dev/null
  balsactl snapshot save later.db --with-archive &>/dev/null
  grep -rl --include='*.sst' --include='*.db' Xq7Zw2Kv later.db data || echo nowhere
}
# Random bytes keep the compression from hiding the word.
{ echo Xq7Zw2Kv; head -c 100000 /dev/urandom; } | balsactl put /app/secret/a
balsactl del /app/secret/a
[[ $(balsactl put /app/later x -w json) =~ \"revision\":([0-9]+) ]]
balsactl compaction --physical "${BASH_REMATCH[1]}"
says 'later.db.*sst' places_of_the_secret
balsactl archive exclude /app/secret/ --drop-history
eventually 0 '^nowhere$' places_of_the_secret
says '"/app/secret/" are not archived.*created /app/later' balsactl archive changes /app/
balsactl archive keep /app/secret/
says '"/app/secret/a" are archived only after revision 12' balsactl archive changes /app/secret/a --since 4
omits 'archived only' balsactl archive changes /app/ --since 12
misused 'in the future' balsactl archive changes --since 99
says 'no difference' balsactl verify

says 'holds 0 B' balsactl archive trim now
says 'no difference' balsactl verify
