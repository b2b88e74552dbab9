// Uses a cluster as programs with the npm package etcd3 do. Its arguments are URLs; smoke.py says what the lines mean.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const TTL_S = 5;

async function keys(client) {
  await client.put('k/1').value('one');
  await client.put('k/2').value('two');
  assert.deepEqual(await client.getAll().prefix('k/').strings(), { 'k/1': 'one', 'k/2': 'two' });
  for (const first of [true, false]) {
    const done = await client.if('k/1', 'Value', '==', 'one')
      .then(client.put('k/1').value('eins')).else(client.get('k/1')).commit();
    assert.equal(done.succeeded, first, 'a transaction');
  }
  assert.equal((await client.delete().prefix('k/')).deleted, '2');
  assert.equal(await client.get('k/1').string(), null);
}

/** A watch and a lease that is kept alive go on when the leader is killed. */
async function leaderKilled(client) {
  const lease = client.lease(TTL_S);
  lease.on('lost', error => { throw error; });
  await lease.put('leased').value('kept');
  const seen = [];
  const watcher = await client.watch().prefix('w/').create();
  watcher.on('put', pair => seen.push(`put ${pair.key}`));
  watcher.on('delete', pair => seen.push(`delete ${pair.key}`));
  await client.put('w/before').value('');
  console.log('kill');
  const [answer] = await once(readline.createInterface({ input: process.stdin }), 'line');
  assert.equal(answer, 'killed');
  await client.put('w/after').value('');
  await client.delete().key('w/after');
  while (seen.length < 3) await sleep(10);
  assert.deepEqual(seen, ['put w/before', 'put w/after', 'delete w/after']);
  await watcher.cancel();
  await once(lease, 'keepaliveSucceeded');
  assert.equal(await client.get('leased').string(), 'kept');
  await lease.revoke();
  assert.equal(await client.get('leased').string(), null);
}

async function turns(client) {
  await client.lock('door').do(async () => {
    await assert.rejects(client.lock('door').acquire(), EtcdLockFailedError);
  });
  const election = client.election('service', 60);
  const campaign = election.campaign('a');
  await once(campaign, 'elected');
  assert.equal(await election.leader(), 'a');
  await campaign.proclaim('b');
  assert.equal(await election.leader(), 'b');
  await campaign.resign();
  assert.equal(await election.leader(), undefined);
}

async function main() {
  const client = new Etcd3({ hosts: process.argv.slice(2) });
  await keys(client);
  await leaderKilled(client);
  await turns(client);
  client.close();
  console.log('done');
}

main().then(() => process.exit(0), error => {
  console.error(error);
  process.exit(1);
});
