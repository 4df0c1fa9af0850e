#!/usr/bin/env bash
# Installs micromamba for the later steps of a job. The tests use it to install Kubernetes, MongoDB and MySQL.
set -euo pipefail

version=2.9.0-0
sha256=366cd9cd8be14df1ab8ed50352a82111082a36686b2d389fdb79a92c3fafb3e3
program=$RUNNER_TEMP/bin/micromamba

curl --fail --silent --show-error --location --retry 5 --create-dirs --output "$program" \
  "https://github.com/mamba-org/micromamba-releases/releases/download/$version/micromamba-linux-64"
sha256sum --check <<< "$sha256  $program"
chmod +x "$program"
dirname "$program" >> "$GITHUB_PATH"
