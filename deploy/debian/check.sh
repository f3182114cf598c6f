#!/usr/bin/env bash
# check.sh PACKAGE.deb: installs the package, runs a node, reinstalls the package and purges it.
# Everything runs in an overlay file system and a private network namespace. Needs root.
set -euo pipefail
if (($# == 1)); then
  work="$(mktemp -d)"
  trap 'rm -rf "$work"' EXIT
  unshare --net --mount --pid --fork --kill-child "$0" "$(realpath "$1")" "$work"
  exit
fi
if [[ "$2" != inside ]]; then
  mount -t tmpfs none "$2"
  mkdir "$2"/{upper,work,system}
  mount -t overlay -o "lowerdir=/,upperdir=$2/upper,workdir=$2/work" none "$2/system"
  mount -t proc none "$2/system/proc"
  mount --rbind /dev "$2/system/dev"
  mount -t tmpfs none "$2/system/run"
  cp "$1" "$2/system/run/medulla.deb"
  cp "$0" "$2/system/run/check.sh"
  ip link set lo up
  exec chroot "$2/system" bash /run/check.sh /run/medulla.deb inside
fi

export PATH=/usr/sbin:/usr/bin:/sbin:/bin
as_medulla() { setpriv --reuid=medulla --regid=medulla --clear-groups --no-new-privs "$@"; }
dpkg --install "$1"
systemd-analyze verify /lib/systemd/system/medulla*
read -ra start < <(sed -n 's/^ExecStart=//p' /lib/systemd/system/medulla.service)
if as_medulla "${start[@]}" 2> /run/refused; then exit 1; fi
grep server.pem /run/refused

as_medulla medulla cert dev --out /etc/medulla > /dev/null
as_medulla touch /etc/medulla/identities.toml
setpriv --reuid=medulla --regid=medulla --clear-groups "${start[@]}" > /run/node.log 2>&1 &
curl --cacert /etc/medulla/authority.pem --fail --silent --retry 60 --retry-delay 1 \
  --retry-all-errors https://localhost:8443/ready || { cat /run/node.log; exit 1; }
echo
kill $!
wait $!

# SQL needs nothing besides the package.
medulla serve --insecure-dev --data /run/development > /run/node.log 2>&1 &
curl --fail --silent --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:8080/ready
medulla sql 'select count(*) + 4711 from patient' | grep '4.\?711'
kill $!
wait $!

echo "# local change" >> /etc/medulla/medulla.toml
dpkg --install "$1"
grep -q "local change" /etc/medulla/medulla.toml
dpkg --purge medulla
[[ ! -e /usr/bin/medulla && -f /var/lib/medulla/keyring && -f /etc/medulla/server.key ]]
echo "debian: the package installs, serves and runs SQL, and purging it keeps the data"
