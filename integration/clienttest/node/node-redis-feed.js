import { createClient, createCluster } from 'redis';
import { readFeed, sharded } from './feed.js';
import { nodes } from './leader.js';

const client = sharded ? createCluster({ rootNodes: nodes.map((socket) => ({ socket })) }) : createClient({ socket: nodes[0] });
client.on('error', console.error); // Without a listener, a lost connection ends the program.
await client.connect();
const send = (words) => (sharded ? client.sendCommand(undefined, false, words) : client.sendCommand(words));
const info = await send(['FEED', 'INFO', 'f']);

await readFeed(info.streams, {
  createGroup: (stream) => client.xGroupCreate(stream, 'node-redis', '$', { MKSTREAM: true }),
  async read(key) {
    const [{ messages }] = await client.xReadGroup('node-redis', 'c', { key, id: '>' }, { COUNT: 7, BLOCK: 0 });
    return messages.map(({ id, message }) => [id, message]);
  },
  ack: (stream, id) => client.xAck(stream, 'node-redis', id),
  feedRead: send,
});
client.destroy();
