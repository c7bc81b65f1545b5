// Writes and reads during leadership transfers. It prints READY, and at the end of its input it reports the failed
// calls and duplicated writes.
import { Redis } from 'ioredis';
import { createClient, createSentinel } from 'redis';
import { setTimeout as sleep } from 'node:timers/promises';
import { followLeader, ioredisOptions, nodes } from './leader.js';

const workers = 4;
const rest = 2; // ms between two calls, to leave CPU time for the other programs
const [library, way] = process.argv.slice(2); // sentinel, leader (asks who leads), or address: there is one that takes everything

const connect = {
  ioredis: async () => {
    if (way === 'sentinel') return new Redis({ sentinels: nodes, name: 'mymaster' });
    return new Redis(way === 'leader' ? ioredisOptions : nodes[0]);
  },
  'node-redis': async () => {
    const client =
      way === 'sentinel'
        ? createSentinel({ name: 'mymaster', sentinelRootNodes: nodes })
        : createClient({ socket: { ...(way === 'leader' ? await followLeader() : nodes[0]), reconnectStrategy: 50 } });
    client.on('error', () => {}); // it reconnects automatically
    return client.connect();
  },
};
const client = await connect[library]();
client.on('error', () => {});

let [calls, twice, ended] = [0, 0, false];
const failed = new Map();
const attempt = (call) =>
  call.catch((err) => void failed.set(err.message, (failed.get(err.message) ?? 0) + 1)).finally(() => calls++);

async function work(worker) {
  const key = `${library}:handover:${way}:${worker}`;
  for (let last = 0; !ended; await sleep(rest)) {
    const n = await attempt(client.incr(key));
    if (n !== undefined && last !== undefined && n !== last + 1) twice += n - last - 1;
    last = n; // unknown after an error
    const read = await attempt(client.get(key));
    if (read !== undefined && Number(read) < last) failed.set(`read ${read} after ${last}`, 1);
  }
}

process.stdin.on('end', () => (ended = true)).resume();
const all = Array.from({ length: workers }, (_, worker) => work(worker));
while (calls < 100) await sleep(rest);
console.log('READY');
await Promise.all(all);
const errors = [...failed.values()].reduce((a, b) => a + b, 0);
console.log(`${calls} calls, ${errors} failed, ${twice} carried out twice`, Object.fromEntries(failed));
process.exit(errors + twice > 0 ? 1 : 0);
