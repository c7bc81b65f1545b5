import { createClient, createCluster } from 'redis';
import { readFeed, sharded } from './feed.js';
import { nodes } from './leader.js';

const client = sharded ? createCluster({ rootNodes: nodes.map((socket) => ({ socket })) }) : createClient({ socket: nodes[0] });
await client.connect();
const call = ['FEED', 'INFO', 'f'];
const info = await (sharded ? client.sendCommand(undefined, false, call) : client.sendCommand(call));

await readFeed(info.streams, {
  createGroup: (stream) => client.xGroupCreate(stream, 'node-redis', '$', { MKSTREAM: true }),
  async read(key) {
    const [{ messages }] = await client.xReadGroup('node-redis', 'c', { key, id: '>' }, { COUNT: 7, BLOCK: 0 });
    return messages.map(({ id, message }) => [id, message.value]);
  },
  ack: (stream, id) => client.xAck(stream, 'node-redis', id),
});
client.destroy();
