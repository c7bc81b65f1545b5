// Checks @upstash/redis, the three limiters of @upstash/ratelimit, and @vercel/kv over the HTTP API.
import assert from 'node:assert/strict';
import { Ratelimit } from '@upstash/ratelimit';
import { Redis } from '@upstash/redis';
import { createClient } from '@vercel/kv';

const options = { url: process.env.UPSTASH_REDIS_REST_URL, token: process.env.UPSTASH_REDIS_REST_TOKEN, enableTelemetry: false };
const redis = new Redis(options);

// Of many requests at once exactly as many pass as the limit allows. No window ends during the test.
for (const [prefix, limiter] of Object.entries({
  fixed: Ratelimit.fixedWindow(5, '36500 d'),
  sliding: Ratelimit.slidingWindow(5, '36500 d'),
  bucket: Ratelimit.tokenBucket(5, '1 d', 5),
})) {
  // Without the cache and the timeout, every answer is the server's.
  const limit = new Ratelimit({ redis, limiter, prefix, ephemeralCache: false, timeout: 0, analytics: false, enableTelemetry: false });
  const answers = await Promise.all(Array.from({ length: 20 }, () => limit.limit('visitor')));
  assert.deepEqual(answers.filter((a) => a.success).map((a) => a.remaining).sort(), [0, 1, 2, 3, 4], prefix);
  assert.equal((await limit.getRemaining('visitor')).remaining, 0, prefix);
  await limit.resetUsedTokens('visitor');
  assert.equal((await limit.limit('visitor')).remaining, 4, prefix);
}

const kv = createClient(options);
await kv.set('user', { name: 'Zoë 😀' });
assert.deepEqual(await kv.multi().get('user').incr('visits').exec(), [{ name: 'Zoë 😀' }, 1]);

const subscriber = redis.subscribe('news');
await new Promise((resolve) => subscriber.on('subscribe', resolve));
const message = new Promise((resolve) => subscriber.on('message', resolve));
await redis.publish('news', { text: 'a,\nb' });
assert.deepEqual(await message, { channel: 'news', message: { text: 'a,\nb' } });
const ended = new Promise((resolve) => subscriber.on('error', resolve));
await redis.publish('news', 'two\nlines');
assert.equal((await ended).channel, 'UNFIT');
await subscriber.unsubscribe();
