package cmdload

import (
	"fmt"
	"strings"
)

// libraries holds the source of each library of functions by the word that stands for that source in a row.
var libraries = map[string]string{"%1function": library(1), "%200functions": library(200)}

func library(functions int) string {
	var source strings.Builder
	source.WriteString("#!lua name=bench\n")
	for i := range functions {
		fmt.Fprintf(&source, "redis.register_function('f%d', function(KEYS) %s end)\n", i, scripts["@limiter"])
	}
	return source.String()
}

// scripts holds the source of each script by the word that stands for its digest in a row.
var scripts = map[string]string{
	"@limiter": `
		local n = redis.call('INCR', KEYS[1])
		if n == 1 then redis.call('EXPIRE', KEYS[1], 60) end
		return n`,
	"@reads": `return redis.call('GET', KEYS[1])`,
	"@bucket": `
		local b = redis.call('HMGET', KEYS[1], 'left', 'at')
		local now = tonumber(ARGV[1])
		local left = math.min(100, (tonumber(b[1]) or 100) + (now - (tonumber(b[2]) or now)) * 0.0007) - 1
		redis.call('HSET', KEYS[1], 'left', left, 'at', now)
		redis.call('PEXPIRE', KEYS[1], 60000)
		return {1, tostring(left)}`,
	"@reserve": `
		redis.call('RPUSH', KEYS[1], ARGV[2])
		local job = redis.call('LPOP', KEYS[1])
		redis.call('ZADD', KEYS[2], ARGV[1], job)
		redis.call('ZPOPMIN', KEYS[2])
		return job`,
	"@field": `return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)`,
	"@json": `
		local t = {}
		for i = 1, 20 do t[i] = {id = i, name = 'n' .. i, price = i / 8, tags = {'a', 'b'}} end
		local s = cjson.encode(t)
		redis.call('SET', KEYS[1], s)
		return #cjson.decode(s)`,
	"@msgpack": `
		local t = {}
		for i = 1, 20 do t[i] = {id = i, name = 'n' .. i, price = i / 8, tags = {'a', 'b'}} end
		local s = cmsgpack.pack(t)
		redis.call('SET', KEYS[1], s)
		return #cmsgpack.unpack(s)`,
	"@sums": `
		local t, s = {}, 0
		for i = 1, 2000 do t[i] = i * 3 % 7 end
		for i, v in ipairs(t) do if v > 2 then s = s + v * i end end
		return redis.call('SET', KEYS[1], s)`,
	"@texts": `
		local t = {}
		for i = 1, 100 do
			local a, b = string.match(string.format('user:%d:%s', i, 'x'), '(%a+):(%d+)')
			t[#t + 1] = a:upper() .. b
		end
		table.sort(t)
		return redis.call('SET', KEYS[1], table.concat(t, ','))`,
	"@calls": `
		for i = 1, 50 do
			redis.call('SET', KEYS[1] .. ':' .. i, i)
			redis.call('EXISTS', KEYS[1] .. ':' .. i)
		end
		return 1`,
}
