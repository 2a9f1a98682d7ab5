/**
 * Runs a member's startup sequence, like member/start/start.ts of @quorate/replica, and simulates the operator's response if startup is refused.
 */
import {
  type Beginning,
  type BootAnswer,
  type Booted,
  boot,
  type HaltReason,
  type JoinAnswer,
  type JoiningMember,
  StartRefused,
  type WaitingStep,
  walkBoot,
} from '@quorate/core';
import { WalError } from '@quorate/wal';
import { BOOTSTRAP_TIMES } from './bootstrap.js';
import type { Life } from './life.js';
import type { SeededRandom } from './random.js';
import type { Resident, Surroundings } from './resident.js';

/** Delay in ticks before a member retries an unanswered join request. */
const JOIN_RETRY_TICKS = 20;

export interface StartOwner {
  readonly member: Resident;
  readonly life: Life;
  readonly seams: Parameters<typeof boot>[1];
  readonly random: SeededRandom;
  /** Whether the member starts with `forceNewCluster`, as a single-member cluster. */
  readonly isForced: boolean;
  readonly halted: (error: HaltReason) => void;
  readonly refuse: (error: WalError) => never;
  /** Called when a member with an empty directory asks to join. */
  readonly joining: () => void;
  readonly booted: (result: Booted) => void;
}

export class Start {
  readonly #world: Surroundings;
  readonly #owner: StartOwner;
  #beginning: Beginning = { kind: 'ask' };

  constructor(world: Surroundings, owner: StartOwner) {
    this.#world = world;
    this.#owner = owner;
  }

  /** Starts the boot sequence. Must be called inside member.runInProcess(). */
  begin(beginning: Beginning): void {
    const { scenario, releases } = this.#world;
    const { member, seams, isForced, booted } = this.#owner;
    this.#beginning = beginning;
    const about = {
      versions: releases.versionsOf(member),
      name: member.name,
      peerAddress: member.address,
      clientAddress: '',
      segmentBytes: scenario.segmentBytes,
    };
    const booting = boot({ ...about, beginning, forceNewCluster: isForced, times: BOOTSTRAP_TIMES }, seams);
    const carryOut = (step: WaitingStep, next: (answer?: BootAnswer) => void): void =>
      this.#carryOut(step, (answer) => this.#try(() => next(answer)));
    this.#try(() => walkBoot(booting, carryOut, booted));
  }

  #carryOut(step: WaitingStep, next: (answer?: BootAnswer) => void): void {
    const { founding, schedule } = this.#world;
    const { member, life, halted, joining } = this.#owner;
    const enter = (answer?: BootAnswer): void => member.enter(life, () => next(answer));
    switch (step.kind) {
      case 'write':
        founding.leave(life);
        step.begin((error) => {
          if (error === undefined) next();
          else halted(error);
        });
        break;
      case 'join':
        joining();
        if (founding.mayFound(member)) schedule.after(0, () => enter({ kind: 'found' }));
        else this.#join(step.request, enter);
        break;
      case 'await-caller': {
        const caller = this.#world.callerOf(member);
        schedule.after(step.forMs, () => enter(caller));
        break;
      }
      case 'consult':
        founding.consult(member, life, step, (answer) => {
          if (answer === 'give up') member.enter(life, () => this.#askInstead('too few others are there'));
          else enter(answer);
        });
        break;
    }
  }

  #join(joining: JoiningMember, done: (answer: JoinAnswer) => void): void {
    const { scenario, schedule } = this.#world;
    const { member, life, random } = this.#owner;
    const again = (): void =>
      schedule.after(JOIN_RETRY_TICKS * scenario.tickMs, () => member.enter(life, () => this.#join(joining, done)));
    const request = {
      ...joining,
      // If this is false, the member stays a learner until the fault injector (Nemesis) promotes it.
      promoteWhenCaughtUp: !this.#world.isOn('promote') || random.stream('join').chance(0.5),
    };
    this.#world.askToJoin(member, request, (answer) => {
      if (answer === undefined) {
        again();
        return;
      }
      if (this.#world.losesAnswer(member)) {
        done({ kind: 'nothing' });
        return;
      }
      const { clusterId, memberId } = answer;
      const members = answer.members.map(({ id, peerAddress }) => ({ id, address: peerAddress }));
      done({ kind: 'joined', clusterId, memberId, members });
    });
  }

  /** Simulates an operator who makes the member join the existing cluster instead of bootstrapping it. */
  #askInstead(why: string): void {
    const { member, life } = this.#owner;
    this.#world.log.note('member', member.name, `is added anew: ${why}`);
    this.#world.founding.leave(life);
    this.begin({ kind: 'ask' });
  }

  #try(step: () => void): void {
    const { member, refuse } = this.#owner;
    try {
      step();
    } catch (error) {
      if (error instanceof WalError) refuse(error);
      if (!(error instanceof StartRefused)) throw error;
      if (this.#beginning.kind === 'listed') {
        this.#world.log.note('member', member.name, `must not bootstrap itself: ${error.message}`);
        this.#askInstead('the others know it from before');
      } else {
        member.crash('kill', `bootstraps no second cluster: ${error.message}`);
      }
    }
  }
}
