package main

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/proxy/statefile"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// recallPatience is twice the time for which a proxy waits for its --nodes before it turns to its memory.
const recallPatience = 10 * time.Second

func (s *sidecar) stateDir() string { return filepath.Join(s.run.o.dir, s.name+"-state") }

// startFromMemory starts a proxy as if all machines of its --nodes had been replaced: its only address is dead, and it
// has the memory of the running proxy. It reports whether the new proxy serves. That may take longer than
// recallPatience while the nodes have faults, and the running proxy then stays.
func (s *sidecar) startFromMemory(ctx context.Context) bool {
	retired := []string{testcluster.FreeAddr(s.program)}
	rosters, err := s.stateFile(s.given).Load()
	if err == nil {
		err = s.stateFile(retired).Save(rosters)
	}
	if err != nil {
		s.program.Fatal(err)
	}
	successor := s.launch(retired)
	ctx, cancel := context.WithTimeout(ctx, recallPatience)
	defer cancel()
	for tick.Sleep(ctx, tick.Busy) {
		if status, _ := successor.Get("/readyz"); status == http.StatusOK {
			s.logf("starts with only its memory")
			s.given = retired
			s.proxy.Store(successor)
			return true
		}
	}
	if !successor.Running() {
		s.program.Fatal("it has crashed with only its memory")
	}
	s.logf("finds no leader with only its memory")
	successor.Kill9()
	return false
}

func (s *sidecar) stateFile(nodes []string) *statefile.File {
	owner := statefile.Owner{Nodes: nodes, TLS: slices.Contains(s.run.shards.ToolFlags(), "--tls")}
	file, err := statefile.Open(s.stateDir(), owner)
	if err != nil {
		s.program.Fatal(err)
	}
	return file
}
