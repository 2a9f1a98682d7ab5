/** Brings a deleted Secret back into etcd under a real API server, with the commands in docs/operating/history.md. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { Page } from '../common/example-cluster.js';
import { ControlPlaneNode, KUBERNETES, SLOW_STEP_MS } from './control-plane.js';

const PKI = '/etc/kubernetes/pki';
const step = (at: number): string => new Page('history').commands('Bring back a Kubernetes Secret', at);

test('a deleted Secret comes back from a snapshot of etcd, and its neighbour keeps its newer value', {
  skip: skipWithout('kube-apiserver') || skipWithout('go'),
}, async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-secret-'));
  const node = await ControlPlaneNode.create(folder, 'cp1');
  t.after(async () => {
    await node.stop();
    rmSync(folder, { recursive: true });
  });
  await node.start([]);
  await node.shell(`
    openssl req -x509 -newkey rsa:2048 -nodes -subj /O=system:masters/CN=admin -CA ${PKI}/ca.crt -CAkey ${PKI}/ca.key \\
      -keyout admin.key -out admin.crt
    kubectl() {
      ${KUBERNETES}/kubectl --server=https://127.0.0.1:${node.apiPort} --certificate-authority=${PKI}/ca.crt \\
        --client-certificate=admin.crt --client-key=admin.key --cache-dir=cache "$@"
    }`);
  await waitUntil(() => node.shell('kubectl get --raw /readyz'), 'the API server is ready', {
    timeoutMs: SLOW_STEP_MS,
  });

  await node.shell(`
    kubectl create namespace shop
    kubectl create secret generic db -n shop --from-literal password=saved
    kubectl create secret generic db-admin -n shop --from-literal password=saved
    etcdctl --endpoints https://127.0.0.1:2379 --cacert ${PKI}/etcd/ca.crt --cert ${PKI}/etcd/peer.crt \\
      --key ${PKI}/etcd/peer.key snapshot save night.db
    kubectl delete secret db -n shop
    kubectl patch secret db-admin -n shop -p '{"stringData":{"password":"newer"}}'`);

  await node.shell(step(1));
  // The shell has no terminal on which to reply.
  const undo = `${step(2).trim()} --yes`;
  assert.match(await node.shell(undo), /^\+ \/registry\/secrets\/shop\/db {2}.*\n.*1 to bring back, 0 to change/);
  assert.match(await node.shell(undo), /^nothing to undo$/m);
  assert.match(await node.shell(step(3)), /^db +Opaque +1 /m);

  // A list comes from the API server's cache, which must have seen the write too.
  const list = await node.shell(`kubectl get secrets -n shop -o jsonpath='{.items[*].data.password}'`);
  assert.deepEqual(list.split(' ').map(atob), ['saved', 'newer']);
  await node.shell(`kubectl patch secret db -n shop -p '{"stringData":{"password":"writable"}}'`);
});
