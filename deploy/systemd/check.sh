#!/usr/bin/env bash
# Tests the units on a machine where systemd is not running. It verifies the unit files, then runs
# the ExecStart lines of the node, the backup and the restore test as an unprivileged user with the
# units' credentials. It also checks that the node makes only the system calls that its unit allows.
# Needs root, systemd-analyze and strace. Uses the `medulla` on the PATH.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
medulla="$(command -v medulla)"
root="$(mktemp -d)"
chmod 755 "$root"
ended() {
  local code=$?
  if [[ -n "$(jobs -p)" ]]; then kill $(jobs -p) 2>/dev/null || true; wait || true; fi
  if ((code != 0)); then tail -n 20 "$root"/*.log; fi
  rm -rf "$root"
  exit "$code"
}
trap ended EXIT
user=65534 # nobody

# below LINE: prints LINE with its system paths redirected into the test directory.
below() {
  local places="/etc/medulla|/var/lib/medulla|/backup|/mnt/keys"
  sed -E "s#/usr/local/bin/medulla#$medulla#g; s#(^|[^[:alnum:]_./}-])($places)#\1$root\2#g" \
    <<< "$1"
}
setting() { sed -n "s/^$2=//p" "$here/$1"; }
# started UNIT CAPABILITIES COMMAND...: runs the command as systemd would.
started() {
  local unit="$1" capabilities="$2"
  shift 2
  env -i CREDENTIALS_DIRECTORY="$root/run/credentials/$unit" CACHE_DIRECTORY="$root/var/cache" \
    setpriv --reuid="$user" --regid="$user" --clear-groups --no-new-privs \
    --bounding-set="-all$capabilities" --inh-caps="-all$capabilities" \
    --ambient-caps="-all$capabilities" bash -c "umask 077; cd /; exec $*"
}

echo "== units"
mkdir "$root/units"
for unit in "$here"/*.service "$here"/*.timer; do
  below "$(cat "$unit")" > "$root/units/$(basename "$unit")"
done
sed -i 's/^User=.*/User=nobody/; s/^Group=.*/Group=nogroup/' "$root"/units/medulla{,-backup}.service
systemd-analyze verify "$root"/units/*

echo "== the node"
mkdir -p "$root"/{etc/medulla,var/lib/medulla,var/cache,mnt/keys,backup}
mkdir -p "$root"/run/credentials/medulla{,-restore-trial}.service
medulla cert dev --out "$root/etc/medulla" --client icu-gateway > "$root/cert.log"
touch "$root/etc/medulla/identities.toml"
# Only root can read the server key, so it is passed as a systemd credential.
mv "$root/etc/medulla/server.key" "$root/run/credentials/medulla.service/"
cat > "$root/etc/medulla/medulla.toml" <<END
data = "$root/var/lib/medulla"
http = "127.0.0.1:8443"
root_key = "$root/mnt/keys/root.key"
[tls]
certificate = "$root/etc/medulla/server.pem"
private_key = "\${CREDENTIALS_DIRECTORY}/server.key"
client_authorities = "$root/etc/medulla/authority.pem"
[identity]
directory = "$root/etc/medulla/identities.toml"
END
chown -R "$user:$user" "$root"/{etc,var,mnt,run}
chmod -R a-w "$root/run"
chmod -R go= "$root"/{etc/medulla,var/lib/medulla,mnt/keys,run/credentials/medulla.service}
started medulla.service "" strace --follow-forks --summary-only --summary-columns=name \
  --output="$root/var/calls" "$(below "$(setting medulla.service ExecStart)")" \
  > "$root/node.log" 2>&1 &
curl --cacert "$root/etc/medulla/authority.pem" --fail --silent --retry 60 --retry-delay 1 \
  --retry-all-errors https://localhost:8443/ready
echo
node=$!
child() { pgrep --parent "$1"; }
chown "$user" "$root/backup"
started medulla-backup.service "" "$(below "$(setting medulla-backup.service ExecStart)")" \
  > "$root/backup.log" 2>&1 &
timeout 60 bash -c "until grep -qs ^following '$root/backup.log'; do sleep 0.2; done"
kill "$(child $!)"
wait $!
ln -s followed "$root/backup/newest"
kill "$(child "$(child $node)")" # the node process, which runs under strace
wait %1

echo "== system calls"
python3 - "$root/var/calls" <<'PYTHON'
import subprocess, sys
sets, name = {}, None
listed = subprocess.run(["systemd-analyze", "syscall-filter"], capture_output=True, text=True)
for line in listed.stdout.splitlines():
    if line.startswith("@"):
        name = line.strip()
        sets[name] = []
    elif name and line.strip() and not line.strip().startswith("#"):
        sets[name].append(line.strip())
def calls(name):
    inner = [calls(one) if one.startswith("@") else {one} for one in sets[name]]
    return set().union(*inner)
allowed = calls("@system-service") - calls("@privileged") - calls("@resources")
with open(sys.argv[1]) as file:
    used = {line.strip() for line in file} - {"", "syscall", "total"}
used = {call for call in used if not call.startswith("-")}
assert len(used) > 20, used
assert not used - allowed, f"the unit forbids {used - allowed}"
print(f"{len(used)} calls, all allowed")
PYTHON

echo "== restore test"
cp "$root/mnt/keys/root.key" "$root/run/credentials/medulla-restore-trial.service/"
chown -R "$user" "$root/run/credentials/medulla-restore-trial.service"
chown -R root:root "$root/backup"
chmod -R go= "$root/backup"
started medulla-restore-trial.service ",+dac_read_search" \
  "$(below "$(setting medulla-restore-trial.service ExecStart)")" | tee "$root/trial.log"
echo "systemd: units, permissions and credentials are valid"
