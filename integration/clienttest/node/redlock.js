// Checks redlock. It normally needs a majority of several servers, but one client is enough here, because the cluster
// replicates each write to a majority itself.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import Redlock, { ResourceLockedError } from 'redlock';
import { ioredisOptions } from './leader.js';

const client = new Redis(ioredisOptions);
const locks = new Redlock([client], { retryCount: 500, retryDelay: 5, retryJitter: 5, automaticExtensionThreshold: 200 });

const door = await locks.acquire(['redlock:door', 'redlock:window'], 5000);
const errors = [];
locks.on('error', (err) => errors.push(err));
await assert.rejects(locks.acquire(['redlock:window'], 5000, { retryCount: 1 }), /quorum/);
assert.ok(errors.length >= 2 && errors.every((err) => err instanceof ResourceLockedError));
const longer = await door.extend(60_000);
assert.ok((await client.pttl('redlock:window')) > 50_000);
await longer.release();
assert.equal(await client.exists('redlock:door', 'redlock:window'), 0);

// The holder reads, waits and writes, which would lose increments without the lock.
await Promise.all(
  Array.from({ length: 10 }, () =>
    locks.using(['redlock:counter'], 5000, async () => {
      const n = Number(await client.get('redlock:count'));
      await new Promise(setImmediate);
      await client.set('redlock:count', n + 1);
    }),
  ),
);
assert.equal(await client.get('redlock:count'), '10');

// A lock is extended automatically while it is held. It is long enough to outlast a stall of the machine.
await locks.using(['redlock:long'], 30_000, { automaticExtensionThreshold: 29_800 }, async (signal) => {
  const expiry = () => client.pexpiretime('redlock:long');
  const first = await expiry();
  while ((await expiry()) === first) await new Promise((resolve) => setTimeout(resolve, 20));
  assert.equal(signal.aborted, false);
  assert.equal(await client.exists('redlock:long'), 1);
});
await locks.quit();
