#!/bin/bash
# No client asks for these writes: time passes. The statuses are dated back, so that the test need not wait for it.
dated_back() { kubectl get --raw "$1" | jq "$2" | kubectl replace --raw "$1/status" -f - >/dev/null; }

# A CronJob.
kubectl --as alice create cronjob nightly --image a --schedule '0 0 * * *'
eventually 0 '' dated_back /apis/batch/v1/namespaces/default/cronjobs/nightly '.status.lastScheduleTime = (now - 172800 | todate)'
eventually 0 'pod/[-a-z0-9]+' kubectl get pods -o name
says '\(job-controller.*\(cronjob-controller.*cronjob/nightly created by .* as alice' balsa why "${BASH_REMATCH[0]}"

# An autoscaler.
kubectl --as alice create deployment web --image a
kubectl --as bob autoscale deployment web --min 2 --max 3
eventually 0 'scaled by .*autoscaler-controller.*1 → 2.*horizontalpodautoscaler/web created by .* as bob' balsa why deploy/web
