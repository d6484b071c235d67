#!/bin/bash
# Sends deeply nested input to every recursive parser of the API server. It may refuse the input, but must answer and go on.
kubectl proxy --unix-socket="$PWD/api.sock" >/dev/null &
trap 'kill $!' EXIT
# send METHOD PATH CONTENT-TYPE BODY: prints the response and its status code.
send() { curl -s --unix-socket api.sock -X "$1" -H "Content-Type: application/$3" --data-binary @- -w ' %{http_code}' "http://localhost$2" <<<"$4"; }
repeat() { printf "%.0s$2" $(seq "$1"); }
# nested COUNT OPEN MIDDLE CLOSE
nested() { echo "$(repeat "$1" "$2")$3$(repeat "$1" "$4")"; }
ANSWERED=' [24][0-9][0-9]$'
rules=0
eventually 0 ' 200$' send GET /readyz json ''

# definition PLURAL SCHEMA
definition() {
  send POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions json '{"apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition", "metadata": {"name": "'"$1"'.example.com"}, "spec": {"group": "example.com", "scope": "Cluster",
    "names": {"plural": "'"$1"'", "kind": "Of'"$1"'"}, "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": '"$2"'}}]}}'
}
says ' 201$' definition any '{"type": "object", "x-kubernetes-preserve-unknown-fields": true}'
eventually 0 ' 200$' send GET /apis/example.com/v1/any json ''
for depth in 55 120 5000; do
  says "$ANSWERED" definition "deep$depth" "$(nested $depth '{"type": "object", "properties": {"a": ' '{"type": "string"}' '}}')"
  object='{"apiVersion": "example.com/v1", "kind": "Ofany", "metadata": {"name": "n'$depth'"}, "spec": '$(nested $depth '{"a": ' 1 '}')'}'
  says "$ANSWERED" send POST /apis/example.com/v1/any json "$object"
  says "$ANSWERED" send POST /apis/example.com/v1/any yaml "$object"
  says "$ANSWERED" send PATCH "/apis/example.com/v1/any/n$depth?fieldManager=m&force=true" apply-patch+yaml "${object/: 1/: 2}"
  says "$ANSWERED" send PATCH "/apis/example.com/v1/any/n$depth" merge-patch+json "${object/: 1/: 3}"
  says "$ANSWERED" send PATCH /api/v1/namespaces/default strategic-merge-patch+json "$(nested $depth '{"a": ' 1 '}')"
done
# A body that is JSON never reaches the YAML parser. The duplicate key makes the server parse it a second time.
for depth in 62 200; do
  for value in "$(nested $depth '- ' 1 '')" "$(nested $depth '? ' 1 '')" "$(nested $depth '{a: ' 1 '}')" "$(nested $depth '{<<: ' '{}' '}')"; do
    says "$ANSWERED" send POST /api/v1/namespaces/default/configmaps yaml $'a: 1\na:\n  '"$value"
  done
done
says 'n55.* 200$' send GET /apis/example.com/v1/any json ''
says 'name: n120' curl -sf --unix-socket api.sock -H 'Accept: application/yaml' http://localhost/apis/example.com/v1/any
says ' 200$' send GET /openapi/v3/apis/example.com/v1 json ''

for expression in "$(nested 240 '-(' 1 ')')" "$(nested 248 '[' 1 ']')" "$(nested 120 'size([' 1 '])')" "$(nested 120 '[1].map(x, ' 1 ')')" \
  "$(nested 240 'true ? 1 : (' 1 ')')" "$(repeat 240 '1 + ')1" "$(nested 20000 '(' 1 ')')" "'a'.matches('$(nested 900 '(' a ')')')"; do
  rule='{"type": "object", "x-kubernetes-validations": [{"rule": "dyn('$expression') != null"}]}'
  name=rule$((++rules))
  says "$ANSWERED" definition $name "$rule"
  [[ ${BASH_REMATCH[0]} == ' 201' ]] || continue
  accepted=$name
  eventually 0 ' 200$' send GET /apis/example.com/v1/$name json ''
  says "$ANSWERED" send POST /apis/example.com/v1/$name json '{"apiVersion": "example.com/v1", "kind": "Of'$name'", "metadata": {"name": "a"}}'
done
says rule echo "${accepted:-no expression was evaluated}"
says ' 200$' send GET /readyz json ''
