import { createClient } from 'redis';
import { countThrough } from './failover.js';
import { followLeader } from './leader.js';

const client = createClient({ socket: { ...(await followLeader()), reconnectStrategy: 50 } });
client.on('error', () => {}); // it reconnects automatically
await client.connect();
await countThrough(() => client.incr('node-redis:failover'), () => client.get('node-redis:failover'));
await client.close();
