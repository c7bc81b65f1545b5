// Checks rate-limiter-flexible.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { BurstyRateLimiter, RateLimiterRedis } from 'rate-limiter-flexible';
import { ioredisOptions } from './leader.js';

const storeClient = new Redis(ioredisOptions);

// Of many requests at once exactly as many pass as there are points.
const limiter = new RateLimiterRedis({ storeClient, keyPrefix: 'rate-limiter', points: 5, duration: 60, blockDuration: 600 });
const requests = await Promise.allSettled(Array.from({ length: 20 }, () => limiter.consume('visitor')));
const passed = requests.filter(({ status }) => status === 'fulfilled').map(({ value }) => value.remainingPoints);
assert.deepEqual(passed.sort(), [0, 1, 2, 3, 4]);
const refused = await limiter.consume('visitor').catch((refusal) => refusal);
assert.ok(refused.msBeforeNext > 500_000, `${refused.msBeforeNext} ms until the next`);
assert.equal(await limiter.delete('visitor'), true);
assert.equal(await limiter.get('visitor'), null);
await limiter.reward('visitor', 2);
assert.equal((await limiter.consume('visitor', 7)).remainingPoints, 0);

const bursty = new BurstyRateLimiter(
  new RateLimiterRedis({ storeClient, keyPrefix: 'steady', points: 1, duration: 60 }),
  new RateLimiterRedis({ storeClient, keyPrefix: 'burst', points: 2, duration: 60 }),
);
for (let i = 0; i < 3; i++) await bursty.consume('visitor');
await assert.rejects(bursty.consume('visitor'), ({ remainingPoints }) => remainingPoints === 0);
await storeClient.quit();
