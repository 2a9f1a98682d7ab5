# shellcheck shell=bash
# scale REPLICAS POD...: these pods do not restart.
scale() {
  local before
  before=$(containers "${@:2}")
  helm upgrade quorate deploy/helm/quorate --reuse-values --set "replicaCount=$1"
  settles_at "$1"
  [ "$(containers "${@:2}")" = "$before" ]
  writer_is_exact
}

## The release runs with TLS and users
is_installed || install_release

## From three members to five
manual 'Scaling' 0
settles_at 5
writer_is_exact

## From five to three
scale 3 quorate-{0,1,2}

## From three to one
scale 1 quorate-0

## From one to three, on the volumes of removed members
scale 3 quorate-0
