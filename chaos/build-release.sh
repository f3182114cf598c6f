#!/usr/bin/env bash
# build-release.sh COMMIT FILE: builds `medulla` from an earlier commit, for the `upgrade` scenario.
# The build is unoptimised, because the load is light and build time matters more.
set -euo pipefail
if (($# != 2)); then
  echo "usage: build-release.sh COMMIT FILE" >&2
  exit 2
fi
# Released code is not linted again.
unset RUSTC_WORKSPACE_WRAPPER
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
git -C "$(dirname "${BASH_SOURCE[0]}")/.." archive "$1" | tar -x -C "$work"
sed -i -E 's/^opt-level = 1$/opt-level = 0/' "$work/Cargo.toml"
(cd "$work" && CARGO_TARGET_DIR=target CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=0 \
  cargo build --quiet --locked -p node-medulla --config profile.dev.package.schema-wire.opt-level=0)
install "$work/target/debug/medulla" "$2"
