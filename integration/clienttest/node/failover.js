// Shared by the failover programs. The parent test waits until all have printed READY, kills the leader, and then
// closes their standard input.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

export const goal = 100; // what must succeed before the leader is killed, and again afterwards

export const ready = () => console.log('READY');

export const killed = new Promise((resolve) => process.stdin.once('end', resolve).resume());

// countThrough increments a counter through a failover. The counter must include every acknowledged increment, and may
// exceed their number only by the calls that failed.
export async function countThrough(increment, read) {
  let acknowledged = 0;
  let failed = 0;
  let end = Infinity;
  killed.then(() => (end = acknowledged + goal));
  while (acknowledged < end) {
    try {
      await increment();
      if (++acknowledged === goal) ready();
    } catch {
      failed++;
    }
    await sleep(1); // leave CPU time for the other programs
  }
  const counted = Number(await read());
  assert.ok(acknowledged <= counted && counted <= acknowledged + failed, `${counted}: ${acknowledged} and ${failed} failed`);
}
