import { Redis } from 'ioredis';
import { countThrough } from './failover.js';
import { ioredisOptions } from './leader.js';

// By default ioredis resends commands in flight when a connection broke, and an increment may count twice.
const redis = new Redis({ ...ioredisOptions, maxRetriesPerRequest: 0 });
await countThrough(() => redis.incr('ioredis:failover'), () => redis.get('ioredis:failover'));
await redis.quit();
