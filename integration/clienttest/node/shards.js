// Shared by the cluster clients that run on several shards.
import { setTimeout as sleep } from 'node:timers/promises';
import { follow } from './follow.js';

export const script = "return redis.call('SADD', KEYS[1], ARGV[1])";

// The subscribers store their latest messages here.
export const heard = { message: '', smessage: '' };

// followShards has each number added to five sets on three shards, and published until both subscribers have it.
export function followShards(name, { add, publish, count }) {
  const keys = [...'aabbc'].map((tag, i) => `{${tag}}${name}:${i}`);
  return follow(
    async (number) => {
      const n = String(number);
      await add(keys, n);
      for (let tries = 0; heard.message !== n || heard.smessage !== n; tries++) {
        if (tries === 1000) console.log(`still waiting for ${n}:`, heard);
        await publish(n);
        await sleep(5);
      }
    },
    async () => Math.min(...(await Promise.all(keys.map(count)))),
  );
}
