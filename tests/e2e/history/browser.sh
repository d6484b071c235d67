#!/bin/bash
# Drives headless Chromium through WebDriver. With BALSA_SCREENSHOTS=DIR, `screenshot` saves the pages there.
chromedriver --port=0 >driver.log 2>&1 &
trap 'curl -so /dev/null -X DELETE "$session"; jobs -p | xargs -r kill' EXIT
eventually 0 'successfully on port ([0-9]+)\.' cat driver.log
session=http://127.0.0.1:${BASH_REMATCH[1]}/session

drive() { curl -sS --fail-with-body --max-time 120 "$session$1" -d "$2"; }
string() { jq -n --arg text "$1" '$text'; }
script() { drive /execute/sync "{\"script\": $(string "$1"), \"args\": []}" | jq -r .value; }
visit() { says '' drive /url "{\"url\": $(string "$1")}"; }
shows() { eventually 0 "$1" script 'return document.body.innerText'; }
lacks() { omits "$1" script 'return document.body.innerText'; }
screenshot() { [ -z "${BALSA_SCREENSHOTS:-}" ] || curl -sS "$session/screenshot" | jq -r .value | base64 -d >"$BALSA_SCREENSHOTS/$1.png"; }

# on SELECTOR COMMAND BODY. It fails if a refresh has just replaced the element.
on() { drive "/element/$(drive /element "{\"using\": \"css selector\", \"value\": $(string "$1")}" | jq -r 'first(.value[]) | @uri')/$2" "$3"; }
click() { eventually 0 '' on "$1" click '{}'; }

# press KEYS: a line break is Enter.
press() {
  eventually 0 complete script 'return document.readyState'
  says '' drive /actions "$(string "$1" | jq '{actions: [{type: "key", id: "keys",
    actions: [split("")[] | sub("\n"; "\ue007") | {type: ("keyDown", "keyUp"), value: .}]}]}')"
}

says '"sessionId":"([^"]+)"' drive '' '{"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": [
  "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1280,860", "--disable-component-update",
  "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]}}}}'
session+=/${BASH_REMATCH[1]}
