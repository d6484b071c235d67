apiVersion: v1
kind: Namespace
metadata: {name: a.b}
#! metadata.name: Invalid value: "a.b": must not contain dots
