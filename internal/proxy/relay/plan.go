package relay

// traits sum up the commands of a transaction.
type traits struct {
	writes bool
	once   bool // One of them must not be sent twice.
	alone  bool // One of them changes the connection or a node.
	// local is set if a node answers one of them itself, and so takes a log entry for this transaction alone.
	local bool
	// unloggable is set if one of them is neither a write nor a read of named keys.
	unloggable bool
}

func (t *traits) add(c call) {
	k := c.kind
	t.local = t.local || c.spec != nil && !c.spec.InFSM()
	t.unloggable = t.unloggable || k != kindRead && !k.writes()
	t.writes = t.writes || k.writes()
	t.once = t.once || k == kindOnce || k == kindUnknown
	t.alone = t.alone || t.once || k == kindSetting
}

// unit is what a batch counts: a command, or a transaction up to its EXEC.
type unit struct {
	traits
	calls int
	execs bool
}

// plan is the part of the input that goes into the next round trip.
type plan struct {
	calls int
	// The first batchCalls of them are the batch, which has batchUnits units.
	batchCalls, batchUnits int
	once                   bool
	execs, selects         bool
}

// tripRules limit a round trip.
type tripRules struct {
	unitsMax int
	// Unless mayWrite is set, it stops in front of the first write, and so may be empty.
	mayWrite bool
	mixes    bool // see link.Hello
	sharded  bool
}

// planRoundTrip chooses as many units as can travel together.
func (st *state) planRoundTrip(calls []call, rules tripRules) (p plan) {
	if !rules.mixes {
		calls = calls[:min(len(calls), unmixedCallsMax)]
	}
	writeMayFollow := rules.mayWrite
	for units := 1; units <= rules.unitsMax && p.calls < len(calls); units++ {
		first := calls[p.calls]
		u := st.unitAt(calls[p.calls:], units == 1, rules)
		if (u.writes && !writeMayFollow) || (u.alone && units > 1) {
			break
		}
		p.calls += u.calls
		p.once = u.once
		p.execs = p.execs || u.execs
		p.selects = p.selects || (first.kind == kindSetting && !u.alone && first.is("select"))
		if u.writes {
			p.batchCalls = p.calls
			p.batchUnits = units
		}
		// A round trip must be short, because a failover has only what it leaves of the timeout.
		if u.alone || (u.writes && u.local) {
			break
		}
		writeMayFollow = writeMayFollow && (u.writes || st.mayPrecedeWrite(first, u, rules))
	}
	return p
}

// mayPrecedeWrite reports whether a unit that does not write, and begins with first, can be part of a batch.
func (st *state) mayPrecedeWrite(first call, u unit, rules tripRules) bool {
	switch {
	case !rules.mixes: // Such a node may not track a read that goes through the log.
		return !u.execs && !u.unloggable && !st.cache.tracking
	case u.execs:
		return first.kind == kindMulti && u.calls > 2 && !u.unloggable
	}
	return !u.unloggable || first.passes() || first.is("xread") || (first.is("scan") && !rules.sharded)
}

// unitAt returns the unit with which calls begin. first says that no command is in front of it.
func (st *state) unitAt(calls []call, first bool, rules tripRules) unit {
	k, mayWrite := calls[0].kind, rules.mayWrite
	switch {
	case first && st.txn.open:
		return st.restOfTransaction(unit{traits: st.txn.holds}, calls, mayWrite)
	case k == kindMulti:
		// A transaction that is skipped loses its watches, which cannot happen to the first unit of a batch.
		return st.restOfTransaction(unit{traits: traits{alone: st.watching}, calls: 1}, calls, mayWrite)
	}
	u := singleUnit(calls[0])
	u.alone = u.alone && !(rules.mixes && calls[0].passes())
	return u
}

func singleUnit(c call) unit {
	u := unit{calls: 1}
	u.add(c)
	u.alone = c.kind >= kindMulti
	return u
}

// restOfTransaction extends u to EXEC. If that cannot be sent now, u ends with the last command that is queued. It must
// then travel alone, because the transaction stays open.
func (st *state) restOfTransaction(u unit, calls []call, mayWrite bool) unit {
	for u.calls < len(calls) && calls[u.calls].kind.queues() {
		u.add(calls[u.calls])
		u.calls++
	}
	atExec := u.calls < len(calls) && calls[u.calls].kind == kindExec
	switch {
	case u.calls == 0 && !atExec:
		return singleUnit(calls[0])
	case u.calls == 0, atExec && !st.doomed() && (mayWrite || !u.writes):
		u.calls++
		u.execs = true
		u.once = u.once && !u.writes // If its writes have not run, nothing of it has.
		return u
	}
	return unit{traits: traits{alone: true}, calls: u.calls}
}
