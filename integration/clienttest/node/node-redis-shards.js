import { createCluster } from 'redis';
import { nodes } from './leader.js';
import { followShards, heard, script } from './shards.js';

const client = createCluster({ rootNodes: nodes.map((socket) => ({ socket })), topologyRefreshOnReconnectionAttemptStrategy: 100 });
client.on('error', () => {}); // it reconnects automatically
await client.connect();
const channel = '{c}node-redis';
await client.subscribe(channel, (text) => (heard.message = text));
await client.sSubscribe(channel, (text) => (heard.smessage = text));

await followShards('node-redis', {
  async add(keys, n) {
    await Promise.all([client.sAdd(keys[0], n), client.sAdd(keys[1], n)]);
    await client.multi().sAdd(keys[2], n).sAdd(keys[3], n).exec();
    await client.eval(script, { keys: [keys[4]], arguments: [n] });
  },
  publish: (n) => Promise.all([client.publish(channel, n), client.sPublish(channel, n)]),
  count: (key) => client.sCard(key),
});
client.destroy();
