//go:build linux

package main

import (
	"strings"
)

// workload is a sequence of commands that clients repeat.
type workload struct {
	name string
	// commands are sent in turn, with semicolons between them; see template.
	commands string
	// fill is sent once for each key before, so that the commands find something.
	fill string
	// at overrides the flags with its non-zero fields.
	at shape
	// reads overrides Redoubt's read-consistency.
	reads string
}

// shape is how a workload runs: connections, commands in flight on each, bytes of a value, and keys or members.
type shape struct{ conns, pipeline, size, keys int }

const (
	fillKeys  = "SET key:{id} {value}"
	fillLarge = "SET large:{id} {value}"
	fillHash  = "HSET hash:{keys} {id} {n}"
	fillSet   = "SADD set:{keys} {id}"
	fillZset  = "ZADD zset:{keys} {n} {id}"
	fillList  = "RPUSH list:{keys} {id}"
	fillLog   = "XADD stream:{keys} * f {n}"
)

var workloads = map[string][]workload{
	"matrix": {
		{name: "SET", commands: fillKeys, fill: fillKeys},
		{name: "GET", commands: "GET key:{id}", fill: fillKeys},
		{name: "GET by lease", commands: "GET key:{id}", fill: fillKeys, reads: "lease"},
		{name: "SET", commands: fillLarge, fill: fillLarge, at: shape{50, 1, 64 << 10, 1000}},
		{name: "GET", commands: "GET large:{id}", fill: fillLarge, at: shape{50, 1, 64 << 10, 1000}},
		{name: "nine GETs to a SET", commands: strings.Repeat("GET key:{id};", 9) + fillKeys, fill: fillKeys, at: everyday},
		{name: "HSET", commands: "HSET hash:{id} field {value}", at: everyday},
		{name: "HGET", commands: "HGET hash:{keys} {id}", fill: fillHash, at: everyday},
		{name: "LPUSH and RPOP", commands: "LPUSH list:{keys} {value};RPOP list:{keys}", fill: fillList, at: everyday},
		{name: "ZADD", commands: "ZADD zset:{keys} {any} {id}", fill: fillZset, at: everyday},
		{name: "XADD", commands: "XADD stream:{keys} MAXLEN ~ {keys} * f {value}", at: everyday},
		{name: "Lua: EVAL of an INCR", commands: "EVAL return(redis.call('INCR',KEYS[1])) 1 counter:{id}", at: everyday},
		{name: "WATCH of one key", commands: "WATCH w;GET w;MULTI;SET w {value};EXEC", fill: "SET w 0", at: shape{10, 1, 3, 1}},
		{name: "SET", commands: fillKeys, fill: fillKeys, at: shape{conns: 10_000, pipeline: 1}},
	},
	"commands": { // These are redis-benchmark's default tests, with each pop paired with a push, and one more.
		{name: "PING", commands: "PING"},
		{name: "SET", commands: fillKeys, fill: fillKeys},
		{name: "GET", commands: "GET key:{id}", fill: fillKeys},
		{name: "SET with a varied TTL", commands: setSession, fill: setSession},
		{name: "INCR", commands: "INCR counter:{id}"},
		{name: "LPUSH and LPOP", commands: "LPUSH list:{keys} {value};LPOP list:{keys}", fill: fillList},
		{name: "RPUSH and RPOP", commands: "RPUSH list:{keys} {value};RPOP list:{keys}", fill: fillList},
		{name: "SADD and SPOP", commands: "SADD set:{keys} {any};SPOP set:{keys}", fill: fillSet},
		{name: "HSET", commands: "HSET hash:{keys} {id} {value}"},
		{name: "ZADD and ZPOPMIN", commands: "ZADD zset:{keys} {any} {any};ZPOPMIN zset:{keys}", fill: fillZset},
		{name: "LRANGE 100", commands: "LRANGE list:{keys} 0 99", fill: fillList},
		{name: "LRANGE 300", commands: "LRANGE list:{keys} 0 299", fill: fillList},
		{name: "LRANGE 600", commands: "LRANGE list:{keys} 0 599", fill: fillList},
		{name: "MSET of 10", commands: "MSET" + strings.Repeat(" key:{any} {value}", 10)},
	},
	"shards":   setAndGet,
	"distance": setAndGet,
	"collections": { // These leave the size of the collection unchanged.
		{name: "HGET", commands: "HGET hash:{keys} {id}", fill: fillHash},
		{name: "HSET", commands: "HSET hash:{keys} {id} 1", fill: fillHash},
		{name: "HINCRBY", commands: "HINCRBY hash:{keys} {id} 1", fill: fillHash},
		{name: "HDEL, not there", commands: "HDEL hash:{keys} {any}", fill: fillHash},
		{name: "HRANDFIELD 10", commands: "HRANDFIELD hash:{keys} 10", fill: fillHash},
		{name: "HSCAN COUNT 10", commands: "HSCAN hash:{keys} 0 COUNT 10", fill: fillHash},
		{name: "SISMEMBER", commands: "SISMEMBER set:{keys} {id}", fill: fillSet},
		{name: "SADD and SREM", commands: "SADD set:{keys} {id};SREM set:{keys} {any}", fill: fillSet},
		{name: "SRANDMEMBER", commands: "SRANDMEMBER set:{keys}", fill: fillSet},
		{name: "ZADD", commands: "ZADD zset:{keys} {any} {id}", fill: fillZset},
		{name: "ZSCORE", commands: "ZSCORE zset:{keys} {id}", fill: fillZset},
		{name: "ZRANK", commands: "ZRANK zset:{keys} {id}", fill: fillZset},
		{name: "ZRANGE, one anywhere", commands: "ZRANGE zset:{keys} {n} {n}", fill: fillZset},
		{name: "ZRANGEBYSCORE LIMIT 0 10", commands: "ZRANGEBYSCORE zset:{keys} {n} +inf LIMIT 0 10", fill: fillZset},
		{name: "ZCOUNT", commands: "ZCOUNT zset:{keys} {n} +inf", fill: fillZset},
		{name: "ZREM, not there", commands: "ZREM zset:{keys} {any}", fill: fillZset},
		{name: "LMOVE, end to end", commands: "LMOVE list:{keys} list:{keys} RIGHT LEFT", fill: fillList},
		{name: "LRANGE 0 9", commands: "LRANGE list:{keys} 0 9", fill: fillList},
		{name: "LINDEX, anywhere", commands: "LINDEX list:{keys} {n}", fill: fillList},
		{name: "LSET, anywhere", commands: "LSET list:{keys} {n} {id}", fill: fillList},
		{name: "LPOS, not there", commands: "LPOS list:{keys} {any} COUNT 1", fill: fillList},
		{name: "XADD MAXLEN", commands: "XADD stream:{keys} MAXLEN {keys} * f {n}", fill: fillLog},
		{name: "XREVRANGE COUNT 10", commands: "XREVRANGE stream:{keys} + - COUNT 10", fill: fillLog},
		{name: "XDEL, not there", commands: "XDEL stream:{keys} {any}", fill: fillLog},
	},
}

var setAndGet = []workload{
	{name: "SET", commands: fillKeys, fill: fillKeys},
	{name: "GET", commands: "GET key:{id}", fill: fillKeys},
}

// everyday is the shape of the workloads that are measured only once.
var everyday = shape{conns: 50, pipeline: 1}
