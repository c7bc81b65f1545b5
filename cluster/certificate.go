package cluster

import (
	"fmt"
	"time"
)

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
