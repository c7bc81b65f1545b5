package relay

// traits sum up the commands of a unit.
type traits struct {
	writes bool // At least one command may write.
	once   bool // At least one command must not be sent twice.
	alone  bool // The unit needs a round trip of its own, for example because it changes the connection.
	// local is set if the node answers at least one command itself, outside the state machine, as with PING. The writes
	// of a batch usually share an entry of the Raft log. But a transaction that has such a command and also writes
	// needs an entry, and so a commit, of its own.
	local bool
	// unloggable is set if at least one command is neither a write nor a plain read of data. Examples are INFO and
	// KEYS. The units of a batch go through the Raft log, even the reads, and most such commands cannot run there. So
	// as a rule, an unloggable unit cannot stand before a write in a round trip. mayPrecedeWrite has the exceptions.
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

// unit is a single command, or a transaction from MULTI to EXEC. A batch numbers its units, and not its commands.
//
// A transaction cannot always be sent whole, for example if its EXEC has not arrived yet. Each part that is sent is
// then a unit, and only the last part has execs set (see restOfTransaction).
type unit struct {
	traits
	calls int  // is the number of commands in the unit
	execs bool // is set if the unit ends with the EXEC of its transaction
}

// plan describes the next round trip, which takes its commands from the start of the input.
type plan struct {
	calls int // is the number of commands in the round trip
	// batchCalls is the number of commands in the round trip's batch, and batchUnits is the number of units that they
	// form.
	batchCalls, batchUnits int
	once                   bool // is set if the round trip must not be sent twice
	// execs is set if the round trip has an EXEC. selects is set if the round trip has a SELECT that does not travel
	// alone.
	execs, selects bool
}

// tripRules limit a round trip.
type tripRules struct {
	unitsMax int
	// If mayWrite is false, the round trip ends before the first write. It is then empty if the head command writes.
	mayWrite bool
	sharded  bool
}

// planRoundTrip takes as many units from the start of calls as can share one round trip.
func (st *state) planRoundTrip(calls []call, rules tripRules) (p plan) {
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
		// The round trip also ends after a transaction that writes and has a command that the node answers itself, such
		// as PING. Each such transaction costs a commit of its own, so many of them would make a slow round trip. The
		// proxy's timeout for all its commands runs from the start of the round trip. If the node failed late in a slow
		// round trip, too little of that timeout would be left to settle the batch.
		if u.alone || (u.writes && u.local) {
			break
		}
		writeMayFollow = writeMayFollow && (u.writes || mayPrecedeWrite(first, u, rules))
	}
	return p
}

// mayPrecedeWrite is for a unit u that does not write. It reports whether a write may follow u in the same round trip,
// which would make u part of the batch. The argument first is the first command of u.
func mayPrecedeWrite(first call, u unit, rules tripRules) bool {
	if u.execs {
		return first.kind == kindMulti && u.calls > 2 && !u.unloggable
	}
	return !u.unloggable || first.passes() || first.is("xread") || (first.is("scan") && !rules.sharded)
}

// unitAt returns the unit with which calls begin. first is set if that unit is the first of the round trip.
func (st *state) unitAt(calls []call, first bool, rules tripRules) unit {
	k, mayWrite := calls[0].kind, rules.mayWrite
	switch {
	case first && st.txn.open:
		return st.restOfTransaction(unit{traits: st.txn.holds}, calls, mayWrite)
	case k == kindMulti:
		// A transaction after WATCH gets a round trip of its own. Suppose that it shared a batch, and an earlier unit
		// of that batch did not run. The node would then skip the transaction, and skipping ends the WATCH. If the
		// Session sent the transaction again, it would run even though a watched key had changed.
		return st.restOfTransaction(unit{traits: traits{alone: st.watching}, calls: 1}, calls, mayWrite)
	}
	u := singleUnit(calls[0])
	u.alone = u.alone && !calls[0].passes()
	return u
}

func singleUnit(c call) unit {
	u := unit{calls: 1}
	u.add(c)
	u.alone = c.kind >= kindMulti
	return u
}

// restOfTransaction adds the remaining commands of a transaction to u, up to and including EXEC. Sometimes EXEC cannot
// be sent yet, for example because it has not arrived. The unit then ends with the last queued command, and gets a
// round trip of its own, because it leaves the transaction open at the node.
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
		// A transaction that writes is sent as a batch. If settling shows that its writes have not run, then none of
		// its commands has run, so it is safe to send again.
		u.once = u.once && !u.writes
		return u
	}
	return unit{traits: traits{alone: true}, calls: u.calls}
}
