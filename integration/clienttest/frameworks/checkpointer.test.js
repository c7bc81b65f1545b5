// LangGraph's validation suite, on its checkpointer for Redis.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { connect, url } from './connect.js';

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  async createCheckpointer() {
    const client = await connect();
    await client.flushDb();
    await client.quit();
    return RedisSaver.fromUrl(url);
  },
  destroyCheckpointer: (saver) => saver.end(),
});
