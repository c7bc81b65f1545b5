// Checks the commonly used features of ioredis.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { ioredisOptions } from './leader.js';

const redis = new Redis(ioredisOptions);

async function pipelines() {
  const replies = await redis.pipeline().hset('ioredis:hash', { a: 1, b: 'two' }).hgetall('ioredis:hash').get('ioredis:missing').incr('ioredis:hash').exec();
  assert.deepEqual(replies.slice(0, 3), [[null, 2], [null, { a: '1', b: 'two' }], [null, null]]);
  assert.match(replies[3][0].message, /^WRONGTYPE /);
}

// Optimistic locking needs a connection of its own for each transaction.
async function transactions() {
  await redis.set('ioredis:counter', 10);
  const other = redis.duplicate();
  await redis.watch('ioredis:counter');
  await other.incr('ioredis:counter');
  assert.equal(await redis.multi().set('ioredis:counter', 0).exec(), null);
  await redis.watch('ioredis:counter');
  const n = Number(await redis.get('ioredis:counter'));
  assert.deepEqual(await redis.multi().set('ioredis:counter', n + 1).get('ioredis:counter').exec(), [[null, 'OK'], [null, '12']]);
  await assert.rejects(redis.multi().set('ioredis:counter').exec(), /EXECABORT/);
  await other.quit();
}

// A custom command uses EVALSHA and falls back to EVAL. In a pipeline the library checks for the script first.
async function scripts() {
  redis.defineCommand('addAll', {
    numberOfKeys: 1,
    lua: 'local n = 0 for _, v in ipairs(ARGV) do n = redis.call("INCRBY", KEYS[1], v) end return {n, #ARGV, tostring(n / 4)}',
  });
  assert.deepEqual(await redis.addAll('ioredis:sum', 1, 2, 3), [6, 3, '1.5']);
  assert.deepEqual(await redis.pipeline().addAll('ioredis:sum', 4).exec(), [[null, [10, 1, '2.5']]]);
}

async function pubSub() {
  const subscriber = redis.duplicate();
  assert.equal(await subscriber.psubscribe('ioredis:news.*'), 1);
  const got = new Promise((resolve) => subscriber.on('pmessageBuffer', (...message) => resolve(message.map(String))));
  assert.equal(await redis.publish('ioredis:news.today', 'rain'), 1);
  assert.deepEqual(await got, ['ioredis:news.*', 'ioredis:news.today', 'rain']);
  await subscriber.quit();
}

async function blockingPops() {
  const waiting = redis.duplicate();
  const popped = waiting.brpop('ioredis:first', 'ioredis:second', 0);
  await redis.lpush('ioredis:second', 'job');
  assert.deepEqual(await popped, ['ioredis:second', 'job']);
  assert.equal(await waiting.blmove('ioredis:first', 'ioredis:second', 'LEFT', 'RIGHT', 0.01), null);
  const lowest = waiting.bzpopmin('ioredis:board', 0);
  await redis.zadd('ioredis:board', 2, 'b', '-inf', 'a');
  assert.deepEqual(await lowest, ['ioredis:board', 'a', '-inf']);
  await waiting.quit();
}

async function streams() {
  const reader = redis.duplicate();
  await redis.xgroup('CREATE', 'ioredis:events', 'workers', '$', 'MKSTREAM');
  const read = reader.xreadgroup('GROUP', 'workers', 'one', 'COUNT', 10, 'BLOCK', 0, 'STREAMS', 'ioredis:events', '>');
  const id = await redis.xadd('ioredis:events', 'MAXLEN', '~', 1000, '*', 'kind', 'made');
  assert.deepEqual(await read, [['ioredis:events', [[id, ['kind', 'made']]]]]);
  assert.deepEqual(await redis.xpending('ioredis:events', 'workers'), [1, id, id, [['one', '1']]]);
  assert.equal(await redis.xack('ioredis:events', 'workers', id), 1);
  await reader.quit();
}

async function scans() {
  const names = Array.from({ length: 500 }, (_, i) => `ioredis:scan:${i}`);
  await redis.mset(Object.fromEntries(names.map((name) => [name, 'v'])));
  const found = new Set();
  for await (const keys of redis.scanStream({ match: 'ioredis:scan:*', count: 50 })) keys.forEach((key) => found.add(key));
  assert.deepEqual([...found].sort(), names.sort());
}

for (const part of [pipelines, transactions, scripts, pubSub, blockingPops, streams, scans]) await part();
await redis.quit();
