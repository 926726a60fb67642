#!/usr/bin/env bash
# Replaces the outdated pods of a StatefulSet of this folder, one at a time, without taking the majority. Run it after
# each change of the pod template. It keeps no state, so it can be interrupted and run again.
set -euo pipefail

usage="usage: [TIMEOUT_SECONDS=600] ${0##*/} STATEFULSET [KUBECTL_OPTION...]
exit status: 0 when all pods are current and ready; 1 after an error, or after TIMEOUT_SECONDS without progress"
# The startup probe allows five minutes.
timeout=${TIMEOUT_SECONDS:-600}

fail() {
  echo "${0##*/}: $1" >&2
  exit 1
}

case ${1:-} in
  -h | --help) echo "$usage" && exit 0 ;;
  '' | -*) fail "$usage" ;;
esac
[[ $timeout =~ ^(0|[1-9][0-9]*)$ ]] || fail "TIMEOUT_SECONDS must be a whole number, not '$timeout'"
name=$1
shift
kubectl=(kubectl "$@")

# Sets the variables that describe the StatefulSet.
read_set() {
  local fields='{.metadata.namespace}|{.metadata.uid}|{.metadata.generation}|{.status.observedGeneration}'
  fields+='|{.status.updateRevision}|{.spec.replicas}|{.spec.minReadySeconds}|{.spec.updateStrategy.type}'
  fields+='|{.metadata.annotations.corosync-ts/restart-check}'
  local text strategy
  text=$("${kubectl[@]}" get statefulset "$name" --output "jsonpath=$fields")
  IFS='|' read -r -d '' namespace set_uid generation observed revision replicas min_ready strategy check <<<"$text" ||
    true
  [ "$strategy" = OnDelete ] || fail "$name must have the update strategy OnDelete, not $strategy"
  [[ $check = *[![:space:]]* ]] || fail "$name lacks the annotation corosync-ts/restart-check"
}

# Sets `ready` and `unready` to the names of the pods, and `stopped`, `sick` and `healthy` to one outdated pod that is
# not running, running but not ready, or ready. `signature` changes whenever a pod starts or stops being ready.
read_pods() {
  local condition='.status.conditions[?(@.type=="Ready")]'
  local fields='{.metadata.name}|{.metadata.uid}|{.metadata.ownerReferences[0].uid}|{.metadata.deletionTimestamp}'
  fields+="|{.metadata.labels.controller-revision-hash}|{$condition.status}|{$condition.lastTransitionTime}"
  fields+='|{.status.containerStatuses[*].state.running.startedAt}'
  local text pod uid owner deleted hash is_ready since running
  text=$("${kubectl[@]}" get pods --selector "$selector" --output "jsonpath={range .items[*]}$fields{\"\\n\"}{end}")
  ready=() unready=() stopped='' sick='' healthy='' healthy_uid='' signature=''
  while IFS='|' read -r pod uid owner deleted hash is_ready since running; do
    [ "$owner" = "$set_uid" ] || continue
    if [ "$is_ready" = True ] && [ -z "$deleted" ]; then
      ready+=("$pod")
      signature+="$uid $since "
    else
      unready+=("$pod")
    fi
    if [ -n "$deleted" ] || [ "$hash" = "$revision" ]; then
      continue
    elif [ "$is_ready" = True ]; then
      healthy=$pod healthy_uid=$uid
    elif [ -n "$running" ]; then
      sick=$pod
    else
      stopped=$pod
    fi
  done <<<"$text"
}

# The pods of a lost host stay ready for almost a minute.
has_reachable_majority() {
  local pod count=0
  for pod in ${ready[@]+"${ready[@]}"}; do
    if "${kubectl[@]}" exec "$pod" -- true >/dev/null 2>&1; then count=$((count + 1)); fi
  done
  ((count > replicas / 2))
}

replaced() {
  echo "replacing $1"
  progress_at=$SECONDS
}

delete() {
  "${kubectl[@]}" delete pod "$1" --wait=false --ignore-not-found >/dev/null
  replaced "$1"
}

# Unlike a deletion, an eviction respects the disruption budget, so it cannot coincide with a drain.
evict() {
  "${kubectl[@]}" create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename - <<JSON
{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "$1"},
 "deleteOptions": {"preconditions": {"uid": "$2"}}}
JSON
}

# Replaces at most one pod, or sets `reason`.
step() {
  local output
  reason=''
  if [ "$observed" != "$generation" ]; then
    reason='the controller has not seen the last change'
  elif [ -n "$stopped" ]; then
    delete "$stopped"
  elif [ -z "$sick" ] && ((${#unready[@]} > 0 || ${#ready[@]} != replicas)); then
    reason="${#ready[@]} of $replicas pods are ready${unready[*]+; not ready: ${unready[*]}}"
  elif [ -z "$sick$healthy" ]; then
    echo "all $replicas pods of $name are current and ready"
    exit 0
  elif ((SECONDS - stable_at <= ${min_ready:-0} && ${min_ready:-0} > 0)); then
    reason="the pods must stay ready for $min_ready s"
  elif [ -n "$sick" ]; then
    # A pod that is not ready may still vote.
    if has_reachable_majority; then delete "$sick"; else reason="the pods other than $sick are not a ready majority"; fi
  elif ! output=$("${kubectl[@]}" exec "$healthy" -- sh -c "$check" 2>&1); then
    reason="$healthy may not stop: $output"
  elif ! output=$(evict "$healthy" "$healthy_uid" 2>&1); then
    reason="cannot evict $healthy: $output"
  else
    replaced "$healthy"
  fi
}

# shellcheck disable=SC2016 # These are variables of the template.
labels='{{range $key, $value := .spec.selector.matchLabels}}{{$key}}={{$value}},{{end}}'
selector=$("${kubectl[@]}" get statefulset "$name" --output "go-template=$labels")
selector=${selector%,}
progress_at=$SECONDS stable_at=$SECONDS last_signature='' last_reason=''
while :; do
  read_set
  read_pods
  [ "$signature" = "$last_signature" ] || stable_at=$SECONDS
  step
  [ -z "$reason" ] || ((SECONDS - progress_at < timeout)) || fail "no progress for $timeout s: $reason"
  [ -z "$reason" ] || [ "$reason" = "$last_reason" ] || echo "waiting: $reason"
  last_signature=$signature last_reason=$reason
  sleep 1
done
