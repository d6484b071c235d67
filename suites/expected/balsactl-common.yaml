upstream-fails:
  They have no body yet, and always skip themselves:
    - common.TestDowngradeWithInvalidAuth
    - common.TestDowngradeWithNoAuth
    - common.TestDowngradeWithRootAuth
    - common.TestDowngradeWithUserAuth
    - common.TestMoveLeaderWithInvalidAuth
    - common.TestMoveLeaderWithNoAuth
    - common.TestMoveLeaderWithRootAuth
    - common.TestMoveLeaderWithUserAuth
    - common.TestSnapshotWithInvalidAuth
    - common.TestSnapshotWithNoAuth
    - common.TestSnapshotWithRootAuth
    - common.TestSnapshotWithUserAuth
internals:
  It reads the debug log of Go's HTTP/2 server:
    - common.TestAuthority
