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
