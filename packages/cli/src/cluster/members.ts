/** `quorate member`, `transfer-leadership` and `auth rotate-key`: the commands of the routes under /cluster. */
import type { JoinResult, MemberInfo } from '@quorate/member';
import { memberIdText, printable } from '@quorate/server/common';
import { settings } from '@quorate/server/config';
import { CliFailure, EXIT, print, table } from '../common/io.js';
import type { CommandContext } from '../connection/client-command.js';
import { requestOrThrow } from '../connection/http.js';

function memberLabel({ name, id }: MemberInfo): string {
  return `${printable(name)} (${memberIdText(id)})`;
}

export async function rotateKey(context: CommandContext): Promise<void> {
  await requestOrThrow(context, { method: 'POST', path: '/cluster/rotate-token-key' });
  print(context.io, context, { rotated: true }, 'tokens are signed with a new key: every client must log in again\n');
}

export async function memberList(context: CommandContext): Promise<void> {
  const body = await requestOrThrow(context, { method: 'GET', path: '/cluster/members' });
  const { members } = JSON.parse(body) as { readonly members: readonly MemberInfo[] };
  print(context.io, context, { members }, memberTable(members));
}

function memberTable(members: readonly MemberInfo[]): string {
  const rows = members.map((member) => [
    memberIdText(member.id),
    member.name,
    member.peerAddress,
    member.clientAddress === '' ? '-' : member.clientAddress,
    member.voter ? 'voter' : member.promoteWhenCaughtUp ? 'learner (to be promoted)' : 'learner',
  ]);
  return table([['ID', 'NAME', 'PEER ADDRESS', 'CLIENT ADDRESS', 'KIND'], ...rows]);
}

export interface MemberAddFlags {
  readonly clientAddress?: string;
  readonly promote: boolean;
}

export async function memberAdd(
  context: CommandContext,
  name: string,
  peerAddress: string,
  options: MemberAddFlags,
): Promise<void> {
  const { kind } = settings.raftNodeId;
  if (kind.parse(name) === undefined) {
    const message = `${JSON.stringify(name)} is not a valid member name; allowed: ${kind.allowed}`;
    throw new CliFailure(EXIT.usage, message);
  }

  const { clientAddress, promote: promoteWhenCaughtUp } = options;
  const body = { name, peerAddress, promoteWhenCaughtUp, ...(clientAddress === undefined ? {} : { clientAddress }) };
  const response = await requestOrThrow(context, { method: 'POST', path: '/cluster/members', body });
  const result = JSON.parse(response) as JoinResult;
  print(context.io, context, result, `added ${printable(name)} as ${memberIdText(result.memberId)}\n`);
}

export async function memberPromote(context: CommandContext, idOrName: string): Promise<void> {
  const path = `/cluster/members/${encodeURIComponent(idOrName)}/promote`;
  const body = await requestOrThrow(context, { method: 'POST', path, body: {} });
  const { promoted } = JSON.parse(body) as { readonly promoted: MemberInfo };
  print(context.io, context, { promoted }, `promoted ${memberLabel(promoted)}\n`);
}

export async function memberRemove(context: CommandContext, idOrName: string, mayRejoin = false): Promise<void> {
  const path = `/cluster/members/${encodeURIComponent(idOrName)}${mayRejoin ? '?rejoin=true' : ''}`;
  const body = await requestOrThrow(context, { method: 'DELETE', path });
  const { removed } = JSON.parse(body) as { readonly removed: MemberInfo };
  print(context.io, context, { removed }, `removed ${memberLabel(removed)}\n`);
}

export async function transferLeadership(context: CommandContext, target: string | undefined): Promise<void> {
  const body = target === undefined ? {} : { target };
  const response = await requestOrThrow(context, { method: 'POST', path: '/cluster/transfer-leadership', body });
  const { leaderId } = JSON.parse(response) as { readonly leaderId: number };
  const members = await requestOrThrow(context, { method: 'GET', path: '/cluster/members?consistency=serializable' });
  const { members: all } = JSON.parse(members) as { readonly members: readonly MemberInfo[] };
  const leader = all.find((member) => member.id === leaderId);
  const text = leader === undefined ? 'leadership was handed over\n' : `the leader is ${memberLabel(leader)}\n`;
  print(context.io, context, { leaderId }, text);
}
