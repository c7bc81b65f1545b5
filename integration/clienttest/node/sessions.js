// Checks express-session with connect-redis on a bare HTTP server.
import assert from 'node:assert/strict';
import http from 'node:http';
import { RedisStore } from 'connect-redis';
import session from 'express-session';
import { createClient } from 'redis';
import { followLeader } from './leader.js';

const client = await createClient({ socket: await followLeader() }).on('error', console.error).connect();
const store = new RedisStore({ client, prefix: 'session:', ttl: 3600 });
const withSession = session({ store, secret: 'of the test', resave: false, saveUninitialized: false });

const server = http.createServer((req, res) => {
  withSession(req, res, () => {
    if (req.url === '/leave') return req.session.destroy(() => res.end('bye'));
    req.session.visits = (req.session.visits ?? 0) + 1;
    res.end(String(req.session.visits)); // express-session saves before it lets the answer end
  });
});
await new Promise((listening) => server.listen(0, '127.0.0.1', listening));

async function visit(path, cookie = '') {
  const answer = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { cookie } });
  return [await answer.text(), answer.headers.get('set-cookie')?.split(';')[0]];
}

const [first, cookie] = await visit('/');
assert.equal(first, '1');
assert.deepEqual(await visit('/', cookie), ['2', undefined]);
assert.deepEqual(await visit('/', cookie), ['3', undefined]);
assert.equal((await visit('/'))[0], '1');

const sessions = await new Promise((resolve, reject) => store.all((err, all) => (err ? reject(err) : resolve(all))));
assert.deepEqual(sessions.map(({ visits }) => visits).sort(), [1, 3]);
const left = await client.ttl(`session:${sessions[0].id}`);
assert.ok(left > 3500 && left <= 3600, `${left} s are left`);

assert.equal((await visit('/leave', cookie))[0], 'bye');
assert.equal((await visit('/', cookie))[0], '1');
server.close();
server.closeAllConnections();
await client.close();
