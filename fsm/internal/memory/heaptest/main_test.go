package heaptest

import (
	"log"
	"os"
	"strings"
	"syscall"
	"testing"
)

// A concurrent collection counts all that is allocated while it marks as live, even if that is garbage by its end. One
// that stops the world gives the exact size.
const exactCollections = "gcstoptheworld=1"

// TestMain replaces the process, because the runtime reads that setting only at its start.
func TestMain(m *testing.M) {
	if settings := os.Getenv("GODEBUG"); !strings.Contains(settings, exactCollections) {
		log.Fatal(restartWith(settings + "," + exactCollections))
	}
	m.Run()
}

func restartWith(settings string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.Setenv("GODEBUG", settings); err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, os.Environ())
}
