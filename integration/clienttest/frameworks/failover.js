// Writes with the framework that the argument names, through a failover. A search must find each write as soon as it is
// acknowledged, and all of them at the end.
import assert from 'node:assert/strict';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { RedisVectorStore } from '@langchain/redis';
import { Repository, Schema } from 'redis-om';
import { goal, killed, ready } from '../node/failover.js';
import { connect } from './connect.js';

const client = await connect();

// Each returns write(n), which may be repeated, and newest(count), which searches for the highest numbers.
const frameworks = {
  async langgraph() {
    const saver = new RedisSaver(client);
    const thread = { configurable: { thread_id: 'thread-1', checkpoint_ns: '' } };
    return {
      async write(n) {
        const checkpoint = { ...emptyCheckpoint(), id: `step-${1e6 + n}`, channel_values: { n }, channel_versions: { n } };
        await saver.put(thread, checkpoint, { source: 'loop', step: n, parents: {} }, { n });
      },
      async newest(limit) {
        const found = [];
        for await (const { checkpoint } of saver.list(thread, { limit })) found.push(checkpoint.channel_values.n);
        return found;
      },
    };
  },

  async 'redis-om'() {
    const fields = { n: { type: 'number', sortable: true }, tags: { type: 'string[]' }, note: { type: 'text' } };
    const orders = new Repository(new Schema('order', fields), client);
    await orders.createIndex();
    return {
      write: (n) => orders.save(`${n}`, { n, tags: ['paid', 'by-card'], note: `Shipping parcel ${n}` }),
      async newest(count) {
        const search = orders.search().where('tags').contains('by-card').and('note').matches('ships');
        return (await search.sortDescending('n').return.page(0, count)).map((order) => order.n);
      },
    };
  },

  async langchain() {
    // The higher the number, the closer its vector is to that of the query.
    const embeddings = { embedDocuments: async (texts) => texts.map((n) => [Number(n), 1]), embedQuery: async () => [1e4, 1] };
    const indexOptions = { ALGORITHM: 'HNSW', DISTANCE_METRIC: 'L2' };
    const store = new RedisVectorStore(embeddings, { redisClient: client, indexName: 'texts', indexOptions });
    return {
      write: (n) => store.addDocuments([{ pageContent: `${n}`, metadata: {} }], { keys: [`doc:texts:${n}`] }),
      newest: async (count) => (await store.similaritySearch('', count)).map((doc) => Number(doc.pageContent)),
    };
  },
};

// Only the errors of a failover are retried.
async function retried(call) {
  for (;;) {
    try {
      return await call();
    } catch (err) {
      if (!/^(UNKNOWN|READONLY|TRYAGAIN|CLUSTERDOWN)/.test(err.message)) throw err;
    }
  }
}

const { write, newest } = await frameworks[process.argv[2]]();
let acknowledged = 0;
let end = Infinity;
killed.then(() => (end = acknowledged + goal));
while (acknowledged < end) {
  await retried(() => write(acknowledged + 1));
  if (++acknowledged === goal) ready();
  assert.deepEqual(await retried(() => newest(1)), [acknowledged]);
}
assert.deepEqual(await newest(acknowledged), Array.from({ length: acknowledged }, (_, i) => acknowledged - i));
await client.quit();
