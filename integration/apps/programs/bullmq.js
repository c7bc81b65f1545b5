// Workers or producers of BullMQ at the default settings.
import { Queue, Worker } from 'bullmq';
import { census, host, port, produce, report } from './report.js';

const workerCount = 3;
const name = process.env.APP_NAME;
const options = { connection: { host, port: Number(port), password: process.env.APP_PASSWORD } };
if (process.env.APP_PREFIX) options.prefix = process.env.APP_PREFIX;

// BullMQ's manual asks for a listener for errors on each queue and worker.
const logged = (emitter) => emitter.on('error', (e) => console.error(e.message));

if (process.argv[2] === 'work') {
  const work = async (job) => report('done', job.name);
  const workers = Array.from({ length: workerCount }, () => logged(new Worker(name, work, options)));
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  const queue = logged(new Queue(name, options));
  census('getWorkersCount', workerCount, () => queue.getWorkersCount());
} else {
  produce(() => {
    const queue = logged(new Queue(name, options));
    return (job) => queue.add(job, {});
  });
}
