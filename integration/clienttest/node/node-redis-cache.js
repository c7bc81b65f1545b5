// node-redis with its client-side cache, behind the proxy. Each line of the input names a phase that has ended, after which
// the program checks its cache and prints READY. A failed call or a lost connection ends it.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from 'redis';

const staleMax = 20_000; // ms, far above what an invalidation takes
const url = `redis://${process.env.REDOUBT_ADDRS}`;
const cached = createClient({ url, RESP: 3, clientSideCache: {} });
const writer = createClient({ url });
await Promise.all([cached.connect(), writer.connect()]); // Without a listener, an 'error' event ends the program.

// Of two shards, the first has the tags b and c, and the second a and d.
const keys = (kind) => [...'abcd'].map((tag) => `{${tag}}node-redis:${kind}`);

// replace increments a key, and waits until the cache has the new value.
async function replace(client, key) {
  const before = Number(await cached.get(key));
  const after = await client.incr(key);
  assert.equal(after, before + 1, `${key} was stale, or its write has run twice`);
  for (const end = Date.now() + staleMax; Number(await cached.get(key)) !== after; await sleep(1)) {
    assert.ok(Date.now() < end, `${key} stays stale`);
  }
}

let ended = false;
const busy = keys('busy').map(async (key) => {
  for (let round = 0; !ended; round++) {
    await replace(round % 2 ? cached : writer, key);
    await sleep(2); // leave CPU time for the nodes
  }
});

for await (const phase of createInterface({ input: process.stdin })) {
  console.log(`checking after ${phase}`);
  for (const key of keys('resting')) await replace(writer, key);
  console.log('READY');
}
ended = true;
await Promise.all(busy);
const { hitCount, missCount } = cached.clientSideCache.stats();
console.log(`${hitCount} hits, ${missCount} misses`);
assert.ok(hitCount > 0, 'the cache was not used');
await Promise.all([cached.close(), writer.close()]);
