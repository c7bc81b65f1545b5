// Finding the node that leads, for clients that know one address only.
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { AbstractConnector } from 'ioredis';

const askTimeout = 1000; // ms: an unresponsive node is skipped
const askPause = 50; // ms between two rounds without a leader; an election takes longer

// The cluster's addresses, as an application has them in its settings.
export const nodes = (process.env.REDOUBT_ADDRS ?? '').split(',').map((addr) => {
  const [host, port] = addr.split(':');
  return { host, port: Number(port) };
});

// leads asks a node whether it leads. With a password, AUTH goes ahead of INFO.
function leads(node) {
  return new Promise((resolve) => {
    const socket = net.connect(node, () => socket.write('INFO replication\r\n'));
    let said = '';
    const end = (answer) => {
      socket.destroy();
      resolve(answer);
    };
    socket.setTimeout(askTimeout, () => end(false));
    socket.on('error', () => end(false));
    socket.on('close', () => end(false));
    socket.on('data', (part) => {
      said += part;
      if (/role:\w+\r\n/.test(said)) end(said.includes('role:master'));
    });
  });
}

// leader waits for an election, if there is one.
async function leader(wanted) {
  while (wanted()) {
    for (const node of nodes) if (await leads(node)) return node;
    await sleep(askPause);
  }
  throw new Error('nobody waits for a leader any more');
}

// LeaderConnector is for ioredis: each connection goes to the node that leads when it is made.
class LeaderConnector extends AbstractConnector {
  constructor(options) {
    super(options.disconnectTimeout);
  }

  async connect() {
    this.connecting = true;
    const node = await leader(() => this.connecting);
    this.stream = net.connect(node);
    this.stream.once('error', (err) => (this.firstError = err)); // ioredis asks for it where it comes too early
    return this.stream;
  }
}

// Settings of ioredis for a cluster.
export const ioredisOptions = {
  Connector: LeaderConnector,
  retryStrategy: () => 50, // ms
  maxRetriesPerRequest: null, // commands wait for the next leader
  reconnectOnError: (err) => (/^(READONLY|CLUSTERDOWN)/.test(err.message) ? 2 : false), // 2: and send the command again
};

// followLeader proxies connections to the leader, for clients that cannot choose an address themselves. When a leader
// dies or steps down its connections close, and the client's reconnect reaches the next leader.
export async function followLeader() {
  const server = net.createServer(async (client) => {
    client.on('error', () => {});
    const upstream = net.connect(await leader(() => true));
    upstream.on('error', () => {});
    upstream.on('close', () => client.destroy());
    client.on('close', () => upstream.destroy());
    client.pipe(upstream).pipe(client);
  });
  await new Promise((listening) => server.listen(0, '127.0.0.1', listening));
  server.unref(); // it does not keep the program alive
  return { host: '127.0.0.1', port: server.address().port };
}
