// Package replay is the simulations' side of exact repetition (docs/adr/0009). The program internal/testkit/soak builds
// their tests with package overlay, and starts one process for each run. They talk through the variables and the lines
// that are named here.
package replay

import (
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"os"
	"time"
)

const (
	// ScheduleEnv holds the seed of the scheduler. It is set only for a binary that has the overlay.
	ScheduleEnv = "REDOUBT_SIM_SCHEDULE"
	// ListEnv makes a test print the names of its runs instead of making them.
	ListEnv = "REDOUBT_SIM_LIST"
	// EventsEnv names a file for all that the fingerprint covers. Two of them show where runs part.
	EventsEnv = "REDOUBT_SIM_EVENTS"
)

// These begin the lines that a test prints.
const (
	FingerprintLine = "fingerprint "
	// ListLine names a run of the list. With SequelsOf before the name, it stands for the sequels of that run.
	ListLine  = "listed "
	SequelsOf = "sequels of "
	// SequelLine names a run that this one has shown to be worth making.
	SequelLine = "sequel "
)

var (
	// Active reports whether the run follows a seed. Only one of its goroutines runs at a time then.
	Active = os.Getenv(ScheduleEnv) != ""
	// Listing reports whether ListEnv is set.
	Listing = os.Getenv(ListEnv) != ""
)

var (
	table       = crc64.MakeTable(crc64.ECMA)
	fingerprint uint64
	keepsEvents = os.Getenv(EventsEnv) != ""
	events      []byte
)

// Sum returns a checksum of data, to stand for them in an event.
func Sum(data []byte) uint64 { return crc64.Checksum(data, table) }

// Notef adds an event of a bubble to the fingerprint, if the run is Active. It must print no address. The event gets a
// random number, which depends on how many choices the scheduler has made.
func Notef(format string, args ...any) {
	if !Active {
		return
	}
	line := fmt.Appendf(nil, "%d %x %s\n", time.Now().UnixNano(), rand.Uint32(), fmt.Sprintf(format, args...))
	fingerprint = crc64.Update(fingerprint, table, line)
	if keepsEvents {
		events = append(events, line...)
	}
}

// Report prints the fingerprint, if the run is Active. It must be called after the bubble.
func Report() {
	if !Active {
		return
	}
	if keepsEvents {
		if err := os.WriteFile(os.Getenv(EventsEnv), events, 0o644); err != nil {
			fmt.Println(err)
		}
	}
	fmt.Printf("%s%016x\n", FingerprintLine, fingerprint)
}
