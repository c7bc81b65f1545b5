// The two loops of docs/build/FEEDS.md. read returns pairs of a record's ID and its fields as an object.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

export const sharded = process.argv[2] === 'shards';

export const fieldsOf = (list) => Object.fromEntries(list.flatMap((name, i) => (i % 2 ? [] : [[name, list[i + 1]]])));

// Some libraries send a command again by themselves, and the others report the lost connection.
async function persist(call) {
  for (let left = 100; ; left--) {
    try {
      return await call();
    } catch (err) {
      if (left === 0) throw err;
      await sleep(50);
    }
  }
}

export async function readFeed(streams, { createGroup, read, ack, feedRead }) {
  for (const stream of streams) await createGroup(stream);
  console.log('READY');
  for (const stream of streams) {
    for (let n = 0, last; n < 20; ) {
      for (const [id, record] of await persist(() => read(stream))) {
        assert.equal(record.value, String(++n));
        assert.equal(record.prev, last ?? record.prev);
        assert.equal(await ack(stream, id), 1);
        last = id;
      }
    }
    const values = [];
    for (let position = '$/scan', complete = 0, records; !complete; ) {
      [position, complete, records] = await persist(() => feedRead(['FEED', 'READ', stream, position]));
      values.push(...records.map(([, fields]) => fieldsOf(fields).value));
    }
    assert.deepEqual(values, ['20']);
  }
}
