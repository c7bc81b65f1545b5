import { Cluster } from 'ioredis';
import { nodes } from './leader.js';
import { followShards, heard, script } from './shards.js';

const redis = new Cluster(nodes, { shardedSubscribers: true });
redis.on('error', () => {}); // it reconnects automatically
redis.defineCommand('add', { numberOfKeys: 1, lua: script });
const channel = '{b}ioredis';
for (const kind of ['message', 'smessage']) redis.on(kind, (_, text) => (heard[kind] = text));
await redis.subscribe(channel);
await redis.ssubscribe(channel);

async function exec(batch) {
  for (const [err] of await batch.exec()) if (err) throw err;
}

await followShards('ioredis', {
  async add(keys, n) {
    await exec(redis.pipeline().sadd(keys[0], n).sadd(keys[1], n));
    await exec(redis.multi().sadd(keys[2], n).sadd(keys[3], n));
    await redis.add(keys[4], n);
  },
  publish: (n) => Promise.all([redis.publish(channel, n), redis.spublish(channel, n)]),
  count: (key) => redis.scard(key),
});
redis.disconnect();
