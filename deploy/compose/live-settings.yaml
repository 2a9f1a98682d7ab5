# Adds settings that change without a restart: docker compose -f compose.yaml -f live-settings.yaml up -d
x-member: &member
  environment:
    QUORATE_SETTINGS_FILE: /settings/live.env
  # An editor replaces a file, and a container sees that only if it mounts the directory.
  volumes: ["./settings:/settings:ro"]

services:
  node1: *member
  node2: *member
  node3: *member
