// The frameworks know one address. It is that of a node which forwards writes, and which the parent test leaves running.
import { createClient } from 'redis';

export const url = `redis://${process.env.REDOUBT_ADDRS}`;

export const connect = () => createClient({ url }).connect();
