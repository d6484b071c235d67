#!/bin/bash
# fabric8's Java client. Each variant of the client is a profile in pom.xml.
fetch() { fetch_java --activate-profiles "$CLIENT"; }
use_java Client

# With Vert.x 5, the default of 8.0.0, about one exec in 25 loses the end of its output, with kube-apiserver too.
# The runtime closes the connection right after its last frame, and the client reports that before it has read the frames.
# Only that error is retried, so a stream that is always cut short still fails.
if [ "$CLIENT" = fabric8 ]; then
  client() {
    local attempt status
    cat >attempt.input
    for attempt in 1 2 3 4; do
      status=0
      run_program "$@" <attempt.input >attempt.stdout 2>"attempt-$attempt.err" || status=$?
      if ((status == 0)) || ! grep --quiet 'WebSocket connection closed unexpectedly' "attempt-$attempt.err"; then break; fi
    done
    cat attempt.stdout
    cat "attempt-$attempt.err" >&2
    return "$status"
  }
fi
