package config

// Two settings say how a follower reads: ours, and that of Redis. If only one of them is given, and allows old values,
// the other follows it. CONFIG GET thus shows what is in effect, and writing all values back changes nothing.

var (
	followerReadsIndex = byName["follower-read-consistency"].index
	serveStaleIndex    = byName["replica-serve-stale-data"].index

	impliedLocalReads = implied(followerReadsIndex, "local")
	impliedServeStale = implied(serveStaleIndex, "yes")
)

// implied returns a value that is in effect although the setting has not been given.
func implied(index int, text string) *value {
	v, err := table[index].parse(nil, []string{text})
	if err != nil {
		panic("config: " + table[index].Name + ": " + err.Error())
	}
	v.given = parsedDefaults[index]
	return v
}

// implyFollowerReads replaces the values of those of the two settings that have not been given. The replica of a
// stand-in serves reads without its master, as that of Redis does.
func (c *Config) implyFollowerReads(vals []*value) {
	reads, stale := vals[followerReadsIndex].asGiven(), vals[serveStaleIndex].asGiven()
	switch {
	case reads == parsedDefaults[followerReadsIndex] && stale.text == impliedServeStale.text:
		reads = impliedLocalReads
	case stale == parsedDefaults[serveStaleIndex] && (reads.text == impliedLocalReads.text || c.standIn):
		stale = impliedServeStale
	}
	vals[followerReadsIndex], vals[serveStaleIndex] = reads, stale
}

// LocalFollowerReads reports whether a follower answers reads from its own state, without asking the leader.
func (c *Config) LocalFollowerReads() bool {
	return c.cells[followerReadsIndex].num.Load() == impliedLocalReads.num
}
