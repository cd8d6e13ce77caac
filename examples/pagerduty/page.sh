#!/bin/sh
# A hook that opens a PagerDuty incident for each problem, and resolves it when the problem ends. It needs jq and curl. Set
# ROUTING_KEY to an Events API v2 integration key, and add these flags to gonode run:
#
#     --hook 'bad_problem=sh page.sh' --hook-timeout 6m
#
# The timeout leaves time for the retries after network errors and temporary failures. If PagerDuty rejects an event, the
# node's log shows its response.
response=$(jq '{routing_key: env.ROUTING_KEY, dedup_key: .id, event_action: (if .event == "solved" then "resolve" else "trigger" end),
  payload: {summary: .reason[:1024], source: (.node // .self), severity: "critical", custom_details: {cause, remedy}}}' |
  curl -sS --max-time 20 --retry 30 --retry-delay 10 --retry-max-time 300 --retry-all-errors -w ' HTTP %{http_code}' \
    -H 'Content-Type: application/json' -d @- https://events.pagerduty.com/v2/enqueue)
echo "$response"
case $response in *'HTTP 2'??) exit 0 ;; *) exit 1 ;; esac
