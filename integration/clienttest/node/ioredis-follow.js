import { Cluster, Redis } from 'ioredis';
import { follow, way } from './follow.js';
import { nodes } from './leader.js';

const redis = way === 'cluster' ? new Cluster(nodes) : new Redis({ sentinels: nodes, name: 'mymaster' });
redis.on('error', () => {}); // it reconnects automatically
const key = `ioredis:follow:${way}`;
await follow((n) => redis.sadd(key, n), () => redis.scard(key));
await redis.quit();
