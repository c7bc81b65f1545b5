package main

// unknownWrite matches the reply to a write that may have been applied, and to the rest of its pipeline.
const unknownWrite = `UNKNOWN|an earlier command of this connection has failed`

// Nothing excuses an error reply to a blocking pop, an exit of Sidekiq or BullMQ, a lost job of BullMQ, a lost
// increment, or an error from a spared node while there is a majority.
var exceptions = []exception{
	{
		measures: []measure{replies}, faults: scenario.stalls, only: unknownWrite,
		proxied: scenario.losesMajority,
		why: "A node that cannot learn the fate of a write in time answers UNKNOWN, and refuses the rest of the pipeline. " +
			"If it waited longer or closed the connection, libraries would send the write again.",
	},
	{
		measures: []measure{replies, exits}, apps: []string{"socket.io"}, faults: scenario.stalls, only: `CLUSTERDOWN|NOTAPPLIED`,
		proxied: scenario.losesMajority,
		why:     "Concurrent calls on one connection are a pipeline, which is not closed once one of its writes has run.",
	},
	{
		measures: []measure{replies}, faults: scenario.losesMajority, only: `the proxy could not reach the cluster`,
		proxied: scenario.losesMajority,
		why:     "The proxy refuses a command that has waited for a majority for as long as its timeout allows.",
	},
	{
		measures: []measure{replies}, apps: []string{sparedNodes}, faults: scenario.losesMajority,
		why: "Without a majority, the node that is left cannot settle a write either.",
	},
	{
		measures: []measure{exits}, apps: []string{"celery", "rq", "socket.io"}, faults: scenario.stalls, only: unknownWrite,
		proxied: scenario.losesMajority,
		why:     "These programs end when one of their own writes gets UNKNOWN. A longer write-timeout-ms prevents it.",
	},
	{
		measures: []measure{failures}, faults: scenario.harms,
		proxied: scenario.losesMajority,
		why:     "A call fails if it gets UNKNOWN, or if its connection is closed and its library does not try again.",
	},
	{
		measures: []measure{exits}, apps: []string{"rq"}, faults: scenario.harms, only: `ConnectionError`,
		proxied: scenario.losesMajority,
		why:     "RQ ends if it loses its connection outside its wait for a job, as it does when Redis restarts.",
	},
	{
		measures: []measure{exits}, apps: []string{"celery-5.2"}, faults: scenario.harms, only: `Set changed size`,
		proxied: scenario.harms,
		why:     "Celery 5.2 sometimes crashes while it reconnects, as it does when Redis restarts.",
	},
	{
		measures: []measure{exits}, apps: []string{"celery"}, faults: scenario.harms, only: `Connection closed by server`,
		proxied: scenario.losesMajority,
		why:     "A Celery worker ends if it loses its connection again while it greets the others after reconnecting.",
	},
	{
		measures: []measure{hangs}, apps: []string{"celery"}, faults: scenario.harms,
		proxied: scenario.harms,
		why:     "Celery sometimes stops consuming after it has reconnected. Version 5.2 often does so when Redis restarts.",
	},
	{
		measures: []measure{lost}, apps: []string{"celery", "rq", "sidekiq"}, faults: scenario.surprises,
		proxied: scenario.losesMajority,
		why: "These workers take a job by a pop. The other nodes serve it until they notice that the worker's node has " +
			"failed, and the job is lost with that connection.",
	},
	{
		measures: []measure{lost}, apps: []string{"celery"}, faults: scenario.harms,
		proxied: scenario.losesMajority,
		why: "When a Celery worker loses its subscription, it closes all of its connections. A job that it is being " +
			"sent at that moment is lost.",
	},
	{
		measures: []measure{lost}, apps: []string{"rq"}, faults: scenario.harms,
		why: "RQ does not run a job if it loses its connection just after the pop, as when Redis restarts.",
	},
	{
		measures: []measure{lost}, apps: []string{"socket.io"}, faults: scenario.harms,
		proxied: scenario.harms,
		why: "A subscriber misses what is published while it reconnects or restarts. The other servers go on publishing, " +
			"which they cannot while a single Redis is away.",
	},
	{
		measures: []measure{miscounts}, apps: []string{"socket.io", "bullmq"}, faults: scenario.harms,
		proxied: scenario.harms,
		why:     "A connection at a failed node is not counted until it has moved to another.",
	},
	{
		measures: []measure{doubled}, apps: []string{"go-redis", "sidekiq"}, faults: scenario.stalls,
		why: "These libraries send a write again after 5 s without a reply, as they do when Redis is frozen.",
	},
	{
		measures: []measure{doubled}, apps: []string{"celery", "bullmq"}, faults: scenario.stalls,
		proxied: scenario.losesMajority,
		why:     "Celery sends a task again after UNKNOWN, and both run a job again if they could not record its end.",
	},
	{
		measures: []measure{doubled}, apps: []string{"celery"}, faults: scenario.harms, only: `unacked after ConnectionError`,
		why: "Celery queues a job again if the connection on which it acknowledges the job has just been closed.",
	},
	{
		measures: []measure{doubled}, apps: []string{"celery"}, faults: scenario.harms, only: `2 times, unacked after reconnecting`,
		proxied: scenario.harms,
		why: "When a Celery worker reconnects, it queues its unacknowledged jobs again, even one that it has just begun. " +
			"It does the same when Redis closes its subscription.",
	},
	{
		measures: []measure{doubled}, faults: scenario.kills,
		apps: []string{"celery", "rq-2", "sidekiq", "bullmq", "socket.io", "go-redis", "redis-py-7"},
		why:  "These libraries send a write again if their own node dies before it has replied, as they do with Redis.",
	},
}
