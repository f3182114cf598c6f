#!/usr/bin/env bash
# Prints the secrets that the manifests name, for `kubectl apply -f -`.
#
# FOLDER is one of `medulla cert dev --nodes 3 --host medulla --client joining`, or your own with
# the same names, and has `identities.toml` and `session.key` too. The authority's key is not taken.
# Pod N gets the certificate of node N, or that of the N-th ID: a pod that lost its volume is a new
# node.
set -euo pipefail
if (($# == 0)); then
  echo "usage: secrets.sh FOLDER [ID...]" >&2
  exit 2
fi
folder="$1"
shift
ids=("$@")
((${#ids[@]})) || ids=(1 2 3)

# secret NAME [KEY=]FILE...
secret() {
  local entry content
  printf -- '---\napiVersion: v1\nkind: Secret\n'
  printf 'metadata: { name: %s, namespace: medulla }\ndata:\n' "$1"
  for entry in "${@:2}"; do
    content="$(base64 -w0 < "$folder/${entry#*=}")" || return
    printf '  %s: "%s"\n' "${entry%%=*}" "$content"
  done
}

own=()
for place in "${!ids[@]}"; do
  own+=("medulla-$((place + 1))."{"pem=node-${ids[place]}.pem","key=node-${ids[place]}.key"})
done
# All or nothing.
all="$(
  secret medulla-common authority.pem server.{pem,key} client-joining.{pem,key} \
    identities.toml session.key &&
    secret medulla-nodes "${own[@]}" &&
    secret medulla-store authority.pem store.{pem,key}
)"
echo "$all"
