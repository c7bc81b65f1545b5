import { GlideClient, GlideClusterClient } from '@valkey/valkey-glide';
import { readFeed, sharded } from '../node/feed.js';

const [host, port] = process.env.REDOUBT_ADDRS.split(',')[0].split(':');
const client = await (sharded ? GlideClusterClient : GlideClient).createClient({
  addresses: [{ host, port: Number(port) }],
  requestTimeout: 3000,
  advancedConfiguration: { connectionTimeout: 10000 },
});
const info = await client.customCommand(['FEED', 'INFO', 'f']);

await readFeed(info.find(({ key }) => key === 'streams').value, {
  createGroup: (stream) => client.xgroupCreate(stream, 'glide', '$', { mkStream: true }),
  async read(stream) {
    const [{ value: records }] = await client.xreadgroup('glide', 'c', { [stream]: '>' }, { count: 7, block: 0 });
    return Object.entries(records).map(([id, fields]) => [id, Object.fromEntries(fields)]);
  },
  ack: (stream, id) => client.xack(stream, 'glide', [id]),
  feedRead: (words) => client.customCommand(words),
});
client.close();
