# Deliberate differences. `divergence` is the start of a row of docs/divergence.md, which a test checks.
# `matches` is a regular expression for the text `CAUSE | REQUEST | UPSTREAM | BALSA`. REQUEST is without its body.
- divergence: EndpointSlice ports outside
  matches: '^(endpointslices: ports\[\]\.port|statefulsets: spec\.revisionHistoryLimit) Invalid is (refused|reported in excess) '
- divergence: a time, list or struct without a value
  matches: ' is missing \| [^|]* \| null \| absent$'
- divergence: a JSON patch that cannot be applied
  matches: '^any: UnexpectedServerResponse is reported in excess \| [^|]* \| 422 Invalid: the server rejected our request'
- divergence: an invalid binding, a `resourceVersion` that is no number
  matches: '^any: 4(00|22) instead of 500 .* \| 500 : (\[?target\.|strconv\.ParseUint)'
- divergence: '`managedFields` in the answer to a review'
  matches: '^any: metadata\.managedFields is missing \| create[^|]* \| \{"differ Update auth(entication|orization)\.k8s\.io/v1"'
- divergence: an inlined struct in protobuf
  matches: '^(mutating\w+|validating\w+|pods): protobuf field [\d.\[\]]+ has another value \| get-protobuf \| \{[^|]* \| \[\{'
- divergence: '`status` sent in a TokenReview'
  matches: '^tokenreviews: status\.(audiences|user\.\w+) is missing \| create[^|]* \| '
- divergence: a role binding whose `roleRef.kind`
  matches: '^any: 422 instead of 500 .* \| 500 : unsupported role reference kind.* \| 422 .*roleRef\.kind: Unsupported'
- divergence: an update of a role or binding that is stale
  matches: '^any: 409 instead of 40[34] .* \| 40[34] \w+: \w*role\w*\.rbac\.authorization\.k8s\.io "[^"]*" (not found|is forbidden: user .* is attempting).* \| 409 Conflict: Operation cannot be fulfilled on \w*role'
- divergence: a role or binding that is replaced by itself
  matches: '^any: 200 instead of 40[34] [^|]* \| replace[^|]* as=update \| 40[34] \w+: \w*role\w*\.rbac\.authorization\.k8s\.io "[^"]*" (not found|is forbidden: user .* is attempting)'
- divergence: an API service for a version that the server answers itself
  matches: '^apiservices: spec\.service Forbidden is reported in excess .* this server answers the version itself$'
