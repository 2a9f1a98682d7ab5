/**
 * Runs a member's startup sequence, like member/start/start.ts of @quorate/member, and simulates the operator's
 * response if startup is refused.
 */
import {
  type AsyncBootStep,
  type BootResult,
  type BootStepResult,
  type BootstrapMode,
  boot,
  failure,
  type HaltReason,
  type JoiningMember,
  type JoinStepResult,
  type LostMember,
  type ReplaceStepResult,
  runBoot,
  StartRefused,
} from '@quorate/replica';
import { WalError } from '@quorate/wal';
import { BOOTSTRAP_TIMES } from './bootstrap.js';
import type { Incarnation } from './incarnation.js';
import type { MemberEnvironment, MemberHandle } from './interfaces.js';
import type { SeededRandom } from './random.js';

/** Delay in ticks before a member retries an unanswered join request. */
const JOIN_RETRY_TICKS = 20;
const LOST_RESPONSE_CHANCE = 0.2;
const NO_RESPONSE = failure('timeout', 'unknown', 'no member has responded');

export interface StartupDependencies {
  readonly member: MemberHandle;
  readonly incarnation: Incarnation;
  readonly io: Parameters<typeof boot>[1];
  readonly random: SeededRandom;
  /** Whether the member starts with `forceNewCluster`, as a single-member cluster. */
  readonly forceNewCluster: boolean;
  readonly onHalted: (error: HaltReason) => void;
  readonly refuse: (error: WalError) => never;
  /** Called when a member with an empty directory asks to join. */
  readonly onJoining: () => void;
  readonly onBooted: (result: BootResult) => void;
}

export class MemberStartup {
  readonly #world: MemberEnvironment;
  readonly #deps: StartupDependencies;
  #startMode: BootstrapMode = { kind: 'ask' };

  constructor(world: MemberEnvironment, deps: StartupDependencies) {
    this.#world = world;
    this.#deps = deps;
  }

  /** Starts the boot sequence. Must be called inside member.runInProcess(). */
  begin(beginning: BootstrapMode): void {
    const { scenario, releases } = this.#world;
    const { member, io, forceNewCluster: isForced, onBooted: booted } = this.#deps;
    this.#startMode = beginning;
    const about = {
      versions: releases.versionsOf(member),
      name: member.name,
      peerAddress: member.address,
      clientAddress: '',
      segmentBytes: scenario.segmentBytes,
      isLikeEtcd: scenario.isEmbedded !== true,
    };

    const booting = boot({ ...about, bootstrapMode: beginning, forceNewCluster: isForced, times: BOOTSTRAP_TIMES }, io);
    const executeStep = (step: AsyncBootStep, next: (response?: BootStepResult) => void): void =>
      this.#executeStep(step, (response) => this.#try(() => next(response)));
    this.#try(() => runBoot(booting, executeStep, booted));
  }

  #executeStep(step: AsyncBootStep, next: (response?: BootStepResult) => void): void {
    const { bootstrap: founding, schedule } = this.#world;
    const { member, incarnation, onHalted: halted, onJoining: joining } = this.#deps;
    const enter = (response?: BootStepResult): void => member.runInProcess(incarnation, () => next(response));

    switch (step.kind) {
      case 'write':
        founding.stopResponding(incarnation);
        step.begin((error) => {
          if (error === undefined) next();
          else halted(error);
        });
        break;

      case 'join':
        joining();
        if (founding.mayBootstrap(member)) schedule.after(0, () => enter({ kind: 'found' }));
        else this.#join(step.request, enter);
        break;

      case 'replace':
        this.#replace(step, enter);
        break;

      case 'await-caller': {
        const caller = this.#world.connectingPeerOf(member);
        schedule.after(step.forMs, () => enter(caller));
        break;
      }

      case 'consult':
        founding.queryPeers(member, incarnation, step, (response) => {
          if (response === 'give up') {
            member.runInProcess(incarnation, () => this.#joinInstead('too few others are there'));
          } else enter(response);
        });
        break;
    }
  }

  #join(joining: JoiningMember, done: (response: JoinStepResult) => void): void {
    const { scenario, schedule } = this.#world;
    const { member, incarnation, random } = this.#deps;
    const again = (): void =>
      schedule.after(JOIN_RETRY_TICKS * scenario.tickMs, () =>
        member.runInProcess(incarnation, () => this.#join(joining, done)),
      );
    const request = {
      ...joining,
      // If this is false, the member stays a learner until the fault injector (Nemesis) promotes it.
      promoteWhenCaughtUp: !this.#world.isFaultEnabled('promote') || random.stream('join').chance(0.5),
    };

    this.#world.askToJoin(member, request, (response) => {
      if (response === undefined) {
        again();
        return;
      }
      if (this.#world.losesJoinResponse(member)) {
        done({ kind: 'nothing' });
        return;
      }

      const { clusterId, memberId } = response;
      const members = response.members.map(({ id, peerAddress }) => ({ id, address: peerAddress }));
      done({ kind: 'joined', clusterId, memberId, members });
    });
  }

  /** Asks a running member for a new id. A request or its response may get lost. */
  #replace({ memberId: id, instance }: LostMember, done: (result: ReplaceStepResult) => void): void {
    const { members, scenario, schedule, log } = this.#world;
    const { member, random } = this.#deps;
    let isOver = false;
    const end = (result: ReplaceStepResult): void => {
      if (isOver) return;
      isOver = true;
      log.note(
        'member',
        member.name,
        `asks for a new id: ${result.ok ? `gets ${result.value.memberId}` : result.message}`,
      );
      schedule.after(result.ok ? 1 : JOIN_RETRY_TICKS * scenario.tickMs, () => done(result));
    };
    const choices = random.stream('new id');
    const others = members.filter((other) => other !== member && other.replica !== undefined);
    schedule.after(2 * scenario.requestTimeoutTicks * scenario.tickMs, () => end(NO_RESPONSE));
    if (others.length === 0) return;
    const respond = choices.chance(LOST_RESPONSE_CHANCE) ? (): void => {} : end;
    schedule.after(1, () => choices.pick(others).administer({ kind: 'replace', id, instance }, respond));
  }

  /** Simulates an operator who makes the member join the existing cluster instead of bootstrapping it. */
  #joinInstead(why: string): void {
    const { member, incarnation } = this.#deps;
    this.#world.log.note('member', member.name, `is added anew: ${why}`);
    this.#world.bootstrap.stopResponding(incarnation);
    this.begin({ kind: 'ask' });
  }

  #try(step: () => void): void {
    const { member, refuse } = this.#deps;
    try {
      step();
    } catch (error) {
      if (error instanceof WalError) refuse(error);
      if (!(error instanceof StartRefused)) throw error;
      if (this.#startMode.kind === 'listed') {
        this.#world.log.note('member', member.name, `must not bootstrap itself: ${error.message}`);
        this.#joinInstead('the others know it from before');
      } else {
        member.crash('kill', `bootstraps no second cluster: ${error.message}`);
      }
    }
  }
}
