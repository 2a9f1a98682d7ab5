# Adds continuous backup to S3: docker compose -f compose.yaml -f backup.yaml up -d
# Set the variables in your shell or in .env beside this file. docs/operating/backup.md, "With Compose", has the steps.
x-backup: &backup
  QUORATE_BACKUP_URL: ${QUORATE_BACKUP_URL:?give the bucket as s3://bucket/prefix}
  QUORATE_BACKUP_S3_ENDPOINT:
  QUORATE_BACKUP_S3_REGION:
  QUORATE_BACKUP_S3_ADDRESSING:
  QUORATE_BACKUP_KEEP:
  QUORATE_BACKUP_KEY_FILE: /run/secrets/backup-keys
  QUORATE_BACKUP_S3_CREDENTIALS_FILE: /run/secrets/backup-credentials

x-member: &member
  environment:
    <<: *backup
    # Members that are all empty restore the backup, and do not bootstrap an empty cluster.
    # After the first backup, set it to `required`: they then also wait while they find no backup.
    QUORATE_RESTORE: ${QUORATE_RESTORE:-if-empty}
  secrets: [backup-keys, backup-credentials]

services:
  node1: *member
  node2: *member
  node3: *member
  # Rehearses a restore: docker compose -f compose.yaml -f backup.yaml run --rm verify
  verify:
    profiles: [tools]
    image: ${QUORATE_IMAGE:-quorate:0.17.0}
    command: [backup, verify]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment: *backup
    secrets: [backup-keys, backup-credentials]

# Compose mounts these files with their permissions, so user 65532 must be able to read them.
secrets:
  backup-keys:
    file: ${QUORATE_BACKUP_SECRETS:?give the directory with the files keys and credentials}/keys
  backup-credentials:
    file: ${QUORATE_BACKUP_SECRETS}/credentials
