package workloads

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Message is one PUBLISH of a client that has one in flight at a time.
type Message struct {
	Text    string
	Outcome command.Outcome
	// Owed is set if the subscriber must have heard it.
	Owed bool
}

// CheckMessages compares what one subscriber heard with what one client has published, and returns the violations. A
// message is heard at most once, never if it was refused, and before all that were sent after its acknowledgement.
func CheckMessages(published []Message, heard []string) (violations []string) {
	report := func(text, what string) { violations = append(violations, fmt.Sprintf("message %s %s", text, what)) }
	times, latest := make([]int, len(published)), -1
	for _, text := range heard {
		i := slices.IndexFunc(published, func(m Message) bool { return m.Text == text })
		if i < 0 {
			report(text, "was heard, but nobody published it")
			continue
		}
		times[i]++
		switch {
		case published[i].Outcome == command.Refused:
			report(text, "was heard, but had been refused")
		case times[i] > 1:
			report(text, "was heard twice")
		case i < latest && published[i].Outcome == command.Applied:
			report(text, "was heard after "+published[latest].Text)
		}
		latest = max(latest, i)
	}
	for i, m := range published {
		if m.Owed && times[i] == 0 {
			report(m.Text, "was acknowledged, but not heard")
		}
	}
	return violations
}
