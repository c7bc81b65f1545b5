// Uses a list as a queue, with ioredis or node-redis at the default settings. The jobs are pushed by a plain command,
// in a pipeline, in a transaction and by a script in turn, and taken by a blocking pop.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { host, lanes, port, produce, report } from './report.js';

const [library, role] = process.argv.slice(2);
const name = process.env.APP_NAME;
const script = "return redis.call('RPUSH', KEYS[1], ARGV[1])";
const log = (e) => console.error(e.message);

// ioredis returns the errors of a pipeline among its results.
function raise(results) {
  for (const [error] of results) if (error) throw error;
}

const libraries = {
  ioredis() {
    const r = new Redis(Number(port), host).on('error', log);
    return {
      pushes: [
        (job) => r.rpush(name, job),
        (job) => r.pipeline().llen(name).rpush(name, job).llen(name).exec().then(raise),
        (job) => r.multi().rpush(name, job).llen(name).exec().then(raise),
        (job) => r.eval(script, 1, name, job),
      ],
      pop: async () => (await r.blpop(name, 5))?.[1],
    };
  },
  'node-redis'() {
    const r = createClient({ url: `redis://${host}:${port}` }).on('error', log);
    r.connect();
    return {
      pushes: [
        (job) => r.rPush(name, job),
        (job) => r.multi().lLen(name).rPush(name, job).lLen(name).execAsPipeline(),
        (job) => r.multi().rPush(name, job).lLen(name).exec(),
        (job) => r.eval(script, { keys: [name], arguments: [job] }),
      ],
      pop: async () => (await r.blPop(name, 5))?.element,
    };
  },
};

async function work({ pop }) {
  for (;;) {
    try {
      const job = await pop();
      if (job) report('done', job);
    } catch (e) {
      report('fail', 'pop', e.message);
      await sleep(100);
    }
  }
}

if (role === 'produce') {
  const { pushes } = libraries[library](); // As in most programs, all callers share one connection.
  let calls = 0;
  produce(() => (job) => pushes[calls++ % pushes.length](job));
} else {
  for (let i = 0; i < 2 * lanes; i++) work(libraries[library]());
}
