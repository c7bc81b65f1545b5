// Package scriptlimit has the bounds of the setting that limits a script's work, and remembers which scripts a node has
// stopped (docs/adr/0019).
package scriptlimit

import (
	"slices"
	"strings"
	"sync"
)

const (
	// Setting is the name of the setting that raises the limit.
	Setting = "script-max-steps"
	// DefaultSteps is its default and its minimum. That many steps take about a second.
	DefaultSteps = 100_000_000
	// CeilingFactor is how many times the default a script can get, through the setting and its credit together.
	CeilingFactor = 60
	// CeilingSteps is the setting's maximum.
	CeilingSteps = CeilingFactor * DefaultSteps
)

const (
	// repeatsMin is how many stops make a script worth reporting.
	repeatsMin = 3
	// forgetMillis is how long after its last stop a script is forgotten.
	forgetMillis = 5 * 60 * 1000
	// scriptsMax limits the scripts that are remembered, and nameBytesMax the name of each.
	scriptsMax   = 16
	nameBytesMax = 128
)

// Limit names what a script has run out of.
type Limit string

// The limits.
const (
	Steps  Limit = "steps"
	Memory Limit = "memory"
)

// Stopped describes a script that has been stopped.
type Stopped struct {
	// Name is a script's SHA-1, or a function's name.
	Name string
	// Limit is what stopped it last.
	Limit Limit
	Times int
	last  int64
}

// Stops remembers the scripts that were stopped recently. It belongs to one node and decides nothing. The zero value is
// ready, and safe for concurrent use. Times are in Unix milliseconds.
type Stops struct {
	mu      sync.Mutex
	scripts []Stopped // the one that was stopped last is at the end
}

// Add records a stop.
func (s *Stops) Add(name string, limit Limit, now int64) {
	name = name[:min(len(name), nameBytesMax)]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(now)
	stop := Stopped{Name: strings.Clone(name), Limit: limit, Times: 1, last: now}
	if i := slices.IndexFunc(s.scripts, func(old Stopped) bool { return old.Name == name }); i >= 0 {
		stop.Times += s.scripts[i].Times
		s.scripts = slices.Delete(s.scripts, i, i+1)
	}
	if len(s.scripts) == scriptsMax {
		s.scripts = slices.Delete(s.scripts, 0, 1)
	}
	s.scripts = append(s.scripts, stop)
}

// Repeated returns the scripts that are being stopped again and again.
func (s *Stops) Repeated(now int64) []Stopped {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(now)
	return slices.DeleteFunc(slices.Clone(s.scripts), func(stop Stopped) bool { return stop.Times < repeatsMin })
}

func (s *Stops) forget(now int64) {
	s.scripts = slices.DeleteFunc(s.scripts, func(stop Stopped) bool { return now-stop.last > forgetMillis })
}
