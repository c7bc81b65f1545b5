// Adds JOBS empty jobs from ten producers while a worker does ten at a time, and prints the jobs a second.
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const jobs = Number(process.env.JOBS);
const concurrency = 10;
const connect = () => new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
const name = `bench-${process.pid}`;
const queue = new Queue(name, { connection: connect(), defaultJobOptions: { removeOnComplete: true } });
const worker = new Worker(name, async () => {}, { connection: connect(), concurrency });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

let added = 0;
let completed = 0;
const finished = new Promise((resolve, reject) => {
  worker.on('completed', () => ++completed === jobs && resolve());
  worker.on('error', reject);
});
async function produce() {
  while (added < jobs) await queue.add('job', { n: added++ });
}
const began = performance.now();
await Promise.all([finished, ...Array.from({ length: concurrency }, produce)]);
console.log((1000 * jobs) / (performance.now() - began));
process.exit(0);
