// Checks BullMQ's queues, workers, schedulers, flows and events.
import assert from 'node:assert/strict';
import { FlowProducer, Queue, QueueEvents, UnrecoverableError, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { ioredisOptions } from './leader.js';

const open = [];
function made(part) {
  open.push(part);
  return part;
}
const connect = () => made(new Redis(ioredisOptions));
const connection = connect();
const queue = made(new Queue('work', { connection }));
const events = made(new QueueEvents('work', { connection: connect() }));
await events.waitUntilReady();

const order = [];
const handlers = {
  plain: (job) => job.data.n * 2,
  flaky: (job) => {
    if (job.attemptsMade < 2) throw new Error(`attempt ${job.attemptsMade}`);
    return 'at last';
  },
  hopeless: () => {
    throw new UnrecoverableError('never');
  },
  slow: async (job) => {
    await job.updateProgress(50);
    await job.log('half way');
    return job.progress;
  },
  parent: async (job) => Object.values(await job.getChildrenValues()).sort(),
  tick: () => 'tock',
};
function work(name, options = {}) {
  const handle = (job) => {
    order.push(job.name + (job.data.n ?? ''));
    return handlers[job.name](job);
  };
  return made(new Worker(name, handle, { connection: connect(), ...options }));
}

// Waiting jobs run by priority, and in the order in which they came.
async function priorities() {
  const jobs = await queue.addBulk([
    { name: 'plain', data: { n: 3 }, opts: { priority: 2 } },
    { name: 'plain', data: { n: 2 }, opts: { priority: 1 } },
    { name: 'plain', data: { n: 4 }, opts: { priority: 2 } },
    { name: 'plain', data: { n: 1 } },
  ]);
  assert.deepEqual(await queue.getJobCounts('wait', 'prioritized'), { wait: 1, prioritized: 3 });
  work('work');
  assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [6, 4, 8, 2]);
  assert.deepEqual(order, ['plain1', 'plain2', 'plain3', 'plain4']);
}

async function delays() {
  const added = Date.now();
  const job = await queue.add('plain', { n: 5 }, { delay: 300 });
  assert.equal(await job.getState(), 'delayed');
  assert.equal(await job.waitUntilFinished(events), 10);
  assert.ok(Date.now() - added >= 300);
}

async function retries() {
  const flaky = await queue.add('flaky', {}, { attempts: 3, backoff: { type: 'exponential', delay: 20 } });
  const hopeless = await queue.add('hopeless', {}, { attempts: 3 });
  assert.equal(await flaky.waitUntilFinished(events), 'at last');
  await assert.rejects(hopeless.waitUntilFinished(events), /never/);
  assert.equal((await queue.getJob(hopeless.id)).attemptsMade, 1);
  assert.deepEqual((await queue.getFailed()).map((job) => job.id), [hopeless.id]);
}

async function progress() {
  const seen = new Promise((resolve) => events.once('progress', ({ data }) => resolve(data)));
  const job = await queue.add('slow', {});
  assert.equal(await job.waitUntilFinished(events), 50);
  assert.equal(await seen, 50);
  assert.deepEqual(await queue.getJobLogs(job.id), { logs: ['half way'], count: 1 });
}

// A parent runs once its children, in another queue, are done.
async function flows() {
  const flow = made(new FlowProducer({ connection }));
  work('parts', { concurrency: 2 });
  const children = [1, 2, 3].map((n) => ({ name: 'plain', queueName: 'parts', data: { n } }));
  const { job } = await flow.add({ name: 'parent', queueName: 'work', children });
  assert.deepEqual(await job.waitUntilFinished(events), [2, 4, 6]);
}

async function repeats() {
  const ticks = new Promise((resolve) => {
    let count = 0;
    events.on('completed', ({ returnvalue }) => returnvalue === 'tock' && ++count === 3 && resolve());
  });
  await queue.upsertJobScheduler('clock', { every: 100 }, { name: 'tick' });
  await ticks;
  assert.deepEqual((await queue.getJobSchedulers()).map(({ key, every }) => [key, Number(every)]), [['clock', 100]]);
  assert.equal(await queue.removeJobScheduler('clock'), true);
}

// Jobs are deduplicated, and a rate limit holds workers back.
async function limits() {
  const twice = await Promise.all([queue.add('plain', { n: 1 }, { jobId: 'one', delay: 1e6 }), queue.add('plain', { n: 2 }, { jobId: 'one' })]);
  assert.deepEqual(twice.map((job) => job.id), ['one', 'one']);
  assert.equal((await queue.getJob('one')).data.n, 1);
  const limited = made(new Queue('limited', { connection }));
  const worker = work('limited', { limiter: { max: 2, duration: 300 }, concurrency: 10 });
  const started = Date.now();
  const done = new Promise((resolve) => worker.on('drained', resolve));
  await limited.addBulk([1, 2, 3, 4, 5].map((n) => ({ name: 'plain', data: { n } })));
  await done;
  while ((await limited.getCompletedCount()) < 5) await new Promise(setImmediate);
  assert.ok(Date.now() - started >= 600);
}

for (const part of [priorities, delays, retries, progress, flows, repeats, limits]) await part();
await queue.obliterate({ force: true });
assert.equal(await connection.exists('bull:work:meta', 'bull:work:one'), 0);
for (const part of open.reverse()) await (part.close ? part.close() : part.quit());
