// Keyv's part in TestFrameworksKeepWhatIsNoCache, which describes the variables and the output.
import { randomBytes } from 'node:crypto';
import KeyvRedis from '@keyv/redis';
import Keyv from 'keyv';

const hour = 3600_000;

function open(namespace) {
  const store = new KeyvRedis(`redis://${process.env.APP_ADDR}`, { throwOnErrors: true });
  return new Keyv({ store, namespace, ttl: hour, throwOnErrors: true });
}

const cache = open('cache');
const sessions = open('sessions');
await sessions.set('id', 'ada');

for (let i = 0; i < Number(process.env.APP_PAGES); i++) {
  const page = randomBytes(Number(process.env.APP_PAGE_BYTES) / 2).toString('hex');
  if (!(await cache.set(`page${i}`, page))) throw new Error('a write has failed');
}

if (!(await cache.has('page0'))) console.log('page');
if ((await sessions.get('id')) !== 'ada') console.log('session');
await Promise.all([cache.disconnect(), sessions.disconnect()]);
