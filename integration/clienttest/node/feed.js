// A loop that reads a feed in a group. read returns pairs of a record's ID and its field "value".
import assert from 'node:assert/strict';

export const sharded = process.argv[2] === 'shards';

export async function readFeed(streams, { createGroup, read, ack }) {
  for (const stream of streams) await createGroup(stream);
  console.log('READY');
  for (const stream of streams) {
    for (let n = 0; n < 20; ) {
      for (const [id, value] of await read(stream)) {
        assert.equal(value, String(++n));
        assert.equal(await ack(stream, id), 1);
      }
    }
  }
}
