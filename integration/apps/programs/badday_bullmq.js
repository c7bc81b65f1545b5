// BullMQ's part in the bad day. The package comment in ../badday/doc.go describes the actions and the variables.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Queue, Worker } from 'bullmq';

const { APP_URL, APP_CA, APP_JOB, APP_KEEP } = process.env;
const { hostname, port, password } = new URL(APP_URL);
const connection = { host: hostname, port: Number(port), password, tls: APP_CA ? { ca: readFileSync(APP_CA) } : undefined };
const dayMillis = 86_400_000;

const queue = new Queue('default', { connection }).on('error', (e) => console.error(e.message));
const add = (options) => queue.add('job', {}, { jobId: APP_JOB, ...options });
const succeed = async () => {};

// A worker would try for ever while memory is full. It ends instead, so that the run need not wait for a timeout.
function startWorker(processor, options) {
  return new Worker(queue.name, processor, { connection, ...options }).on('error', (e) => {
    console.error(e.message);
    if (e.message.includes('OOM')) process.exit(1);
  });
}

function work(options) {
  startWorker(succeed, options).on('completed', () => console.log('job done'));
  return new Promise(() => {});
}

async function addFinished(event, processor) {
  await add();
  const worker = startWorker(processor);
  await once(worker, event);
  await worker.close();
}

const actions = {
  'add-waiting': add,
  'add-delayed': () => add({ delay: dayMillis }),
  'add-failed': () => addFinished('failed', () => Promise.reject(new Error('a bad day'))),
  async 'add-completed'() {
    await addFinished('completed', succeed);
    // The end of the first of these jobs trims the backlog, and the others show that the queue goes on.
    await queue.addBulk(Array.from({ length: 10 }, () => ({ name: 'job', data: {} })));
  },
  work: () => work({ concurrency: 50 }),
  'remove-on-complete': () => work({ removeOnComplete: { count: Number(APP_KEEP) } }),
  'retry-all': () => queue.retryJobs(),
  'promote-all': () => queue.promoteJobs(),
  drain: () => queue.drain(),
  'clean-waiting': () => queue.clean(0, 0, 'wait'),
  'clean-failed': () => queue.clean(0, 0, 'failed'),
  obliterate: () => queue.obliterate(),
};

try {
  await actions[process.argv[2]]();
  process.exit(0);
} catch (e) {
  console.error(e.message); // The whole error includes the source of a script.
  process.exit(1);
}
