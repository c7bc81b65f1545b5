package workloads

// These scripts work on a backlog in the list KEYS[1], which is always either complete or absent. Looking up a long
// string is charged about 16,400 steps but takes no time, so they reach the real limits of scripts quickly.
const (
	spendSteps = `local long, none = ('x'):rep(2^20), {}
		local function spend(millions) for i = 1, millions * 61 do local _ = none[long] end end `

	// FillBacklog creates the backlog. It fails if a part of one is there.
	FillBacklog = `local n = redis.call('llen', KEYS[1])
		if n == 0 then for i = 1, 3000 do redis.call('rpush', KEYS[1], i) end
		elseif n ~= 3000 then return redis.error_reply('TORN the backlog has ' .. n .. ' jobs') end return 1`
	// TrimBacklog removes it, with more steps than a script has without credit. It makes 24 MiB of garbage.
	TrimBacklog = spendSteps + `if redis.call('exists', KEYS[1]) == 0 then return 0 end
		while redis.call('lpop', KEYS[1]) do local _ = long:sub(1, 8192) end spend(301) return 1`
	// OverrunBacklog removes half of it, and then runs until it is stopped.
	OverrunBacklog = spendSteps + `redis.call('ltrim', KEYS[1], 1500, -1) while true do spend(1) end`
	// SpendSteps increments KEYS[1] and takes ARGV[1] million steps.
	SpendSteps = spendSteps + `redis.call('incr', KEYS[1]) spend(ARGV[1]) return 'spent'`
)
