/** A virtual machine. QEMU emulates its CPU, so the host needs no KVM. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';

/** Longest time for a boot or a step, by the host's clock. */
export const STEP_MS_MAX: number = 30 * 60_000;
/** The disks beside the system's. The guest sees them as /dev/vdb and /dev/vdc. */
const EMPTY_DISKS = ['vdb', 'vdc'];
/** `norandmaps` lets QEMU reuse the code that it has translated for another process. */
const KERNEL = 'root=/dev/vda rw quiet console=ttyS0 panic=-1 norandmaps mitigations=off cryptomgr.notests';
const WITHOUT_SYSTEMD = 'init=/bin/sh -- -c "mount /host && bash /host/agent.sh"';

export class Machine {
  readonly #image: string;
  readonly #folder: string;
  readonly #nic: string;
  #qemu: ChildProcess | undefined;
  #closed: Promise<unknown> | undefined;
  #lines: AsyncIterator<string> | undefined;

  /**
   * `image` is the output of build-image.sh. `folder` takes the disks, and the guest sees its subdirectory `host` as
   * /host. The guest has no network unless `tap` names a device of the host.
   */
  constructor(image: string, folder: string, tap?: string) {
    this.#nic = tap === undefined ? 'none' : `tap,model=virtio-net-pci,ifname=${tap},script=no,downscript=no`;
    this.#image = image;
    this.#folder = folder;
    process.once('exit', () => this.#qemu?.kill('SIGKILL'));
  }

  /** Gives the machine a newly installed system and empty disks. */
  async replace(): Promise<void> {
    await this.cutPower();
    const create = (...words: readonly string[]): unknown =>
      execFileSync('qemu-img', ['create', '-f', 'qcow2', ...words], { cwd: this.#folder });
    create('-b', path.join(this.#image, 'disk.raw'), '-F', 'raw', 'vda');
    for (const disk of EMPTY_DISKS) create(disk, '1G');
  }

  /** Boots the machine, unless it runs. A boot without systemd is faster. */
  async start(hasSystemd: boolean): Promise<void> {
    if (this.#qemu !== undefined) return;
    const words = [
      ['-nodefaults', '-no-reboot', '-display', 'none', '-nic', this.#nic],
      ['-accel', 'tcg,tb-size=2048', '-cpu', 'Westmere', '-m', '4G', '-device', 'virtio-rng'],
      // The guest's clock counts instructions, so that the shipped timeouts hold however slow the emulation is.
      ['-icount', 'shift=0'],
      ['-kernel', path.join(this.#image, 'vmlinuz'), '-initrd', path.join(this.#image, 'initrd.img')],
      ['-append', hasSystemd ? KERNEL : `${KERNEL} ${WITHOUT_SYSTEMD}`],
      ['vda', ...EMPTY_DISKS].flatMap((disk) => ['-drive', `if=virtio,format=qcow2,file=${disk}`]),
      ['-virtfs', 'local,mount_tag=host,path=host,security_model=none'],
      ['-serial', 'file:console.log', '-serial', 'stdio'],
    ].flat();
    const qemu = spawn('qemu-system-x86_64', words, { cwd: this.#folder, stdio: ['pipe', 'pipe', 'inherit'] });
    this.#qemu = qemu;
    this.#closed = once(qemu, 'close');
    this.#lines = createInterface(qemu.stdout)[Symbol.asyncIterator]();
    await this.#follow();
  }

  /** Runs a script as root. The script may also end with the machine: see `cut the power` and `powering off` below. */
  run(script: string): Promise<void> {
    writeFileSync(path.join(this.#folder, 'host', 'step.sh'), script);
    this.#qemu?.stdin?.write('\n');
    return this.#follow();
  }

  /** Loses all that the guest's kernel has not written to a disk. */
  async cutPower(): Promise<void> {
    this.#qemu?.kill('SIGKILL');
    await this.#closed;
    this.#qemu = undefined;
  }

  /** Copies the guest's output to /host/output.log until the step ends. */
  async #follow(): Promise<void> {
    const timer = setTimeout(() => this.#qemu?.kill('SIGKILL'), STEP_MS_MAX);
    const output: string[] = [];
    let [mayStop, code] = [false, ''];
    while (code === '' || mayStop) {
      const line = await this.#lines?.next();
      if (line?.done !== false) break;
      if (line.value === 'cut the power') this.#qemu?.kill('SIGKILL');
      mayStop ||= line.value === 'cut the power' || line.value === 'powering off';
      code = /^agent: exit (\d+)$/.exec(line.value)?.[1] ?? '';
      output.push(line.value);
      appendFileSync(path.join(this.#folder, 'host', 'output.log'), `${line.value}\n`);
    }
    clearTimeout(timer);
    if (mayStop || code === '') await this.cutPower();
    if (mayStop || code === '0') return;
    throw new Error([...output.slice(-60), code === '' ? 'The guest has crashed or taken too long.' : ''].join('\n'));
  }
}
