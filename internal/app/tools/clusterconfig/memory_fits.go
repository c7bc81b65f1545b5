package clusterconfig

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// ErrBeyondMemory refuses a maxmemory that would limit nothing, as a wrong unit makes one.
var ErrBeyondMemory = errors.New("maxmemory exceeds the memory")

// checkFits compares maxmemory with the memory of a node's machine, and with the members' memory limits. info has the
// fields of INFO memory. A node of 1.2.0 does not report the limits.
func checkFits(info map[string]string) error {
	limit, _ := strconv.ParseInt(info["maxmemory"], 10, 64)
	for _, bound := range [][2]string{{"lowest_memory_limit", "a member's limit is"}, {"total_system_memory", "its machine has"}} {
		if has, _ := strconv.ParseInt(info[bound[0]], 10, 64); has > 0 && limit > has {
			return fmt.Errorf("%w: it would be %s, but %s %s; --force sets the values all the same",
				ErrBeyondMemory, terminal.FormatBytes(limit), bound[1], terminal.FormatBytes(has))
		}
	}
	return nil
}
