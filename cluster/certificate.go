package cluster

import (
	"fmt"
	"time"
)

// Certificate describes a TLS certificate that a node uses.
type Certificate struct {
	// Use is "server", "client", "intermediate" or "ca".
	Use      string    `json:"use"`
	Subject  string    `json:"subject"`
	NotAfter time.Time `json:"not_after"`
	// DaysLeft counts whole days by the node's clock. It is negative from the moment of the expiry.
	DaysLeft int `json:"days_left"`
	// Soon is set if the certificate should be replaced now.
	Soon bool `json:"expires_soon,omitempty"`
}

func certificateProblems(all []Certificate) (problems []string) {
	for _, c := range all {
		name, end := fmt.Sprintf("its TLS certificate %q (%s)", c.Subject, c.Use), c.NotAfter.UTC().Format(time.RFC3339)
		switch {
		case c.DaysLeft < 0:
			problems = append(problems, fmt.Sprintf("%s expired at %s: new connections that rely on it fail, "+
				"and between nodes an election needs them; replace its file", name, end))
		case c.Soon:
			problems = append(problems, fmt.Sprintf("%s expires at %s, days left: %d; replace its file", name, end, c.DaysLeft))
		}
	}
	return problems
}
