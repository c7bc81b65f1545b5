package replay

import (
	"fmt"
	"hash/fnv"
	"regexp"
	"strings"
)

// Run is all that decides the course of a simulation, apart from the code.
type Run struct {
	Sim string // the make target without "sim-"
	// Scenario is for the simulation of whole nodes, and has its own seed. The others have the remaining fields.
	Scenario string
	Test     string // the full name of a test or subtest
	Seed     uint64
	Minutes  string // of virtual faults, where the test asks
}

// Command returns the command that makes the run.
func (r Run) Command() string {
	if r.Scenario != "" {
		return "make replay SCENARIO=" + quote(r.Scenario)
	}
	command := fmt.Sprintf("make replay SIM=%s TEST=%s SEED=%d", r.Sim, quote(r.Test), r.Seed)
	if r.Minutes != "" {
		command += " SIM_MINUTES=" + r.Minutes
	}
	return command
}

// Hint is for a failure under Go's own scheduler.
func (r Run) Hint() string {
	return "Go's own scheduler made this run, so it cannot be repeated. A similar one that can: " + r.Command()
}

var plainWord = regexp.MustCompile(`^[\w/:,.-]*$`)

func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.NewReplacer("'", `'\''`, "$", "$$").Replace(word) + "'"
}

// Draw returns a number that looks random, and depends only on the words.
func Draw(words ...any) uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, words...)
	return h.Sum64() * 0x9e3779b97f4a7c15 >> 32
}
