package ability

// MajorityWatcher returns a clause such as "no majority: ..." while the node has no leader and has seen for some
// seconds that too few voters answer to elect one. Otherwise it returns "". It must be cheap.
type MajorityWatcher interface{ MissingMajority() string }

// DrainReporter reports whether an operator has drained a member, which then may not lead.
type DrainReporter interface{ Drained(id string) bool }
