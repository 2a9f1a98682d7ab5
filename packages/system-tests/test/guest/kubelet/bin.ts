/**
 * `make test-kubelet`: runs the manual's commands for Kubernetes. ../run.ts explains the arguments.
 *
 * The guest is the only node. The control plane and the steps run on the host, where they need no emulation. They get a
 * new network namespace, whose only link leads to the guest.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, cpSync, existsSync, openSync, readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { shortLived } from '@quorate/testkit';
import { TOOLS } from '@quorate/testkit/common/tools';
import { previousRelease, unpack } from '@quorate/testkit/releases/frozen';
import { ControlPlane } from '../../deploy/control-plane.js';
import type { Env } from '../../deploy/places.js';
import { Machine, STEP_MS_MAX } from '../machine.js';
import { prepareImage } from '../prepare.js';
import { main, prepare, runParts, timed } from '../run.js';
import { KUBELET } from '../steps.js';
import { PREVIOUS_TAG, writeImages } from './images.js';

const LINK = 'guest';
/** node.sh has the same addresses, and directories for as many volumes. */
const [HOST, NODE, VOLUMES] = ['192.0.2.1', '192.0.2.2', 30];
const NODE_PROGRAMS = ['kubernetes/bin/kubelet', 'kubernetes/bin/kube-proxy', 'coredns/bin/coredns'];

function makeLink(): void {
  if (Object.keys(networkInterfaces()).length > 0) {
    throw new Error('The network namespace is not new: unset GUEST_FOLDER.');
  }
  const commands = [
    'link set lo up',
    `tuntap add ${LINK} mode tap`,
    `address add ${HOST}/24 dev ${LINK}`,
    `link set ${LINK} up`,
    // Pods and Services have their addresses in this range.
    `route add 10.0.0.0/8 via ${NODE}`,
  ];
  for (const command of commands) execFileSync('ip', command.split(' '));
}

/** Runs a script on the host. The script reports to the user through descriptor 3. */
async function runScript(script: string, cwd: string, env: Env): Promise<void> {
  const file = path.join(cwd, 'output.log');
  const log = openSync(file, 'a');
  // `timeout` passes a signal on to the script's commands.
  const words = [String(STEP_MS_MAX / 1000), 'bash', '-eo', 'pipefail', '-c', script];
  const shell = spawn('timeout', words, { cwd, env, stdio: ['ignore', log, log, 1] });
  const end = (): boolean => shell.kill();
  process.once('exit', end);
  await once(shell, 'exit');
  process.off('exit', end);
  closeSync(log);
  if (shell.exitCode !== 0) throw new Error(readFileSync(file, 'utf8').split('\n').slice(-100).join('\n'));
}

async function runInNamespace(folder: string): Promise<void> {
  const host = path.join(folder, 'host');
  const previous = previousRelease();
  const plane = new ControlPlane(folder, HOST);
  const machine = new Machine(prepareImage(), folder, LINK);
  const QUORATE = `'${shortLived('quorate').join("' '")}'`;
  const env = { ...plane.env, VERSION: QUORATE_VERSION, PREVIOUS: previous, PREVIOUS_TAG, QUORATE };
  await timed('The control plane and the node start', async () => {
    makeLink();
    for (const program of NODE_PROGRAMS.map((name) => path.join(TOOLS, name))) {
      if (!existsSync(program)) throw new Error(`${program} is missing: see .tools/logs`);
      cpSync(program, path.join(host, 'programs', path.basename(program)));
    }
    unpack('chart', previous, path.join(host, 'previous-chart'));
    writeImages(host, previous);
    await machine.replace();
    await Promise.all([plane.start(), machine.start(false)]);
    await plane.addVolumes(VOLUMES);
    cpSync(plane.kubeconfig, path.join(host, 'kubeconfig'));
    await machine.run('. /host/kubelet/node.sh');
    const wait = 'kubectl wait --timeout=1h node/node1 --for';
    await runScript(`${wait} create; ${wait} condition=Ready`, host, env);
  });
  await runParts(KUBELET, folder, {
    run: (script) => runScript(script, host, env),
    close: async () => void (await Promise.all([machine.cutPower(), plane.stop()])),
  });
}

/** Starts this program again, because Node.js cannot enter a namespace. */
async function enterNamespace(): Promise<void> {
  if (process.getuid?.() !== 0) throw new Error("Only root can make the guest's network.");
  const env = { ...process.env, GUEST_FOLDER: prepare(KUBELET) };
  const inner = spawn('unshare', ['--net', ...process.argv], { env, stdio: 'inherit' });
  process.once('exit', () => inner.kill());
  await once(inner, 'exit');
  process.exitCode = inner.exitCode ?? 1;
}

const prepared = process.env['GUEST_FOLDER'];
await main(() => (prepared === undefined ? enterNamespace() : runInNamespace(prepared)));
