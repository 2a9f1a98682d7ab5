/** The mistakes of a first day. Each changes the manual's command for three members in one way. */

export interface Mistake {
  /** Changes the command of the machine with the number `n`, from 1 to 3. */
  readonly typed: (command: string, n: number) => string;
  /** A script that runs on each machine in turn, before any member starts. */
  readonly before?: (n: number) => string;
  /** The message that names the cause. Without a message, all three members must form one cluster. */
  readonly says?: RegExp;
  /** Whether the cluster has no users. */
  readonly isOpen?: boolean;
  /** The machines that print the message. Default: all. */
  readonly at?: readonly number[];
}

type Change = Mistake['typed'];

/** Replaces a flag and its value. `#` stands for the machine's number. */
function swap(flag: string, words: string): Change {
  return (command, n) => command.replace(new RegExp(`--${flag} \\S+`), words.replaceAll('#', String(n)));
}

const set = (flag: string, value: string): Change => swap(flag, `--${flag} ${value}`);
const drop = (...flags: string[]): Change => all(...flags.map((flag) => swap(flag, '')));
const add =
  (words: string): Change =>
  (command, n) =>
    `${command} ${words.replaceAll('#', String(n))}`;
const after =
  (words: string): Change =>
  (command, n) =>
    `${words.replaceAll('#', String(n))} ${command}`;
const only =
  (machine: number, change: Change): Change =>
  (command, n) =>
    n === machine ? change(command, n) : command;
const unchanged: Change = (command) => command;
const alone = drop('peer-listen', 'bootstrap-expect', 'join');

function all(...changes: Change[]): Change {
  return (command, n) => changes.reduce((changed, change) => change(changed, n), command);
}

function list(pattern: string, separator = ','): string {
  return ['1', '2', '3'].map((n) => pattern.replaceAll('#', n)).join(separator);
}

/** Drops a port's responses to other machines, so connections time out as they do behind a firewall. */
const firewall = (port: number) => (): string => `ip rule add sport ${port} blackhole`;
const certificates = (n: number): string => (n === 1 ? 'cd ..; quorate certificates node1 node2 node3' : '');
const triedAlone = (n: number): string =>
  `quorate serve --name node${n} --data-dir /var/lib/quorate --listen localhost:8888 &
   until quorate put tried yes; do sleep 0.2; done; kill $!; wait`;
const asEtcd =
  (host: string): Change =>
  (_, n) =>
    `quorate-etcd --name node${n} --listen-client-urls http://10.0.0.${n}:2379 --advertise-client-urls http://10.0.0.${n}:2379 \\
   --listen-peer-urls http://${host.replace('#', String(n))}:2380 --initial-advertise-peer-urls http://node${n}:2380 \\
   --initial-cluster ${list('node#=http://node#:2380')}`;

export const MISTAKES: Readonly<Record<string, Mistake>> = {
  'the secrets are left out': { typed: drop('env-file'), says: /QUORATE_ROOT_PASSWORD/ },
  'the join token is left out': {
    typed: unchanged,
    before: () => 'sed -i /JOIN_TOKEN/d secrets.env',
    says: /QUORATE_JOIN_TOKEN/,
  },
  'the network is trusted in place of the secrets': { typed: swap('env-file', '--trusted-network'), isOpen: true },
  'both ports listen on the host name': {
    typed: all(set('listen', 'node#:2379'), set('peer-listen', 'node#:2380')),
    says: /127\.0\.1\.1.*--listen 0\.0\.0\.0:2379 --advertise node\d:2379/,
  },
  'the peer port listens on the host name': {
    typed: set('peer-listen', 'node#:2380'),
    says: /127\.0\.1\.1.*--peer-listen 0\.0\.0\.0:2380 --peer-advertise node\d:2380/,
  },
  'the client port listens on localhost': {
    typed: set('listen', 'localhost:2379'),
    says: /start it with --listen 0\.0\.0\.0:2379/,
  },
  'the peer port listens on localhost': {
    typed: set('peer-listen', 'localhost:2380'),
    says: /two members have the peer address localhost:2380/,
  },
  'one peer port listens on localhost': {
    typed: only(3, set('peer-listen', 'localhost:2380')),
    says: /localhost:2380.*check that this address is correct/,
    at: [3],
  },
  'the client port listens on every interface': { typed: set('listen', '0.0.0.0:2379') },
  'the peer port listens on every interface': {
    typed: set('peer-listen', '0.0.0.0:2380'),
    says: /wildcard address.*--peer-advertise/,
  },
  'the join addresses are host names': {
    typed: set('join', list('node#:2379')),
    says: /has not yet found itself at any join address.*--listen 0\.0\.0\.0:2379/,
  },
  "all members use the first member's address": {
    typed: set('listen', '10.0.0.1:2379'),
    says: /address not available/,
    at: [2, 3],
  },
  'all members have the same name': { typed: set('name', 'node1'), says: /two members are named node1/ },
  'one join address is listed twice': {
    typed: set('join', '10.0.0.1:2379,10.0.0.2:2379,10.0.0.2:2379'),
    says: /two join addresses lead to node2/,
  },
  'one join address has a typo': {
    typed: set('join', '10.0.0.1:2379,10.0.0.2:2379,ndoe3:2379'),
    says: /ndoe3:2379: check the spelling/,
  },
  'the join addresses differ in order': { typed: only(2, set('join', '10.0.0.3:2379,10.0.0.2:2379,10.0.0.1:2379')) },
  'each member leaves out its own join address': {
    typed: (command, n) => command.replace(new RegExp(`10.0.0.${n}:2379,|,10.0.0.${n}:2379`), ''),
  },
  'the join addresses have spaces': {
    typed: set('join', list('10.0.0.#:2379', ', ')),
    says: /too many arguments[^]*--join A,B,C/,
  },
  'the last line of the command is missing': {
    typed: drop('bootstrap-expect', 'join'),
    says: /must bootstrap a cluster or join one/,
  },
  'no member has a peer port': { typed: drop('peer-listen'), says: /--peer-listen.* is required/ },
  'no member bootstraps': { typed: drop('bootstrap-expect'), says: /start every member with --bootstrap-expect/ },
  'one member lacks --bootstrap-expect': { typed: only(3, drop('bootstrap-expect')) },
  'only the first member has --bootstrap-expect': {
    typed: (command, n) => (n === 1 ? command : drop('bootstrap-expect')(command, n)),
    says: /(?:every member with|all members with the same) --bootstrap-expect/,
  },
  'all members have --bootstrap': { typed: swap('bootstrap-expect', '--bootstrap') },
  'one member has --bootstrap': { typed: only(2, swap('bootstrap-expect', '--bootstrap')) },
  'all expect one member': { typed: set('bootstrap-expect', '1') },
  'all expect two members': { typed: set('bootstrap-expect', '2') },
  'two expect four members': {
    typed: all(set('bootstrap-expect', '4'), only(1, set('bootstrap-expect', '3'))),
    says: /the same --bootstrap-expect/,
  },
  'all expect four members': {
    typed: set('bootstrap-expect', '4'),
    says: /the client addresses of 4 different members/,
  },
  'the third member is not started': {
    typed: only(3, () => 'false'),
    says: /10\.0\.0\.3:2379: connection refused/,
    at: [1, 2],
  },
  'a firewall blocks the client ports': { typed: unchanged, before: firewall(2379), says: /firewall/ },
  'a firewall blocks the peer ports': { typed: unchanged, before: firewall(2380), says: /firewall/ },
  'a firewall blocks one peer port': {
    typed: unchanged,
    before: (n) => (n === 3 ? firewall(2380)() : ''),
    says: /firewall/,
    at: [3],
  },
  'a firewall blocks the peer ports of joining members': {
    typed: all(drop('bootstrap-expect'), only(1, add('--bootstrap'))),
    before: firewall(2380),
    says: /firewall/,
    at: [2, 3],
  },
  'only one member has TLS': { typed: only(1, add('--tls-dir ../certificates')), before: certificates, says: /TLS/ },
  'the certificates lack the addresses': {
    typed: add('--tls-dir ../certificates'),
    before: certificates,
    says: /is not in the cert's list.*--host/,
  },
  'each member has its own join token': {
    typed: unchanged,
    before: (n) => `sed -i '/JOIN_TOKEN/s/$/${n}/' secrets.env`,
    says: /QUORATE_JOIN_TOKEN/,
  },
  'the first member has run alone before': { typed: unchanged, before: (n) => (n === 1 ? triedAlone(n) : '') },
  'all members have run alone before': { typed: unchanged, before: triedAlone, says: /is a cluster of its own/ },
  'the variables are named after the flags': {
    typed: all(
      alone,
      after(`QUORATE_PEER_LISTEN=10.0.0.#:2380 QUORATE_BOOTSTRAP_EXPECT=3 QUORATE_JOIN=${list('10.0.0.#:2379')}`),
    ),
  },
  'the variable names are guessed': {
    typed: all(alone, after(`QUORATE_PEER_ADDR=10.0.0.#:2380 QUORATE_PEERS=${list('10.0.0.#:2379')}`)),
    says: /QUORATE_PEERS is not a setting/,
  },

  'etcd: the join addresses are peer ports': {
    typed: set('join', list('10.0.0.#:2380')),
    says: /--join expects client addresses/,
  },
  'etcd: the join addresses have names': {
    typed: set('join', list('node#=http://10.0.0.#:2380')),
    says: /--join.*host:port of a member/,
  },
  'etcd: an address is a URL': { typed: set('listen', 'http://10.0.0.#:2379'), says: /host:port/ },
  'etcd: its flags are used': {
    typed: swap('join', `--initial-cluster ${list('node#=http://10.0.0.#:2380')}`),
    says: /unknown option[^]*run quorate-etcd/,
  },
  'etcd: its variables are used': {
    typed: all(
      alone,
      after(`ETCD_LISTEN_PEER_URLS=http://10.0.0.#:2380 ETCD_INITIAL_CLUSTER=${list('node#=http://10.0.0.#:2380')}`),
    ),
    says: /ETCD_INITIAL_CLUSTER lists members.*quorate-etcd/,
  },
  'etcd: its command line is passed to quorate-etcd': { typed: asEtcd('10.0.0.#'), isOpen: true },
  'etcd: quorate-etcd listens on localhost': { typed: asEtcd('localhost'), says: /not only on loopback/ },
  'Consul: a flag for each join address': { typed: swap('join', list('--join 10.0.0.#:2379', ' ')) },
  'Consul: join addresses without ports': { typed: set('join', list('10.0.0.#')), says: /host:port/ },
  'Consul: --retry-join': {
    typed: swap('join', list('--retry-join 10.0.0.#:2379', ' ')),
    says: /unknown option[^]*--join A,B,C/,
  },
  'Consul: flags with one dash': {
    typed: swap('bootstrap-expect', '-bootstrap-expect=3'),
    says: /unknown option[^]* --bootstrap-expect/,
  },
  'Consul: all join the first': {
    typed: set('join', '10.0.0.1:2379'),
    says: /requires the client addresses of all 3 members/,
  },
  'rqlite: the first runs alone, and the others join it': {
    typed: all(only(1, alone), drop('bootstrap-expect'), set('join', '10.0.0.1:2379')),
    says: /runs alone/,
  },
  "rqlite: the others join the first's peer port": {
    typed: all(drop('bootstrap-expect'), only(1, swap('join', '--bootstrap')), set('join', '10.0.0.1:2380')),
    says: /peer port/,
    at: [2, 3],
  },
  'rqlite: its flags are used': {
    typed: swap('peer-listen', '-raft-addr 10.0.0.#:2380'),
    says: /unknown option[^]*--peer-listen/,
  },
  'rqlite: the data directory comes last': {
    typed: all(drop('data-dir'), add('/var/lib/quorate')),
    says: /too many arguments[^]*--data-dir/,
  },
};
