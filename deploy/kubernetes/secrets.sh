#!/usr/bin/env bash
# Prints the Secrets that the manifests refer to, as input for `kubectl apply -f -`.
#
# FOLDER contains the output of `medulla cert dev --nodes 3 --host medulla --client joining`, or
# your own files with the same names, plus `identities.toml` and `session.key`. The CA's private key
# is not included. Pod N gets the certificate of node N, or of the N-th ID if IDs are given. A pod
# that has lost its volume must join with a new node id.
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
# Prints nothing unless all Secrets could be built.
all="$(
  secret medulla-common authority.pem server.{pem,key} client-joining.{pem,key} \
    identities.toml session.key &&
    secret medulla-nodes "${own[@]}" &&
    secret medulla-store authority.pem store.{pem,key}
)"
echo "$all"
