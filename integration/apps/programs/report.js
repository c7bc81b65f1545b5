// What the Node.js programs share. The package comment in ../doc.go describes the variables and the events.
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export const [host, port] = process.env.APP_ADDR.split(':');
export const lanes = Number(process.env.APP_LANES);
const pause = Number(process.env.APP_PAUSE_MS);
const censusPause = 1000;

export function report(...words) {
  appendFileSync(process.env.APP_EVENTS, words.join(' ').replaceAll('\n', ' ') + '\n');
}

// produce runs the lanes forever. connect(lane) returns the function that sends one job.
export async function produce(connect) {
  for (let lane = 0; lane < lanes; lane++) {
    runLane(lane, connect(lane));
    await sleep(pause / lanes);
  }
}

async function runLane(lane, send) {
  for (let n = 0; ; n++) {
    const job = `job-${process.pid}-${lane}-${n}`;
    report('send', job);
    const began = performance.now();
    try {
      await send(job);
      report('ok', job, Math.round(performance.now() - began));
    } catch (e) {
      report('fail', job, e.message);
    }
    await sleep(pause);
  }
}

// census keeps asking for a number that never changes, and reports each answer that differs from it. An error is no
// wrong answer, since the application learns of it.
export async function census(what, want, count) {
  for (;;) {
    await sleep(censusPause);
    try {
      const got = await count();
      if (got !== want) report('miscount', what, `${got} of ${want}`);
    } catch (e) {
      console.error(what, e.message);
    }
  }
}
