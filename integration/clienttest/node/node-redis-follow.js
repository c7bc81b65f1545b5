import { createCluster, createSentinel } from 'redis';
import { follow, way } from './follow.js';
import { nodes } from './leader.js';

// By itself a cluster's client looks for another leader 5 s after the last one was lost.
const client =
  way === 'cluster'
    ? createCluster({ rootNodes: nodes.map((socket) => ({ socket })), topologyRefreshOnReconnectionAttemptStrategy: 100 })
    : createSentinel({ name: 'mymaster', sentinelRootNodes: nodes });
client.on('error', () => {}); // it reconnects automatically
await client.connect();
const key = `node-redis:follow:${way}`;
await follow((n) => client.sAdd(key, String(n)), () => client.sCard(key));
await client.close();
