apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  ownerReferences:
  - {apiVersion: v1, kind: Pod, name: a, uid: u, controller: true}
  - {apiVersion: v1, kind: Pod, name: b, uid: "", controller: true}
  finalizers: [mine]
data: {"a/b": x, same: x, "..": x}
binaryData: {same: eA==}
#! metadata.ownerReferences[1].uid: Required value: must not be empty
#! metadata.ownerReferences: Invalid value: [{"apiVersion":"v1","controller":true,"kind":"Pod","name":"a","uid":"u"},{"apiVersion":"v1","controller":true,"kind":"Pod","name":"b","uid":""}]: Only one reference can have Controller set to true. Found "true" in references for Pod/a and Pod/b
#! metadata.finalizers[0]: Invalid value: "mine": name is neither a standard finalizer name nor is it fully qualified
#! data[..]: Invalid value: "..": must not be '..'
#! data[a/b]: Invalid value: "a/b": a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')
#! data[same]: Invalid value: "same": duplicate of key present in binaryData
