// Runs in a pod before it stops. If the StatefulSet is to have fewer pods than before, the member of this one leaves
// the cluster first: left behind, it would count towards the majority for ever. A pod that only restarts finds its
// number still wanted, and changes nothing.
//
//   node leave.mjs <StatefulSet> <directory of the service account>
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';

const [set, account] = process.argv.slice(2);
const { POD_NAME: self, POD_NAMESPACE: namespace } = process.env;
const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
// The deadline is shorter than the pod's grace period, so that the member can still stop in peace.
const deadline = Date.now() + 45_000;
// Exit codes of `quorate`.
const [OK, NOT_FOUND] = [0, 3];

function askKubernetes() {
  const options = {
    host,
    port,
    path: `/apis/apps/v1/namespaces/${namespace}/statefulsets/${set}`,
    ca: readFileSync(`${account}/ca.crt`),
    headers: { authorization: `Bearer ${readFileSync(`${account}/token`, 'utf8').trim()}` },
    timeout: 5000,
  };
  return new Promise((resolve, reject) => {
    const asked = request(options, (answer) => {
      let body = '';
      answer.setEncoding('utf8').on('data', (part) => (body += part));
      answer.on('end', () => resolve({ status: answer.statusCode, body }));
    });
    asked.on('timeout', () => asked.destroy(new Error('no response from Kubernetes')));
    asked.on('error', reject).end();
  });
}

// 0 is a cluster that is to rest, and a StatefulSet that is deleted may come back: neither removes anybody.
async function podsWanted() {
  const { status, body } = await askKubernetes();
  // `helm uninstall` also deletes the pod's account (401) and its role (403).
  if ([401, 403, 404].includes(status)) return 0;
  if (status !== 200) throw new Error(`Kubernetes answers ${status}: ${body}`);
  const { metadata, spec } = JSON.parse(body);
  return metadata.deletionTimestamp === undefined ? spec.replicas : 0;
}

// The command takes the endpoint, the certificates and the user from the pod's environment.
function quorate(...words) {
  return spawnSync('quorate', words, { encoding: 'utf8', timeout: Math.max(1000, deadline - Date.now()) });
}

async function remove(name) {
  for (;;) {
    const { status, stderr, error } = quorate('member', 'remove', name, '--rejoin');
    if (status === OK || status === NOT_FOUND) return;
    if (Date.now() >= deadline) {
      throw new Error(`${name} is still a member, remove it with quorate member remove ${name}: ${error ?? stderr}`);
    }
    await delay(500);
  }
}

const wanted = await podsWanted();
if (wanted > 0 && Number(self.slice(set.length + 1)) >= wanted) await remove(self);
