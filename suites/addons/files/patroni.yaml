# patroni.sh fills in the words in capitals.
scope: db
name: NAME
restapi:
  listen: ADDRESS:8008
  connect_address: ADDRESS:8008
etcd3:
  hosts: MEMBERS
  username: patroni
  password: patroni
bootstrap:
  dcs:
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql: {use_pg_rewind: true}
  initdb: [data-checksums]
postgresql:
  listen: ADDRESS:5432
  connect_address: ADDRESS:5432
  bin_dir: POSTGRES/bin
  data_dir: /run/balsa/postgres/data
  pgpass: /run/balsa/postgres/pgpass
  parameters: {unix_socket_directories: /run/balsa/postgres}
  pg_hba:
    - host all all samenet scram-sha-256
    - host replication all samenet scram-sha-256
  authentication:
    superuser: {username: postgres, password: postgres}
    replication: {username: replicator, password: replicator}
watchdog: {mode: "off"}
