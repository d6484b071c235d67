upstream-fails: {}
internals:
  They read or write etcd's data files:
    - e2e.TestCtlV3DefragOffline
    - e2e.TestCtlV3SnapshotVersion
