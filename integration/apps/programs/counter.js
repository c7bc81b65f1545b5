// Counts with ioredis or node-redis at the default settings.
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { host, port, produce } from './report.js';

const name = process.env.APP_NAME;
const log = (e) => console.error(e.message);

if (process.argv[2] === 'ioredis') {
  const redis = new Redis(Number(port), host).on('error', log);
  produce(() => (job) => redis.hincrby(name, job, 1));
} else {
  const redis = await createClient({ url: `redis://${host}:${port}` }).on('error', log).connect();
  produce(() => (job) => redis.hIncrBy(name, job, 1));
}
