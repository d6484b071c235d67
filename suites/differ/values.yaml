# What the generator puts into fields. Times are before 2021 or after 8999: those between are taken for a server's clock.
# No string names a namespace that exists, so that a generated APIService never resolves to a Service.

# Likely valid values: by the name of a string field, or else by type. `key` and `resourceName` are also the keys of maps.
usual:
  any: [a, 1, {a: b}]
  string: [a, a, b, a.test, a.test/b]
  boolean: [true, false]
  integer: [1, 2, 10]
  int32: [1, 1, 2, 10, 80, 600]
  int64: [1, 1, 2, 10, 600, 3600]
  number: [0.5, 2]
  double: [0.5, 2]
  byte: [YQ==]
  date-time: ["2020-01-02T03:04:05Z"]
  Time: ["2020-01-02T03:04:05Z", "2020-06-01T00:00:00Z"]
  MicroTime: ["2020-01-02T03:04:05.000006Z"]
  Quantity: ["1", "2", 500m, 1Gi]
  IntOrString: [1, 80, 10%, http]
  key: [a, b, a.test/b]
  resourceName: [cpu, memory, storage, ephemeral-storage, a.test/b, hugepages-2Mi]
  resourceVersion: ["0", "1"]
  finalizers: [a.test/b, orphan, foregroundDeletion]
  apiVersion: [v1, apps/v1]
  apiGroup: ["", a.test]
  kind: [Pod, PersistentVolumeClaim, User]
  generateName: [a-]
  status: ["True", "False", Unknown]
  reason: [Because]
  operator: [In, Exists, NotIn, Equal]
  path: [/a, a]
  mountPath: [/b]
  ip: [192.0.2.1, "2001:db8::1"]
  hostIP: [192.0.2.1]
  podIP: [192.0.2.1]
  externalIPs: [192.0.2.1]
  loadBalancerIP: [192.0.2.1]
  nameservers: [192.0.2.1]
  clusterIP: [10.96.0.20, None]
  clusterIPs: [10.96.0.20, None]
  cidr: [192.0.2.0/24]
  podCIDR: [192.0.2.0/24]
  loadBalancerSourceRanges: [192.0.2.0/24]
  expression: ["true", "1 == 1"]
  rule: ["true", self == oldSelf]
  fieldPath: [metadata.name, spec.nodeName, "metadata.labels['a']"]
  timeZone: [Etc/UTC]
  url: ["https://hook.invalid/"]
  DeleteOptions:
  - null
  - {}
  - {gracePeriodSeconds: 0}
  - {gracePeriodSeconds: 100}
  - {gracePeriodSeconds: -1}
  - {propagationPolicy: Foreground}
  - {propagationPolicy: Orphan}
  - {propagationPolicy: Background}
  - {propagationPolicy: orphan}
  - {orphanDependents: true}
  - {orphanDependents: false}
  - {orphanDependents: true, propagationPolicy: Orphan}
  - {preconditions: {uid: other}}
  - {preconditions: {resourceVersion: "1"}}
  - {dryRun: [All]}
  - {dryRun: [Some]}

# Values at or beyond the edge of what is valid, by type. `any` stands in for a value of another type.
odd:
  any: [a, "1", 1, 1.5, true, [], [a], {}, {a: b}]
  string: [" ", A, a_b, a b, -a, a-, a.b, a..b, ., .., /, a/b, a/b/c, ../a, /a/../b, "*", "*.a.test", "%", "a:b", "0", "1", 1a,
    ü, "a\nb", "a\u0000", $(A), kubernetes.io/a, system-a, None, 010.0.0.1, 0.0.0.0, 192.0.2.1/24, "::ffff:192.0.2.1", "2001:DB8::0:1"]
  boolean: [true, false]
  integer: [-1, 0, 101, 1.0]
  int32: [-1, -1, 0, 1, 101, 512, 65535, 65536, -2147483648]
  int64: [-1, -1, 0, 1, 599, 65536, -9223372036854775808]
  huge: [100001, 1000000001, 2147483647, 2147483648, 4294967297, 9223372036854775807, 1.0e+30]
  number: [-1, 0, 0.1, 1.0e+21, 1.0e-7]
  double: [-1, 0, 0.1, 1.0e+21, 1.0e-7]
  byte: [YQ, "YQ==\n", "!", /w==, _w==]
  date-time: ["2020-01-02", "2020-01-02t03:04:05z", "2020-13-02T03:04:05Z"]
  Time: &times ["2020-01-02", "2020-01-02T03:04:05+02:00", "2020-01-02T03:04:05.678Z", "2020-01-02t03:04:05z", "2020-01-02 03:04:05Z",
    "0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "9999-12-31T23:59:59Z", "2016-12-31T23:59:60Z"]
  MicroTime: *times
  Quantity: ["0", "-1", "+1", 1, 0.5, "0.1m", 1000m, 1024Mi, 1.5Gi, "1e3", "1E3", "1e-10", 1K, 1ki, ".5", "1.", "01", " 1", 100Ei, 1n]
  IntOrString: [-1, 0, 65536, "0", "80", 0%, 100%, 101%, -1%, "1.5%", A, a--b]
