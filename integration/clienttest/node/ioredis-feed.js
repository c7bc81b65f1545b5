import { Cluster, Redis } from 'ioredis';
import { readFeed, sharded } from './feed.js';
import { nodes } from './leader.js';

const redis = sharded ? new Cluster(nodes) : new Redis(nodes[0]);
const field = (pairs, name) => pairs[pairs.indexOf(name) + 1];

await readFeed(field(await redis.call('FEED', 'INFO', 'f'), 'streams'), {
  createGroup: (stream) => redis.xgroup('CREATE', stream, 'ioredis', '$', 'MKSTREAM'),
  async read(stream) {
    const [[, records]] = await redis.xreadgroup('GROUP', 'ioredis', 'c', 'COUNT', 7, 'BLOCK', 0, 'STREAMS', stream, '>');
    return records.map(([id, fields]) => [id, field(fields, 'value')]);
  },
  ack: (stream, id) => redis.xack(stream, 'ioredis', id),
});
redis.disconnect();
