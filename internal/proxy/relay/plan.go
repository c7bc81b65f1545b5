package relay

// traits sum up the commands of a transaction.
type traits struct {
	writes bool
	once   bool // One of them must not be sent twice.
	alone  bool // One of them changes the connection or a node.
}

func (t *traits) add(k kind) {
	t.writes = t.writes || k.writes()
	t.once = t.once || k == kindOnce || k == kindUnknown
	t.alone = t.alone || t.once || k == kindSetting
}

// unit is what takes one position in a batch: a command, or a transaction up to its EXEC.
type unit struct {
	traits
	calls    int
	loggable bool // It may go through the log in front of a write.
	execs    bool
}

// plan is the part of the input that goes into the next round trip.
type plan struct {
	calls int
	// The first batchCalls of them are the batch, which has batchUnits positions.
	batchCalls, batchUnits int
	once                   bool
	execs                  bool
}

// planRoundTrip chooses as many units as can travel together, up to unitsMax. Unless mayWrite is set, it stops in front
// of the first write, and so may choose nothing.
func (st *state) planRoundTrip(calls []call, unitsMax int, mayWrite bool) (p plan) {
	loggable := true
	for units := 1; units <= unitsMax && p.calls < len(calls); units++ {
		u := st.unitAt(calls[p.calls:], units == 1, mayWrite)
		writeMustWait := u.writes && !(mayWrite && loggable)
		if writeMustWait || (u.alone && units > 1) {
			break
		}
		p.calls += u.calls
		p.once = u.once
		p.execs = p.execs || u.execs
		if u.writes {
			p.batchCalls = p.calls
			p.batchUnits = units
		}
		if u.alone {
			break
		}
		// A read that goes through the log is not tracked.
		loggable = loggable && (u.writes || (u.loggable && !st.tracking))
	}
	return p
}

// unitAt returns the unit with which calls begin. first says that no command is in front of it.
func (st *state) unitAt(calls []call, first, mayWrite bool) unit {
	k := calls[0].kind
	switch {
	case first && st.txn.open:
		return st.restOfTransaction(unit{traits: st.txn.holds}, calls, mayWrite)
	case k == kindMulti:
		// A transaction that is skipped loses its watches, which cannot happen to the first unit of a batch.
		return st.restOfTransaction(unit{traits: traits{alone: st.watching}, calls: 1}, calls, mayWrite)
	}
	return singleUnit(k)
}

func singleUnit(k kind) unit {
	u := unit{calls: 1, loggable: k == kindRead}
	u.add(k)
	u.alone = k >= kindMulti
	return u
}

// restOfTransaction extends u to EXEC. If that cannot be sent now, u ends with the last command that is queued. It must
// then travel alone, because the transaction stays open.
func (st *state) restOfTransaction(u unit, calls []call, mayWrite bool) unit {
	for u.calls < len(calls) && calls[u.calls].kind.queues() {
		u.add(calls[u.calls].kind)
		u.calls++
	}
	atExec := u.calls < len(calls) && calls[u.calls].kind == kindExec
	switch {
	case u.calls == 0 && !atExec:
		return singleUnit(calls[0].kind)
	case u.calls == 0, atExec && !st.doomed() && (mayWrite || !u.writes):
		u.calls++
		u.execs = true
		u.once = u.once && !u.writes // If its writes have not run, nothing of it has.
		return u
	}
	return unit{traits: traits{alone: true}, calls: u.calls}
}
