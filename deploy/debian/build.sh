#!/usr/bin/env bash
# Builds a Debian package from compiled binaries and the units in ../systemd:
#   build.sh OUT_FOLDER PROGRAM...
# One binary must be `medulla`. If `medulla-warehouse`, which runs SQL, is next to it, that is
# packaged too. Needs dpkg-dev. The package depends on this system's libraries.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
if (($# < 2)); then
  echo "usage: build.sh OUT_FOLDER PROGRAM..." >&2
  exit 2
fi
out="$1"
shift
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
root="$work/debian/medulla"
umask 022

install -D -t "$root/usr/bin" "$@"
if [[ ! -x "$root/usr/bin/medulla" ]]; then
  echo "error: none of the programs is called medulla" >&2
  exit 2
fi
for program in "$@"; do
  if [[ -x "$program-warehouse" ]]; then install -t "$root/usr/bin" "$program-warehouse"; fi
done
strip "$root"/usr/bin/*
mkdir -p "$root/lib/systemd/system"
for unit in "$here"/../systemd/*.{service,timer}; do
  sed 's#/usr/local/bin/medulla#/usr/bin/medulla#' "$unit" > "$root/lib/systemd/system/${unit##*/}"
done
install -D -m 644 -t "$root/etc/medulla" "$here/medulla.toml"
install -D -m 644 "$here/../../LICENSE" "$root/usr/share/doc/medulla/copyright"
cp -r "$here/../docs" "$here/../runbooks" "$root/usr/share/doc/medulla/"
install -D -t "$root/DEBIAN" "$here"/{postinst,prerm,postrm}
echo /etc/medulla/medulla.toml > "$root/DEBIAN/conffiles"

touch "$work/debian/control"
needs="$(cd "$work" && dpkg-shlibdeps -O "$root"/usr/bin/* 2>/dev/null)"
read -r _ version _ < <("$root/usr/bin/medulla" --version)
cat > "$root/DEBIAN/control" <<END
Package: medulla
Version: ${PACKAGE_VERSION:-$version}
Architecture: $(dpkg --print-architecture)
Maintainer: ${PACKAGE_MAINTAINER:-The Medulla maintainers}
Installed-Size: $(du -sk "$root" | cut -f1)
Depends: ${needs#shlibs:Depends=}, passwd
Recommends: ca-certificates
Section: net
Priority: optional
Description: healthcare data platform
 Receives HL7 v2, FHIR R4, documents, images, claims and device data, keeps a
 live record of every patient, calculates early-warning scores and raises alerts.
END
mkdir -p "$out"
dpkg-deb --root-owner-group -Zzstd -z6 --build "$root" "$out"
