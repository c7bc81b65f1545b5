// Servers of Socket.IO, one for each lane, joined by the Redis adapter at the default settings. Each has one client.
// A job is a broadcast, which is done when all clients have it.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/redis-adapter';
import { Redis } from 'ioredis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { census, host, lanes, port, produce, report } from './report.js';

const heard = new Map(); // for each job, how often each client has received it

function receive(lane, job) {
  if (!heard.has(job)) heard.set(job, Array(lanes).fill(0));
  const counts = heard.get(job);
  const mostBefore = Math.max(...counts);
  counts[lane]++;
  const completes = counts[lane] === 1 && !counts.includes(0);
  const repeats = counts[lane] > 1 && counts[lane] > mostBefore;
  if (completes || repeats) report('done', job);
}

async function startServer(lane) {
  const publisher = new Redis(Number(port), host);
  const subscriber = publisher.duplicate();
  for (const redis of [publisher, subscriber]) redis.on('error', (e) => console.error(e.message));
  const http = createServer().listen(0, '127.0.0.1');
  const server = new Server(http, { adapter: createAdapter(publisher, subscriber) });
  await once(http, 'listening');
  const client = connect(`http://127.0.0.1:${http.address().port}`).on('job', (job) => receive(lane, job));
  await once(client, 'connect');
  await subscriber.ping(); // Its reply follows those to the adapter's subscriptions.
  return server;
}

const servers = await Promise.all(Array.from({ length: lanes }, (_, lane) => startServer(lane)));
census('fetchSockets', lanes, async () => (await servers[0].fetchSockets()).length);
produce((lane) => (job) => servers[lane].emit('job', job));
