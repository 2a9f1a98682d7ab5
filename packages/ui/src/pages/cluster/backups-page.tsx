/** Backups: how current the continuous backup is, what it can restore, and whether a restore has been tested. */
import type { ComponentChildren, VNode } from 'preact';
import { connection } from '../../common/connection.js';
import { formatAge, formatNumber, formatSize } from '../../common/format.js';
import { isLive } from '../../common/overview.js';
import {
  CodeSamples,
  type Column,
  KeyText,
  NothingYet,
  Notice,
  Page,
  PropertyList,
  Section,
  type Stat,
  StatRow,
  Status,
  Table,
  Time,
  type Tone,
} from '../../kit/index.js';
import type { MemberView, Overview } from '../../protocol/cluster.js';
import type { BackupView } from '../../protocol/operations.js';
import { MemberName, MemberState, Unknown, WithOverview } from './parts.js';
import { Problems } from './problems.js';

/** Minimum upload lag that is shown, in milliseconds. A shorter lag is normal between uploads. */
const PENDING_SHOWN_MS = 3000;

const STATES: Readonly<Record<BackupView['state'], readonly [Tone, string]>> = {
  starting: ['accent', 'Starting'],
  ok: ['ok', 'Working'],
  waiting: ['warn', 'Waiting'],
  failing: ['bad', 'Failing'],
  refused: ['bad', 'Refused'],
};

const SETUP = {
  Server:
    '# At every member. Make the key with: openssl rand -hex 32\nQUORATE_BACKUP_URL=s3://my-bucket/quorate\nQUORATE_BACKUP_KEY_FILE=/etc/quorate/backup/keys\nQUORATE_BACKUP_S3_CREDENTIALS_FILE=/etc/quorate/backup/credentials\nQUORATE_RESTORE=if-empty',
  Embedded:
    "const store = await open({\n  dir: 'data',\n  backup: { url: 'file:///mnt/backup/app', keyFile: 'backup.key' },\n  restore: 'if-empty',\n});",
  Helm: 'continuousBackup:\n  url: s3://my-bucket/quorate\n  keySecret: quorate-backup-keys\n  s3:\n    credentialsSecret: quorate-backup-access',
};

/** The leader uploads, so its view is the most recent. */
function backupOf({ members, leaderId }: Overview): BackupView | undefined {
  const leader = members.find(({ id }) => id === leaderId);
  return leader?.figures?.backup ?? members.find(({ figures }) => figures?.backup)?.figures?.backup;
}

/** Only the leader uploads. A follower repeats the last state that a leader has reported, however old it is. */
function uploadStateOf({ members, leaderId }: Overview): { tone: Tone; value: string; note: string | false } {
  const figures = members.find(({ id }) => id === leaderId)?.figures;
  if (!isLive.value || figures === undefined) {
    return { tone: 'neutral', value: 'Unknown', note: 'no leader reports, and only a leader uploads' };
  }
  if (figures.backup === undefined) return { tone: 'bad', value: 'Stopped', note: 'the leader has no backup settings' };

  const { state, pendingMs, uploadedBytes } = figures.backup;
  // A member counts from its start, so before its first upload the writes may be much older.
  const writes = uploadedBytes === 0 ? 'writes of unknown age' : `${formatAge(pendingMs)} of writes`;
  const pending = pendingMs < PENDING_SHOWN_MS ? undefined : `${writes} not yet uploaded`;
  // Only the member knows its upload interval, so only the member can call a backup late.
  const [tone, value] = state === 'ok' && pending ? (['accent', 'Uploading'] as const) : STATES[state];
  return { tone, value, note: pending ?? (state === 'ok' && 'up to date') };
}

function statsOf(
  { isInBucket, lastUploadMs, earliestMs, verifiedMs }: BackupView,
  overview: Overview,
): readonly Stat[] {
  const uploads: Stat[] = [
    { label: 'State', ...uploadStateOf(overview) },
    { label: 'Last upload', value: lastUploadMs === undefined ? <Unknown /> : <Time at={lastUploadMs} /> },
  ];
  // Each start of such a store begins a timeline, and the other dates know only that one.
  if (isInBucket) return uploads;
  return [
    ...uploads,
    {
      label: 'Restorable from',
      value: earliestMs === undefined ? <Unknown /> : <Time at={earliestMs} />,
      note: earliestMs === undefined ? 'no full backup is known yet' : 'up to the last upload',
    },
    {
      label: 'Last rehearsal',
      value: verifiedMs === undefined ? 'Never' : <Time at={verifiedMs} />,
      tone: verifiedMs === undefined ? 'warn' : undefined,
      note: 'read from the backup each hour',
    },
  ];
}

function counter(title: string, text: (backup: BackupView) => string): Column<MemberView> {
  return {
    title,
    kind: 'number',
    width: 104,
    cell: ({ figures }) => (figures?.backup ? text(figures.backup) : <Unknown />),
  };
}

function columnsOf(overview: Overview): readonly Column<MemberView>[] {
  const { selfId } = overview;
  return [
    { title: 'Member', cell: (member) => <MemberName member={member} selfId={selfId} /> },
    { title: 'Role', needs: 'wide', cell: (member) => <MemberState member={member} /> },
    { title: 'Backup', cell: (member) => stateOf(member, overview) },
    { ...counter('Uploaded', ({ uploadedBytes }) => formatSize(uploadedBytes)), needs: 'medium' },
    { ...counter('Errors', ({ errors }) => formatNumber(errors)), width: 72 },
    { ...counter('Gaps', ({ gaps }) => formatNumber(gaps)), width: 72, needs: 'medium' },
  ];
}

function stateOf({ figures }: MemberView, overview: Overview): ComponentChildren {
  if (figures === undefined || !connection.value.isUp) return <Unknown />;
  if (figures.backup === undefined) return <Status tone="warn">No settings</Status>;
  const { tone, value } = uploadStateOf(overview);
  const [ownTone, word] = figures.backup.state === 'ok' ? [tone, value] : STATES[figures.backup.state];
  return <Status tone={ownTone}>{word}</Status>;
}

function Commands({ backup: { lastUploadMs = Date.now(), earliestMs = 0 } }: { readonly backup: BackupView }): VNode {
  // The example is rounded to the minute, so that it does not change while somebody selects it.
  const momentMs = Math.max(lastUploadMs - (lastUploadMs % 60_000), 1000 * Math.ceil(earliestMs / 1000));
  const moment = new Date(momentMs).toISOString().replace('.000', '');
  const samples = {
    Rehearse: 'quorate backup verify',
    List: 'quorate backup list',
    'Undo a prefix': `quorate undo --prefix config/ --at ${moment}`,
    Restore: `quorate backup restore --at ${moment} --dry-run`,
  };
  return (
    <Section title="Commands" summary="Run them with a member's backup settings, or add its --env-file">
      <CodeSamples samples={samples} />
    </Section>
  );
}

function Content({ overview }: { readonly overview: Overview }): VNode {
  const backup = backupOf(overview);
  if (backup === undefined && overview.members.some(({ figures }) => figures?.hasBackupEnded)) {
    return (
      <Notice tone="warn" title="The continuous backup has ended.">
        This cluster has had a backup, but now runs with <code>QUORATE_BACKUP_URL=none</code>, so new writes are not
        uploaded. To go on with that backup, restart each member with its earlier URL and key.
      </Notice>
    );
  }

  if (backup === undefined) {
    return (
      <NothingYet icon="upload" title="Continuous backup is off" samples={SETUP}>
        With a bucket or a directory, the leader uploads every write within seconds, and you can restore any moment of
        the last week. This page does not know of backups that you save as files.
      </NothingYet>
    );
  }

  const { url, timeline, lastFullMs } = backup;
  return (
    <>
      <Problems overview={overview} />
      <StatRow figures={statsOf(backup, overview)} />
      <PropertyList
        facts={{
          Destination: <KeyText value={url} wrap />,
          Timeline: timeline === undefined ? undefined : <KeyText value={timeline} />,
          'Last full backup': lastFullMs === undefined ? undefined : <Time at={lastFullMs} />,
        }}
      />
      <Table
        label="Uploads of each member"
        columns={columnsOf(overview)}
        rows={overview.members}
        rowKey={({ id }) => id}
        footer="Only the leader uploads. Counts begin at a member's start. A gap is a span of revisions that cannot be restored."
      />
      <Commands backup={backup} />
    </>
  );
}

export function BackupsPage(): VNode {
  return (
    <Page title="Backups">
      <WithOverview>{(overview) => <Content overview={overview} />}</WithOverview>
    </Page>
  );
}
