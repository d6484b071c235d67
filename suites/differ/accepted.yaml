# Deliberate differences. `divergence` is the start of a row of docs/divergence.md, which a test checks.
# `matches` is a regular expression for the text `CAUSE | REQUEST | UPSTREAM | BALSA`. REQUEST is without its body; `sent` is one for the body.
- divergence: a time, list or struct without a value
  matches: ' is missing \| [^|]* \| null \| absent$'
- divergence: a JSON patch that cannot be applied
  matches: '^any: UnexpectedServerResponse is reported in excess \| [^|]* \| 422 Invalid: the server rejected our request'
- divergence: an invalid binding, or a non-numeric `resourceVersion`
  matches: '^any: 4(00|22) instead of 500 .* \| 500 : (\[?target\.|strconv\.ParseUint)'
- divergence: '`managedFields` in the response to a review'
  matches: '^any: metadata\.managedFields is missing \| create[^|]* \| \{"differ Update auth(entication|orization)\.k8s\.io/v1"'
- divergence: an inlined struct in protobuf
  matches: '^(mutating\w+|validating\w+|pods): protobuf field [\d.\[\]]+ has another value \| get-protobuf \| \{[^|]* \| \[\{'
- divergence: '`status` sent in a TokenReview'
  matches: '^tokenreviews: status\.(audiences|user\.\w+) is missing \| create[^|]* \| '
- divergence: a role binding whose `roleRef.kind`
  matches: '^any: 422 instead of 500 .* \| 500 : unsupported role reference kind.* \| 422 .*roleRef\.kind: Unsupported'
- divergence: an update of a role or binding that is stale
  matches: '^any: 409 instead of 40[34] .* \| 40[34] \w+: \w*role\w*\.rbac\.authorization\.k8s\.io "[^"]*" (not found|is forbidden: user .* is attempting).* \| 409 Conflict: Operation cannot be fulfilled on \w*role'
- divergence: an APIService that routes a built-in version
  matches: '^apiservices: spec\.service Forbidden is reported in excess .* this server answers the version itself$'
- divergence: an update or apply that would create an object
  matches: '^any: 403 instead of (4\d\d|500) [^|]* \| (apply|replace) [^|]*as=[^|]* \| .* \| 403 Forbidden: .* cannot create '
- divergence: '`selfLink` and an invalid `resourceVersion` in the response to a dry run'
  matches: '^any: metadata\.(selfLink is missing \||resourceVersion is missing \| [^|]*dryRun=All)'
- divergence: '`deletionTimestamp` and its grace period in an update or apply that creates'
  matches: '^any: metadata\.deletion(Timestamp|GracePeriodSeconds) is missing \| (apply|replace)( [?a]| \|)'
  stops: true
- divergence: '`resourceVersion` in the response to the update that removes the last finalizer'
  matches: '^any: metadata\.resourceVersion has another value in a deleted object \| (update|replace|apply|\w+-patch)[^|]* \| "<same>" \| "<new>"$'
- divergence: a quantity such as `+1`
  matches: ' has another value \| [^|]* \| "([+0]\d+|\d+\.|\d+E\d+)" \| "(\d+|\d+e\d+)"$'
  stops: true
- divergence: times before the year 0
  matches: ' \| (400|422|500) .*parsing time \\?"9999-12-31T'
- divergence: a request that makes kube-apiserver panic
  matches: '^any: \d+ instead of 0 \(connection closed before message completed\)'
  stops: true
- divergence: a number beyond 32 bits in an apply or a strategic merge patch
  matches: ' \| (apply|strategic-patch)[^|]* \| .* \| (422|500) .* cannot unmarshal number (-?\d{10,}|1e\+30) into Go (struct field|value)'
- divergence: server-side apply of a custom resource's scale
  matches: '^any: \d+ instead of 500 \(failed to (create manager for existing|convert new object \w+)\) \| apply /scale'
  resources: [widgets]
- divergence: a patch that empties
  matches: '^any: 4(00|22) instead of 500 .* \| \w+-patch.* \| 500 InternalError: .*Object .apiVersion. is missing'
  resources: [widgets]
- divergence: '`managedFields` of an object that does not fit its schema'
  matches: '^any: metadata\.managedFields is extra \| (create|update|replace|\w+-patch)( [?a][^|]*)? \| absent \| '
  resources: [serviceaccounts]
  stops: true
- divergence: a write that changes nothing
  matches: 'metadata\.resourceVersion has another value \| [^|]* \| "<new>" \| "<same>"$'
- divergence: a `nodePort` on a Service of type `ExternalName`
  matches: '^services: spec\.ports\[\]\.nodePort Forbidden is (refused|reported in excess) .* is ''ExternalName''$'
- divergence: an invalid binding, or a non-numeric `resourceVersion`
  matches: '^any: 422 instead of 500 .* \| 500 : \[?metadata\.(labels|annotations): .* \| 422 Invalid: Binding '
- divergence: a Service's `healthCheckNodePort` that is taken
  matches: '^any: 422 instead of 500 .* \| 500 [^|]*(failed to allocate requested HealthCheck NodePort|: duplicate nodePort: )'
- divergence: a Service's `healthCheckNodePort` that is taken
  matches: '^any: 4(03|22) instead of 500 .* \| 500 : (resource name may not be empty|invalid resource name) ?.* \| 4\d\d \w+: (pods|Pod) '
- divergence: a write to the status of an object that does not exist
  matches: '^any: 404 instead of (201|403|409|422|500) [^|]* \| (apply|replace) /status'
  resources: [services, validatingadmissionpolicies]
  stops: true
- divergence: '`internalTrafficPolicy` of a Service of type `ExternalName`'
  matches: '^services: metadata\.managedFields\[\]\.fieldsV1\.spec\.internalTrafficPolicy is (extra|missing) '
  stops: true
- divergence: a PersistentVolume with `flexVolume`
  matches: '^(persistentvolumes: spec|volumeattachments: \S+)\.flexVolume\S* \w+ is (refused|reported in excess|not reported) .* may not specify more than 1 volume type'
- divergence: an empty list or map where upstream distinguishes it from an absent one
  matches: '^horizontalpodautoscalers: spec\.behavior\.scale(Up|Down)\.policies Required is (accepted|not reported) '
- divergence: '`status.qosClass` of a new pod'
  matches: '^pods: status\.qosClass has another value \| (create|apply)'
  stops: true
- divergence: the default of a schema whose `type` is unknown
  matches: '^customresourcedefinitions: \S+\.default TypeInvalid is not reported \| .* in body must be of type .* \| 422 '
- divergence: '`managedFields` in the response to a review'
  matches: '^any: metadata\.managedFields is missing \| create /token[^|]* \| \{"differ Update authentication\.k8s\.io/v1 token"'
- divergence: a TokenReview of a token that begins with a space
  matches: '^tokenreviews: status\.(authenticated is missing \| [^|]* \| true|error is extra \| [^|]* \| absent) \| '
- divergence: '`managedFields` of an object that does not fit its schema'
  matches: '^any: metadata\.managedFields is extra \| (create|update|replace|\w+-patch)[^|]* \| absent \| '
  resources: [flowschemas, prioritylevelconfigurations, certificatesigningrequests, widgets]
  stops: true
- divergence: an empty list in a field that is always written
  matches: ' has another value \| [^|]* \| null \| \[\]$'
  stops: true
- divergence: a binary quantity of `8Ei` or more
  matches: ' has another value \| [^|]* \| "9223372036854775807" \| "\d+Ei"$'
  stops: true
- divergence: a custom resource with a wrong `kind`
  matches: ' \| 4(04|09|22) .* \| (422 (Invalid: Widget\.differ\.test "" is invalid: )?kind: Invalid value: .*: must be Widget)$'
  resources: [widgets]
- divergence: the time `0001-01-01T00:00:00Z`
  matches: '^\w+: (metadata\.(managedFields\S* is (missing|extra)|resourceVersion has another value|deletionTimestamp Invalid is (accepted|not reported))|status\.lastPhaseTransitionTime has another value) '
  sent: '"0001-01-01T00:00:00Z"'
  stops: true
- divergence: an empty list or map that an update or patch adds inside an atomic value
  matches: '^\w+: metadata\.managedFields\S* is (missing|extra) \| (update|replace|\w+-patch)'
  sent: ':\[\]'
  stops: true
- divergence: '`null` in a field of an applied custom resource'
  matches: '^\w+: (\S+ TypeInvalid|<nil> Invalid) is (accepted|not reported) \| apply[^|]* \| 422 .*"?null"?: '
  stops: true
- divergence: malformed metadata in an applied custom resource
  matches: ' \| apply[^|]* \| .* \| 500 : failed to convert new object to proper version: parsing time '
  resources: [widgets]
- divergence: a patch that changes `apiVersion`
  matches: ' \| \w+-patch[^|]* \| 422 .* \| 422 .*: (apiVersion|kind) must remain '
  resources: [widgets, events]
- divergence: a dry run with a node port
  matches: '^services: [^|]* \| [^|]*dryRun=All[^|]* \| .* \| 422 .*[nN]odePort: Invalid value: -?\d+: provided port is '
- divergence: a Service whose name is missing
  matches: ' \| 422 .*failed to allocate IP: IPAddress.* spec\.parentRef\.name: .* \| 422 .*metadata\.name: '
  resources: [services]
- divergence: a LimitRange without a name
  matches: '^any: metadata\.name Required is (refused|reported in excess) \| create'
  resources: [limitranges]
- divergence: '`null` as a value in a Secret'
  matches: '^(secrets: data|configmaps: binaryData)\S* has another value \| [^|]* \| null \| ""$'
  stops: true
- divergence: the labels of a Job in the response to the update that deletes it
  matches: '^any: metadata\.labels is extra \| (replace|update|\w+-patch) /status'
  resources: [jobs]
- divergence: an empty or ignored value in a webhook configuration
  matches: '^any: metadata\.generation has another value \| [^|]* \| (2 \| 1|3 \| 2|4 \| 3|5 \| 4|6 \| 5)$'
  sent: ':(""|\[\]|\{\})|"\$patch"|"items":[^{]'
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations, networkpolicies, customresourcedefinitions]
  stops: true
- divergence: an update of an object that is already invalid
  # A binding may name any node.
  matches: '^pod spec: nodeName Invalid is (accepted|not reported) \| (update|replace|apply|\w+-patch)'
  resources: [pods]
- divergence: a quantity such as `+1`
  matches: '^pod spec: \S+\.divisor Invalid is (accepted|not reported) '
  sent: '"divisor":"([+0]\d+|\d+\.)"'
- divergence: additional errors of a rejected write
  # An invalid name is copied into the labels that a Job takes from its template.
  matches: '^any: metadata\.labels Invalid is reported in excess \| [^|]* \| 422 Invalid: Job'
  resources: [jobs]
- divergence: additional errors of a rejected write
  # Upstream checks the selector of a Job against the UID that was sent.
  matches: '^jobs: spec\.(selector|template\.metadata\.labels\[\]) Invalid is not reported .* \| 422 Invalid: Job.batch "sample" is invalid: metadata\.uid: '
- divergence: additional errors of a rejected write
  # Upstream checks the addresses against the stored type.
  matches: '^endpointslices: endpoints\[\]\.addresses\S* Invalid is (reported in excess|not reported) \| (update|replace|apply|\w+-patch)'
  sent: '"addressType":(null|"(?:[^I]|IPv6|"))|"path":"/addressType"'
- divergence: additional errors of a rejected write
  # Upstream sees no change in a label key that becomes empty.
  matches: '^persistentvolumes: nodeAffinity Invalid is reported in excess \| [^|]* \| 422 .*\.key: Invalid value: ""'
- divergence: additional errors of a rejected write
  # Upstream tells an emptied map of requests from none.
  matches: '^persistentvolumeclaims: spec Forbidden is reported in excess \| [^|]* \| 422 .*spec\.resources\[storage\]: Required value'
- divergence: additional errors of a rejected write
  # Upstream spells this field with a capital.
  matches: '^resourceclaimtemplates: spec\.metadata\.(uID Forbidden is not reported|uid Forbidden is reported in excess) '
- divergence: additional errors of a rejected write
  # Upstream numbers the volumes of claim templates in the order of a Go map.
  matches: '^pod spec: volumes\[\]\.(name|persistentVolumeClaim\.claimName) \w+ is (not reported|reported in excess) '
  resources: [statefulsets]
  sent: volumeClaimTemplates
- divergence: an update of a role or binding that is stale
  matches: '^any: 422 instead of 40[34] .* \| (apply|\w+-patch)[^|]*as=.* \| 422 Invalid: \w*Role\w*\.rbac\S+ "sample" is invalid: metadata\.uid: '
- divergence: an empty list or map where upstream distinguishes it from an absent one
  matches: '^resourceslices: spec Invalid is accepted .* only one of `sharedCounters` or `devices`'
  sent: ':\[\]'
- divergence: an empty list or map where upstream distinguishes it from an absent one
  matches: '^\w+: (\S+\.(dependencies|ownerReferences) Forbidden is (accepted|not reported)|metadata\.managedFields\[\]\.fieldsV1\.status\.allocatable is extra) '
  sent: '(dependencies|ownerReferences|allocatable)"(,"value")?:(\{\}|\[\])'
  resources: [customresourcedefinitions, resourceclaimtemplates, nodes]
  stops: true
- divergence: '`items: []` in a CRD'
  matches: '^customresourcedefinitions: \S+\.items Forbidden is (refused|reported in excess) '
  sent: 'items"(,"value")?:\[\]'
- divergence: malformed `managedFields` in an apply
  matches: '^any: 400 instead of [^|]* \| apply.* \| 400 BadRequest: metadata\.managedFields must be nil$'
  sent: '"managedFields":'
- divergence: an update of a role or binding that is stale
  matches: '^any: 400 instead of 40[34] .* \| 400 BadRequest: resourceVersion: Invalid value'
  resources: [roles, rolebindings, clusterroles, clusterrolebindings]
- divergence: additional errors of a rejected write
  # Upstream checks the right to read parameters even if the metadata is invalid.
  matches: '^\w+policybindings: spec\.paramRef Forbidden is not reported .* \| 422 .* is invalid: \[?metadata\.'
- divergence: an update of an object that is already invalid
  matches: '^any: 403 instead of 422 [^|]* \| \S+ /resize.* spec\.nodeName: Invalid value.* \| 403 .* node ".*" not found$'
- divergence: a write that changes nothing
  matches: '^any: metadata\.managedFields\[\] is (extra|missing) '
  sent: '"1000m"'
  stops: true
- divergence: a write that changes nothing
  matches: '^any: metadata\.managedFields\[\]\.time is missing \| apply'
  sent: '"selfLink":|"uid":null|"status":'
  stops: true
- divergence: a write that changes nothing
  # Both servers give a manager a second entry when it patches a Scale. Upstream drops that entry at the next write.
  matches: '^\w+: protobuf field 2\.1\.17 has another value .*\{"1":"differ","2":"Update","3":"[a-z/]*v1","6":"FieldsV1","7":\{"1":\{"json":\{"f:spec":\{"f:replicas":\{\}\}\}'
  sent_before: '"kind":"Scale"'
- divergence: the time `0001-01-01T00:00:00Z`
  matches: '^jobs: status\.startTime Invalid is (accepted|not reported) '
  sent_before: '"0001-01-01T00:00:00Z"'
- divergence: a number beyond 32 bits in an apply or a strategic merge patch
  matches: '\.replicas FieldManagerConflict is reported in excess \| apply'
  sent: '"replicas":(-?\d{10,}|1e\+30)'
- divergence: '`null` in a field of an applied custom resource'
  matches: '^widgets: \S+ Required is reported in excess \| apply[^|]* \| 422 .*"null": '
- divergence: a `generation` of 9223372036854775807
  matches: '^any: metadata\.generation [^|]* \| [^|]* \| [^|]*-9223372036854775808'
  stops: true
- divergence: '`internalTrafficPolicy` of a Service of type `ExternalName`'
  matches: '^any: metadata\.managedFields\[\] is (extra|missing) .*"fieldsV1":\{"f:spec":\{"f:internalTrafficPolicy":\{\}\}\},'
  sent_before: '"type":"ExternalName"'
  stops: true
- divergence: an update of an object that is already invalid
  # Both servers let a write to the status store any prefix.
  matches: '^any: metadata\.generateName Invalid is (accepted|not reported) \| (update|\w+-patch)'
  sent_before: generateName
- divergence: a Scale without `apiVersion`
  matches: '^any: metadata\.managedFields\[\] is extra .*"fieldsV1":\{"f:spec":\{"f:replicas":\{\}\}\}'
  sent_before: '"apiVersion":(null|"")'
  resources: [widgets]
  stops: true
- divergence: a Scale without `apiVersion`
  matches: '^any: 400 instead of 200 [^|]* \| \w+-patch /scale.* the patched object has no apiVersion$'
  resources: [widgets]
  stops: true
- divergence: a `minimum` or `maximum` beyond 53 bits
  matches: '^customresourcedefinitions: \S+\.m(in|ax)imum has another value \| [^|]* \| -?\d{16,} \| -?\d{16,}$'
  stops: true
- divergence: an empty list or map that an update or patch adds inside an atomic value
  matches: '^endpointslices: metadata\.managedFields\[\]\.fieldsV1\.endpoints is (missing|extra) \| (update|replace|\w+-patch)'
  sent: 'deprecatedTopology"(,"value")?:\{\}'
  stops: true
- divergence: a zero in protobuf
  # Without its zeros, a message can consist of two printable bytes, which the differ reads as text.
  matches: ' protobuf field [\d.]+ has another value \| get-protobuf \| \{"6":80\} \| "0P"$'
- divergence: an eviction with invalid `deleteOptions`
  matches: '^pods: status\.conditions (has another value|is missing) \| [^|]* \| [^|]*EvictionByEvictionAPI'
  sent_before: '"deleteOptions":\{[^}]*"propagationPolicy":"[^FBO]'
  stops: true
- divergence: additional errors of a rejected write
  # A wrong UID ends the checks.
  matches: '^namespaces: status\.Phase Invalid is not reported .* \| 422 Invalid: Namespace "sample" is invalid: metadata\.uid: '
- divergence: additional errors of a rejected write
  # Upstream counts a duplicate as a change, and checks the right to make it.
  matches: '^resourceclaims: status\.devices Forbidden is not reported .* \| 422 .*status\.devices\[\d+\]: Duplicate value'
- divergence: an empty list or map where upstream distinguishes it from an absent one
  matches: '^pod spec: resources\.claims Forbidden is (accepted|not reported) '
  sent: 'claims"(,"value")?:\[\]'
- divergence: the headers of a WebSocket's handshake
  matches: ' header (audit-id|cache-control|x-kubernetes-pf-\S+|warning .*) is extra \| watch [^|]*via=websocket'
- divergence: a request that the authorizer refuses
  matches: '^any: header x-kubernetes-pf-\S+ is missing in a refusal \| [^|]*as='
- divergence: a field whose gate is off
  matches: ' header warning .* is extra \| [^|]* \| absent \| "\S+ is dropped: the feature gate '
- divergence: a patch that changes `apiVersion`
  matches: ' header warning unknown field .* is missing \| \w+-patch'
  sent: '"/?(apiVersion|kind)"'
- divergence: the type or format of a table's column
  matches: ' columnDefinitions\[\]\.(type has another value \| [^|]* \| "string" \| "(integer|boolean)"|format has another value .*)$'
- divergence: the type or format of a table's column
  matches: '^ipaddresses: columnDefinitions has another value '
- divergence: a table's cell for an empty value
  matches: ' rows\[\]\.cells\[\] has another value \| [^|]* \| ("(|/|0|<unset>)" \| "(|<unset>|<none>|\*)"|-\d+ \| 1|"(.*,)?(,.*)?" \| ".*\*.*"|", [^|]*" \| "[^|]*")$'
- divergence: the table of CSIStorageCapacities
  matches: '^csistoragecapacities: (columnDefinitions|rows\[\]\.cells) has another value '
- divergence: the events of a pod that is deleted at once
  matches: '^pods: events has another value \| [^|]* \| "[A-Z ]*MODIFIED DELETED[A-Z ]*" \| '
- divergence: the metadata of a DaemonSet
  matches: '^any: metadata\.annotations(\[\])? is extra \| [^|]*in=metadata'
  resources: [daemonsets]
- divergence: the owner of a device taint's `timeAdded`
  matches: '^devicetaintrules: (protobuf field )?\S+\.(fieldsV1|json)\.spec\.taint\.timeAdded is (missing|extra) '
- divergence: the owner of a device taint's `timeAdded`
  matches: ' \| apply[^|]* \| 409 .*\.spec\.taint\.timeAdded'
  stops: true
- divergence: 'CEL: a constant part that always fails'
  matches: '^expression: .* (InternalError is not reported|Invalid is reported in excess) \| evaluate \| 422 .*program instantiation failed.* \| 422 .*program instantiation failed'
- divergence: 'CEL: a constant part that always fails'
  matches: '^expression: .* InternalError is accepted \| evaluate \| 422 .*invalid qualifier type'
- divergence: 'CEL: `==` and `in` with a computed quantity'
  matches: '^expression: .* \| evaluate \| "fails" \| '
  sent: '\.(add|sub)\(.* == | == .*\.(add|sub)\(|(object\.s|request\.|namespaceObject\.|variables\.containers)\S* (==|!=) | (==|!=|in) (dyn\()?(object\.s|request\.|namespaceObject\.|variables\.containers)'
- divergence: 'CEL: subtracting the least integer from a quantity'
  matches: '^expression: .* has another value '
  sent: '\.sub\(\(-9223372036854775808\)\)'
- divergence: 'CEL: `string()` of a timestamp parsed with a time zone'
  matches: '^expression: .* has another value \| evaluate \| [^|]*\+02:00'
- divergence: the warnings of a rejected write
  matches: ' header warning .* (is extra in a refusal \||is missing in a refusal \| (\w+-patch|[^|]* \| "([^u]|un[^k])))'
  broad: true
- divergence: the warning about an unknown field in a strategic merge patch
  matches: ' header warning .* is (missing|extra) \| strategic-patch[^|]* \| (absent \| )?"unknown field '
- divergence: additional errors of a rejected write
  # A rule that one server lacks still shows, in a script where it is the only one that is broken.
  matches: '^[^|]* is (not reported|reported in excess) \| '
  common_error: true
  broad: true
- divergence: warnings that only Balsa gives
  matches: '^pod spec: header warning .* is extra '
  resources: [replicationcontrollers]
- divergence: '`null` in a field of an applied custom resource'
  matches: '^widgets: \S+ NotSupported is not reported \| apply[^|]* \| 422 .*value: null: '
- divergence: an applied condition without a type
  matches: ' \| apply[^|]* \| 500 .*\.status\.conditions: .*omits all key fields'
  stops: true
- divergence: '`managedFields` of an object that does not fit its schema'
  matches: &managers '^\w+: metadata\.managedFields\S* is (missing|extra) '
  resources: [serviceaccounts]
  # An entry of `secrets` without a name.
  sent: &nameless 'secrets[^\]]*\{("([^n"][^"]*|n[^a"][^"]*|namespace|)":("[^"]*"|[^,}"]*),?)*\}|/secrets/0/name"(,"value":(""|null))?\}|"from":"/secrets|secrets[^\]]*"name":(""|null)'
  stops: true
- divergence: '`managedFields` of an object that does not fit its schema'
  matches: *managers
  resources: [serviceaccounts]
  sent_before: *nameless
  stops: true
- divergence: a table's cell for an empty value
  matches: '^events: rows\[\]\.cells\[\] has another value \| [^|]* \| ("<unknown>"|0) \| '
  sent_before: '"series"(,"value")?:\{'
- divergence: the owner of a device taint's `timeAdded`
  matches: '^(any|devicetaintrules): (metadata\.(generation|resourceVersion)|spec\.taint\.timeAdded) has another value '
  sent: 'timeAdded'
  resources: [devicetaintrules]
  stops: true
- divergence: warnings that only Balsa gives
  matches: '^customresourcedefinitions: header warning unrecognized format .* is extra '
- divergence: the default StorageClass in a table
  matches: '^storageclasses: rows\[\]\.cells\[\] has another value \| (get|watch) [^|]* \| "[^"]*" \| "[^"]* \(default\)"$'
- divergence: the owner of a device taint's `timeAdded`
  matches: '^devicetaintrules: [^|]* is missing \| [^|]* \| \{"f:timeAdded":\{\}\} \| absent$'
- divergence: a binary quantity of `8Ei` or more
  matches: '^expression: .* has another value '
  sent: 9Ei
- divergence: 'CEL: a variable that holds an optional'
  matches: '^expression: .* \| evaluate \| ("fails"|422 .*) \| ("\\"|200)'
  sent: 'variables\.maybe'
- divergence: warnings about a pod template that a write leaves unchanged
  matches: '^pod spec: header warning .* is missing \| (update|replace|apply|\w+-patch)'
  sent_before: '"template":|/template'
  broad: true
- divergence: warnings that only Balsa gives
  matches: ' header warning .* is extra \| [^|]* \| absent \| "(spec\.resources\.limits\S+ fractional byte|unknown field .*\\\\)'
- divergence: the warnings of a rejected write
  matches: '^events: header warning unknown field .* is missing in a refusal '
  sent: '"apiVersion":"v1"'
- divergence: additional errors of a rejected write
  # Upstream looks for conflicts before it checks the type of an integer or string.
  matches: '^any: 500 instead of 409 .* expected any scalar'
- divergence: an empty list or map where upstream distinguishes it from an absent one
  matches: '^pods: spec Forbidden is accepted \| \S+ /resize'
  sent: 'resources"(,"value")?:\{\}'
- divergence: a time, list or struct without a value
  # A test of a JSON patch sees the null.
  matches: '^any: 200 instead of 422 \(the server rejected'
  sent: '"op":"test","path":"[^"]*","value":(\{\}|null)'
- divergence: a Scale without `apiVersion`
  matches: '^any: patch Invalid is refused \| \w+-patch /scale.* apiVersion must remain'
  resources: [widgets]
- divergence: an eviction with invalid `deleteOptions`
  matches: '^any: 422 instead of 404 [^|]* \| create /eviction.* \| 422 Invalid: DeleteOptions'
- divergence: '`deletionTimestamp` and its grace period in an update or apply that creates'
  matches: ' is missing \| (apply|replace)[^|]* \| \{"f:deletion(Timestamp|GracePeriodSeconds)":\{\}\} \| absent$'
  stops: true
- divergence: a response in YAML
  matches: '^any: 200 instead of 500 .* in=yaml \| 500 : yaml: '
- divergence: a time that is sent again with a fraction
  matches: '^jobs: status\.startTime Invalid is accepted '
  sent: '"startTime":"[^"]*\.\d+Z"'
- divergence: '`managedFields` of an object that does not fit its schema'
  matches: '^any: metadata\.managedFields\[\] is extra \| \S+ /status'
  resources: [widgets]
  # The status ignores the rest of the object, but a wrong type there makes upstream drop the managers.
  sent: 'extras|spec'
  stops: true
- divergence: a JSON patch that tests
  matches: '^any: 200 instead of 422 \(the server rejected'
  sent: '"op":"test","path":"[^"]*","value":-?\d+\.0'
- divergence: a patch that changes `apiVersion`
  matches: '^any: patch Invalid is refused \| \w+-patch /status.* apiVersion must remain'
  resources: [widgets]
