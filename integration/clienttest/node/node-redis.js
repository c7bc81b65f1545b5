// Checks the commonly used features of node-redis in RESP2 and RESP3.
import assert from 'node:assert/strict';
import { createClient, defineScript, WatchError } from 'redis';
import { followLeader } from './leader.js';

const socket = await followLeader();
const addAll = defineScript({
  NUMBER_OF_KEYS: 1,
  SCRIPT: 'local n = 0 for _, v in ipairs(ARGV) do n = redis.call("INCRBY", KEYS[1], v) end return n',
  parseCommand(parser, key, numbers) {
    parser.pushKey(key);
    parser.push(...numbers.map(String));
  },
  transformReply: (reply) => reply,
});

async function connect(RESP) {
  const client = createClient({ socket, RESP, scripts: { addAll } });
  client.on('error', (err) => console.error(err));
  return client.connect();
}

async function transactions(client, at) {
  const other = client.duplicate();
  await other.connect();
  await client.set(at('counter'), 10);
  await client.watch(at('counter'));
  await other.incr(at('counter'));
  await assert.rejects(client.multi().set(at('counter'), 0).exec(), WatchError);
  await client.watch(at('counter'));
  const replies = await client.multi().incrBy(at('counter'), 2).hSet(at('hash'), { a: 1 }).hGetAll(at('hash')).exec();
  assert.deepEqual([replies[0], replies[1], { ...replies[2] }], [13, 1, { a: '1' }]);
  other.destroy();
}

async function scripts(client, at) {
  // Commands of one tick go out together: a pipeline.
  assert.deepEqual(await Promise.all([client.addAll(at('sum'), [1, 2]), client.addAll(at('sum'), [3])]), [3, 6]);
}

async function pubSub(client, at) {
  const subscriber = client.duplicate();
  await subscriber.connect();
  const got = new Promise((resolve) => subscriber.subscribe(at('news'), (...message) => resolve(message)).then(() => client.publish(at('news'), 'rain')));
  assert.deepEqual(await got, ['rain', at('news')]);
  await subscriber.unsubscribe();
  assert.equal(await client.publish(at('news'), 'sun'), 0);
  subscriber.destroy();
}

async function blockingPops(client, at) {
  const waiting = client.duplicate();
  await waiting.connect();
  const popped = waiting.blPop([at('first'), at('second')], 0);
  await client.rPush(at('second'), 'job');
  assert.deepEqual({ ...(await popped) }, { key: at('second'), element: 'job' });
  const highest = waiting.bzPopMax(at('board'), 0);
  await client.zAdd(at('board'), [{ score: 1.5, value: 'a' }, { score: Infinity, value: 'b' }]);
  assert.deepEqual({ ...(await highest) }, { key: at('board'), value: 'b', score: Infinity });
  waiting.destroy();
}

async function streams(client, at) {
  await client.xGroupCreate(at('events'), 'workers', '0', { MKSTREAM: true });
  const id = await client.xAdd(at('events'), '*', { kind: 'made' });
  const read = await client.xReadGroup('workers', 'one', { key: at('events'), id: '>' }, { COUNT: 1, BLOCK: 1000 });
  assert.deepEqual([read[0].name, read[0].messages[0].id, { ...read[0].messages[0].message }], [at('events'), id, { kind: 'made' }]);
  const [group] = await client.xInfoGroups(at('events'));
  assert.deepEqual([group.name, group.consumers, group.pending, group.lag], ['workers', 1, 1, 0]);
  assert.equal(await client.xAck(at('events'), 'workers', id), 1);
}

async function scans(client, at) {
  const names = Array.from({ length: 500 }, (_, i) => at(`scan:${i}`));
  await client.mSet(names.map((name) => [name, 'v']));
  const found = new Set();
  for await (const keys of client.scanIterator({ MATCH: at('scan:*'), COUNT: 50 })) keys.forEach((key) => found.add(key));
  assert.deepEqual([...found].sort(), names.sort());
}

for (const RESP of [2, 3]) {
  const client = await connect(RESP);
  for (const part of [transactions, scripts, pubSub, blockingPops, streams, scans]) {
    await part(client, (name) => `node-redis:${RESP}:${name}`);
  }
  await client.close();
}

// With RESP3 the server invalidates the client-side cache.
const cached = createClient({ socket, RESP: 3, clientSideCache: { ttl: 0, maxEntries: 100 } });
await cached.connect();
const writer = await connect(3);
await writer.set('node-redis:cached', 'old');
assert.equal(await cached.get('node-redis:cached'), 'old');
await writer.set('node-redis:cached', 'new');
while ((await cached.get('node-redis:cached')) !== 'new') await new Promise(setImmediate);
await writer.close();
await cached.close();
