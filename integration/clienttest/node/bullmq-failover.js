// Runs a queue through a failover. No acknowledged job may be lost, complete twice, or run again after its completion
// was acknowledged. BullMQ delivers at least once, so a job that was in progress may start again.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { goal, killed, ready } from './failover.js';
import { ioredisOptions } from './leader.js';

const concurrency = 4;
const connect = () => new Redis(ioredisOptions);
const connections = [connect(), connect()];
const queue = new Queue('failover', { connection: connections[0], streams: { events: { maxLen: 1e6 } } });
const runs = new Map();
const completed = new Set();

const worker = new Worker(
  'failover',
  async (job) => {
    assert.ok(!completed.has(job.id), `${job.id} runs again after its completion`);
    runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
    await sleep(1);
  },
  // Shortened for the test. The defaults of 30 s suit long jobs.
  { connection: connections[1], concurrency, lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 10 },
);
worker.on('error', () => {}); // a failover; the worker goes on
const failures = [];
worker.on('failed', (job, err) => failures.push(err));
worker.on('completed', (job) => {
  completed.add(job.id);
  if (completed.size === goal) ready();
});

// An explicit job ID makes it safe to add the job again after a lost reply.
const acknowledged = [];
let end = Infinity;
killed.then(() => (end = acknowledged.length + goal));
while (acknowledged.length < end) {
  const jobId = `job-${acknowledged.length}`;
  try {
    await queue.add('work', {}, { jobId });
    acknowledged.push(jobId);
  } catch {
    await sleep(10);
  }
}

const waiting = () => queue.getJobCountByTypes('wait', 'active', 'delayed', 'prioritized', 'paused');
while ((await waiting()) > 0) await sleep(20);
assert.deepEqual(failures, []);
assert.deepEqual(acknowledged.filter((id) => !runs.has(id)), []);
const again = [...runs.values()].filter((n) => n > 1).length;
assert.ok(again <= concurrency, `${again} jobs ran again`);

const completions = new Map(acknowledged.map((id) => [id, 0]));
for (const [, fields] of await connections[0].xrange('bull:failover:events', '-', '+')) {
  const { event, jobId } = Object.fromEntries(fields.flatMap((field, i) => (i % 2 ? [] : [[field, fields[i + 1]]])));
  if (event === 'completed') completions.set(jobId, completions.get(jobId) + 1);
}
assert.deepEqual([...completions].filter(([, n]) => n !== 1), []);

await worker.close();
await queue.close();
await Promise.all(connections.map((connection) => connection.quit()));
