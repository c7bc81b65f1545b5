import { Cluster, Redis } from 'ioredis';
import { fieldsOf, readFeed, sharded } from './feed.js';
import { nodes } from './leader.js';

const redis = sharded ? new Cluster(nodes) : new Redis(nodes[0]);

await readFeed(fieldsOf(await redis.call('FEED', 'INFO', 'f')).streams, {
  createGroup: (stream) => redis.xgroup('CREATE', stream, 'ioredis', '$', 'MKSTREAM'),
  async read(stream) {
    const [[, records]] = await redis.xreadgroup('GROUP', 'ioredis', 'c', 'COUNT', 7, 'BLOCK', 0, 'STREAMS', stream, '>');
    return records.map(([id, fields]) => [id, fieldsOf(fields)]);
  },
  ack: (stream, id) => redis.xack(stream, 'ioredis', id),
  feedRead: (words) => redis.call(...words),
});
redis.disconnect();
